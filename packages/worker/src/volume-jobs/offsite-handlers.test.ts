import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import { requireBackupPath } from "./offsite-handlers.ts";

describe("a path of an off-site backup", () => {
  let root: string;
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "skein-offsite-"));
  });
  afterEach(() => rmSync(root, { recursive: true }));

  it("must exist, and must not be a symbolic link", () => {
    const [data, files] = [join(root, "_data"), join(root, "files")];
    expect(() => requireBackupPath(data)).to.throw("_data is missing");
    mkdirSync(files);
    symlinkSync(files, data);
    expect(() => requireBackupPath(data)).to.throw("_data is a symbolic link");
    expect(() => requireBackupPath(files)).not.to.throw();
  });
});
