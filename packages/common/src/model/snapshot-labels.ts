/**
 * The service labels that control a volume set. The readers are total: a manager before 0.7.0 may
 * have stored any text, and an invalid one counts as absent. `apply` must not read these labels.
 */
import { parseDuration } from "../duration.ts";
import { fail, ok, type Result } from "../result.ts";

/** Cron syntax, which only the manager parses (`volumes/snapshot-schedule.ts`). */
export const SNAPSHOT_SCHEDULE_LABEL = "skein.snapshot.schedule";
export const SNAPSHOT_MAX_PAUSE_LABEL = "skein.snapshot.max-pause";
export const SNAPSHOT_KEEP_LABEL = "skein.snapshot.keep";
export const DRAIN_LABEL = "skein.placement.drain";

export const SNAPSHOT_PAUSE_MS_DEFAULT = 2000;
/** Freezing and thawing alone can take tens of milliseconds. */
const SNAPSHOT_PAUSE_MS_MIN = 100;
/** Enough to read about 400 GiB. */
const SNAPSHOT_PAUSE_MS_MAX = 600_000;
export const SNAPSHOT_KEEP_DEFAULT = "24h,7d,4w";

type Labels = Readonly<Record<string, string>>;

/** How many hours, days and weeks keep their last snapshot, as restic's `--keep-hourly` counts. */
export interface SnapshotRetention {
  readonly hourly: number;
  readonly daily: number;
  readonly weekly: number;
}

export type DrainPolicy = "move" | "wait";

/** The errors of the parsers complete "label NAME …". */
export function parseMaxPause(text: string): Result<number, string> {
  const ms = parseDuration(text, "ms") ?? 0;
  if (ms >= SNAPSHOT_PAUSE_MS_MIN && ms <= SNAPSHOT_PAUSE_MS_MAX) return ok(ms);
  return fail(`must be a duration from 100ms to 10m, such as 2s, not "${text}"`);
}

/** A unit that is left out keeps none. */
export function parseSnapshotKeep(text: string): Result<SnapshotRetention, string> {
  const parts = text.split(",").map((part) => /^(\d{1,4})([hdw])$/.exec(part.trim()));
  const counts = new Map(parts.map((part) => [part?.[2], Number(part?.[1])]));
  const [hourly = 0, daily = 0, weekly = 0] = ["h", "d", "w"].map((unit) => counts.get(unit));
  if (counts.has(undefined) || counts.size < parts.length) {
    const form = `hourly, daily and weekly snapshots, as in ${SNAPSHOT_KEEP_DEFAULT}`;
    return fail(`must count ${form}, not "${text}"`);
  }
  if (hourly + daily + weekly === 0) return fail("must keep at least one snapshot");
  return ok({ hourly, daily, weekly });
}

export function parseDrainPolicy(text: string): Result<DrainPolicy, string> {
  return text === "move" || text === "wait"
    ? ok(text)
    : fail(`must be move or wait, not "${text}"`);
}

export function readMaxPauseMs(labels: Labels): number {
  const parsed = parseMaxPause(labels[SNAPSHOT_MAX_PAUSE_LABEL] ?? "");
  return parsed.ok ? parsed.value : SNAPSHOT_PAUSE_MS_DEFAULT;
}

/** Returns a text that `parseSnapshotKeep` accepts. */
export function readSnapshotKeep(labels: Labels): string {
  const text = labels[SNAPSHOT_KEEP_LABEL] ?? "";
  return parseSnapshotKeep(text).ok ? text.replaceAll(/\s/g, "") : SNAPSHOT_KEEP_DEFAULT;
}

/** Without a standby the default is `wait`, because a reboot should not copy a whole volume. */
export function readDrainPolicy(labels: Labels, hasStandby: boolean): DrainPolicy {
  const parsed = parseDrainPolicy(labels[DRAIN_LABEL] ?? "");
  if (parsed.ok) return parsed.value;
  return hasStandby ? "move" : "wait";
}
