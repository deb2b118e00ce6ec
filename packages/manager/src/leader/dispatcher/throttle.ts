/**
 * A leading-edge throttle. The first item after a quiet period is flushed at once. Items that
 * follow within the pause are flushed together when it ends.
 */
import { type Instant, instant, later } from "@skein/common/time";

export class FlushThrottle {
  private readonly pauseMs: number;
  private lastAt: Instant = instant(Number.NEGATIVE_INFINITY);

  constructor(pauseMs: number) {
    this.pauseMs = pauseMs;
  }

  /** The earliest time for the next flush. */
  dueAt(): Instant {
    return later(this.lastAt, this.pauseMs);
  }

  isDue(now: Instant): boolean {
    return this.dueAt() <= now;
  }

  /** A `pauseMs` that is longer than the usual pause replaces it this once. */
  flushed(now: Instant, pauseMs = 0): void {
    this.lastAt = later(now, Math.max(0, pauseMs - this.pauseMs));
  }
}
