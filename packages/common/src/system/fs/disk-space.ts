/** Measures a file system, and applies the disk policy to a write. */
import { statfsSync } from "node:fs";
import {
  type DiskAmount,
  type DiskSpace,
  type EvictionKind,
  type EvictionRequest,
  findShortage,
  type PlannedWrite,
} from "../../disk-policy.ts";

/** ext4 counts up to this many blocks as free that not even root may use (`reserved_clusters`). */
const KERNEL_RESERVED_BLOCKS_MAX = 4096;

/** The disk policy refuses a write. */
export class NoRoomError extends Error {
  override readonly name = "NoRoomError";
}

/** A part of a node that can give up files. */
export interface EvictionSource {
  readonly kind: EvictionKind;
  readonly directory: string;
  /** Deletes until `findNeed` returns undefined. It must not wait for a write that needs room. */
  evict(findNeed: () => DiskAmount | undefined, request?: EvictionRequest): Promise<void>;
}

/** Global, as the disk is. A worker evicts for its node, and a manager asks its worker. */
let evictor: ((request?: EvictionRequest) => Promise<void>) | undefined;

/** Returns the function that undoes it. `evict` never rejects. */
export function setEvictor(evict: NonNullable<typeof evictor>): () => void {
  evictor = evict;
  return () => {
    if (evictor === evict) evictor = undefined;
  };
}

/** Evicts what the policy asks for now, and more if `request` needs it. */
export async function makeRoom(request?: EvictionRequest): Promise<void> {
  await evictor?.(request);
}

export function measureDiskSpace(directory: string): DiskSpace {
  const { blocks, bsize, bfree, bavail, files, ffree } = statfsSync(directory);
  const ofRoot = Math.max(bavail, bfree - KERNEL_RESERVED_BLOCKS_MAX);
  const usableBytes = bsize * (process.getuid?.() === 0 ? ofRoot : bavail);
  return { bytes: bsize * blocks, freeBytes: bsize * bavail, usableBytes, files, freeFiles: ffree };
}

/** Makes room for the write in `directory`. Throws a `NoRoomError` if that is not enough. */
export async function requireRoom(directory: string, write: PlannedWrite = {}): Promise<void> {
  const before = measureDiskSpace(directory);
  if (findShortage(before, write) === undefined) return;

  await makeRoom({ ...write, diskBytes: before.bytes });
  const space = measureDiskSpace(directory);
  const shortage = findShortage(space, write);
  if (shortage === undefined) return;

  const needed =
    shortage.bytes > 0
      ? `less than ${Math.ceil((space.freeBytes + shortage.bytes) / 2 ** 20)} MiB`
      : `fewer than ${space.freeFiles + shortage.files} inodes`;
  throw new NoRoomError(`this node's disk has ${needed} free; free up space in ${directory}`);
}
