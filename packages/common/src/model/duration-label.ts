/**
 * Durations in stored labels. Users may write any duration, but the store, older managers and older
 * workers read only one number with one unit. The API therefore stores that form.
 */
import { parseDuration } from "../duration.ts";

/** The stored forms must never change: `apply` reads labels, and every replica must agree. */
const STORED_FORM = /^\d{1,9}(ms|s|m|h)$/;
export const INGRESS_DURATION_FORM = /^\d{1,6}(ms|s|m)$/;

const STORED_UNITS = Object.entries({ ms: 1, s: 1000, m: 60_000, h: 3_600_000 });

/** Returns milliseconds, or undefined if the text does not have the stored form. */
export function readStoredDuration(text = "", form = STORED_FORM): number | undefined {
  return form.test(text) ? parseDuration(text, "ms") : undefined;
}

/**
 * Converts a duration to the stored form, in the finest unit that fits, rounding up. A text that
 * has the form already is kept, so that no spec changes. So is an invalid one, for its error.
 */
export function toStoredDuration(text: string, form = STORED_FORM): string {
  const ms = parseDuration(text, "ms");
  if (ms === undefined || form.test(text)) return text;
  const written = STORED_UNITS.map(([unit, factor]) => `${Math.ceil(ms / factor)}${unit}`);
  return written.find((candidate) => form.test(candidate)) ?? text;
}
