/**
 * Computes the update progress of one slot. It uses only stored rows, so a new leader sees the same
 * phase.
 *
 * Invariant O8: a slot that is neither up to date nor failed has a deadline. (Swarm has none, so
 * its update hangs forever if the new task cannot be placed.)
 */

import type { Service } from "@skein/common/model/service";
import { hasWarningCode, type Task, type TaskStatus } from "@skein/common/model/task";
import { isTerminal, TASK_STATES } from "@skein/common/model/task-state";
import { SHORT_TEXT_MAX } from "@skein/common/schema";
import { type StoreTime, storeTime } from "@skein/common/time";
import {
  STOP_REPORT_MS_MAX,
  UPDATE_PENDING_MS_MAX,
  UPDATE_ROTATION_MS_MAX,
  UPDATE_START_MS_MAX,
} from "../../limits.ts";
import type { ControllerContext } from "../../store/decision.ts";
import { getDisplayError } from "../../store/display-text.ts";
import { isTaskUpToDate } from "../../store/task-version.ts";
import { isAwaitingCutover } from "../../store/traffic.ts";
import type { ClusterView } from "../../store/view.ts";
import { countSpareAttempts } from "../scheduler/joined-machines.ts";
import { getRestartCondition, hasExitedOnItsOwn } from "./restart-policy.ts";
import { decideSlot } from "./slot-decision.ts";
import { isServingOrBusy, isUnhealthy, type SlotState } from "./slot-state.ts";
import { getUpdateConfig } from "./update-config.ts";

/** An update's new task fails after this time if it listens elsewhere or its port is taken. */
const UPDATE_WRONG_PORT_MS_MAX = 10_000;
/** Time added to a health check's deadline in an update, as its process must start first. */
const UPDATE_HEALTH_MARGIN_MS = 10_000;

export type SlotUpdatePhase =
  /** The task belongs to an older version or attempt. The update supervisor must replace it. */
  | { readonly kind: "stale" }
  /** The restart supervisor is about to give the slot a task of the current version. */
  | { readonly kind: "moving" }
  /** The task has the current version but is not in rotation yet. It fails at `until`. */
  | { readonly kind: "waiting"; readonly until: StoreTime }
  | { readonly kind: "failed"; readonly task: Task }
  /** The task is in rotation and has run since `since`, or ended then without failing. */
  | { readonly kind: "settled"; readonly since: StoreTime };

export function getUpdatePhase(
  { view, now }: ControllerContext,
  service: Service,
  state: SlotState,
): SlotUpdatePhase {
  const { task } = state;
  const isMoving = decideSlot(view, state).kind === "replace";
  if (task === undefined) return { kind: "moving" };
  const isOld = task.taskIndex < service.taskIndex;
  // The replacement of an unhealthy task may be held back, and the update may be what fixes it.
  if (isOld && isMoving && !isUnhealthy(task)) return { kind: "moving" };
  if (isOld && !(isServingOrBusy(task) && isTaskUpToDate(view, service, task)))
    return { kind: "stale" };
  const failed = earlyFailure(view, service, state);
  if (failed !== undefined) return { kind: "failed", task: failed };
  if (isMoving) return { kind: "moving" };
  const isOver = TASK_STATES[task.status.state] > TASK_STATES.running;
  if (isOver || isServingOrBusy(task))
    return { kind: "settled", since: storeTime(task.stateSince) };
  const until = storeTime(Math.max(getDeadline(service, task), getHeldDeadline(state, task)));
  if (until > now) return { kind: "waiting", until };
  // A task that got stuck in an earlier attempt is replaced when the user resends the update.
  return isCurrentAttempt(service, task) ? { kind: "failed", task } : { kind: "stale" };
}

/** True if the task's row was last written after the spec (`specIndex`). */
function isCurrentAttempt({ specIndex }: Service, { version }: Task): boolean {
  return version > specIndex;
}

/**
 * Finds a task of this version that is unhealthy, or that ended before its monitor period was over.
 * Failures from an earlier attempt at the same update do not count again. Nor does a
 * failure on a joined machine, while the slot goes on to try other nodes.
 */
