/**
 * The real clock. Instants are whole milliseconds of the system's monotonic clock, so that every
 * thread of a process reads the same ones.
 */
import type { Clock, Timer } from "../io/clock.ts";
import type { Metrics } from "../io/metrics.ts";
import { CLOCK_ERROR_MS, instant, isAhead, untilTickMs, wallTime } from "../time.ts";

/** A timer this late means that the process stalled, so sockets are read before the timer runs. */
const TIMER_LATE_MS = 20;
/** How often the event loop's lag is sampled while the process is busy or late. */
export const LOOP_LAG_SAMPLE_MS = 100;
/**
 * How often the event loop's lag is sampled in an idle process, where ten samples a second would be
 * a third of its wake-ups.
 */
export const LOOP_LAG_IDLE_SAMPLE_MS = 1000;
/** An event loop that works for less than this share of the time counts as idle. */
const LOOP_IDLE_PERCENT = 5;
/** The reported event loop lag is the maximum over the last one to two windows of this length. */
const LOOP_LAG_WINDOW_MS = 5000;

export function systemClock(): Clock {
  return {
    now: () => instant(monotonicMs()),
    wall: () => wallTime(Date.now()),
    after: (delayMs, callback) => new SystemTimer(delayMs, callback),
  };
}

/**
 * Returns a wall clock for deleting by age. It follows a jump ahead only after an hour, so a clock
 * that is corrected by then has expired nothing.
 */
export function createSettledWall(clock: Pick<Clock, "now" | "wall">): () => number {
  let offsetMs = clock.wall() - clock.now();
  let jumpedAt: number | undefined;
  return () => {
    const [now, wall] = [clock.now(), clock.wall()];
    jumpedAt = isAhead(wall, now + offsetMs) ? (jumpedAt ?? now) : undefined;
    if (jumpedAt !== undefined && now - jumpedAt < CLOCK_ERROR_MS) return now + offsetMs;
    [offsetMs, jumpedAt] = [wall - now, undefined];
    return wall;
  };
}

export const readSettledWall = createSettledWall(systemClock());

export interface EventLoopLag {
  /** The longest delay of the event loop within the last seconds, in milliseconds. */
  recentMs(): number;
  close(): void;
}

/**
 * Samples how late the event loop runs: histogram `skein_loop_lag_seconds` and gauge
 * `skein_loop_lag_recent_seconds`, the worst of the last seconds. An idle process is sampled less
 * often, so a single short stall in it may be missed. It keeps no process alive.
 */
export function watchEventLoopLag(metrics: Metrics): EventLoopLag {
  let worst = 0;
  let before = 0;
  let windowEnd = monotonicMs() + LOOP_LAG_WINDOW_MS;
  let due = monotonicMs() + LOOP_LAG_SAMPLE_MS;
  let used = performance.eventLoopUtilization();
  const sample = (): void => {
    const now = monotonicMs();
    const lag = Math.max(0, now - due);
    if (now >= windowEnd) {
      before = worst;
      worst = 0;
      windowEnd = now + LOOP_LAG_WINDOW_MS;
    }
    worst = Math.max(worst, lag);
    metrics.observeMs("skein_loop_lag_seconds", lag);
    metrics.gauge("skein_loop_lag_recent_seconds", Math.max(worst, before) / 1000);
    const busyPercent = 100 * performance.eventLoopUtilization(used).utilization;
    used = performance.eventLoopUtilization();
    const isIdle = lag <= TIMER_LATE_MS && busyPercent < LOOP_IDLE_PERCENT;
    const delayMs = isIdle ? msUntilNextTick(LOOP_LAG_IDLE_SAMPLE_MS) : LOOP_LAG_SAMPLE_MS;
    due = now + delayMs;
    timer = setTimeout(sample, delayMs).unref();
  };
  let timer = setTimeout(sample, LOOP_LAG_SAMPLE_MS).unref();
  return { recentMs: () => Math.max(worst, before), close: () => clearTimeout(timer) };
}

/**
 * The delay until the next multiple of the period on the real clock, for code that sets the
 * system's timers itself.
 */
export function msUntilNextTick(periodMs: number): number {
  return untilTickMs(instant(monotonicMs()), periodMs);
}

function monotonicMs(): number {
  const [seconds, nanoseconds] = process.hrtime();
  return seconds * 1000 + Math.floor(nanoseconds / 1_000_000);
}

/** Longest delay `setTimeout` takes; a longer one is armed in steps. */
const TIMEOUT_STEP_MS = 2 ** 31 - 1;

class SystemTimer implements Timer {
  readonly #due: number;
  #callback: (() => void) | undefined;
  #handle: NodeJS.Timeout | undefined;

  constructor(delayMs: number, callback: () => void) {
    this.#due = monotonicMs() + Math.max(0, delayMs);
    this.#callback = callback;
    this.#arm(Math.max(0, delayMs));
  }

  cancel(): void {
    clearTimeout(this.#handle);
    this.#callback = undefined;
  }

  #arm(delayMs: number): void {
    this.#handle = setTimeout(() => this.#fire(), Math.min(delayMs, TIMEOUT_STEP_MS));
  }

  #fire(): void {
    const late = monotonicMs() - this.#due;
    if (late < 0) this.#arm(Math.ceil(-late));
    else if (late <= TIMER_LATE_MS) this.#call();
    else afterPoll(() => this.#call());
  }

  #call(): void {
    const callback = this.#callback;
    this.#callback = undefined;
    callback?.();
  }
}

/**
 * Defers a timer after a stall, because the message it waits for may be unread in a socket. The
 * first immediate runs after this turn's poll phase. The second runs after one more, for data that
 * needs a turn to pass through TLS.
 */
function afterPoll(callback: () => void): void {
  setImmediate(() => setImmediate(callback));
}
