/** Makes a task's own copy of its bundle or project snapshot, whose packages are links. */
import { constants, promises as fs, type Stats } from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { BUNDLE_PACKAGE_PATH, isQuickToCopy } from "@skein/common/bundle/packages";
import { findProjectSnapshot } from "@skein/common/bundle/project-snapshot";
import { isProjectMount } from "@skein/common/model/mount";
import { PNP_FILES, relocatePnpPaths } from "@skein/common/system/bundle/pnp-paths";
import {
  findTaskCopy,
  needsShelter,
  placeTaskCopy,
  type TaskCopy,
} from "@skein/common/system/bundle/task-copy";
import { encodeFileName, readFileNames } from "@skein/common/system/fs/file-names";
import { BoundedCache } from "@skein/common/system/image/bounded-cache";
import type { RunSpec } from "./engine.ts";
import type { FileOwner } from "./mounts/secrets.ts";

/** Files that are copied at once, and their size. Every other use of the disk waits behind them. */
const BATCH_ENTRIES = 32;
const BATCHED_BYTES_MAX = 128 * 1024;
/** By a bundle's path, which names its content. */
const IS_QUICK_TO_COPY = new BoundedCache<boolean>(1000);

/** The bundle or project snapshot that a plain process runs from, if any. */
export function findSharedFiles({ bundle, directory }: RunSpec): string | undefined {
  return bundle === undefined ? findProjectSnapshot(directory) : directory;
}

/** The task's working directory in its copy. Undefined if it has no copy. */
export function findBundleCopy(taskDirectory: string): string | undefined {
  return findTaskCopy(taskDirectory)?.start;
}

/** Undefined if the task runs in the shared files themselves. */
export async function maybeCopyBundle(
  spec: RunSpec,
  taskDirectory: string,
  owner: FileOwner,
): Promise<TaskCopy | undefined> {
  const { directory = "/", bundle, isWritable, mounts = [] } = spec;
  // The files that fill a volume must be writable. A mount keeps the others read-only.
  if (isWritable || mounts.some(isProjectMount))
    return createBundleCopy(directory, taskDirectory, owner);

  if (bundle === undefined || !needsShelter(directory, owner.uid)) return undefined;
  if (!(await isSmallBundle(directory))) return undefined;
  return createBundleCopy(directory, taskDirectory, owner, false);
}

async function isSmallBundle(path: string): Promise<boolean> {
  const known = IS_QUICK_TO_COPY.get(path);
  if (known !== undefined) return known;

  const size = { entries: 0, bytes: 0 };
  const count = async (entry: Entry): Promise<void> => {
    if (BUNDLE_PACKAGE_PATH.test(entry.path)) return;
    size.entries += 1;
    if (entry.stats.isFile()) size.bytes += entry.stats.size;
    if (entry.stats.isDirectory() && isQuickToCopy(size))
      await visitEntries(path, entry.path, count);
  };
  await visitEntries(path, "", count);
  const isSmall = isQuickToCopy(size);
  IS_QUICK_TO_COPY.set(path, isSmall);
  return isSmall;
}

/** Replaces the copy of the task's previous run. */
export async function createBundleCopy(
  directory: string,
  taskDirectory: string,
  { uid, gid }: FileOwner,
  isWritable = true,
): Promise<TaskCopy> {
  const snapshot = findProjectSnapshot(directory);
  const source = snapshot ?? directory;
  const member = relative(source, directory);
  const copy = await placeTaskCopy(taskDirectory, { source, member, uid });

  const copyEntry = async ({ path, stats }: Entry): Promise<void> => {
    const from = encodeFileName(join(source, path));
    const to = encodeFileName(join(copy.root, path));
    if (stats.isSymbolicLink()) await fs.symlink(await fs.readlink(from, "buffer"), to);
    else if (BUNDLE_PACKAGE_PATH.test(path)) await fs.symlink(from, to);
    else if (stats.isFile()) {
      await fs.copyFile(from, to, constants.COPYFILE_FICLONE);
      const lacksWrite = (stats.mode & constants.S_IWUSR) === 0;
      if (isWritable && lacksWrite) await fs.chmod(to, stats.mode | constants.S_IWUSR);
      if (snapshot && PNP_FILES.includes(basename(path))) await relocatePnpFile(copy, path);
    } else {
      await fs.mkdir(to, path === "" ? 0o700 : 0o755);
      await visitEntries(source, path, copyEntry);
      if (!isWritable) await fs.chmod(to, 0o500);
    }
    // The top directory comes last, so no process of that user can redirect a write of root's.
    if (uid !== process.getuid?.() || gid !== process.getgid?.()) await fs.lchown(to, uid, gid);
  };
  await copyEntry(await readEntry(source, ""));
  return copy;
}

interface Entry {
  readonly path: string;
  readonly stats: Stats;
}

async function readEntry(root: string, path: string): Promise<Entry> {
  return { path, stats: await fs.lstat(encodeFileName(join(root, path))) };
}

/** Small files are visited together, because each call's wait for a thread outlasts its work. */
async function visitEntries(
  root: string,
  directory: string,
  visit: (entry: Entry) => Promise<void>,
): Promise<void> {
  const isSmall = ({ stats }: Entry) => !stats.isDirectory() && stats.size <= BATCHED_BYTES_MAX;
  const names = await readFileNames(join(root, directory));
  for (let at = 0; at < names.length; at += BATCH_ENTRIES) {
    const paths = names.slice(at, at + BATCH_ENTRIES).map((name) => join(directory, name));
    const entries = await Promise.all(paths.map((path) => readEntry(root, path)));

    // After a failure the copy is removed, so no write may still be under way.
    const visits = entries.filter(isSmall).map(visit);
    await Promise.allSettled(visits);
    await Promise.all(visits);
    for (const entry of entries) if (!isSmall(entry)) await visit(entry);
  }
}

async function relocatePnpFile({ source, root }: TaskCopy, path: string): Promise<void> {
  const file = encodeFileName(join(root, path));
  const [from, to] = [join(source, dirname(path)), join(root, dirname(path))];
  await fs.writeFile(file, relocatePnpPaths(await fs.readFile(file, "utf8"), from, to));
}
