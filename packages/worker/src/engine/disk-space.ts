/** Measures and rates the free space of the file system that holds a node's state. */
import { statfsSync } from "node:fs";
import { NODE_FREE_BYTES_MIN } from "../limits.ts";

/** With fewer free inodes a node takes no new tasks. A task needs about ten. */
const NODE_FREE_FILES_MIN = 64;
/** A disk is nearly full below this share of free space or inodes. */
const DISK_LOW_SHARE = 0.1;
/** A disk with this much free space is not nearly full, however large it is. */
const DISK_LOW_BYTES_MAX = 5 * 2 ** 30;
/** The same for inodes. */
const DISK_LOW_FILES_MAX = 100_000;
/** ext4 counts up to this many blocks as free that not even root may use (`reserved_clusters`). */
const KERNEL_RESERVED_BLOCKS_MAX = 4096;

export type DiskLevel = "enough" | "low" | "full";

/** A file system without a fixed total reports 0 for it. */
export interface DiskSpace {
  readonly bytes: number;
  /** What any user may write, as `df` shows it. Tasks usually do not run as root. */
  readonly freeBytes: number;
  /** What this process may write. Root may also use the reserved blocks. */
  readonly usableBytes: number;
  readonly files: number;
  readonly freeFiles: number;
}

export function measureDiskSpace(directory: string): DiskSpace {
  const { blocks, bsize, bfree, bavail, files, ffree } = statfsSync(directory);
  const ofRoot = Math.max(bavail, bfree - KERNEL_RESERVED_BLOCKS_MAX);
  const usableBytes = bsize * (process.getuid?.() === 0 ? ofRoot : bavail);
  return { bytes: bsize * blocks, freeBytes: bsize * bavail, usableBytes, files, freeFiles: ffree };
}

/** Leaving a level needs more room than entering it, so that the result does not flap. */
export function rateDiskSpace(space: DiskSpace, before: DiskLevel): DiskLevel {
  const { bytes, freeBytes, usableBytes, files, freeFiles } = space;
  const isBelow = (factor: number, free: number, bytesMin: number, filesMin: number): boolean =>
    (bytes > 0 && free < factor * bytesMin) || (files > 0 && freeFiles < factor * filesMin);
  const factor = before === "full" ? 2 : 1;
  if (isBelow(factor, usableBytes, NODE_FREE_BYTES_MIN, NODE_FREE_FILES_MIN)) return "full";
  const lowBytes = getLowBytes(space);
  const lowFiles = Math.min(files * DISK_LOW_SHARE, DISK_LOW_FILES_MAX);
  return isBelow(before === "enough" ? 1 : 1.25, freeBytes, lowBytes, lowFiles) ? "low" : "enough";
}

export function getLowBytes({ bytes }: DiskSpace): number {
  return Math.min(bytes * DISK_LOW_SHARE, DISK_LOW_BYTES_MAX);
}
