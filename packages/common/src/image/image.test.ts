/** Image names, what a task inherits from an image, and what a layer may contain. */
import { expect } from "chai";
import fc from "fast-check";
import { matchesReferenceFilter, parseUntilFilter } from "../system/image/list-filters.ts";
import { type ImageConfig, resolveImageArgv } from "./config.ts";
import { LayerValidator } from "./layer-rules.ts";
import { formatImageTag, parseImageReference, parsePinnedImage } from "./reference.ts";

const DIGEST = `sha256:${"a".repeat(64)}`;

describe("an image's name", () => {
  const rows: readonly (readonly [string, string])[] = [
    ["nginx", "nginx:latest"],
    ["docker.io/library/nginx:1.27", "nginx:1.27"],
    ["bitnami/redis:7", "bitnami/redis:7"],
    ["localhost:5000/a-b/c__d:V1.x", "localhost:5000/a-b/c__d:V1.x"],
    ["GHCR.io/org/app", "ghcr.io/org/app:latest"],
  ];
  for (const [written, name] of rows) {
    it(`${written} is ${name}, also when pinned`, () => {
      const reference = parseImageReference(written);
      if (reference === undefined) throw new Error("it names no image");
      expect(formatImageTag(reference)).to.equal(name);
      expect(parsePinnedImage(`${name}@${DIGEST}`)).to.deep.equal({ name, digest: DIGEST });
    });
  }

  const fragments = (...from: string[]) =>
    fc.array(fc.constantFrom(...from), { maxLength: 8 }).map((all) => all.join(""));

  it("means the same after it is shortened", () => {
    const same = fc.property(
      fragments("docker.io/", "library/", "localhost", "a", "1", ".", "/", ":"),
      (text) => {
        const reference = parseImageReference(text);
        expect(reference && parseImageReference(formatImageTag(reference))).to.deep.equal(
          reference,
        );
      },
    );
    fc.assert(same, { numRuns: 5000 });
  });

  it("matches a pattern whose wildcards stop at slashes", () => {
    const same = fc.property(
      fragments("a", "b", "/"),
      fragments("a", "/", "*", "?"),
      (name, glob) => {
        const pattern = new RegExp(`^${glob.replaceAll("*", "[^/]*").replaceAll("?", "[^/]")}$`);
        expect(matchesReferenceFilter(name, glob)).to.equal(pattern.test(name));
      },
    );
    fc.assert(same, { numRuns: 1000 });
  });

  for (const wrong of ["", "Nginx", "a//b", "-a", "a@sha256:1", "a..b", "x/../y", "-a.io/b"]) {
    it(`is not ${JSON.stringify(wrong)}`, () =>
      expect(parseImageReference(wrong)).to.equal(undefined));
  }

  it("is never that of a bundle or of the node's own files", () => {
    expect(parsePinnedImage(`host:latest@${DIGEST}`)).to.equal(undefined);
    expect(parsePinnedImage(`bundle:web@${DIGEST}`)).to.equal(undefined);
  });
});

describe("the filter until", () => {
  it("takes a duration, Unix seconds or a date", () => {
    const read = ["1h30m", "1.5m", "0", "12", "1970-01-02", "soon", ""].map((text) =>
      parseUntilFilter(text, 6_000_000),
    );
    expect(read).to.deep.equal([600_000, 5_910_000, 0, 12_000, 86_400_000, undefined, undefined]);
  });
});

describe("a container's command", () => {
  const image = { config: { Entrypoint: ["entry"], Cmd: ["own"] } } as unknown as ImageConfig;
  const rows: readonly (readonly [readonly string[], readonly string[], readonly string[]])[] = [
    [[], [], ["entry", "own"]],
    [[], ["mine"], ["entry", "mine"]],
    [["other"], [], ["other"]],
    [["other"], ["mine"], ["other", "mine"]],
  ];
  for (const [command, args, expected] of rows) {
    it(`with entrypoint [${command}] and arguments [${args}] is ${expected.join(" ")}`, () => {
      expect(resolveImageArgv(image, { command, args })).to.deep.equal(expected);
    });
  }
});

describe("a layer", () => {
  it("may link anywhere by name, but hold nothing outside", () => {
    const rules = new LayerValidator();
    expect(rules.add({ name: "a", type: "symlink", linkname: "/etc/../../x" })).to.equal(undefined);
    expect(rules.add({ name: "../a", type: "file" })).to.include("is outside the image's root");
    expect(rules.add({ name: "b", type: "link", linkname: "x/../../y" })).to.include("outside");
  });

  it("is refused when its unpacked size is too large", () => {
    const rules = new LayerValidator();
    expect(rules.add({ name: "a", type: "file", size: 2 ** 33 })).to.equal(undefined);
    expect(rules.add({ name: "b", type: "file", size: 2 ** 33 + 1 })).to.include(
      "more than 16 GiB",
    );
  });
});
