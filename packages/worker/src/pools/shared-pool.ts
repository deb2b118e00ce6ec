/**
 * Shares a limited resource of a node among services. Each service has an account, which may grow
 * while it is below a multiple of what is free: the dynamic threshold by which switches share their
 * buffers. So nothing is reserved, and a shortage stops the largest holder first.
 *
 * Invariants:
 * P1. Every service has room while all together hold less than the limit.
 * P2. If a service has room, so has every service that holds less.
 * P3. No service has room once all together hold an eighth more than the limit, unless
 *     `freeMin` is set.
 */

const SHARE_OF_FREE = 8;

export class SharedPool {
  /** What one service alone may hold. */
  readonly limit: number;
  /** Has no empty accounts. */
  readonly #accounts = new Map<string, number>();
  readonly #freeMin: number;
  #used = 0;

  /** `freeMin` always counts as free. It is for a pool that admitted work can overdraw. */
  constructor(limit: number, freeMin = 0) {
    this.limit = limit;
    this.#freeMin = freeMin;
  }

  get used(): number {
    return this.#used;
  }

  held(service: string): number {
    return this.#accounts.get(service) ?? 0;
  }

  hasRoom(service: string): boolean {
    if (this.#used < this.limit) return true; // P1
    return this.held(service) < SHARE_OF_FREE * this.#free();
  }

  /** The part that the service holds of what the other services leave, from 0 to 1. */
  share(service: string): number {
    const held = this.held(service);
    return held === 0 ? 0 : held / (held + this.#free());
  }

  /** Never fails. Call `hasRoom` before new work. */
  take(service: string, amount = 1): void {
    const held = this.held(service) + amount;
    this.#used += amount;

    if (held === 0) this.#accounts.delete(service);
    else this.#accounts.set(service, held);
  }

  release(service: string, amount = 1): void {
    this.take(service, -amount);
  }

  findLargest(): string | undefined {
    let largest: string | undefined;
    for (const [service, held] of this.#accounts) {
      if (largest === undefined || held > this.held(largest)) largest = service;
    }
    return largest;
  }

  #free(): number {
    return Math.max(this.limit + this.limit / SHARE_OF_FREE - this.#used, this.#freeMin);
  }
}
