/** The label `skein.snapshot.schedule`, which gives a service's volumes a standby. */
import { SNAPSHOT_SCHEDULE_LABEL } from "@skein/common/model/snapshot-labels";
import { fail, type Result } from "@skein/common/result";
import { type CronSchedule, parseCron } from "../leader/orchestrator/cron-schedule.ts";

/** Every snapshot pauses the tasks, so they must be at least this far apart. */
const SNAPSHOT_INTERVAL_MINUTES_MIN = 5;
const DAY_MINUTES = 1440;

/** The error completes "label skein.snapshot.schedule …". */
export function parseSnapshotSchedule(text: string): Result<CronSchedule, string> {
  const parsed = parseCron(text);
  if (!parsed.ok) return fail(`must be a cron schedule such as "*/5 * * * *": ${parsed.error}`);
  const gap = findShortestGapMinutes(parsed.value);
  if (gap >= SNAPSHOT_INTERVAL_MINUTES_MIN) return parsed;
  const rule = `must leave ${SNAPSHOT_INTERVAL_MINUTES_MIN} minutes between snapshots`;
  return fail(`${rule}, as "*/5 * * * *" does, but "${text}" leaves only ${gap}`);
}

/** Undefined if the label is absent or invalid. */
export function readSnapshotSchedule(
  labels: Readonly<Record<string, string>>,
): CronSchedule | undefined {
  const text = labels[SNAPSHOT_SCHEDULE_LABEL];
  const parsed = text === undefined ? undefined : parseSnapshotSchedule(text);
  return parsed?.ok ? parsed.value : undefined;
}

/** Assumes that the schedule matches two days in a row. */
function findShortestGapMinutes({ hours, minutes }: CronSchedule): number {
  const times = [...hours].flatMap((hour) => [...minutes].map((minute) => hour * 60 + minute));
  times.sort((a, b) => a - b);
  const tomorrow = (times[0] ?? 0) + DAY_MINUTES;
  return Math.min(...times.map((time, index) => (times[index + 1] ?? tomorrow) - time));
}
