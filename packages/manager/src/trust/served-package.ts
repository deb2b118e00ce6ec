/** A tarball of this manager's own program, for joining machines. Built on the first request. */
import { createHash } from "node:crypto";
import { fail, ok, type Result } from "@skein/common/result";
import { createPackageTarball } from "@skein/common/system/install/package-tarball";
import {
  findPackageRoot,
  readPackageDirectory,
} from "@skein/common/system/install/program-package";

type Served = Result<{ readonly tarball: Buffer; readonly sha256: string }, string>;

let served: Promise<Served> | undefined;

export function getPackageTarball(): Promise<Served> {
  served ??= pack().catch(() => fail("Cannot serve Skein's package: its files cannot be read"));
  return served;
}

async function pack(): Promise<Served> {
  const tarball = await createPackageTarball(readPackageDirectory(findPackageRoot()));
  return ok({ tarball, sha256: createHash("sha256").update(tarball).digest("hex") });
}
