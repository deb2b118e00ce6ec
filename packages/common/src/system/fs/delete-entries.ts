/** Deletes a tree in this process, one system call at a time. Use it through remove-tree.ts. */
import { randomUUID } from "node:crypto";
import { constants, promises as fs } from "node:fs";

/** Deeper directories are moved to the top, because each level holds two descriptors. */
const DEPTH_MAX = 16;
/** Names need not be UTF-8. The types of `opendir` lack this encoding. */
const NAMES_AS_BYTES = { encoding: "buffer" as BufferEncoding };

/** Throws after `entriesMax` entries. Another process may delete the tree at the same time. */
export async function deleteEntries(root: string, entriesMax: number): Promise<void> {
  let entries = 0;
  /** Each move to the top may need another pass there. */
  let moves = 0;

  const remove = async (path: Buffer, isDirectory: boolean, depth: number): Promise<void> => {
    entries += 1;
    if (entries > entriesMax) throw new Error("it has too many files");
    if (!isDirectory) return fs.unlink(path);

    for (let passes = 0; !(await maybeRemoveDirectory(path)); passes += 1) {
      if (passes > moves + 1) throw new Error("its files keep coming back");
      if (process.getuid?.() !== 0) await fs.chmod(path, 0o700);
      if (depth === DEPTH_MAX) {
        moves += 1;
        return fs.rename(path, `${root}/${randomUUID()}`);
      }
      await empty(path, depth);
    }
  };

  const empty = async (path: Buffer, depth: number): Promise<void> => {
    // A process that replaces the directory with a link cannot redirect its descriptor. T2
    const handle = await fs.open(path, constants.O_DIRECTORY | constants.O_NOFOLLOW);
    try {
      const directory = process.platform === "linux" ? `/proc/self/fd/${handle.fd}` : path;
      for await (const entry of await fs.opendir(directory, NAMES_AS_BYTES)) {
        const child = Buffer.concat([directory, "/", entry.name].map((part) => Buffer.from(part)));
        await remove(child, entry.isDirectory(), depth + 1).catch(ignoreMissing);
      }
    } finally {
      await handle.close();
    }
  };

  await fs
    .lstat(root)
    .then((stats) => remove(Buffer.from(root), stats.isDirectory(), 0))
    .catch(ignoreMissing);
}

/** False if it has entries. A mount point throws EBUSY instead, so it is never entered. T2 */
function maybeRemoveDirectory(path: Buffer): Promise<boolean> {
  return fs.rmdir(path).then(
    () => true,
    (error: NodeJS.ErrnoException) => (error.code === "ENOTEMPTY" ? false : Promise.reject(error)),
  );
}

function ignoreMissing(error: NodeJS.ErrnoException): void {
  if (error.code !== "ENOENT") throw error;
}
