/** Parses the labels that say when a volume gets a snapshot, and how long snapshots are kept. */

import { fail, ok, type Result } from "../result.ts";
import { parseSchedule, type Schedule } from "../schedule.ts";

export const SNAPSHOT_KEEP_DEFAULT = "24h,7d,4w";

/** How many hours, days and weeks keep their last snapshot, as restic's `--keep-hourly` counts. */
export interface SnapshotRetention {
  readonly hourly: number;
  readonly daily: number;
  readonly weekly: number;
}

/** A unit that is left out keeps none. */
export function parseSnapshotKeep(text: string): Result<SnapshotRetention, string> {
  const parts = text.split(",").map((part) => /^(\d{1,4})([hdw])$/.exec(part.trim()));
  const counts = new Map(parts.map((part) => [part?.[2], Number(part?.[1])]));
  const [hourly = 0, daily = 0, weekly = 0] = ["h", "d", "w"].map((unit) => counts.get(unit));
  if (counts.has(undefined) || counts.size < parts.length) {
    const form = `hourly, daily and weekly snapshots, as in ${SNAPSHOT_KEEP_DEFAULT}`;
    return fail(`it must count ${form}`);
  }
  if (hourly + daily + weekly === 0) return fail("it must keep at least one snapshot");
  return ok({ hourly, daily, weekly });
}

/** Returns a text that `parseSnapshotKeep` accepts. */
export function readSnapshotKeep(labels: Readonly<Record<string, string>>): string {
  const text = labels["skein.snapshot.keep"] ?? "";
  return parseSnapshotKeep(text).ok ? text.replaceAll(/\s/g, "") : SNAPSHOT_KEEP_DEFAULT;
}

/** Every snapshot pauses the tasks, so they must be at least this far apart. */
const SNAPSHOT_INTERVAL_MINUTES_MIN = 5;
const DAY_MINUTES = 1440;

export function parseSnapshotSchedule(text: string): Result<Schedule, string> {
  const parsed = parseSchedule(text);
  if (!parsed.ok) return fail(`it must be a cron schedule such as "*/5 * * * *": ${parsed.error}`);
  const gap = findShortestGapMinutes(parsed.value);
  if (gap >= SNAPSHOT_INTERVAL_MINUTES_MIN) return parsed;
  const rule = `it must leave ${SNAPSHOT_INTERVAL_MINUTES_MIN} minutes between snapshots`;
  return fail(`${rule}, as "*/5 * * * *" does, but "${text}" leaves only ${gap}`);
}

/** Assumes that the schedule matches two days in a row. */
function findShortestGapMinutes({ fields: { hours, minutes } }: Schedule): number {
  const times = [...hours].flatMap((hour) => [...minutes].map((minute) => hour * 60 + minute));
  times.sort((a, b) => a - b);
  const tomorrow = (times[0] ?? 0) + DAY_MINUTES;
  return Math.min(...times.map((time, index) => (times[index + 1] ?? tomorrow) - time));
}
