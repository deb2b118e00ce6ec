import { chmodSync, chownSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { needRoot } from "../skip.testing.ts";
import { makeDirectoryPrivate } from "./state-directory.ts";

describe("a state directory that exists", () => {
  let path = "";
  beforeEach(() => {
    path = mkdtempSync(join(tmpdir(), "skein-own-"));
  });
  afterEach(() => rmSync(path, { recursive: true }));

  it("is closed to others", () => {
    chmodSync(path, 0o775);
    expect(makeDirectoryPrivate(path)).to.equal(undefined);
    expect(statSync(path).mode & 0o777).to.equal(0o700);
  });

  it("is refused if everybody could write to it", () => {
    chmodSync(path, 0o777);
    expect(makeDirectoryPrivate(path)).to.include("is world-writable");
  });

  it("is refused if it is another user's (needs root)", function () {
    needRoot(this);
    chownSync(path, 64_321, 64_321);
    expect(makeDirectoryPrivate(path)).to.include("belongs to another user");
  });
});
