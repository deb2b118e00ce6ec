/**
 * Limits a route's retries to a share of its requests (Finagle's retry budget), so that a service
 * that fails every request does not get each one twice.
 */
import type { RouteKey } from "./balancer.ts";

/** How many of every ten requests may be retried after their task failed. */
const RETRY_BUDGET_TENTHS = 2;
/** Retries that the budget can save up: a task that dies fails many requests at once. */
export const RETRY_BUDGET_MAX = 100;

export class RetryBudget {
  /** Counted in tenths of a request, to keep the values integers. */
  readonly #saved = new Map<RouteKey, number>();

  earn(key: RouteKey): void {
    const saved = this.#saved.get(key) ?? RETRY_BUDGET_MAX * 10;
    if (saved < RETRY_BUDGET_MAX * 10) this.#saved.set(key, saved + RETRY_BUDGET_TENTHS);
  }

  /** Takes one retry from the budget. False if the budget is used up. */
  spend(key: RouteKey): boolean {
    const saved = this.#saved.get(key) ?? RETRY_BUDGET_MAX * 10;
    if (saved < 10) return false;
    this.#saved.set(key, saved - 10);
    return true;
  }

  retain(isKnown: (key: RouteKey) => boolean): void {
    for (const key of this.#saved.keys()) if (!isKnown(key)) this.#saved.delete(key);
  }
}
