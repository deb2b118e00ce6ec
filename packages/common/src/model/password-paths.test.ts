import { expect } from "chai";
import { parseIngressOptions } from "./ingress-options.ts";

const AUTH = { "skein.http.basic-auth": "users" };
const PATHS = "skein.http.basic-auth.paths";

function read(paths: string, others: Readonly<Record<string, string>> = AUTH) {
  const options = parseIngressOptions({ [PATHS]: paths, ...others });
  return options.ok ? options.value.http?.basicAuthPaths : options.error;
}

describe("the label for the paths that need a password", () => {
  it("takes a list, and drops a final slash with or without a star", () => {
    expect(read("/a, /b/,/c/*,/d*,/.git,/caf%C3%A9/x.php")).to.deep.equal([
      "/a",
      "/b",
      "/c",
      "/d*",
      "/.git",
      "/caf%C3%A9/x.php",
    ]);
    expect(read("/,/*")).to.deep.equal(["/", "/"]);
  });

  it("refuses what would match no request", () => {
    const patterns = ["*", "*.php", "/*.php", "/a/*/b", "/a/**", "/a/.*", "/a.*", "^/a", "/a$"];
    const others = ["", "/a,", "admin", "/a /b", "/a;/b", "/u/:id", "/u/{id}", "/a?x", "/a/../b"];
    const large = [`/${"a".repeat(256)}`, "/a,".repeat(32).concat("/a")];
    for (const text of [...patterns, ...others, ...large, "//a", "/a%2", "/café"]) {
      expect(read(text), text).to.include("path prefixes, such as");
    }
  });

  it("needs the label with the secret", () => {
    expect(read("/admin", {})).to.include("needs a secret in the label skein.http.basic-auth");
  });

  it("takes only paths that the service's own rule matches", () => {
    for (const path of ["/app", "/app/"]) {
      const labels = { ...AUTH, "skein.http.path": path, "skein.http.strip-prefix": "true" };
      expect(read("/app/admin,/app", labels)).to.deep.equal(["/app/admin", "/app"]);
      expect(read("/app/a,/admin", labels)).to.include("has /admin, which is not below");
      expect(read("/apple", labels)).to.include("has /apple, which is not below");
    }
  });
});
