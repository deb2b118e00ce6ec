/** Runs actions a fixed time after they were added, in order. `skein slow` is built on it. */
import type { Clock, Timer } from "../io/clock.ts";

interface Entry {
  readonly addedAt: number;
  readonly action: () => void;
}

/** The queue has no bound of its own. Each user bounds what it adds. */
export class DelayQueue {
  readonly #clock: Clock;
  #entries: Entry[] = [];
  #delayMs = 0;
  #timer: Timer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get delayMs(): number {
    return this.#delayMs;
  }

  /** False if there is no delay and nothing waits. The caller may then skip the queue. */
  get isActive(): boolean {
    return this.#delayMs > 0 || this.#entries.length > 0;
  }

  /** Also applies to the actions that are waiting, so 0 releases all of them. */
  setDelay(delayMs: number): void {
    this.#delayMs = delayMs;
    this.#schedule();
  }

  /** Runs `action` synchronously if the queue is not active. */
  run(action: () => void): void {
    if (!this.isActive) return action();
    this.#entries.push({ addedAt: this.#clock.now(), action });
    if (this.#timer === undefined) this.#schedule();
  }

  /** Drops the actions that are waiting. */
  clear(): void {
    this.#entries = [];
    this.#schedule();
  }

  #schedule(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    const [first] = this.#entries;
    if (first === undefined) return;
    const waitMs = Math.max(0, first.addedAt + this.#delayMs - this.#clock.now());
    this.#timer = this.#clock.after(waitMs, () => this.#release());
  }

  #release(): void {
    const addedBy = this.#clock.now() - this.#delayMs;
    try {
      // One at a time, because an action may add to the queue or clear it.
      for (let next = this.#entries[0]; next !== undefined; next = this.#entries[0]) {
        if (next.addedAt > addedBy) break;
        this.#entries.shift();
        next.action();
      }
    } finally {
      this.#schedule();
    }
  }
}
