/**
 * Which off-site snapshots expire. restic's own policy knows no epochs, and cannot order snapshots
 * of the same time.
 *
 * Invariants:
 *   K1. The snapshot that was just saved stays, and so does the last one of each earlier epoch.
 *   K2. A snapshot of a later epoch or time stays, and displaces none: this node may be a former
 *       owner, or a clock may have run ahead.
 */
import type { OffsiteSnapshot } from "./offsite.ts";
import type { SnapshotRetention } from "./snapshot-labels.ts";

type Dated = Pick<OffsiteSnapshot, "id" | "takenAt" | "epoch" | "tags">;

/** Orders snapshots. One that was saved after a snapshot with a later date has the tag `after`. */
export function getSnapshotRank({ takenAt, tags }: Pick<Dated, "takenAt" | "tags">): number {
  const after = tags?.find((tag) => tag.startsWith("after="))?.slice("after=".length);
  return Math.max(takenAt, Number(after) || 0);
}

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
/** 1 January 1970 was a Thursday, and weeks begin on Monday. */
const WEEK_OFFSET_MS = 3 * DAY_MS;

/**
 * Keeps the last snapshot of the latest hours, days and weeks that have one, in UTC. The hour
 * before `now` is kept whole, so a backup after a mistake does not displace the one before it.
 */
export function listExpiredSnapshots(
  snapshots: readonly Dated[],
  saved: Dated,
  { hourly, daily, weekly }: SnapshotRetention,
  now = saved.takenAt,
): readonly string[] {
  const older = snapshots
    .filter(({ id, epoch, takenAt }) => {
      return id !== saved.id && epoch <= saved.epoch && takenAt <= saved.takenAt; // K2
    })
    .sort((a, b) => b.takenAt - a.takenAt || b.epoch - a.epoch || (a.id < b.id ? -1 : 1))
    .sort((a, b) => getSnapshotRank(b) - getSnapshotRank(a));
  const kept = new Set<string>();
  const keepLastOfEach = (groupsMax: number, groupOf: (snapshot: Dated) => number): void => {
    const groups = new Set<number>();
    for (const snapshot of [saved, ...older]) {
      if (groups.size === groupsMax || groups.has(groupOf(snapshot))) continue;
      groups.add(groupOf(snapshot));
      kept.add(snapshot.id);
    }
  };
  keepLastOfEach(Infinity, ({ epoch }) => epoch); // K1
  keepLastOfEach(Infinity, ({ takenAt }) => (now - takenAt < HOUR_MS ? takenAt : saved.takenAt));
  keepLastOfEach(hourly, ({ takenAt }) => Math.floor(takenAt / HOUR_MS));
  keepLastOfEach(daily, ({ takenAt }) => Math.floor(takenAt / DAY_MS));
  keepLastOfEach(weekly, ({ takenAt }) => Math.floor((takenAt + WEEK_OFFSET_MS) / (7 * DAY_MS)));
  return older.map(({ id }) => id).filter((id) => !kept.has(id));
}
