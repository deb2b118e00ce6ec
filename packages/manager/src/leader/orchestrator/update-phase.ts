/**
 * Computes the update progress of one slot. It uses only stored rows, so a new leader sees the same
 * phase.
 *
 * Invariant O8: a slot whose new task is neither up to date nor failed has a deadline. (Swarm has
 * none, so its update hangs forever if the new task cannot be placed.)
 */

import type { Service, UpdateStatus } from "@skein/common/model/service";
import { hasWarningCode, isLostWithMachine, type Task } from "@skein/common/model/task";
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
import { ADDRESS_COOLDOWN_MS } from "../../store/limits.ts";
import { isTaskUpToDate } from "../../store/task-version.ts";
import { isAwaitingCutover } from "../../store/traffic.ts";
import type { ClusterView } from "../../store/view.ts";
import { isOpeningOldPorts } from "../deployments/old-ports.ts";
import { isFirstRefusal } from "../scheduler/disk-room.ts";
import { matchesPlacement } from "../scheduler/filter.ts";
import { countSpareAttempts } from "../scheduler/joined-machines.ts";
import { getPlacementSpec } from "../scheduler/pipeline.ts";
import { getRestartCondition, hasExitedOnItsOwn } from "./restart-policy.ts";
import { decideSlot } from "./slot-decision.ts";
import { isServingOrBusy, isUnhealthy, type SlotState } from "./slot-state.ts";
import { findStrandedSlots } from "./stranded.ts";
import { getUpdateConfig, isUpdateRunning } from "./update-config.ts";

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
  /** The slot can run only on a node that is down. The update goes on without it (O25). */
  | { readonly kind: "stranded" }
  /** The task is in rotation and has served since `since`, or ended then without failing. */
  | { readonly kind: "settled"; readonly since: StoreTime };

export interface SlotProgress {
  readonly state: SlotState;
  readonly phase: SlotUpdatePhase;
}

export function isUnfinished({ phase: { kind } }: SlotProgress): boolean {
  return kind === "stale" || kind === "moving" || kind === "waiting";
}

export function getUpdatePhase(
  { view, now }: ControllerContext,
  service: Service,
  state: SlotState,
): SlotUpdatePhase {
  const { task } = state;
  const isMoving = decideSlot(view, state).kind === "replace";
  if (task === undefined) return { kind: "moving" };
  if (findStrandedSlots(view, service).has(state.slot.slot)) {
    const earlier = findFailure(view, service, state, listAttempts(service, state));
    return earlier === undefined ? { kind: "stranded" } : { kind: "failed", task: earlier };
  }

  const isOld = task.taskIndex < service.taskIndex;
  // The replacement of an unhealthy task may be held back, and the update may be what fixes it.
  if (isOld && isMoving && !isUnhealthy(task)) return { kind: "moving" };
  if (isOld && !(isServingOrBusy(task) && isTaskUpToDate(view, service, task)))
    return { kind: "stale" };

  const attempts = listAttempts(service, state);
  const failed = findFailure(view, service, state, attempts);
  if (failed !== undefined) return { kind: "failed", task: failed };

  // As in Swarm, a slot is done once a task has outlasted the monitor period. Otherwise a program
  // that exits every few seconds could keep the update open for ever.
  const lasted = attempts.find((other) => hasFailed(other) && !isMonitored(service, other));
  if (lasted !== undefined && isUpdateRunning(service)) {
    return { kind: "settled", since: storeTime(service.trial?.since ?? getServingSince(lasted)) };
  }

  if (isMoving && !isUnhealthy(task)) return { kind: "moving" };
  const isOver = TASK_STATES[task.status.state] > TASK_STATES.running;
  if (isOver) return { kind: "settled", since: storeTime(task.stateSince) };
  if (isServingOrBusy(task)) return { kind: "settled", since: getServingSince(task) };

  const until = getDeadline(view, service, state, task);
  if (until > now) return { kind: "waiting", until };
  // A task that got stuck in an earlier attempt is replaced when the user resends the update.
  return isCurrentAttempt(service, task) ? { kind: "failed", task } : { kind: "stale" };
}

/** True if the task's row was last written after the spec (`specIndex`). */
function isCurrentAttempt({ specIndex }: Service, { version }: Task): boolean {
  return version > specIndex;
}

/** The slot's tasks of this version, oldest first, without those of an earlier attempt at it. */
function listAttempts(service: Service, { task, others }: SlotState): readonly Task[] {
  return others()
    .concat(task ?? [])
    .filter((other) => other.taskIndex === service.taskIndex && isCurrentAttempt(service, other));
}

/** Finds a task that is unhealthy, or that ended while it was monitored. */
function findFailure(
  view: ClusterView,
  service: Service,
  state: SlotState,
  attempts: readonly Task[],
): Task | undefined {
  // A refusal for lack of room, or a failure on a joined machine, does not count while the slot
  // goes on to try other nodes.
  const isRetried = (task: Task): boolean =>
    (isFirstRefusal(task, attempts) ||
      countSpareAttempts(view, task) >= Math.max(state.slot.failures, 1)) &&
    (task !== state.task || decideSlot(view, state).kind === "replace");
  const [first, second] = attempts.filter(
    (task) =>
      isUnhealthy(task) || (hasFailed(task) && isMonitored(service, task) && !isRetried(task)),
  );

  // A check that once passed may have failed with the database. The task's replacement decides.
  const mayBeShared = first?.status.unhealthy === true && first.servingSince !== undefined;
  return service.trial !== undefined && mayBeShared ? second : first;
}

