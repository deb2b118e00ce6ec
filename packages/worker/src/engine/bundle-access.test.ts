import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { needRoot } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { grantBundleAccess, isBundleOpen } from "./bundle-access.ts";

describe("access to a bundle", () => {
  it("is known to be open on a node without tar (needs root)", async function () {
    needRoot(this);
    const { PATH } = process.env;
    const bundle = mkdtempSync(join(tmpdir(), "skein-bundle-"));
    try {
      expect(await isBundleOpen(bundle)).to.equal(false);
      process.env["PATH"] = bundle;
      await grantBundleAccess(bundle, [{ uid: 1234, gid: 1234 }]);
      expect(await isBundleOpen(bundle)).to.equal(true);
    } finally {
      process.env["PATH"] = PATH;
      rmSync(bundle, { recursive: true });
    }
  });
});
