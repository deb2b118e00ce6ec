/**
 * Decides how long a route's clients wait for a task that the leader has announced.
 *
 * Invariants:
 * W1. No client waits longer than SUCCESSOR_WAIT_MS after this node last had a task for the route.
 * W2. Once the announcement ends, clients wait at most as long as after a crash. That is time for
 *     gossip to confirm the new task, or for a rollback to announce another.
 */
import { SUCCESSOR_WAIT_MS } from "@skein/common/limits";
import { type Instant, instant, later } from "@skein/common/time";
import { BACKEND_WAIT_MS } from "../limits.ts";

export interface SuccessorWait {
  /** The last change of the table before or after which the route had a task. */
  readonly servedAt: Instant;
  /** Absent if no successor was announced. */
  readonly until?: Instant;
}

interface RouteState {
  readonly backends: readonly unknown[];
  readonly hasSuccessor: boolean;
  readonly wait: SuccessorWait | undefined;
}

/** Call it at each change of the table. Undefined while the route has never had a task. */
export function planSuccessorWait(
  now: Instant,
  before: RouteState | undefined,
  route: RouteState,
): SuccessorWait | undefined {
  const hasServed = route.backends.length + (before?.backends.length ?? 0) > 0;
  const servedAt = hasServed ? now : before?.wait?.servedAt;
  if (servedAt === undefined) return undefined;
  if (route.hasSuccessor) return { servedAt, until: later(servedAt, SUCCESSOR_WAIT_MS) }; // W1

  const until = before?.wait?.until;
  if (until === undefined) return { servedAt };
  return { servedAt, until: instant(Math.min(until, now + BACKEND_WAIT_MS)) }; // W2
}
