/** Remembers which pools of a data plane have run short, and who held most of each. */
import type { SharedPool } from "./shared-pool.ts";

/** A shortage is listed for this long after its last refusal. */
const SHORTAGE_LISTED_MS = 60_000;

export type PoolName = "buffers" | "streams" | "requests" | "outbound" | "dns";

export interface PoolShortage {
  readonly pool: PoolName;
  /** The largest holder. */
  readonly service: string;
}

export class PoolMonitor {
  readonly #latest = new Map<PoolName, PoolShortage & { readonly at: number }>();

  /** Call when the pool has refused work, or has delayed it for long. */
  record(now: number, name: PoolName, pool: SharedPool): void {
    const service = pool.findLargest();
    if (service !== undefined) this.#latest.set(name, { pool: name, service, at: now });
  }

  shortages(now: number): readonly PoolShortage[] {
    return [...this.#latest.values()]
      .filter(({ at }) => now - at < SHORTAGE_LISTED_MS)
      .map(({ pool, service }) => ({ pool, service }));
  }
}
