/** Measures a file system, and applies the disk policy to a write. */
import { statfsSync } from "node:fs";
import { type DiskSpace, findShortage, type PlannedWrite } from "../../disk-policy.ts";

/** ext4 counts up to this many blocks as free that not even root may use (`reserved_clusters`). */
const KERNEL_RESERVED_BLOCKS_MAX = 4096;

/** The disk policy refuses a write. */
export class NoRoomError extends Error {
  override readonly name = "NoRoomError";
}

export function measureDiskSpace(directory: string): DiskSpace {
  const { blocks, bsize, bfree, bavail, files, ffree } = statfsSync(directory);
  const ofRoot = Math.max(bavail, bfree - KERNEL_RESERVED_BLOCKS_MAX);
  const usableBytes = bsize * (process.getuid?.() === 0 ? ofRoot : bavail);
  return { bytes: bsize * blocks, freeBytes: bsize * bavail, usableBytes, files, freeFiles: ffree };
}

/** Throws a `NoRoomError` unless the policy allows the write in `directory`. */
export async function requireRoom(directory: string, write: PlannedWrite = {}): Promise<void> {
  const space = measureDiskSpace(directory);
  const shortage = findShortage(space, write);
  if (shortage === undefined) return;

  const needed =
    shortage.bytes > 0
      ? `less than ${Math.ceil((space.freeBytes + shortage.bytes) / 2 ** 20)} MiB`
      : `fewer than ${space.freeFiles + shortage.files} inodes`;
  throw new NoRoomError(`this node's disk has ${needed} free; free up space in ${directory}`);
}
