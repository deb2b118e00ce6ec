/** Times and durations of the Engine API: RFC 3339 in UTC, nanoseconds as integers. */

/** The first and the last second of RFC 3339, whose years have four digits. */
const UNIX_SECONDS_MIN = -62_167_219_200;
const UNIX_SECONDS_MAX = 253_402_300_799;
const NS_PER_MS = 1_000_000;

/** Wall milliseconds -> "2026-11-22T18:27:03.616Z", zeros at the end of the fraction left out. */
export function formatWallTime(milliseconds: number): string {
  const fraction = String(((milliseconds % 1000) + 1000) % 1000).padStart(3, "0");
  return seconds(Math.floor(milliseconds / 1000), fraction.replace(/0+$/, ""));
}

/** Wall nanoseconds as decimal text -> always nine digits, as in log lines. */
export function formatNanoTime(nanoseconds: string): string {
  const digits = /^\d{1,24}$/.test(nanoseconds) ? nanoseconds.padStart(10, "0") : "0000000000";
  return seconds(Number(digits.slice(0, -9)), digits.slice(-9));
}

/** Go's zero time: what dockerd writes where it has none. */
export const GO_ZERO_TIME = "0001-01-01T00:00:00Z";

/**
 * A point in time of a query, "1795372039" or "1795372039.120000000" (Unix seconds), in wall
 * milliseconds; undefined when it is not one. Clients turn "5m" into this themselves.
 */
export function parseUnixSeconds(text: string): number | undefined {
  const match = /^(\d{1,11})(?:\.(\d{1,9}))?$/.exec(text);
  if (match === null) return undefined;
  const fraction = Number((match[2] ?? "0").padEnd(9, "0").slice(0, 3));
  return Number(match[1]) * 1000 + fraction;
}

/** Converts the API's nanoseconds to milliseconds, rounding up so that no duration becomes 0. */
export function toMilliseconds(nanoseconds: number): number {
  return Math.ceil(nanoseconds / NS_PER_MS);
}

export function toNanoseconds(milliseconds: number): number {
  return milliseconds * NS_PER_MS;
}

/** A time outside the range is clamped: a file or an image may claim any time. */
function seconds(unixSeconds: number, fraction: string): string {
  const clamped = Math.min(Math.max(unixSeconds || 0, UNIX_SECONDS_MIN), UNIX_SECONDS_MAX);
  const time = new Date(clamped * 1000).toISOString().slice(0, 19);
  return `${time}${fraction === "" ? "" : `.${fraction}`}Z`;
}
