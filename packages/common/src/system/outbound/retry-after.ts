/** Reads a `Retry-After` header (RFC 9110, 10.2.3). */

/** A longer pause is more likely a mistake than a rate limit. Let's Encrypt's longest is a week. */
export const RETRY_AFTER_MS_MAX = 7 * 24 * 3_600_000;

/** The three forms of an HTTP date. `Date.parse` alone would also accept "-1" and "1.5". */
const HTTP_DATE = /^[a-z]{3,9},? .* \d\d:\d\d:\d\d (?:GMT|UTC|[+-]\d{4}|(\d{4}))$/i;

/** A date is compared with the response's own `Date`, so the clocks need not agree. */
export function parseRetryAfter(
  headers: { readonly "retry-after"?: string | undefined; readonly date?: string | undefined },
  nowMs: number,
): number | undefined {
  const value = headers["retry-after"]?.trim() ?? "";
  const pauseMs = /^\d+(?:\.\d+)?$/.test(value)
    ? Math.ceil(Number(value) * 1000)
    : parseHttpDate(value) - (parseHttpDate(headers.date ?? "") || nowMs);
  return Number.isNaN(pauseMs) ? undefined : Math.min(Math.max(0, pauseMs), RETRY_AFTER_MS_MAX);
}

function parseHttpDate(text: string): number {
  const match = HTTP_DATE.exec(text);
  if (match === null) return Number.NaN;
  // The form that ends in the year names no zone.
  return Date.parse(match[1] === undefined ? text : `${text} GMT`);
}
