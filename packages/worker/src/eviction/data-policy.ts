/**
 * Decides when a node deletes what ended tasks have left, and which of it. It cannot be made again.
 *
 * Invariants:
 *   D1. Data goes only from a disk that stays in its reserve, never for a write that waits.
 *   D2. Data goes only if that unblocks the node, by the sizes that were measured before.
 *   D3. What one eviction has spared stays until the disk has recovered. Otherwise a snapshot, or a
 *       task that keeps writing, would take all of it piece by piece.
 */
import { must } from "@skein/common/assert";
import {
  type DiskAmount,
  type DiskSpace,
  findRecoveryNeed,
  findShortage,
} from "@skein/common/disk-policy";

/** In this time, work that the reserve has stopped begins to delete its files. */
const RESERVE_WAIT_MS = 10_000;
/** A larger rise of the free space means that such a deletion goes on. */
const RISE_MIN: DiskAmount = { bytes: 2 ** 20, files: 100 };
/** A disk has recovered after this long outside its reserve. */
const RECOVERY_MS = 600_000;

/** An ended task's writable layer, or the kept copy of its anonymous volume. */
export interface EndedData extends DiskAmount {
  readonly id: string;
  readonly kind: "layer" | "copy";
}

/** One disk's stay in its reserve. */
export interface Shortage {
  /** When it began, or when the free space last rose. Undefined outside the reserve. */
  readonly steady?: { readonly since: number; readonly space: DiskSpace };
  readonly lastSeenAt: number;
  /** The ids of D3. */
  readonly spared: readonly string[];
}

/** `space` is undefined if the disk is outside its reserve. Returns undefined after a recovery. */
export function followShortage(
  before: Shortage | undefined,
  space: DiskSpace | undefined,
  now: number,
): Shortage | undefined {
  const { steady, spared = [], lastSeenAt = Number.NEGATIVE_INFINITY } = before ?? {};
  if (space === undefined)
    return now - lastSeenAt < RECOVERY_MS ? { spared, lastSeenAt } : undefined;

  const isSteady =
    steady !== undefined &&
    space.freeBytes - steady.space.freeBytes < RISE_MIN.bytes &&
    space.freeFiles - steady.space.freeFiles < RISE_MIN.files;
  return { spared, lastSeenAt: now, steady: isSteady ? steady : { since: now, space } };
}

/** D1 */
export function isEvictionDue({ steady }: Shortage, now: number): boolean {
  return steady !== undefined && now - steady.since >= RESERVE_WAIT_MS;
}

/** D2. A volume was meant to hold data, so copies go only for what the layers cannot free. */
export function planDataEviction<Data extends EndedData>(
  space: DiskSpace,
  all: readonly Data[],
): readonly Data[] {
  const toRecover = findRecoveryNeed(space);
  const toLeaveReserve = findShortage(space, {});
  const toStartTasks = findShortage(space, { priority: "urgent" });
  if (toRecover === undefined || toLeaveReserve === undefined) return [];

  const layers = all.filter(({ kind }) => kind === "layer");
  if (isEnough(layers, toRecover)) return takeLargest(layers, toRecover);
  if (isEnough(layers, toLeaveReserve)) return takeLargest(layers, toLeaveReserve);

  if (isEnough(all, toRecover)) {
    const copies = all.filter(({ kind }) => kind === "copy");
    const taken = takeFewest(copies, subtract(toRecover, layers));
    return [...takeLargest(layers, subtract(toRecover, taken)), ...taken];
  }

  return toStartTasks && isEnough(layers, toStartTasks) ? takeLargest(layers, toStartTasks) : [];
}

function takeLargest<Data extends EndedData>(all: readonly Data[], need: DiskAmount): Data[] {
  return take(all, need, (bySize) => bySize.at(-1));
}

/** The last one that it takes is the smallest that is enough. */
function takeFewest<Data extends EndedData>(all: readonly Data[], need: DiskAmount): Data[] {
  return take(
    all,
    need,
    (bySize, left) => bySize.find((data) => isEnough([data], left)) ?? bySize.at(-1),
  );
}

function take<Data extends EndedData>(
  all: readonly Data[],
  need: DiskAmount,
  choose: (bySize: readonly Data[], left: DiskAmount) => Data | undefined,
): Data[] {
  const taken: Data[] = [];
  const rest = new Set(all);
  while (!isEnough(taken, need)) {
    const left = subtract(need, taken);
    const unit = left.bytes > 0 ? "bytes" : "files";
    const bySize = [...rest].sort((a, b) => a[unit] - b[unit]);
    const next = must(choose(bySize, left), "enough data to evict");
    rest.delete(next);
    taken.push(next);
  }
  return taken;
}

function isEnough(freed: readonly DiskAmount[], need: DiskAmount): boolean {
  const { bytes, files } = subtract(need, freed);
  return bytes <= 0 && files <= 0;
}

function subtract(need: DiskAmount, freed: readonly DiskAmount[]): DiskAmount {
  return freed.reduce(
    (left, { bytes, files }) => ({ bytes: left.bytes - bytes, files: left.files - files }),
    need,
  );
}
