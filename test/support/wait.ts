/**
 * Bounded waits for tests of real processes. The test runner retries a test that failed with a
 * `WaitTimeoutError`, and no other, so a wait must never report a wrong result as a timeout.
 */
import { AssertionError } from "chai";

const POLL_MS_MIN = 10;
const POLL_MS_MAX = 100;
/** The pause after a quick check is this share of the wait so far. */
const POLL_SHARE = 0.05;
/** The pause after a slow check is at most this share of the wait so far, and this long. */
const SLOW_POLL_SHARE = 0.25;
const SLOW_POLL_MS_MAX = 1000;
const SLOW_CHECK_MS = 100;

/** A wait ran out of time, and no wrong result was seen. */
export class WaitTimeoutError extends Error {
  static readonly code = "ERR_WAIT_TIMEOUT";
  readonly code = WaitTimeoutError.code;
}

export function pause(milliseconds: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, milliseconds));
}

/**
 * Waits for progress: polls until `check` returns neither undefined nor false. A failed assertion
 * in `check` fails the test at once. Any other error means "not yet", and a timeout reports it.
 */
export async function until<T>(
  limitMs: number,
  what: string,
  check: () => Promise<T | undefined | false> | T | undefined | false,
): Promise<T> {
  const since = performance.now();
  let last = "";
  for (;;) {
    const polledAt = performance.now();
    try {
      const found = await check();
      if (found !== undefined && found !== false) return found;
    } catch (error) {
      if (isAssertion(error)) throw error;
      last = `: ${error instanceof Error ? error.message : String(error)}`;
    }
    if (performance.now() - since > limitMs) {
      throw new WaitTimeoutError(`not within ${limitMs} ms: ${what}${last}`);
    }
    await pauseBetweenPolls(since, polledAt, limitMs);
  }
}

/** Like `until`, but returns the milliseconds it took. */
export async function timeUntil(
  limitMs: number,
  what: string,
  done: () => Promise<boolean> | boolean,
): Promise<number> {
  const since = performance.now();
  await until(limitMs, what, done);
  return Math.round(performance.now() - since);
}

/**
 * Waits for a guarantee that may take a moment to hold, such as a key's removal from the disk:
 * polls until `check` stops throwing. If it never does, that is a wrong result and not a timeout.
 */
export async function eventually<T>(
  limitMs: number,
  what: string,
  check: () => Promise<T> | T,
): Promise<T> {
  const since = performance.now();
  for (;;) {
    const polledAt = performance.now();
    try {
      return await check();
    } catch (cause) {
      if (performance.now() - since > limitMs) {
        const reason = cause instanceof Error ? cause.message : String(cause);
        throw new AssertionError(`still wrong after ${limitMs} ms: ${what}: ${reason}`);
      }
    }
    await pauseBetweenPolls(since, polledAt, limitMs);
  }
}

/** Waits for `work` for at most `limitMs`. The work is not cancelled. */
export async function within<T>(limitMs: number, what: string, work: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const expired = new Promise<never>((_, reject) => {
    const error = new WaitTimeoutError(`not within ${limitMs} ms: ${what}`);
    timer = setTimeout(() => reject(error), limitMs);
  });
  try {
    return await Promise.race([work, expired]);
  } finally {
    clearTimeout(timer);
  }
}

/**
 * Long waits poll less often: a request to a manager every 10 ms takes a third of a core. A check
 * that starts a process would take a whole core, so its pause grows to twice its own length.
 */
function pauseBetweenPolls(since: number, polledAt: number, limitMs: number): Promise<void> {
  const waitedMs = performance.now() - since;
  const checkMs = performance.now() - polledAt;
  const pauseMs =
    checkMs < SLOW_CHECK_MS
      ? Math.min(waitedMs * POLL_SHARE, POLL_MS_MAX)
      : Math.min(waitedMs * SLOW_POLL_SHARE, 2 * checkMs, SLOW_POLL_MS_MAX, limitMs - waitedMs);
  return pause(Math.max(pauseMs, POLL_MS_MIN));
}

/** Chai and `node:assert` have different classes of the same name. */
function isAssertion(error: unknown): boolean {
  return error instanceof Error && error.name === "AssertionError";
}
