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
import { getBlockBytes, identifyDisk } from "./file-system.ts";

/** ext4 counts up to this many blocks as free that not even root may use (`reserved_clusters`). */
const KERNEL_RESERVED_BLOCKS_MAX = 4096;

const ROOM_CHECK_MS = 250;

/** The disk policy refuses a write. */
export class NoRoomError extends Error {
  override readonly name = "NoRoomError";
}

/** One source's turn to evict. */
export interface Eviction {
  readonly request: EvictionRequest | undefined;
  /** What is still missing. Counted bytes are taken as free, even if the disk frees them late. */
  findNeed(): DiskAmount | undefined;
  /** Like `removeTree`, and counts the tree's bytes. */
  remove(path: string): Promise<void>;
  /** Counts bytes that the source has deleted in another way. */
  count(bytes: number): void;
}

/** A part of a node with files that can be made again. */
export interface EvictionSource {
  readonly kind: EvictionKind;
  readonly directory: string;
  /** Deletes until `findNeed` returns undefined. It must not wait for a write that needs room. */
  evict(eviction: Eviction): Promise<void>;
  /** Whether it has files that it can give up only later. No user's data is evicted meanwhile. */
  isBusy?(): boolean;
}

/** Files of an ended task. They cannot be made again. */
export interface EvictableData {
  readonly id: string;
  readonly kind: "layer" | "copy";
  readonly path: string;
  /** Deletes it and reports that, unless it has come into use meanwhile. */
  evict(): Promise<void>;
}

export interface DataSource {
  readonly directory: string;
  list(): readonly EvictableData[];
  /** Whether the list is about to grow, perhaps by what has filled the disk. */
  isIncomplete?(): boolean;
}

/** Global, as the disk is. A worker evicts for its node, and a manager asks its worker. */
let evictor: ((request?: EvictionRequest) => Promise<unknown>) | undefined;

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
  const stats = statfsSync(directory);
  const { blocks, bfree, bavail, files, ffree } = stats;
  const unit = getBlockBytes(directory, stats);
  const ofRoot = Math.max(bavail, bfree - KERNEL_RESERVED_BLOCKS_MAX);
  const usableBytes = unit * (process.getuid?.() === 0 ? ofRoot : bavail);
  return { bytes: unit * blocks, freeBytes: unit * bavail, usableBytes, files, freeFiles: ffree };
}

/** Makes room for the write in `directory`. Throws a `NoRoomError` if that is not enough. */
export async function requireRoom(directory: string, write: PlannedWrite = {}): Promise<void> {
  const before = measureDiskSpace(directory);
  if (findShortage(before, write) === undefined) return;

  await makeRoom({ ...write, disk: identifyDisk(directory), diskBytes: before.bytes });
  const space = measureDiskSpace(directory);
  const shortage = findShortage(space, write);
  if (shortage === undefined) return;

  const needed =
    shortage.bytes > 0
      ? `less than ${Math.ceil((space.freeBytes + shortage.bytes) / 2 ** 20)} MiB`
      : `fewer than ${space.freeFiles + shortage.files} inodes`;
  throw new NoRoomError(`this node's disk has ${needed} free; free up space in ${directory}`);
}

/** Stops `work` when the disk reaches its reserve, and then throws a `NoRoomError`. */
export async function runAboveReserve<T>(
  directory: string,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const stop = new AbortController();
  let check: Promise<void> | undefined;
  const timer = setInterval(() => {
    check ??= requireRoom(directory)
      .catch((error: unknown) => (error instanceof NoRoomError ? stop.abort(error) : undefined))
      .finally(() => {
        check = undefined;
      });
  }, ROOM_CHECK_MS);

  try {
    return await work(stop.signal);
  } catch (error) {
    throw stop.signal.reason ?? error;
  } finally {
    clearInterval(timer);
  }
}
