/**
 * The new work that waits for room in a shared pool.
 *
 * Invariants:
 * W1. A service's work starts in order, and never waits behind that of another service.
 * W2. Work leaves once: it is admitted, overdue or cancelled.
 */
import { SharedPool } from "./shared-pool.ts";

export interface QueueLimits {
  /** Work that has waited this long is refused. */
  readonly waitMsMax: number;
  /** The places in the queue are shared like the pool. Further work is refused at once. */
  readonly waitingMax: number;
}

export interface QueuedWork {
  /** The places in the queue that it takes. Absent: one. */
  readonly places?: number;
}

export class PoolQueue<Work extends QueuedWork> {
  readonly #pool: SharedPool;
  readonly #places: SharedPool;
  readonly #waitMsMax: number;
  /** Each service's work with its deadline, oldest first. Has no empty entries. */
  readonly #waiting = new Map<string, Map<Work, number>>();

  constructor(pool: SharedPool, { waitMsMax, waitingMax }: QueueLimits) {
    this.#pool = pool;
    this.#places = new SharedPool(waitingMax);
    this.#waitMsMax = waitMsMax;
  }

  get size(): number {
    return this.#places.used;
  }

  /** True if the service's next work need not wait. */
  admits(service: string): boolean {
    return this.#pool.hasRoom(service) && !this.#waiting.has(service); // W1
  }

  add(now: number, service: string, work: Work): "waits" | "refused" {
    if (!this.#places.hasRoom(service)) return "refused";

    const queue = this.#waiting.get(service) ?? new Map<Work, number>();
    this.#waiting.set(service, queue.set(work, now + this.#waitMsMax));
    this.#places.take(service, work.places);
    return "waits";
  }

  cancel(service: string, work: Work): void {
    const queue = this.#waiting.get(service);
    if (queue?.delete(work) !== true) return;

    this.#places.release(service, work.places);
    if (queue.size === 0) this.#waiting.delete(service);
  }

  /** Removes the next work that has room. Take its share of the pool before the next call. */
  takeAdmitted(): Work | undefined {
    return this.#takeFirst((service) => this.#pool.hasRoom(service));
  }

  takeOverdue(now: number): Work | undefined {
    return this.#takeFirst((_service, deadline) => deadline <= now);
  }

  #takeFirst(isDue: (service: string, deadline: number) => boolean): Work | undefined {
    for (const [service, [first]] of this.#waiting) {
      if (first === undefined || !isDue(service, first[1])) continue;
      this.cancel(service, first[0]);
      return first[0];
    }
    return undefined;
  }
}
