/**
 * A schedule: cron's fields (cron.ts), in UTC or after `CRON_TZ=ZONE`. Changes of the clocks are
 * handled as in Vixie cron.
 *
 * Invariants:
 *   Z1. A time at a fixed hour comes once: when the clocks first show it, or jump over it.
 *   Z2. A schedule whose hour begins with `*` comes whenever the clocks show one of its times.
 *   Z3. Parsing needs no zone data. A schedule in a zone that this Node.js lacks has no times, but
 *       it still counts as set, so nothing that depends on it is removed.
 */
import { type CronSchedule, lastCronTime, nextCronTime, parseCron } from "./cron.ts";
import { splitSchedule } from "./cron-zone.ts";
import { fail, ok, type Result } from "./result.ts";
import {
  findFirstWallTime,
  findOffsetChange,
  findTimeZone,
  getReachedLocalTime,
  type TimeZone,
} from "./time-zone.ts";

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
/** A search takes a few steps. It ends here if the clocks skip every time of the schedule. */
const SEARCH_STEPS_MAX = 100;
/** Intl also takes abbreviations, but "BST" is Bangladesh there, and "EST" has no summer. */
const ZONE_NAME = /^(UTC|[A-Z]{2,12}(\/[\w+-]{1,32}){1,2})$/i;

export interface Schedule {
  readonly fields: CronSchedule;
  /** Undefined means UTC. */
  readonly zone: string | undefined;
  readonly hasFixedHours: boolean;
}

/** The error text explains why the schedule is invalid. See also `findZoneError`. */
export function parseSchedule(text: string): Result<Schedule, string> {
  const { zone, fields } = splitSchedule(text);
  if (/TZ=/i.test(fields)) {
    return fail('a time zone goes first, as in "CRON_TZ=Europe/Berlin 0 3 * * *"');
  }
  if (zone !== undefined && !ZONE_NAME.test(zone)) {
    return fail("CRON_TZ must name a time zone by area and city, such as Europe/Berlin");
  }
  const parsed = parseCron(fields);
  if (!parsed.ok) return parsed;
  const hasFixedHours = !/^(@hourly|\S+\s+\*)/.test(fields.trim());
  return ok({ fields: parsed.value, zone, hasFixedHours });
}

/** Why this Node.js cannot follow a schedule in that zone, if it cannot. */
export function findZoneError(zone: string | undefined): string | undefined {
  if (zone === undefined || findTimeZone(zone) !== undefined) return undefined;
  return (
    `the manager's Node.js knows no time zone ${zone}; ` +
    "use a name such as Europe/Berlin, or update Node.js if the zone is new"
  );
}

/** The first time of the schedule after `wall`; undefined when there is none for years. */
export function nextScheduleTime(schedule: Schedule, wall: number): number | undefined {
  return search(schedule, wall, 1);
}

/** The last time of the schedule at or before `wall`. */
export function lastScheduleTime(schedule: Schedule, wall: number): number | undefined {
  return search(schedule, wall, -1);
}

/** When the schedule's zone reaches the local time that `formerZone` had at `wall`. */
export function shiftToZone(schedule: Schedule, formerZone: string, wall: number): number {
  const [from, to] = [findTimeZone(formerZone), findTimeZone(schedule.zone ?? "UTC")];
  if (!schedule.hasFixedHours || from === undefined || to === undefined) return wall;
  return findFirstWallTime(to, getReachedLocalTime(from, wall));
}

function search(schedule: Schedule, wall: number, step: 1 | -1): number | undefined {
  const { fields, zone: name, hasFixedHours } = schedule;
  if (name === undefined) return searchFields(fields, wall, step);
  const zone = findTimeZone(name);
  if (zone === undefined) return undefined; // Z3
  if (!hasFixedHours) return searchRealTime(fields, zone, wall, step); // Z2
  const local = searchFields(fields, getReachedLocalTime(zone, wall), step); // Z1
  return local === undefined ? undefined : findFirstWallTime(zone, local);
}

/** Cron's calendar begins in 1970, and west of Greenwich the wall time 0 lies before that. */
function searchFields(fields: CronSchedule, time: number, step: 1 | -1): number | undefined {
  return step > 0 ? nextCronTime(fields, Math.max(-1, time)) : lastCronTime(fields, time);
}

/** Searches under the present offset, and starts again where the offset changes on the way. */
function searchRealTime(
  fields: CronSchedule,
  zone: TimeZone,
  wall: number,
  step: 1 | -1,
): number | undefined {
  let from = (Math.floor(wall / MINUTE_MS) + (step > 0 ? 1 : 0)) * MINUTE_MS;
  for (let tries = 0; tries < SEARCH_STEPS_MAX; tries += 1) {
    const offsetMs = zone.getOffsetMs(from);
    const local = searchFields(fields, from + offsetMs - (step > 0 ? 1 : 0), step);
    if (local === undefined) return undefined;
    const distanceMs = Math.abs(local - offsetMs - from);
    const change = findOffsetChange(zone, from, from + step * Math.min(distanceMs, DAY_MS));
    if (change === undefined && distanceMs <= DAY_MS) return local - offsetMs;
    // No change of the offset brings the time nearer by more than a day.
    from = change ?? from + step * Math.max(DAY_MS, distanceMs - 2 * DAY_MS);
  }
  return undefined;
}
