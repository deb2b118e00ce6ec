import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { needLinux } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { resolveMountTargets } from "./mount-targets.ts";

describe("the targets of a container's mounts", () => {
  let root = "";
  before(function () {
    needLinux(this); // Layers are read with GNU tar.
  });
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "skein-targets-"));
  });
  afterEach(() => rmSync(root, { recursive: true }));

  /** Each layer maps a path to the text of a symlink, or to "" for a directory. */
  async function resolved(layers: readonly Record<string, string>[], ...targets: string[]) {
    const paths = layers.map((entries) => {
      const layer = mkdtempSync(join(root, "layer-"));
      for (const [name, link] of Object.entries(entries)) {
        mkdirSync(join(layer, link === "" ? name : dirname(name)), { recursive: true });
        if (link !== "") symlinkSync(link, join(layer, name));
      }
      return layer;
    });
    const found = await resolveMountTargets(paths, targets);
    return targets.map((target) => found.get(target));
  }

  it("follow absolute and relative links of any layer, and stay in the image", async () => {
    const layers = [{ "var/lock": "../run/lock", up: "../../.." }, { "var/run": "/run" }];
    const found = await resolved(layers, "/var/run/app", "/var/lock", "/up/var/run/x", "/new/y");
    expect(found).to.deep.equal(["/run/app", "/run/lock", "/run/x", "/new/y"]);
  });

  it("ignore a link that a higher layer or another mount hides", async () => {
    const link = { "var/run": "/run" };
    expect(await resolved([{ "var/run": "" }, link], "/var/run/a")).to.deep.equal(["/var/run/a"]);
    expect(await resolved([link], "/var/run/a", "/var")).to.deep.equal(["/var/run/a", "/var"]);
  });

  it("stay as written in a loop of links", async () => {
    expect(await resolved([{ a: "b", b: "a" }], "/a/x")).to.deep.equal(["/a/x"]);
  });
});
