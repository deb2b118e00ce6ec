/** Counts the open connections and requests of each route, and tracks when its outage began. */
import type { RecentMax } from "@skein/common/recent-max";
import type { Instant } from "@skein/common/time";
import type { RouteKey } from "./balancer.ts";

export interface RouteUse {
  /** Connecting or waiting. */
  pending: number;
  waiting: number;
  active: number;
  /** When the outage began: no task has answered since then. */
  downSince: Instant | undefined;
  /** Set once a connection was slow (attempt-deadlines.ts). */
  connectTimes: RecentMax | undefined;
}

export class RouteUses {
  readonly #uses = new Map<RouteKey, RouteUse>();
  readonly #isPublished: (key: RouteKey) => boolean;

  constructor(isPublished: (key: RouteKey) => boolean) {
    this.#isPublished = isPublished;
  }

  of(key: RouteKey): RouteUse {
    let use = this.#uses.get(key);
    if (use === undefined) {
      use = { pending: 0, waiting: 0, active: 0, downSince: undefined, connectTimes: undefined };
      this.#uses.set(key, use);
    }
    return use;
  }

  /** Restarts the outage clock of the routes for which the table lists tasks. */
  endOutages(mayAnswer: (key: RouteKey) => boolean): void {
    for (const [key, use] of this.#uses) if (mayAnswer(key)) use.downSince = undefined;
  }

  /**
   * Forgets a route without clients. A published route that is down is kept, so that new clients
   * are rejected without waiting.
   */
  forgetUnused(key: RouteKey): void {
    const use = this.#uses.get(key);
    if (use === undefined || use.active > 0 || use.pending > 0) return;
    const down = use.downSince !== undefined && this.#isPublished(key);
    if (!down) this.#uses.delete(key);
  }

  forgetAllUnused(): void {
    for (const key of [...this.#uses.keys()]) this.forgetUnused(key);
  }
}
