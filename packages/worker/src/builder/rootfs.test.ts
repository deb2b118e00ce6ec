import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { readTextInRoot, readUserFilesInRoot } from "./rootfs.ts";

describe("the text files of a build", () => {
  let root = "";
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "skein-rootfs-"));
  });
  afterEach(() => rmSync(root, { recursive: true }));

  it("may have a byte order mark", () => {
    for (const encoding of ["utf8", "utf16le"] as const) {
      writeFileSync(join(root, "Dockerfile"), "\ufeffFROM scratch\n", encoding);
      expect(readTextInRoot(root, "Dockerfile")).to.equal("FROM scratch\n");
    }
  });

  it("are refused in Latin-1, unlike the users of an image", () => {
    writeFileSync(join(root, "Dockerfile"), "FROM scratch\nENV A=Käse\n", "latin1");
    expect(() => readTextInRoot(root, "Dockerfile")).to.throw(/^Dockerfile is not UTF-8/);

    mkdirSync(join(root, "etc"));
    writeFileSync(join(root, "etc/passwd"), "jo:x:7:7:Jörg:/:/bin/sh\n", "latin1");
    expect(readUserFilesInRoot(root).passwd).to.match(/^jo:x:7:7:/);
  });
});
