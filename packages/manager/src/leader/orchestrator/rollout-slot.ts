/** What one slot contributes to a rollout (rollout.ts). The result does not depend on the time. */

import type { RolloutCause } from "@skein/common/api/rollout";
import { must } from "@skein/common/assert";
import { RESTART_STABLE_MS } from "@skein/common/limits";
import type { Service } from "@skein/common/model/service";
import { hasErrorCode, type Task, taskName } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { storeTime } from "@skein/common/time";
import { getDisplayError } from "../../store/display-text.ts";
import { nodeName } from "../../store/node-name.ts";
import type { ClusterView } from "../../store/view.ts";
import { isFirstRefusal } from "../scheduler/disk-room.ts";
import { countSpareAttempts } from "../scheduler/joined-machines.ts";
import { findFailingNode } from "./failing-node.ts";
import { getRestartCondition, hasExitedOnItsOwn } from "./restart-policy.ts";
import { decideSlot, getNodeWaitDeadline } from "./slot-decision.ts";
import { isServingOrBusy, isTaskWanted, isUnhealthy, type SlotState } from "./slot-state.ts";
import { getUpdatePhase, listensOnWrongAddress } from "./update-phase.ts";

/** A rollout has failed after this many failures of one slot in a row. More would not help. */
const FAILURES_MAX = 3;
/** A rejection comes from the node and is retried at once, so two are enough. */
const REJECTIONS_MAX = 2;
/** A program that starts and dies at once must not be taken for one that runs. */
const STEADY_MS = 2000;
/** Replaces STEADY_MS for a task that has accepted a connection or passed a health check. */
const STEADY_PROVEN_MS = 1000;
/** How long preparing a task counts as progress. A large image on a slow link takes long. */
const PREPARE_PROGRESS_MS = 3_600_000;

export interface RolloutObstacle {
  readonly cause?: RolloutCause;
  readonly reason?: string;
  readonly taskId?: string;
}

export type SlotRollout =
  | { readonly state: "ready"; readonly steadyAt: number }
  | { readonly state: "completed" }
  /** Without a change, the slot is blocked from `until` on. */
  | { readonly state: "progressing"; readonly until: number; readonly why?: RolloutObstacle }
  | { readonly state: "blocked" | "failed"; readonly why: RolloutObstacle };

/** A controller is about to act, or a job's task runs, which may take any time. */
export const SLOT_IN_PROGRESS = { state: "progressing", until: Number.POSITIVE_INFINITY } as const;

/** For a slot whose task has the service's current spec. */
export function getSlotRollout(view: ClusterView, service: Service, at: SlotState): SlotRollout {
  const { slot, task } = at;
  if (task === undefined) return SLOT_IN_PROGRESS;
  if (isTerminal(task.status.state)) return checkEnded(view, service, at, task);
  const lost = checkNodeDown(view, task);
  if (lost !== undefined) return lost;
  if (isUnhealthy(task)) return blocked("not-serving", task, task.status.error ?? "unhealthy");
  if (decideSlot(view, at).kind !== "keep" || !isTaskWanted(task)) return SLOT_IN_PROGRESS;
  if (task.status.state === "running") return checkRunning(view, service, at, task);
  if (task.status.state === "pending" && task.status.error !== undefined) {
    const cause = hasErrorCode(task.status, "limits-unsupported")
      ? "limits-unsupported"
      : "no-node";
    return blocked(cause, task, getDisplayError(task.status) ?? "");
  }
  if (slot.failures > 0) return checkFailures(view, service, at, slot.failures);
  const { state, error: reason = "" } = task.status;
  const wait = state === "new" ? { why: { cause: "no-address", reason } as const } : {};
  return { state: "progressing", until: getStartDeadline(view, service, at, task), ...wait };
}

/** A job's wait for a silent node has a deadline, and then the job goes on elsewhere. */
export function checkNodeDown(view: ClusterView, task: Task): SlotRollout | undefined {
  const node = task.nodeId === undefined ? undefined : view.nodes.get(task.nodeId);
  if (node?.status.state !== "down" || isTerminal(task.status.state)) return undefined;
  const reason = `${taskName(task)} waits for node ${nodeName(node)}, which is down`;
  const why = { cause: "node-down", reason, taskId: task.id } as const;
  const until = task.iteration === undefined ? undefined : getNodeWaitDeadline(view, task);
  return until === undefined ? { state: "blocked", why } : { state: "progressing", until, why };
}

function checkEnded(view: ClusterView, service: Service, at: SlotState, task: Task): SlotRollout {
  const decision = decideSlot(view, at);
  if (decision.kind === "replace") {
    const { retry } = decision;
    return retry ? checkFailures(view, service, at, retry.failures) : SLOT_IN_PROGRESS;
  }
  const { state, error, message } = task.status;
  if (state === "complete" && getRestartCondition(task) !== "any") return { state: "completed" };
  const count = Math.max(at.slot.failures + 1, listFailedTasks(at, task).length);
  const reason = hasExitedOnItsOwn(state)
    ? describeFailures(task, count)
    : `${taskName(task)} has stopped and will not be restarted (${error ?? message})`;
  return { state: "failed", why: { cause: "task-ended", reason, taskId: task.id } };
}

