/**
 * A node's disk policy. Every threshold of free space is here, and follows the size of the file
 * system, for bytes and for inodes. As a disk fills, the node first evicts what can be made again,
 * then warns, and only then refuses work.
 */

const MIB = 2 ** 20;
const GIB = 2 ** 30;

/** With less free space a node takes no new tasks, until twice as much is free. */
export const NODE_FREE_BYTES_MIN = 4 * 1024 * 1024;
/** The same for inodes. A task needs about ten. */
const NODE_FREE_FILES_MIN = 64;

/** Each threshold is a share of the file system, up to a ceiling that large disks reach. */
const THRESHOLDS = {
  /** Below it, the node evicts. */
  evict: { share: 0.2, bytesMax: 10 * GIB, filesMax: 200_000 },
  /** Below it, `status` warns. */
  low: { share: 0.1, bytesMax: 5 * GIB, filesMax: 100_000 },
  /** Kept for running tasks, the Raft log and urgent writes. */
  reserve: { share: 0.05, bytesMax: 512 * MIB, filesMax: 10_000 },
} as const;

/** Leaving a level needs this much more room than entering it, so that the level does not flap. */
const RECOVERY_FACTOR = 1.25;
const FULL_RECOVERY_FACTOR = 2;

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

export interface DiskAmount {
  readonly bytes: number;
  readonly files: number;
}

/** `reserve`: only the reserve is left, so the node builds, receives and unpacks nothing new. */
export type DiskLevel = "enough" | "low" | "reserve" | "full";

/**
 * `optional`: nobody asked for the write, so it must not cause a warning.
 * `normal`: it must leave the reserve.
 * `urgent`: it keeps an app running or its data safe, and may use the reserve.
 */
export type WritePriority = "optional" | "normal" | "urgent";

export interface PlannedWrite extends Partial<DiskAmount> {
  /** The default is `normal`. */
  readonly priority?: WritePriority;
}

/** A write that waits for room. */
export interface EvictionRequest extends PlannedWrite {
  /** The identity of its disk. Earlier releases omit it. */
  readonly disk?: string;
  /** The size of its disk, by which an overlay is matched with the disk below it. */
  readonly diskBytes: number;
}

/**
 * What a node evicts because it can be made again, the cheapest loss first. The images of running
 * and last good revisions are not among it. The worker's data-policy.ts has the last resort.
 */
export const EVICTION_ORDER = [
  /** Downloads that wait for other nodes, and unpacked images and bundles without a task. */
  "unpacked",
  "old-build-cache",
  /** Those that Skein built for removed stacks and old revisions. */
  "images",
  /** Without it, the next build starts from nothing. */
  "recent-build-cache",
  /** Those of removed services. They cannot be made again, but would expire anyway. */
  "access-logs",
] as const;
export type EvictionKind = (typeof EVICTION_ORDER)[number];

const FULL: DiskAmount = { bytes: NODE_FREE_BYTES_MIN, files: NODE_FREE_FILES_MIN };

export function getThreshold(space: DiskSpace, name: keyof typeof THRESHOLDS): DiskAmount {
  const { share, bytesMax, filesMax } = THRESHOLDS[name];
  const least = scale(FULL, FULL_RECOVERY_FACTOR);
  return {
    bytes: Math.max(least.bytes, Math.min(Math.ceil(space.bytes * share), bytesMax)),
    files: Math.max(least.files, Math.min(Math.ceil(space.files * share), filesMax)),
  };
}

export function rateDiskSpace(space: DiskSpace, before: DiskLevel): DiskLevel {
  const full = scale(FULL, before === "full" ? FULL_RECOVERY_FACTOR : 1);
  if (findMissing({ ...space, freeBytes: space.usableBytes }, full)) return "full";

  const wasRefusing = before === "full" || before === "reserve";
  const reserve = scale(getThreshold(space, "reserve"), wasRefusing ? RECOVERY_FACTOR : 1);
  if (findMissing(space, reserve)) return "reserve";

  const low = scale(getThreshold(space, "low"), before === "enough" ? 1 : RECOVERY_FACTOR);
  return findMissing(space, low) ? "low" : "enough";
}

