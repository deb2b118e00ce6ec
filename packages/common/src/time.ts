/** The three clocks of the system, kept apart by brand. All are milliseconds. */
import type { Brand } from "./ids.ts";

/** Monotonic time of one process; never compared between processes, never stored. */
export type Instant = Brand<number, "Instant">;
/**
 * Replicated time, used in commands and deadlines. It is an integer and only moves forward
 * (docs/internals/store.md).
 */
export type StoreTime = Brand<number, "StoreTime">;
/** Milliseconds since 1970: for display, certificates and schedules. See `isAhead`. */
export type WallTime = Brand<number, "WallTime">;

export const instant = (milliseconds: number): Instant => milliseconds as Instant;
export const storeTime = (milliseconds: number): StoreTime => milliseconds as StoreTime;
export const wallTime = (milliseconds: number): WallTime => milliseconds as WallTime;

/** Later than every other instant. */
export const NEVER: Instant = instant(Number.POSITIVE_INFINITY);

export function later(from: Instant, milliseconds: number): Instant {
  return instant(from + milliseconds);
}
export function addStoreTime(from: StoreTime, milliseconds: number): StoreTime {
  return storeTime(from + milliseconds);
}

/** 1 January 2025. A clock that shows an earlier time has not been set. */
export const WALL_TIME_MIN = 1_735_689_600_000;
export const CLOCK_ERROR_MS = 3_600_000;

/**
 * True if a stored wall time is more than an hour ahead, so one of the two clocks was wrong. Such a
 * time blocks nothing, and causes no deletion. A short wait may pass a smaller margin.
 */
export function isAhead(stored: number, wall: number, marginMs = CLOCK_ERROR_MS): boolean {
  return stored - wall > Math.min(marginMs, CLOCK_ERROR_MS);
}

/** What is left of a wait that began at a stored wall time. */
export function getRemainingMs(since: number, waitMs: number, wall: number): number {
  return isAhead(since, wall, waitMs) ? 0 : Math.max(0, since + waitMs - wall);
}

/** The earlier of two optional deadlines. */
export function earliest(a: Instant | undefined, b: Instant | undefined): Instant | undefined {
  if (a === undefined) return b;
  return b === undefined || a <= b ? a : b;
}

/** A system timer may fire this much early. That still counts as its tick. */
const TICK_SLACK_MS = 5;

/**
 * The delay until the next multiple of the period. Routine work that waits this way shares one
 * wake-up with all other such work, and wake-ups are most of what an idle process costs.
 */
export function untilTickMs(now: Instant, periodMs: number): number {
  return periodMs + TICK_SLACK_MS - ((now + TICK_SLACK_MS) % periodMs);
}
