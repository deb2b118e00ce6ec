/**
 * Time zones, from the data of Node.js. That data differs between machines, so `apply` must not
 * load this file. A *local time* is what the zone's clocks show, in milliseconds as if it were UTC.
 * No zone changes its offset twice within two days, or by more than a day.
 */

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
/** Intl throws for a later time. */
const DATE_MS_MAX = 8.64e15;

export interface TimeZone {
  /** Local time minus UTC, in whole minutes. */
  getOffsetMs(wall: number): number;
}

/** A formatter is slow to create. Only known zones are kept, and there are about 600. */
const zones = new Map<string, TimeZone>();

/** Undefined if this Node.js does not know the zone. */
export function findTimeZone(name: string): TimeZone | undefined {
  const key = name.toLowerCase();
  const zone = zones.get(key) ?? loadTimeZone(name);
  if (zone !== undefined) zones.set(key, zone);
  return zone;
}

function loadTimeZone(timeZone: string): TimeZone | undefined {
  try {
    const format = new Intl.DateTimeFormat("en-US", { timeZone, timeZoneName: "longOffset" });
    return { getOffsetMs: (wall) => parseOffsetMs(format.format(Math.min(wall, DATE_MS_MAX))) };
  } catch {
    return undefined;
  }
}

/** The text ends in "GMT+05:30", or in "GMT" alone. */
function parseOffsetMs(text: string): number {
  const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d\d):(\d\d)/.exec(text) ?? [];
  return (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * MINUTE_MS;
}

/**
 * The minute nearest to `from` that has another offset, up to `to`. Both are whole minutes, at most
 * two days apart, in either order.
 */
export function findOffsetChange(zone: TimeZone, from: number, to: number): number | undefined {
  const offsetMs = zone.getOffsetMs(from);
  if (zone.getOffsetMs(to) === offsetMs) return undefined;
  let [same, other] = [from, to];
  while (Math.abs(other - same) > MINUTE_MS) {
    const middle = same + Math.trunc((other - same) / MINUTE_MS / 2) * MINUTE_MS;
    if (zone.getOffsetMs(middle) === offsetMs) same = middle;
    else other = middle;
  }
  return other;
}

/** The latest local time that the clocks have shown. It stands still while they repeat an hour. */
export function getReachedLocalTime(zone: TimeZone, wall: number): number {
  const minute = Math.floor(wall / MINUTE_MS) * MINUTE_MS;
  const beforeChange = findOffsetChange(zone, minute, minute - DAY_MS) ?? minute;
  return Math.max(...[minute, beforeChange].map((time) => time + zone.getOffsetMs(time)));
}

/** When the clocks first show a local time, or jump over it. It must be a whole minute. */
export function findFirstWallTime(zone: TimeZone, local: number): number {
  const early = local - zone.getOffsetMs(local - DAY_MS);
  const change = findOffsetChange(zone, local - DAY_MS, local + DAY_MS);
  if (change === undefined || early < change) return early;
  return Math.max(change, local - zone.getOffsetMs(change));
}