/** True if the task ended by its own fault. */
export function hasFailed(task: Task): boolean {
  const { state } = task.status;
  if (!hasExitedOnItsOwn(state) || isLostWithMachine(task.status)) return false;
  return state !== "complete" || getRestartCondition(task) === "any";
}

/** True if the task's end counts against the update. */
function isMonitored(service: Service, task: Task): boolean {
  const since = task.servingSince;
  const hasNeverServed = since === undefined || isAwaitingCutover(service);
  if (hasNeverServed) return true;

  const isCrashInDeployment = service.trial !== undefined && task.status.state !== "complete";
  if (isCrashInDeployment) return true;

  // Under blue-green, the period starts again at the cutover.
  const servedMs = task.stateSince - Math.max(since, service.traffic?.since ?? 0);
  return servedMs <= getUpdateConfig(service).monitorMs;
}

/** For a task that has served. Before command version 16, only its start is known. */
export function getServingSince({ servingSince, runningSince, stateSince }: Task): StoreTime {
  return storeTime(servingSince ?? runningSince ?? stateSince);
}

function getDeadline(view: ClusterView, service: Service, state: SlotState, task: Task): StoreTime {
  // A task that leaves the rotation late in a long trial gets its time to return, too.
  const trialMs = task.servingSince === undefined ? 0 : (service.trial?.durationMs ?? 0);
  const own = task.stateSince + trialMs + getTimeoutMs(view, service, task);
  const cooldownMs = task.status.state === "new" ? ADDRESS_COOLDOWN_MS : 0;
  return storeTime(Math.max(own, getHeldDeadline(view, state, task)) + cooldownMs);
}

/**
 * A held task cannot start while its predecessor finishes its requests and stops, nor get a node if
 * it needs that task's port or resources. Returns 0 for a task that was not held, or that no node
 * matches: its predecessor's end would not help it.
 */
function getHeldDeadline(view: ClusterView, { slot, others }: SlotState, task: Task): number {
  const { startAt, failures } = slot;
  if (startAt === undefined || failures > 0) return 0;
  if (TASK_STATES[task.status.state] > TASK_STATES.ready) return 0;
  if (task.nodeId === undefined && !matchesAnyNode(view, task)) return 0;
  const ends = others().map((old) => (isTerminal(old.status.state) ? old.stateSince : startAt));
  return Math.min(startAt, Math.max(0, ...ends)) + STOP_REPORT_MS_MAX;
}

function matchesAnyNode(view: ClusterView, task: Task): boolean {
  const spec = getPlacementSpec(view, task);
  return view.nodes.list().some((node) => matchesPlacement(spec, node));
}

/** How long a task may be in its state before the update has failed (O8). */
function getTimeoutMs(view: ClusterView, service: Service, task: Task): number {
  const { spec } = service;
  const { status } = task;
  if (TASK_STATES[status.state] <= TASK_STATES.pending) return UPDATE_PENDING_MS_MAX;
  const { health } = task.spec.process;
  if (status.state === "starting" && health !== undefined) {
    const checksMs = health.retries * (health.intervalMs + health.timeoutMs);
    return health.startPeriodMs + checksMs + UPDATE_HEALTH_MARGIN_MS;
  }
  if (status.state !== "running") return UPDATE_START_MS_MAX;
  if (spec.updateDeadlineMs !== undefined) return spec.updateDeadlineMs;
  return listensOnWrongAddress(view, service, task)
    ? UPDATE_WRONG_PORT_MS_MAX
    : UPDATE_ROTATION_MS_MAX;
}

/** True if the task listens on the wrong address or found its port taken. Waiting will not help. */
export function listensOnWrongAddress(view: ClusterView, service: Service, task: Task): boolean {
  if (hasWarningCode(task.status, "port-taken")) return true;
  return hasWarningCode(task.status, "wrong-address") && !isOpeningOldPorts(view, service, task);
}

/** Completes "update paused". */
export function describeFailedTask({ failedTask, cause }: Partial<UpdateStatus>): string {
  return cause === "successor"
    ? `because no node can start the successor of task ${failedTask}`
    : `due to failure or early termination of task ${failedTask}`;
}

/** Why the task fails its update. */
export function explainUpdateFailure(task: Task): Pick<UpdateStatus, "reason" | "cause"> {
  const { state, warning, output } = task.status;
  if (state === "complete") return { reason: "it ended with exit code 0 but should keep running" };
  const error = getDisplayError(task.status);
  if (isTerminal(state) || isUnhealthy(task)) return { reason: error ?? state };

  const obstacle = error ?? (state === "running" ? (warning ?? "not in rotation") : state);
  const reason = `at the update's deadline: ${obstacle}${output ? ` (${output})` : ""}`;
  return { reason: reason.slice(0, SHORT_TEXT_MAX), cause: "deadline" };
}
