import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "chai";
import fc from "fast-check";
import { createPackageTarball, readPackageTarball } from "./package-tarball.ts";
import { readPackageDirectory, WORKER_BUNDLE_PATH, writePackage } from "./program-package.ts";

const MANIFEST = { name: "skein", version: "1.2.3", files: ["packages/*/dist/*.mjs", "examples"] };

function tarball(more: Readonly<Record<string, string>> = {}): Promise<Buffer> {
  const texts = { "package.json": JSON.stringify(MANIFEST), [WORKER_BUNDLE_PATH]: "1", ...more };
  const files = new Map(Object.entries(texts).map(([path, text]) => [path, Buffer.from(text)]));
  return createPackageTarball({ build: "", files });
}

function buildOrReason(bytes: Buffer): Promise<string> {
  return readPackageTarball(bytes).then(({ build }) => build, String);
}

describe("Skein's own package", () => {
  it("is the same in a tarball and a directory, and holds only the programs", async () => {
    const program = await readPackageTarball(await tarball({ "examples/password": "x" }));
    expect([...program.files.keys()]).to.deep.equal(["package.json", WORKER_BUNDLE_PATH]);
    const root = mkdtempSync(join(tmpdir(), "skein-package-"));
    try {
      await writePackage(program, root);
      writeFileSync(join(root, `${WORKER_BUNDLE_PATH}.map`), "x");
      expect(readPackageDirectory(root)).to.deep.equal(program);
    } finally {
      rmSync(root, { recursive: true });
    }
  });

  it("gets a different build id when a file differs", async () => {
    const other = await buildOrReason(await tarball({ [WORKER_BUNDLE_PATH]: "2" }));
    expect(other).to.match(/^1\.2\.3-[\da-f]{12}$/);
    expect(other).not.to.equal(await buildOrReason(await tarball()));
  });

  it("may have a scoped name", async () => {
    const manifest = JSON.stringify({ ...MANIFEST, name: "@a-team/skein" });
    expect(await buildOrReason(await tarball({ "package.json": manifest }))).to.match(/^1\.2\.3-/);
  });

  it("is refused with a path or version that leaves its directory, or another name", async () => {
    expect(await buildOrReason(await tarball({ "../x": "" }))).to.include("not a plain file");
    for (const change of [{ version: "1/../x" }, { name: "other" }, { name: "@skein/cli" }]) {
      const bytes = await tarball({ "package.json": JSON.stringify({ ...MANIFEST, ...change }) });
      expect(await buildOrReason(bytes)).to.include("not a Skein package");
    }
  });

  it("is refused wherever it is cut off", async () => {
    const complete = await tarball();
    const isRejected = async (length: number): Promise<boolean> =>
      (await buildOrReason(complete.subarray(0, length))).startsWith("Error: not a ");
    await fc.assert(fc.asyncProperty(fc.nat(complete.length - 1), isRejected));
  });
});
