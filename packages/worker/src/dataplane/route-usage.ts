/** What each route of a published port has in progress. */
import type { RecentMax } from "@skein/common/recent-max";
import type { Instant } from "@skein/common/time";
import type { RouteKey } from "./balancer.ts";

export interface RouteUsage {
  /** Connecting or waiting. */
  pending: number;
  waiting: number;
  active: number;
  /** When the outage began: no task has answered since then. */
  downSince: Instant | undefined;
  /** Set once a connection was slow (`recordConnectTime`). */
  connectTimes: RecentMax | undefined;
}

/** Counts the open connections and requests of each route, and tracks when its outage began. */
export class RouteUsageTable {
  readonly #usage = new Map<RouteKey, RouteUsage>();
  readonly #isPublished: (key: RouteKey) => boolean;

  constructor(isPublished: (key: RouteKey) => boolean) {
    this.#isPublished = isPublished;
  }

  get(key: RouteKey): RouteUsage {
    let usage = this.#usage.get(key);
    if (usage === undefined) {
      usage = { pending: 0, waiting: 0, active: 0, downSince: undefined, connectTimes: undefined };
      this.#usage.set(key, usage);
    }
    return usage;
  }

  /** Restarts the outage clock of the routes for which the table lists tasks. */
  endOutages(hasBackends: (key: RouteKey) => boolean): void {
    for (const [key, usage] of this.#usage) if (hasBackends(key)) usage.downSince = undefined;
  }

  /**
   * Forgets a route without clients. A published route that is down is kept, so that new clients
   * are rejected without waiting.
   */
  forgetUnused(key: RouteKey): void {
    const usage = this.#usage.get(key);
    if (usage === undefined || usage.active > 0 || usage.pending > 0) return;
    const down = usage.downSince !== undefined && this.#isPublished(key);
    if (!down) this.#usage.delete(key);
  }

  forgetAllUnused(): void {
    for (const key of [...this.#usage.keys()]) this.forgetUnused(key);
  }
}
