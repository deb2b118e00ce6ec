/** The default authority is Let's Encrypt, which the leader never contacts for a reserved name. */
import { readFileSync } from "node:fs";
import { RESERVED_NAME } from "@skein/manager/acme/orders";
import { expect } from "chai";
import { findFiles } from "./test/find-files.ts";

describe("the domains in documents, examples and real-process tests", () => {
  it("are reserved names", () => {
    const pattern = /(--domain|skein\.domain)["',:= ]+[*a-z0-9,.:-]+/g;
    const found = findFiles("README.md", "docs/**", "examples/**", "scripts/**", "test/**")
      .flatMap((path) => readFileSync(path, "utf8").match(pattern) ?? [])
      .join("\n");
    const hosts = found.replaceAll("skein.domain", "").match(/[a-z0-9-]+(\.[a-z0-9-]+)+/g) ?? [];
    expect(hosts).to.include("shop.example");
    expect(hosts.filter((host) => !RESERVED_NAME.test(host))).to.deep.equal([]);
  });
});
