/**
 * A task's writable copy of its bundle or project snapshot. It lies beside that, where the task's
 * user can reach it. A link in the task's directory is made first, so even a partial copy goes with
 * the task.
 */
import { constants, promises as fs, readlinkSync } from "node:fs";
import { basename, join, relative } from "node:path";
import { BUNDLE_PACKAGE_PATH } from "@skein/common/bundle/packages";
import { findProjectSnapshot } from "@skein/common/bundle/project-snapshot";
import { encodeFileName, readFileNames } from "@skein/common/system/fs/file-names";
import { discardTree } from "@skein/common/system/fs/remove-tree";
import type { RunSpec } from "./engine.ts";
import type { FileOwner } from "./mounts/secrets.ts";

/** A copy's name is its bundle's, this, and its task's id. */
const BUNDLE_COPY_INFIX = ".task-";
const LINK = "bundle-copy";

/** The bundle or project snapshot that a plain process runs from, if any. */
export function findSharedFiles({ bundle, directory }: RunSpec): string | undefined {
  return bundle === undefined ? findProjectSnapshot(directory) : directory;
}

/** The task's working directory in its copy. Undefined if it has no copy. */
export function findBundleCopy(taskDirectory: string): string | undefined {
  try {
    return readlinkSync(join(taskDirectory, LINK));
  } catch {
    return undefined;
  }
}

/** The top of the task's copy. A member of a workspace starts below it. */
export function findBundleCopyRoot(taskDirectory: string): string | undefined {
  const suffix = `${BUNDLE_COPY_INFIX}${basename(taskDirectory)}`;
  return findBundleCopy(taskDirectory)?.split(suffix)[0]?.concat(suffix);
}

/** Replaces the copy of the task's previous run. Returns where `directory` is in the new one. */
export async function createBundleCopy(
  directory: string,
  taskDirectory: string,
  { uid, gid }: FileOwner,
): Promise<string> {
  const bundle = findProjectSnapshot(directory) ?? directory;
  const copy = `${bundle}${BUNDLE_COPY_INFIX}${basename(taskDirectory)}`;
  const start = join(copy, relative(bundle, directory));
  await discardTree(copy);
  await fs.rm(join(taskDirectory, LINK), { force: true });
  await fs.symlink(start, join(taskDirectory, LINK));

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
  return start;
}
