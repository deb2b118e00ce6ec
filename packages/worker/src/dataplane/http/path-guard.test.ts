import { posix } from "node:path";
import { unescape } from "node:querystring";
import { DEFAULT_INGRESS } from "@skein/common/model/ingress-options";
import { parsePasswordPaths } from "@skein/common/model/password-paths";
import { expect } from "chai";
import fc from "fast-check";
import { needsPassword, PathGuard } from "./path-guard.ts";

function protect(label: string) {
  const paths = parsePasswordPaths(label);
  return { basicAuth: "users", basicAuthPaths: paths.ok ? paths.value : expect.fail(label) };
}

function listOpen(label: string, targets: string): string {
  return targets
    .split(" ")
    .filter((target) => !needsPassword(protect(label), target))
    .join(" ");
}

/** What servers do to a path. Each does some of these, in an order of its own. */
const STEPS: readonly ((path: string) => string)[] = [
  (path) => unescape(path),
  (path) => unescape(path),
  (path) => path.toLowerCase(),
  (path) => path.replaceAll("\\", "/"),
  (path) => path.replaceAll(/\/+/g, "/"),
  (path) => path.replaceAll(/;[^/]*/g, ""),
  (path) => path.replace(/#.*/, ""),
  (path) => path.replaceAll(/ *\/ */g, "/").trim(),
  (path) => path.replaceAll(/(?<=[abx])[. ]+(?=\/|$)/g, ""),
  (path) => posix.normalize(path),
];

/** The ways in which a server takes the path from a target. */
const PARSERS: readonly ((target: string) => string)[] = [
  (target) => target.replace(/\?.*/, ""),
  (target) => target.replace(/^\/\/[^/?#]*/, "").replace(/[?#].*/, ""),
  (target) => (URL.canParse(target, "http://a") ? new URL(target, "http://a").pathname : ""),
];

const server = fc
  .tuple(fc.constantFrom(...PARSERS), fc.shuffledSubarray([...STEPS], { minLength: 5 }))
  .map(
    ([parse, steps]) =>
      (target: string) =>
        steps.reduce((path, step) => step(path), parse(target)),
  );

const noise = fc
  .array(
    fc.constantFrom(
      ..."/ / / \\ %2f %5C %252F . .. %2e ; ;x %3b %253B # %23 ? %3f %20 x x@y .json".split(" "),
    ),
    { maxLength: 4 },
  )
  .map((pieces) => pieces.join(""));
const spelling = fc
  .tuple(noise, fc.constantFrom("a", "A", "%61", "%2541"), noise, fc.constantFrom("/b", "B"), noise)
  .map((pieces) => `/${pieces.join("")}`);

describe("the paths that need a password", () => {
  it("are the prefix, what is below it, and its other spellings", () => {
    const spellings =
      "/admin /admin/ /admin/x /admin?x /admin.json /admin.php/x /admin~ /ADMIN /%61dmin " +
      "//admin /\\admin /admin\\x /admin%2Fx /./admin /x/../admin /x/%2e%2e/admin /x/..;/admin " +
      "/x/..%20/admin /admin;x /;x/admin /;x%2fy/admin /admin. /admin%20 /%20admin /admin%00x " +
      "/admin%09 /admin\xa0 /admin\x85 /admin#x /admin%3Fx //x/admin /adm%C4%B1n " +
      "/adm%C4%B0n /%2561dmin /admin%253B%5Cx";
    for (const label of ["/admin", "/x/y,/Admin/", "/admin/*", "/admin*", "/", "/*"]) {
      expect(listOpen(label, spellings), label).to.equal("");
    }
    expect(listOpen("/caf%C3%A9", "/caf\xc3\xa9 /CAF%C3%89/x /cafe")).to.equal("/cafe");
  });

  it("are no other names, unless the prefix ends in a star", () => {
    const others = "/ * /adm /x/admin /x.admin /?/admin /x?/../admin //x.css /.well-known/a;b%20c";
    const longer = "/admins /admin-guide /admin_2 /admin%C3%A9";
    expect(listOpen("/admin", `${others} ${longer}`)).to.equal(`${others} ${longer}`);
    expect(listOpen("/admin*", `${others} ${longer}`)).to.equal(others);
    expect(listOpen("/", `${others} ${longer}`)).to.equal("");
  });

  it("include each target that a server reads as a protected path", function () {
    const open = { options: DEFAULT_INGRESS };
    const http = { basicAuth: "users" };
    let reached = 0;
    const property = fc.property(spelling, server, (target, read) => {
      for (const path of ["/a", "/a/b"]) {
        const isBelow = `${read(target)}/`.startsWith(`${path}/`);
        if (!isBelow && read(target).replace(/\.\w+$/, "") !== path) continue;
        reached += 1;
        expect(needsPassword(protect(path), target), path).to.equal(true);
        // A routing rule covers no suffix, such as that of /a.json.
        if (!isBelow) continue;
        const other = { options: { ...DEFAULT_INGRESS, path: "/a", http: protect(path) } };
        const second = { options: { ...DEFAULT_INGRESS, path, http } };
        for (const rule of [other, second]) {
          expect(new PathGuard([open, rule]).isAmbiguous({ host: "", target }, open)).to.equal(
            true,
          );
        }
      }
    });
    fc.assert(property, { seed: 1, numRuns: 20_000 });
    expect(reached).to.be.above(1000);
  });

  it("include no plain path that only contains the prefix's name", () => {
    const segment = fc.constantFrom("a", "ab", "a-b", "b", "b.a", "b%20a", "b;a", "%C3%A9");
    const property = fc.property(fc.array(segment, { maxLength: 4 }), noise, (segments, query) => {
      const target = `/${segments.join("/")}?${query}`;
      expect(needsPassword(protect("/a"), target)).to.equal(segments[0] === "a");
    });
    fc.assert(property, { seed: 1, numRuns: 2000 });
  });
});
