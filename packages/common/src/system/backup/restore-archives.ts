/** Restores a backup's bundle archives to where the managers of a new cluster expect them. */
import {
  constants,
  copyFileSync,
  fsyncSync,
  mkdirSync,
  readdirSync,
  renameSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { ok, type Result } from "../../result.ts";
import { syncDirectory } from "../fs/replace-file.ts";
import { type VerifiedBackupFile, withOpenFile } from "./backup-file.ts";

/** Takes over downloaded archives, so that the disk never holds one twice. */
export function moveBundleArchives(from: string, manager: string): void {
  const to = join(manager, "manager", "bundles");
  mkdirSync(to, { recursive: true, mode: 0o700 });
  for (const name of readdirSync(from).filter((name) => /^[0-9a-f]{64}$/.test(name))) {
    withOpenFile(join(from, name), "r", fsyncSync);
    renameSync(join(from, name), join(to, name));
  }
  syncDirectory(to);
}

/** `managers` lists the managers' state directories. Each manager gets its own copy. */
export function restoreBundleArchives(
  backup: VerifiedBackupFile,
  managers: readonly string[],
): Result<void, string> {
  const { archives = [] } = backup.head;
  const [first, ...others] = managers.map((directory) => join(directory, "manager", "bundles"));
  if (first === undefined || archives.length === 0) return ok(undefined);
  for (const directory of [first, ...others]) {
    mkdirSync(directory, { recursive: true, mode: 0o700 });
  }
  const unpacked = backup.unpack((digest, chunk) => {
    withOpenFile(join(first, toFileName(digest)), "a", (file) => {
      for (let at = 0; at < chunk.length; ) at += writeSync(file, chunk, at);
    });
  });
  if (!unpacked.ok) return unpacked;
  for (const name of archives.map(({ digest }) => toFileName(digest))) {
    withOpenFile(join(first, name), "r+", fsyncSync);
    for (const directory of others) {
      copyFileSync(join(first, name), join(directory, name), constants.COPYFILE_FICLONE);
      withOpenFile(join(directory, name), "r+", fsyncSync);
    }
  }
  return ok(undefined);
}

function toFileName(digest: string): string {
  return digest.replace("sha256:", "");
}
