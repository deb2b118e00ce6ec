/**
 * Decides whether a command repeats the operation that is running. The command then follows that
 * one and sends no request, which would begin another if the first had just ended.
 */
import type { HistoryEntry, ListedSet } from "@skein/common/api/volume-set-responses";
import { selectSnapshot } from "./volume-set-text.ts";

/** How long the first command may have waited, as for its confirmation, after reading `--at`. */
const RESTORE_PROMPT_MS_MAX = 120_000;

export type ListedOperation = NonNullable<ListedSet["operation"]>;

/** The value of `--at`. A relative one names another time whenever it is repeated. */
export interface RestoreTime {
  /** Infinite for `now`. */
  readonly time: number;
  readonly isRelative: boolean;
}

function findRunning(set: ListedSet | undefined, kind: string): ListedOperation | undefined {
  const { operation } = set ?? {};
  return operation?.kind === kind && !operation.isCancelled ? operation : undefined;
}

function isBoundFor({ target }: ListedOperation, nodeId: string | undefined): boolean {
  return nodeId === undefined || nodeId === target?.nodeId;
}

export function repeatsMove(set: ListedSet | undefined, to: string | undefined): boolean {
  const operation = findRunning(set, "move");
  return operation !== undefined && isBoundFor(operation, to);
}

/** `identities` are those of the set's present directories, and `prefix` is `--copy`. */
export function repeatsPromotion(
  set: ListedSet,
  prefix: string | undefined,
  identities: readonly string[],
): boolean {
  const { target, previous } = findRunning(set, "promote") ?? {};
  if (target === undefined) return false;

  const copy = set.retired.find(({ id, isUnused }) => id === target.id && !isUnused);
  if (prefix === undefined) {
    const isStandIn = target.id === set.lastOperation?.id;
    return isStandIn || (copy === undefined && target.snapshot !== undefined);
  }

  // The switch has made the retired directories the present ones.
  const ids = [target.id, ...(previous ? identities : (copy?.identities ?? []))];
  return prefix !== "" && ids.some((id) => id.startsWith(prefix));
}

export interface RestoreRequest {
  readonly volume: string;
  readonly as: string | undefined;
  readonly to: string | undefined;
  readonly at: RestoreTime;
  /** Newest first. */
  readonly snapshots: readonly HistoryEntry[];
  /** The leader's time. */
  readonly now: number;
}

/** The snapshot that the set is restoring, if the request is for the same restore. */
export function findRepeatedSnapshot(
  set: ListedSet,
  { volume, as = volume, to, at, snapshots, now }: RestoreRequest,
): HistoryEntry | undefined {
  const operation = findRunning(set, "restore");
  if (operation?.source === undefined || !isBoundFor(operation, to)) return undefined;
  const { snapshotId, volumes } = operation.source;
  if (!volumes.some((one) => one.from === volume && one.to === as)) return undefined;

  // It is the same if `--at` selected that snapshot at some moment since the first command.
  const elapsedMs = at.isRelative ? now - operation.startedAt + RESTORE_PROMPT_MS_MAX : 0;
  const newest = selectSnapshot(snapshots, at.time);
  const oldest = selectSnapshot(snapshots, Math.min(at.time, now) - elapsedMs);
  const running = snapshots.find(({ id }) => id === snapshotId);
  if (running === undefined || newest === undefined || running === newest) return newest && running;
  const isBetween = running.takenAt < newest.takenAt && running.takenAt >= (oldest?.takenAt ?? 0);
  return at.isRelative && isBetween ? running : undefined;
}
