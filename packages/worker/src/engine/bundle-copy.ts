/**
 * A task's writable copy of its bundle. It lies beside the bundle, where the task's user can reach
 * it. A link in the task's directory is made first, so even a partial copy goes with the task.
 */
import { constants, promises as fs, readlinkSync } from "node:fs";
import { basename, join } from "node:path";
import { BUNDLE_PACKAGE_PATH } from "@skein/common/bundle/packages";
import { encodeFileName, readFileNames } from "@skein/common/system/fs/file-names";
import { discardTree } from "@skein/common/system/fs/remove-tree";
import type { FileOwner } from "./mounts/secrets.ts";

/** A copy's name is its bundle's, this, and its task's id. */
export const BUNDLE_COPY_INFIX = ".task-";
const LINK = "bundle-copy";

/** Undefined if the task has none, also if an earlier release started it. */
export function findBundleCopy(taskDirectory: string): string | undefined {
  try {
    return readlinkSync(join(taskDirectory, LINK));
  } catch {
    return undefined;
  }
}

/** Replaces the copy of the task's previous run, and returns the path. */
export async function createBundleCopy(
  bundle: string,
  taskDirectory: string,
  { uid, gid }: FileOwner,
): Promise<string> {
  const copy = `${bundle}${BUNDLE_COPY_INFIX}${basename(taskDirectory)}`;
  await discardTree(copy);
  await fs.rm(join(taskDirectory, LINK), { force: true });
  await fs.symlink(copy, join(taskDirectory, LINK));

  const copyEntry = async (path: string): Promise<void> => {
    const from = encodeFileName(join(bundle, path));
    const to = encodeFileName(join(copy, path));
    const stats = await fs.lstat(from);
    if (stats.isSymbolicLink()) await fs.symlink(await fs.readlink(from, "buffer"), to);
    else if (BUNDLE_PACKAGE_PATH.test(path)) await fs.symlink(from, to);
    else if (stats.isFile()) {
      await fs.copyFile(from, to, constants.COPYFILE_FICLONE);
      await fs.chmod(to, stats.mode | constants.S_IWUSR);
    } else {
      await fs.mkdir(to, 0o700);
      for (const name of await readFileNames(join(bundle, path))) await copyEntry(join(path, name));
    }
    // The top directory comes last, so no process of that user can redirect a write of root's.
    await fs.lchown(to, uid, gid);
  };
  await copyEntry("");
  return copy;
}
