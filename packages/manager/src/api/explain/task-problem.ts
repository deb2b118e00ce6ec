/** Explains why a task is not serving. */
import { type Task, taskName } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import type { StoreTime } from "@skein/common/time";
import { getJobNodeDeadline } from "../../leader/orchestrator/job-policy.ts";
import { isMember } from "../../leader/orchestrator/member-restarts.ts";
import { getRestartCondition } from "../../leader/orchestrator/restart-policy.ts";
import { decideSlot, getRejectedRetryTime } from "../../leader/orchestrator/slot-decision.ts";
import { isServing, isUnhealthy, type SlotState } from "../../leader/orchestrator/slot-state.ts";
import { findReplacementHoldDeadline } from "../../store/outage.ts";
import type { ClusterView } from "../../store/view.ts";
import { formatShortDuration } from "./traffic.ts";

/** Returns undefined if nothing is wrong. */
export function describeSlotProblem(
  view: ClusterView,
  at: SlotState,
  now: StoreTime,
): string | undefined {
  const { slot, task } = at;
  if (task === undefined) return undefined;
  const name = taskName(task);
  const held = describeDeferredReplacement(view, task, now);
  if (held !== undefined) return `${name} ${held}`;
  if (isServing(task)) return undefined;
  const { state, error, message } = task.status;
  const retry = describeRejectionRetry(view, at, now);
  if (retry !== undefined) return `${name} ${retry}: ${error ?? message}`;
  if (state === "running") {
    const turn =
      isUnhealthy(task) && isMember(task) ? "; replicas with volumes restart in turn" : "";
    return `${name} runs, but ${describeNotServing(task)}${turn}`;
  }
  if (isTerminal(state) && task.desired === "running") {
    if (state === "complete") return undefined;
    const verb = state === "failed" ? "failed" : "stopped";
    return `${name} has ${verb} and will not be restarted: ${error ?? message}`;
  }
  if (task.desired === "ready" && slot.failures > 0) {
    const next = formatShortDuration(Math.max(0, (slot.startAt ?? 0) - now));
    const why = slot.reason === undefined ? "" : `: ${slot.reason}`;
    return `${name} failed ${formatFailureCount(slot.failures)} and starts again in ${next}${why}`;
  }
  const { output } = task.status;
  const check = output === undefined ? "" : `; the last check failed: ${output}`;
  return `${name} is ${state}: ${error ?? message}${check}`;
}

/** Explains why a task on a silent node has no replacement yet. */
export function describeDeferredReplacement(
  view: ClusterView,
  task: Task,
  now: StoreTime,
): string | undefined {
  const { nodeId, status } = task;
  const end = getJobNodeDeadline(view, task);
  if (end !== undefined && end > now && getRestartCondition(task) !== "none") {
    const wait = `is not replaced for another ${formatShortDuration(end - now)}`;
    return `${wait}: its node is down, and the job may still be running there`;
  }
  const until = isTerminal(status.state)
    ? undefined
    : findReplacementHoldDeadline(view, nodeId, now);
  if (until === undefined) return undefined;
  const left = formatShortDuration(until - now);
  return `is not replaced for another ${left}: most nodes stopped responding at once`;
}

/** Explains when a rejected task will be replaced. That happens only after the restart delay. */
export function describeRejectionRetry(
  view: ClusterView,
  at: SlotState,
  now: StoreTime,
): string | undefined {
  const wait = getRejectedRetryTime(at, decideSlot(view, at));
  if (wait === undefined) return undefined;
  const count = formatFailureCount(at.slot.failures + 1);
  return `was rejected ${count} and is retried in ${formatShortDuration(Math.max(0, wait - now))}`;
}

/** Explains why a task that runs is not in rotation. */
export function describeNotServing({ ports, status }: Task): string {
  const numbers = [...new Set(ports.map(({ targetPort }) => targetPort))].join(" or ");
  if (status.unhealthy) return `gets requests only if no replica is healthy: ${status.error}`;
  // A task that has left rotation still gets requests if it is only busy and no better one exists.
  const effect = status.inRotation === false ? "is out of rotation" : "gets no requests";
  if (status.warning !== undefined) return `${effect}: ${status.warning}`;
  return numbers === "" ? "is not in rotation yet" : `accepts no connection on port ${numbers} yet`;
}

export function formatFailureCount(count: number): string {
  return count === 1 ? "once" : `${count} times in a row`;
}

export function formatCount(count: number, unit: string): string {
  return `${count} ${unit}${count === 1 ? "" : "s"}`;
}
