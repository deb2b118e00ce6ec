/**
 * Decides whether an ended task is replaced, and how long the replacement waits. The result depends
 * only on stored rows, so a new leader reaches the same result. (Swarm keeps these histories in
 * memory and loses them.)
 *
 * Two things differ from Swarm. The first retry is immediate and later delays grow, unless the user
 * set a fixed delay. The window of `maxAttempts` is measured back from the task's end, so the
 * result does not depend on when it is computed.
 */

import { RESTART_STABLE_MS } from "@skein/common/limits";
import {
  getMaxAttempts,
  getRestartDelayMs,
  isNodeFailure,
} from "@skein/common/model/restart-backoff";
import type { TaskSpec } from "@skein/common/model/service";
import type { Slot, Task } from "@skein/common/model/task";
import type { TaskState } from "@skein/common/model/task-state";
import { type StoreTime, storeTime } from "@skein/common/time";
import { isFirstRefusal } from "../scheduler/disk-room.ts";

export type RestartCondition = NonNullable<TaskSpec["restart"]>["condition"];

/** The restart condition: `any` by default, as in Swarm. In a job, `any` means `on-failure`. */
export function getRestartCondition(task: Task): RestartCondition {
  const condition = task.spec.restart?.condition ?? "any";
  return condition === "any" && task.iteration !== undefined ? "on-failure" : condition;
}

/** True if the task ended without being asked to stop and without losing its node. */
export function hasExitedOnItsOwn(state: TaskState): boolean {
  return state === "complete" || state === "failed" || state === "rejected";
}

/**
 * Whether the restart policy allows replacing a task that ended by itself. `defaultMax` limits the
 * attempts of a spec without a limit. It has no window, and failed health checks count against it.
 */
export function mayRestart(task: Task, history: readonly Task[], defaultMax?: number): boolean {
  const condition = getRestartCondition(task);
  // The program of a refused task has not run, so it may still run once on another node.
  if (condition === "none") return isFirstRefusal(task, history);
  if (condition === "on-failure" && task.status.state === "complete") return false;
  const attemptsMax = getMaxAttempts(task.spec);
  const others = history.filter(({ iteration }) => iteration === task.iteration);
  if (attemptsMax === 0) {
    if (defaultMax === undefined || isNodeFailure(task.status)) return true;
    const tried = others.filter((other) => !isNodeFailure(other.status));
    return attemptsBefore(task, tried, 0) < defaultMax;
  }
  // Once this version has passed its health check, a failing check may only mean that a dependency
  // is down. The service must still come back when the dependency does.
  const isProven = [task, ...others].some((other) => hasSpecVersionRun(other, task.taskIndex));
  const counts = (other: Task): boolean =>
    !isNodeFailure(other.status) && (!isProven || other.status.unhealthy !== true);
  const windowMs = task.spec.restart?.windowMs ?? 0;
  return !counts(task) || attemptsBefore(task, others.filter(counts), windowMs) < attemptsMax;
}

/** True if the task has this version and became `running`, which takes a passed health check. */
export function hasSpecVersionRun(task: Task, taskIndex: number): boolean {
  return task.taskIndex === taskIndex && task.runningSince !== undefined;
}

export interface RestartBackoff {
  /** The number of consecutive quick failures, including this one. */
  readonly failures: number;
  readonly startAt: StoreTime;
}

/** The delay counts from the task's end, so a leader change does not make it longer. */
export function planRestartDelay(task: Task, slot: Slot): RestartBackoff {
  const before = ranLong(task) ? 0 : slot.failures;
  const delayMs = getRestartDelayMs(task.spec, before);
  return { failures: before + 1, startAt: storeTime(task.stateSince + delayMs) };
}

function attemptsBefore(task: Task, others: readonly Task[], windowMs: number): number {
  const from = windowMs === 0 ? 0 : task.stateSince - windowMs;
  return others.filter(
    (other) =>
      other.taskIndex === task.taskIndex &&
      hasExitedOnItsOwn(other.status.state) &&
      other.stateSince >= from,
  ).length;
}

function ranLong(task: Task): boolean {
  return (
    task.runningSince !== undefined && task.stateSince - task.runningSince >= RESTART_STABLE_MS
  );
}