function checkRunning(view: ClusterView, service: Service, at: SlotState, task: Task): SlotRollout {
  const { failures, generation } = at.slot;
  const { status, ports, spec, runningSince = task.stateSince } = task;
  if (service.job !== undefined) {
    // Without a task history, only the generation shows that long attempts keep failing.
    const isLooping = failures > 0 && generation > FAILURES_MAX;
    return isLooping ? checkFailures(view, service, at, failures) : SLOT_IN_PROGRESS;
  }
  if (isServingOrBusy(task)) {
    const isProven = ports.length > 0 || spec.process.health !== undefined;
    const steadyMs = isProven ? STEADY_PROVEN_MS : STEADY_MS;
    const steadyAt = runningSince + (failures >= FAILURES_MAX ? RESTART_STABLE_MS : steadyMs);
    return { state: "ready", steadyAt };
  }
  if (listensOnWrongAddress(view, service, task))
    return blocked("wrong-address", task, status.warning ?? "");
  const reason = status.warning ?? `${taskName(task)} is not in rotation yet`;
  const why = { cause: "not-serving", reason, taskId: task.id } as const;
  const isExpected = status.warning === undefined || service.spec.updateDeadlineMs !== undefined;
  if (failures > 0 || !isExpected) return { state: "blocked", why };
  return { state: "progressing", until: getStartDeadline(view, service, at, task), why };
}

/** The slot's current task is the last that failed, or its replacement. */
function checkFailures(
  view: ClusterView,
  service: Service,
  at: SlotState,
  inRow: number,
): SlotRollout {
  const task = must(at.task, "the slot's task");
  const failed = listFailedTasks(at, task);
  const last = failed.at(-1);
  // An attempt that ran for a while resets the slot's count, but brings a job no closer to its end.
  const count = service.job === undefined ? inRow : Math.max(inRow, failed.length);
  const reason =
    last === undefined
      ? `${taskName(task)} failed ${formatTimes(count)} (${at.slot.reason ?? ""})`
      : describeFailures(last, count);
  const isAlive = task.status.state === "starting" || task.status.state === "running";
  // After a change, such as of the constraints, the slot gets another try.
  const isRecent = (last ?? at.slot).version > service.specIndex;
  const usual = last?.status.state === "rejected" ? REJECTIONS_MAX : FAILURES_MAX;
  const countMax = usual + (last ? countSpareAttempts(view, last) : 0);
  const node = findFailingNode(view, service);
  const where = node === undefined ? "" : `, only on node ${node}`;
  const named = { reason: reason + where, ...(last && { taskId: last.id }) };
  const triesOtherNode = last !== undefined && isFirstRefusal(last, failed);
  return count >= countMax && isRecent && !isAlive && !triesOtherNode
    ? { state: "failed", why: { cause: "crash-loop", ...named } }
    : { state: "blocked", why: { cause: "restarting", ...named } };
}

/** The slot's tasks of this version and run that ended by themselves, oldest first. */
function listFailedTasks({ others }: SlotState, task: Task): readonly Task[] {
  return [...others(), task].filter(
    ({ taskIndex, iteration, status }) =>
      taskIndex === task.taskIndex &&
      iteration === task.iteration &&
      hasExitedOnItsOwn(status.state),
  );
}

function describeFailures(last: Task, count: number): string {
  const { state, error = "" } = last.status;
  const name = taskName(last);
  if (state === "rejected") return `${name} was rejected (${error})`;
  if (state !== "complete") return `${name} failed ${formatTimes(count)} (${error})`;
  const hint =
    "use --mode replicated-job for a program that exits, or restart: on-failure in a Compose file";
  return `${name} ended ${formatTimes(count)} with exit code 0 but should keep running (${hint})`;
}

function formatTimes(count: number): string {
  return count === 1 ? "once" : `${count} times`;
}

/** A task gets the time that an update would give it, and more to prepare. */
function getStartDeadline(view: ClusterView, service: Service, at: SlotState, task: Task): number {
  const phase = getUpdatePhase({ view, now: storeTime(0), wall: 0, newId: () => "" }, service, at);
  const isTimed = phase.kind === "waiting" && task.status.state !== "preparing";
  const until = isTimed ? phase.until : task.stateSince + PREPARE_PROGRESS_MS;
  return Math.max(until, at.slot.startAt ?? 0);
}

function blocked(cause: RolloutCause, { id }: Task, reason: string): SlotRollout {
  return { state: "blocked", why: { cause, reason, taskId: id } };
}
