/** Polling with a deadline, on the monotonic clock. */
import { setTimeout as sleep } from "node:timers/promises";

interface PollOptions<T> {
  readonly timeoutMs: number;
  /** The pause between two attempts. */
  readonly intervalMs: number;
  /** By default, a truthy result ends the poll. */
  readonly isDone?: (result: T) => boolean;
  /** By default, a pause that passes the deadline is followed by one last attempt. */
  readonly skipLateAttempt?: boolean;
}

/**
 * Repeats `attempt` until it is done or the time is up, and returns its last result. The first
 * attempt starts at once. The deadline interrupts no attempt, and an exception ends the poll.
 */
export async function pollUntil<T>(
  attempt: () => T | Promise<T>,
  { timeoutMs, intervalMs, isDone = Boolean, skipLateAttempt }: PollOptions<T>,
): Promise<T> {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    const result = await attempt();
    if (isDone(result) || performance.now() >= deadline) return result;
    await sleep(intervalMs);
    if (skipLateAttempt && performance.now() >= deadline) return result;
  }
}