function earlyFailure(view: ClusterView, service: Service, state: SlotState): Task | undefined {
  const { slot, task, others } = state;
  const tasks = task === undefined ? others() : [...others(), task];
  const isRetried = (other: Task): boolean =>
    countSpareAttempts(view, other) >= Math.max(slot.failures, 1) &&
    (other !== task || decideSlot(view, state).kind === "replace");
  return tasks.find(
    (other) =>
      other.taskIndex === service.taskIndex &&
      isCurrentAttempt(service, other) &&
      (isUnhealthy(other) ||
        (hasFailed(other) && isMonitored(service, other) && !isRetried(other))),
  );
}

function hasFailed(task: Task): boolean {
  const { state } = task.status;
  return hasExitedOnItsOwn(state) && (state !== "complete" || getRestartCondition(task) === "any");
}

/**
 * True if the task's end counts against the update: it came within `monitorMs` of the task's start.
 * Under blue-green, any end before the cutover counts, and the period restarts at the cutover.
 */
function isMonitored(service: Service, { runningSince, stateSince }: Task): boolean {
  const { monitorMs } = getUpdateConfig(service);
  if (runningSince === undefined || isAwaitingCutover(service)) return true;
  return stateSince - Math.max(runningSince, service.traffic?.since ?? 0) <= monitorMs;
}

function getDeadline(service: Service, task: Task): StoreTime {
  return storeTime(task.stateSince + getTimeoutMs(service, task));
}

/**
 * A held task cannot start while its predecessor finishes its requests and stops, nor get a node if
 * it needs that task's port or resources. Returns 0 for a task that was not held.
 */
function getHeldDeadline({ slot, others }: SlotState, { status }: Task): number {
  const { startAt, failures } = slot;
  if (startAt === undefined || failures > 0) return 0;
  if (TASK_STATES[status.state] > TASK_STATES.ready) return 0;
  const ends = others().map((task) => (isTerminal(task.status.state) ? task.stateSince : startAt));
  return Math.min(startAt, Math.max(0, ...ends)) + STOP_REPORT_MS_MAX;
}

/** How long a task may be in its state before the update has failed (O8). */
function getTimeoutMs({ spec }: Service, { status, spec: { process } }: Task): number {
  if (TASK_STATES[status.state] <= TASK_STATES.pending) return UPDATE_PENDING_MS_MAX;
  const { health } = process;
  if (status.state === "starting" && health !== undefined) {
    const checksMs = health.retries * (health.intervalMs + health.timeoutMs);
    return health.startPeriodMs + checksMs + UPDATE_HEALTH_MARGIN_MS;
  }
  if (status.state !== "running") return UPDATE_START_MS_MAX;
  if (spec.updateDeadlineMs !== undefined) return spec.updateDeadlineMs;
  return listensOnWrongAddress(status) ? UPDATE_WRONG_PORT_MS_MAX : UPDATE_ROTATION_MS_MAX;
}

/** True if the task listens on the wrong address or found its port taken. Waiting will not help. */
export function listensOnWrongAddress(status: TaskStatus): boolean {
  return hasWarningCode(status, "wrong-address") || hasWarningCode(status, "port-taken");
}

/** Begins the reason of a failure that Swarm does not have, and that no task's error shows. */
export const MISSED_DEADLINE_PREFIX = "at the update's deadline: ";

/** Why the task fails its update. */
export function explainUpdateFailure(task: Task): string {
  const { state, warning, output } = task.status;
  if (state === "complete") return "it ended with exit code 0 but should keep running";
  const error = getDisplayError(task.status);
  if (isTerminal(state) || isUnhealthy(task)) return error ?? state;
  const cause = error ?? (state === "running" ? (warning ?? "not in rotation") : state);
  return `${MISSED_DEADLINE_PREFIX}${cause}${output ? ` (${output})` : ""}`.slice(
    0,
    SHORT_TEXT_MAX,
  );
}
