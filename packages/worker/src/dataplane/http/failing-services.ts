/**
 * Finds the services whose requests mostly fail, as this node's clients see them. Requests are
 * judged in rounds with a least length and a least count, so a quiet site only takes longer. It
 * takes more to recover than to fail, so the result does not flap. A service has no state until one
 * of its requests fails.
 */
import type { ServingPlan } from "../dataplane.ts";
import type { FinishedRequest } from "./request-metrics.ts";

/** A shorter burst of errors is not reported. */
const FAILING_AFTER_MS = 10_000;
const RECOVERED_AFTER_MS = 30_000;
/** The least failures that are reported, and the least lead of successes that ends the report. */
const ROUND_REQUESTS_MIN = 5;
/** Without a failure for this long, a service is forgotten. Uptime checks come more often. */
export const FAILING_EXPIRY_MS = 30 * 60_000;
/** Without a task for this long, a service's failures say nothing about its next tasks. */
export const STOPPED_MS = 10_000;
/** A request that its client abandoned has failed if the task had not responded by then. */
const UNANSWERED_MS = 3000;

interface Round {
  readonly since: number;
  failedAt: number;
  /** When the service last had a task. */
  ranAt: number;
  failed: number;
  answered: number;
}

export class FailingServices {
  readonly #rounds = new Map<string, Round>();
  readonly #failing = new Set<string>();
  #hasChanged = false;

  finished(now: number, { service, task, status, durationMs }: FinishedRequest): void {
    const isFailure = status >= 500 || (status === 499 && durationMs >= UNANSWERED_MS);
    // The ingress's own redirects are no successes, and a lack of tasks is another problem.
    if (task === "" || (status >= 400 && !isFailure)) return;
    const round = this.#rounds.get(service) ?? (isFailure ? this.#begin(now, service) : undefined);
    if (round === undefined) return;

    round[isFailure ? "failed" : "answered"] += 1;
    if (isFailure) round.failedAt = now;

    const isFailing = this.#failing.has(service)
      ? judgeRecovery(now, round)
      : judgeFailure(now, round, isFailure);
    if (isFailing === false) this.#forget(service);
    if (isFailing !== true) return;
    this.#hasChanged ||= !this.#failing.has(service);
    this.#failing.add(service);
    this.#begin(now, service).failedAt = round.failedAt;
  }

  /** Forgets the services that are gone or stopped. Returns the failing ones if they changed. */
  takeChange(
    now: number,
    { services, running }: Pick<ServingPlan, "services" | "running">,
  ): readonly string[] | undefined {
    for (const [service, round] of this.#rounds) {
      if (running.has(service)) round.ranAt = now;
      const isOver = now - round.ranAt >= STOPPED_MS || now - round.failedAt >= FAILING_EXPIRY_MS;
      if (isOver || !services.has(service)) this.#forget(service);
    }

    if (!this.#hasChanged) return undefined;
    this.#hasChanged = false;
    return [...this.#failing];
  }

  #begin(now: number, service: string): Round {
    const round = { since: now, failedAt: now, ranAt: now, failed: 0, answered: 0 };
    this.#rounds.set(service, round);
    return round;
  }

  #forget(service: string): void {
    this.#rounds.delete(service);
    if (this.#failing.delete(service)) this.#hasChanged = true;
  }
}

/** True if the service has begun to fail. Undefined while the round goes on. */
function judgeFailure(
  now: number,
  { since, failed, answered }: Round,
  isLastFailed: boolean,
): boolean | undefined {
  if (now - since < FAILING_AFTER_MS || failed + answered < ROUND_REQUESTS_MIN) return undefined;
  return isLastFailed && failed >= ROUND_REQUESTS_MIN && failed > answered;
}

/** True if the service still fails: a quarter of its requests is enough for that. */
function judgeRecovery(now: number, { since, failed, answered }: Round): boolean | undefined {
  if (now - since < RECOVERED_AFTER_MS) return undefined;
  if (answered >= 3 * failed + ROUND_REQUESTS_MIN) return false;
  return failed >= ROUND_REQUESTS_MIN ? true : undefined;
}
