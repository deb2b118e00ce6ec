/**
 * Deletes trees of any size without delaying heartbeats. A tree is renamed first, and is then
 * trash. This process deletes its first few entries, and background work the others.
 *
 * Invariants:
 *   T1. The path is free once the call has returned, unless the disk has no room for another name.
 *   T2. Nothing is deleted through a mount point or a symbolic link.
 *   T3. Memory, descriptors, threads and processes do not grow with the files or the trees.
 *   T4. A removal creates nothing, so it works on a full disk.
 */

import { randomUUID } from "node:crypto";
import fs from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { errorMessage } from "../../error-message.ts";
import type { Log } from "../../io/log.ts";
import { readMounts } from "../../mount-table.ts";
import { startBackground, waitForSuccess } from "../process/background.ts";
import { wrapInUserNamespace } from "../process/id-map.ts";
import { readProcFileShared } from "../process/proc-file.ts";
import { deleteEntries } from "./delete-entries.ts";
import { requireWorkingDisk } from "./slow-disk.ts";

/** No release takes such a name for a volume, a copy, a task, a layer or a bundle. */
export const TRASH_PREFIX = ".incoming-";
/** Entries that are deleted without a process. An ordinary container has about 50. */
const SMALL_TREE_ENTRIES_MAX = 200;
/** Small trees that are deleted at once, and large ones. The Raft log shares libuv's 4 threads. */
const CONCURRENT_REMOVALS_MAX = 2;
const REMOVAL_PROCESS_MS_MAX = 3_600_000;

/** Files keep their modes, as they may have links elsewhere. GNU's `find` knows no depth limit. */
const REMOVE_SCRIPT = `rm -rf "$0" && exit
find "$0" -type d ! -perm -500 -exec chmod 700 {} ";" -o -type d -exec chmod 700 {} +
find "$0" -delete || rm -rf "$0"`;

const runSmall = createLimiter();
const runLarge = createLimiter();
/** The large trees that are being deleted, or wait for that. */
const removals = new Map<string, Promise<void>>();

/** Resolves when the space is free. The path may be missing, or a file. */
export async function removeTree(path: string): Promise<void> {
  const trash = setAside(path);
  if (!(await maybeRemoveSmall(trash))) await removeLarge(trash);
}

/** Like `removeTree`, but does not wait for a large tree that it could rename. */
export async function discardTree(path: string): Promise<void> {
  const trash = setAside(path);
  if (await maybeRemoveSmall(trash)) return;

  const removal = removeLarge(trash);
  // After a failure, `resumeRemovals` or the removal of a parent tries again, and reports it.
  if (isTrash(trash)) removal.catch(() => undefined);
  else await removal;
}

/** Whether a large tree's space is about to become free. */
export function isRemovingTrees(): boolean {
  return removals.size > 0;
}

/** Deletes the trash that an earlier process has left in `directory`. It never rejects. */
export async function resumeRemovals(directory: string, log?: Log): Promise<void> {
  const report = (error: unknown): void =>
    log?.write("error", "cannot delete old files", { error: errorMessage(error) });
  try {
    // Synchronous, because the caller may go on to receive files under such a name.
    const names = fs.existsSync(directory) ? fs.readdirSync(directory) : [];
    for (const name of names.filter(isTrash)) await removeTree(join(directory, name)).catch(report);
  } catch (error) {
    report(error);
  }
}

/**
 * T1. Returns where the tree is now, and throws if it has a mount point. It stays in its parent:
 * another may be on another disk, and only who may write to a directory can move it there.
 */
export function setAside(path: string): string {
  requireNoMount(path);
  if (isTrash(path)) return path;
  requireWorkingDisk();

  const trash = join(dirname(path), `${TRASH_PREFIX}${randomUUID()}`);
  try {
    fs.renameSync(path, trash);
    return trash;
  } catch {
    return path; // T4
  }
}

function isTrash(path: string): boolean {
  return basename(path).startsWith(TRASH_PREFIX);
}

/** Looks at and below `path`. Device numbers would miss a bind mount of the same file system. */
export function findMountPoint(path: string): string | undefined {
  if (process.platform !== "linux" || !fs.existsSync(path)) return undefined;
  const prefix = join(fs.realpathSync(dirname(path)), basename(path), "/");
  const mounts = readMounts(readProcFileShared("/proc/self/mountinfo").toString());
  return mounts.find(({ target }) => `${target}/`.startsWith(prefix))?.target;
}

/** T2 */
function requireNoMount(path: string): void {
  const point = findMountPoint(path);
  if (point !== undefined) throw new Error(`${point} is a mount point (EBUSY); unmount it first`);
}

async function maybeRemoveSmall(trash: string): Promise<boolean> {
  if (fs.lstatSync(trash, { throwIfNoEntry: false }) === undefined) return true;
  return runSmall(() => deleteEntries(trash, SMALL_TREE_ENTRIES_MAX)).then(
    () => true,
    () => false,
  );
}

function removeLarge(trash: string): Promise<void> {
  const removal =
    removals.get(trash) ??
    runLarge(() => deleteInBackground(trash)).finally(() => removals.delete(trash));
  removals.set(trash, removal);
  return removal;
}

async function deleteInBackground(trash: string): Promise<void> {
  // `rm` would cross a mount point, and only Linux has a table of them.
  if (process.platform === "linux") {
    requireNoMount(trash);
    const command = wrapInUserNamespace("/bin/sh", ["-c", REMOVE_SCRIPT, resolve(trash)]);
    const child = startBackground(command, {
      stdio: ["ignore", "ignore", "ignore"],
      timeout: REMOVAL_PROCESS_MS_MAX,
    });
    await waitForSuccess(child).catch(() => undefined);
  }

  // BusyBox leaves paths beyond PATH_MAX. This also finds the cause of any other failure.
  await deleteEntries(trash, Infinity).catch((cause: unknown) => {
    throw new Error(`cannot delete ${trash}: ${errorMessage(cause)}`, { cause });
  });
}

/** T3 */
function createLimiter(): (work: () => Promise<void>) => Promise<void> {
  const waiting: (() => void)[] = [];
  let pending = 0;
  return async (work) => {
    pending += 1;
    if (pending > CONCURRENT_REMOVALS_MAX) await new Promise<void>((start) => waiting.push(start));
    await work().finally(() => {
      pending -= 1;
      waiting.shift()?.();
    });
  };
}
