/** The parts of a restart policy that the leader and a node without a leader apply alike. */
import { RESTART_BACKOFF_MS_MAX } from "../limits.ts";
import type { TaskSpec } from "./service.ts";
import type { TaskStatus } from "./task.ts";

/**
 * Restart delay after a task's second failure in a row (the first restart is immediate). It doubles
 * up to the maximum.
 */
const RESTART_BACKOFF_MS_MIN = 250;
/**
 * Ended tasks kept per slot to count restart attempts. A higher maximum of attempts is treated as
 * this value.
 */
const RESTART_ATTEMPTS_MAX = 100;

/** The most restart attempts that the spec allows. 0 means no limit. */
export function getMaxAttempts({ restart }: TaskSpec): number {
  return Math.min(restart?.maxAttempts ?? 0, RESTART_ATTEMPTS_MAX);
}

/** The spec's fixed delay, or else 0, 250 ms, 500 ms, 1 s, … up to the maximum. */
export function getRestartDelayMs({ restart }: TaskSpec, failuresBefore: number): number {
  if (restart?.delayMs !== undefined) return restart.delayMs;
  if (failuresBefore === 0) return 0;
  // The exponent is bounded, so that a slot that fails for weeks does not overflow.
  const doublings = Math.min(failuresBefore - 1, 16);
  return Math.min(RESTART_BACKOFF_MS_MIN * 2 ** doublings, RESTART_BACKOFF_MS_MAX);
}

/** The node could not start the task, so the program has not been tried. */
export function isNodeFailure({ errorCode }: TaskStatus): boolean {
  return ["disk-full", "disk-failed", "volume-unavailable"].includes(errorCode ?? "");
}