/** What a write of this priority must leave free. */
export function getFloor(space: DiskSpace, priority: WritePriority): DiskAmount {
  switch (priority) {
    case "optional":
      return scale(getThreshold(space, "low"), RECOVERY_FACTOR);
    case "normal":
      return getThreshold(space, "reserve");
    case "urgent":
      return scale(FULL, FULL_RECOVERY_FACTOR);
  }
}

/** How much must be freed before the write may happen. Undefined if it fits. */
export function findShortage(space: DiskSpace, write: PlannedWrite): DiskAmount | undefined {
  return findMissing(space, getRequiredRoom(space, write));
}

/** How much more to evict of this kind. Undefined if the rest of it stays. */
export function findEvictionNeed(
  kind: EvictionKind,
  space: DiskSpace & { readonly disk: string },
  request?: EvictionRequest,
): DiskAmount | undefined {
  // Nothing is evicted for a write to another disk, or for one that no eviction can make fit.
  const isSameDisk = request?.disk === space.disk || request?.diskBytes === space.bytes;
  const canHelp = isSameDisk && (request?.bytes ?? 0) < space.bytes;
  const write = canHelp ? request : undefined;
  const findNeed = (level: DiskAmount) =>
    findMissing(space, write ? max(level, getRequiredRoom(space, write)) : level);

  switch (kind) {
    case "unpacked":
    case "old-build-cache":
      return findNeed(getThreshold(space, "evict"));
    case "images":
    case "recent-build-cache":
      // These are missed more, so they go only to avoid the warning.
      return findNeed(getFloor(space, "optional"));
    case "access-logs":
      return findRecoveryNeed(space);
  }
}

/** How much must be freed until the level is no longer `reserve`. */
export function findRecoveryNeed(space: DiskSpace): DiskAmount | undefined {
  return findMissing(space, scale(getThreshold(space, "reserve"), RECOVERY_FACTOR));
}

/** The bytes that a standby's update must leave free. A small one may use the reserve. */
export function getUpdateFloor(space: DiskSpace): number {
  const halfOfFree = Math.floor(space.freeBytes / 2);
  const floor = Math.min(halfOfFree, getFloor(space, "normal").bytes);
  return Math.max(floor, getFloor(space, "urgent").bytes);
}

/** Nobody asked for an automatic standby, so a large first copy must not cause a warning. */
export function getFirstCopyPriority(space: DiskSpace, automaticBytes = 0): WritePriority {
  const isLarge = automaticBytes > getThreshold(space, "reserve").bytes / 4;
  return isLarge ? "optional" : "normal";
}

function getRequiredRoom(space: DiskSpace, write: PlannedWrite): DiskAmount {
  const { bytes = 0, files = 0, priority = "normal" } = write;
  const floor = getFloor(space, priority);
  return { bytes: bytes + floor.bytes, files: files + floor.files };
}

function findMissing(space: DiskSpace, wanted: DiskAmount): DiskAmount | undefined {
  const bytes = space.bytes > 0 ? Math.max(0, wanted.bytes - space.freeBytes) : 0;
  const files = space.files > 0 ? Math.max(0, wanted.files - space.freeFiles) : 0;
  return bytes > 0 || files > 0 ? { bytes, files } : undefined;
}

function scale({ bytes, files }: DiskAmount, factor: number): DiskAmount {
  return { bytes: Math.ceil(bytes * factor), files: Math.ceil(files * factor) };
}

function max(a: DiskAmount, b: DiskAmount): DiskAmount {
  return { bytes: Math.max(a.bytes, b.bytes), files: Math.max(a.files, b.files) };
}
