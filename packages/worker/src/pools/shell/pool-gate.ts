/** Starts, delays or refuses new work, as a shared pool and its queue decide. */
import type { Clock, Timer } from "@skein/common/io/clock";
import type { PoolMonitor, PoolName } from "../pool-monitor.ts";
import { PoolQueue, type QueuedWork, type QueueLimits } from "../pool-queue.ts";
import { SharedPool } from "../shared-pool.ts";

/** How often waiting work is checked for its deadline. */
const SWEEP_MS = 100;
/** A queue that has not been empty for this long is reported, although it has refused nothing. */
const LONG_DELAY_MS = 5000;

/** Exactly one of the two is called, unless the work is cancelled. */
export interface GatedWork extends QueuedWork {
  /** Must take the work's share of `pool` before it returns. */
  admitted(): void;
  refused(): void;
}

export interface PoolGateOptions extends QueueLimits {
  readonly name: PoolName;
  readonly limit: number;
  readonly freeMin?: number;
  readonly clock: Clock;
  readonly monitor: PoolMonitor;
}

export class PoolGate {
  /** Release through the gate, so that waiting work starts. */
  readonly pool: SharedPool;
  readonly #options: PoolGateOptions;
  readonly #queue: PoolQueue<GatedWork>;
  #sweep: Timer | undefined;
  #isAdmitting = false;

  constructor(options: PoolGateOptions) {
    this.#options = options;
    this.pool = new SharedPool(options.limit, options.freeMin);
    this.#queue = new PoolQueue(this.pool, options);
  }

  /** True if `enter` would admit the service's work at once. */
  admits(service: string): boolean {
    return this.#queue.admits(service);
  }

  /** May call back before it returns. */
  enter(service: string, work: GatedWork): void {
    if (this.#queue.admits(service)) return work.admitted();

    const now = this.#options.clock.now();
    if (this.#queue.add(now, service, work) === "refused") this.#refuse(now, work);
    else if (this.#sweep === undefined) this.#scheduleSweep(now);
  }

  /** Does nothing unless the work waits. */
  cancel(service: string, work: GatedWork): void {
    this.#queue.cancel(service, work);
  }

  release(service: string, amount = 1): void {
    this.pool.release(service, amount);
    if (this.#queue.size === 0 || this.#isAdmitting) return;

    // Deferred, because the caller may be in the middle of a write or a close.
    this.#isAdmitting = true;
    queueMicrotask(() => this.#admit());
  }

  #admit(): void {
    const queue = this.#queue;
    for (let work = queue.takeAdmitted(); work; work = queue.takeAdmitted()) work.admitted();
    this.#isAdmitting = false;
  }

  #scheduleSweep(waitingSince: number): void {
    const { clock, monitor, name } = this.#options;
    const queue = this.#queue;

    this.#sweep = clock.after(SWEEP_MS, () => {
      const now = clock.now();
      for (let work = queue.takeOverdue(now); work; work = queue.takeOverdue(now)) {
        this.#refuse(now, work);
      }

      this.#sweep = undefined;
      if (queue.size === 0) return;
      if (now - waitingSince > LONG_DELAY_MS) monitor.record(now, name, this.pool);
      this.#scheduleSweep(waitingSince);
    });
  }

  #refuse(now: number, work: GatedWork): void {
    this.#options.monitor.record(now, this.#options.name, this.pool);
    work.refused();
  }
}
