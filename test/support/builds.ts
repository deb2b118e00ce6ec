/** Builds tarballs of this checkout under other version numbers, for upgrade tests. */
import { createPackageTarball } from "@skein/common/system/install/package-tarball";
import {
  findPackageRoot,
  readPackageDirectory,
  WORKER_BUNDLE_PATH,
} from "@skein/common/system/install/program-package";

/** A prelude that passes the pre-upgrade load check, and then exits at every real start. */
export const CRASHES = 'if (!process.argv.includes("--help")) process.exit(3);';

/** Packs this checkout as `version`, with `prelude` prepended to the worker bundle. */
export function buildTarball(version: string, prelude = ""): Promise<Buffer> {
  const program = readPackageDirectory(findPackageRoot());
  const files = new Map(program.files);
  const manifest = { ...JSON.parse(String(files.get("package.json"))), version };
  files.set("package.json", Buffer.from(JSON.stringify(manifest)));
  files.set(WORKER_BUNDLE_PATH, Buffer.from(`${prelude}\n${files.get(WORKER_BUNDLE_PATH)}`));
  return createPackageTarball({ ...program, files });
}
