/** How a task is treated when its machine shuts down. The node may have no leader then. */
import { isSingleton } from "@skein/common/model/singleton";
import { TASK_STATES, type TaskState } from "@skein/common/model/task-state";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import type { ProcessEnd } from "./task-status.ts";

/** At a shutdown of its machine, a task waits at most this long for its open requests. */
const SHUTDOWN_DRAIN_MS_MAX = 10_000;

/** A singleton does not wait, because its lease is renewed only for its grace period. */
export function getShutdownDrainMs(assignment: Assignment | undefined): number {
  if (assignment === undefined || isSingleton(assignment.spec)) return 0;
  const graceMs = assignment.stopGraceMs ?? assignment.spec.process.stopGraceMs;
  return Math.min(graceMs ?? SHUTDOWN_DRAIN_MS_MAX, SHUTDOWN_DRAIN_MS_MAX);
}

/**
 * True for a wanted task that has not started and would never be replaced. It is left as it is, so
 * that it runs after the boot, as it would after a power cut.
 */
export function waitsForBoot(assignment: Assignment | undefined, state: TaskState): boolean {
  if (assignment?.spec.restart?.condition !== "none") return false;
  const isWanted = assignment.desired === "ready" || assignment.desired === "running";
  return isWanted && TASK_STATES[state] < TASK_STATES.starting;
}

/**
 * True if this end would complete a service's task. During a shutdown it must not: the system may
 * have sent the stop signal, on which many servers exit with 0. A job must not run twice instead.
 */
export function mayEndForGood(assignment: Assignment | undefined, end: ProcessEnd): boolean {
  const { spec, restartable } = assignment ?? {};
  return end.exitCode === 0 && restartable === true && spec?.restart?.condition === "on-failure";
}
