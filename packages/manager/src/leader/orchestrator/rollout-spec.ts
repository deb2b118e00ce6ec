/**
 * The rollout of the spec in force, from the service's own slots (rollout.ts). The result does not
 * depend on the time or on other services, so it is cached until the service's rows change.
 */

import type { SpecRollout } from "@skein/common/api/rollout";
import type { ClusterProblem } from "@skein/common/api/status-response";
import { taskId } from "@skein/common/ids";
import { findFailedTask, type Service, type UpdateStatus } from "@skein/common/model/service";
import { getJobSchedule } from "@skein/common/model/service-mode";
import { type Task, taskName } from "@skein/common/model/task";
import { isTrialOpen } from "@skein/common/model/trial";
import { storeTime } from "@skein/common/time";
import { getDisplayError } from "../../store/display-text.ts";
import { cacheByService } from "../../store/service-cache.ts";
import { isTaskUpToDate } from "../../store/task-version.ts";
import { isAwaitingCutover } from "../../store/traffic.ts";
import type { ClusterView } from "../../store/view.ts";
import { findMisplacedTasks } from "./enforce.ts";
import { summarizeJobRun } from "./job-run.ts";
import { findMajorityMargin } from "./majority.ts";
import { findIneligibleSlots, findNodesWithoutSlot } from "./node-slots.ts";
import { listPrefetchingNodes } from "./prefetch.ts";
import {
  checkNodeDown,
  getSlotRollout,
  type RolloutObstacle,
  SLOT_IN_PROGRESS,
  type SlotRollout,
} from "./rollout-slot.ts";
import { isServingOrBusy, listSlotStates, type SlotState } from "./slot-state.ts";
import { describeStrandedSlots, findStrandedSlots } from "./stranded.ts";
import { isUpdateRunning } from "./update-config.ts";
import { getUpdatePhase } from "./update-phase.ts";

export interface SlotsRollout {
  readonly rollout: SpecRollout;
  /** When complete: the store time from which every task has run long enough to be trusted. */
  readonly steadyAt?: number;
  /** When progressing: the store time from which it is blocked, unless something changes. */
  readonly until?: number;
  /** Set while the update waits to keep a majority. */
  readonly wait?: Advice;
}

type Advice = Pick<ClusterProblem, "problem" | "remedy">;

export const getSlotsRollout = cacheByService((view, service) =>
  service.job === undefined ? checkService(view, service) : checkJob(view, service),
);

const NO_NODE: SlotRollout = {
  state: "blocked",
  why: { cause: "no-node", reason: "no node is available for it" },
};

function checkService(view: ClusterView, service: Service): SlotsRollout {
  const { states, desired, pending } = listDesiredSlots(view, service);
  const hasSpec = createSpecTest(view, service);
  const misplaced = new Set(findMisplacedTasks(view, service).map((item) => item.taskId));
  let hasOldTask = false;
  const slots = states.map((state) => {
    const { task } = state;
    if (task === undefined) return SLOT_IN_PROGRESS;
    if (!hasSpec(task)) {
      hasOldTask = true;
      return checkNodeDown(view, task) ?? SLOT_IN_PROGRESS;
    }
    return misplaced.has(task.id) ? SLOT_IN_PROGRESS : getSlotRollout(view, service, state);
  });
  const warning = describeStrandedSlots(view, service);
  const counts = { ...countSlots(slots, desired), ...(warning && { warning }) };
  const { updateStatus: status } = service;
  if (status?.state === "paused" || status?.state === "rollback_paused") {
    const cause = status.state === "paused" ? "update-paused" : "rollback-paused";
    return {
      rollout: { state: "failed", ...counts, cause, ...describeFailedUpdate(view, status) },
    };
  }
  const isRunning = isUpdateRunning(service) || isTrialOpen(service.trial);
  if (!isRunning && !hasOldTask && !isAwaitingCutover(service)) {
    return combineSlots([...slots, ...pending], counts);
  }
  const wait = hasOldTask ? explainMajorityWait(view, service) : undefined;
  if (wait !== undefined) {
    const why = { cause: "majority", reason: wait.problem };
    return { rollout: { state: "blocked", ...counts, ...why }, wait };
  }

  // The update decides what a failure means, and has a deadline for all but a node's return (O8).
  const obstacles = slots.flatMap((slot) => (slot.state === "blocked" ? slot.why : []));
  const lost = obstacles.find(({ cause }) => cause === "node-down");
  if (lost !== undefined) return { rollout: { state: "blocked", ...counts, ...lost } };
  const unplaced = obstacles.find(({ cause }) => cause === "no-node");
  const isFetching = listPrefetchingNodes(view, service).length > 0;
  const why = isFetching ? { reason: "the nodes fetch the new version" } : unplaced;
  return { rollout: { state: "progressing", ...counts, cause: "updating", ...why } };
}

/** Undefined unless only a replica that the update cannot bring back keeps it from going on. */
function explainMajorityWait(view: ClusterView, service: Service): Advice | undefined {
  const margin = findMajorityMargin(view, service);
  if (margin?.spare !== 0) return undefined;

  const context = { view, now: storeTime(0), wall: 0, newId: () => "" };
  const phases = margin.down.map((state) => getUpdatePhase(context, service, state).kind);
  if (phases.some((kind) => kind !== "stranded" && kind !== "settled")) return undefined;

  const { serving, down } = margin;
  const cause = describeStrandedSlots(view, service) ?? "a replica does not serve";
  const left = `${serving.size - 1} of ${serving.size + down.length} replicas`;
  const update = `skein service update --ignore-majority ${service.spec.name}`;
  return {
    problem: `the update waits, because it would leave ${left}, which is no majority: ${cause}`,
    remedy: `bring that replica back, or go on anyway: ${update}`,
  };
}

interface DesiredSlots {
  readonly states: readonly SlotState[];
  readonly desired: number;
  /** Stands for the slots that are yet to be added or removed. */
  readonly pending: readonly SlotRollout[];
}

/** A rollout does not wait for a stranded slot (O25). A global service does not even count it. */
function listDesiredSlots(view: ClusterView, service: Service): DesiredSlots {
  const all = listSlotStates(view, service);
  const { mode } = service.spec;
  if (mode.kind === "replicated") {
    const pending = all.length === mode.replicas ? [] : [SLOT_IN_PROGRESS];
    const stranded = findStrandedSlots(view, service);
    const states = all.filter(({ slot }) => !stranded.has(slot.slot));
    return { states, desired: mode.replicas, pending };
  }
  const unfit = new Set(findIneligibleSlots(view, service, all));
  const states = all
    .filter((state) => !unfit.has(state))
    .filter(({ slot }) => slot.pinnedTo && view.nodes.get(slot.pinnedTo)?.status.state !== "down");
  const missing = findNodesWithoutSlot(view, service, all).length;
  const desired = states.length + missing;
  if (missing + unfit.size > 0) return { states, desired, pending: [SLOT_IN_PROGRESS] };
  return { states, desired, pending: desired === 0 && all.length > 0 ? [NO_NODE] : [] };
}

/** A rollback keeps a serving task of an older version that equals the current one. */
export function createSpecTest(view: ClusterView, service: Service): (task: Task) => boolean {
  // Comparing specs is slow, and the tasks of one version have the same.
  const isEqual = new Map<number, boolean>();
  return (task) => {
    if (task.taskIndex === service.taskIndex) return true;
    const known = isEqual.get(task.taskIndex) ?? isTaskUpToDate(view, service, task);
    isEqual.set(task.taskIndex, known);
    return known && isServingOrBusy(task);
  };
}

/** A schedule is the requested state of a scheduled job. Its runs are no rollouts. */
function checkJob(view: ClusterView, service: Service): SlotsRollout {
  const { mode } = service.spec;
  const run = summarizeJobRun(view, service);
  if (getJobSchedule(mode) !== undefined || run.state === "restored") {
    return { rollout: { state: "complete", desired: 0, ready: 0, completed: 0 } };
  }
  const states = listSlotStates(view, service).filter(
    ({ task }) => task !== undefined && task.iteration === service.job?.iteration,
  );
  const slots = states.map((state) => getSlotRollout(view, service, state));
  const isGlobal = mode.kind === "global-job";
  const missing = isGlobal ? findNodesWithoutSlot(view, service, states).length : 0;
  const desired = isGlobal ? Math.max(1, states.length + missing) : run.total;
  const counts = countSlots(slots, desired);
  const [earlier] = run.awaited;
  if (earlier !== undefined) {
    const reason = `waiting for ${taskName(earlier)} of the earlier run to end`;
    const why = { cause: "running-job", reason, taskId: earlier.id } as const;
    return combineSlots([{ ...SLOT_IN_PROGRESS, why }], counts);
  }
  if (isGlobal && states.length + missing === 0) return combineSlots([NO_NODE], counts);
  // Further slots wait for those that are open, so they are no progress of their own.
  const isOpen = slots.some(({ state }) => state !== "completed");
  const isChanging = missing > 0 || (!isOpen && states.length !== desired);
  return combineSlots(isChanging ? [...slots, SLOT_IN_PROGRESS] : slots, counts);
}

type Counts = Pick<SpecRollout, "desired" | "ready" | "completed" | "warning">;

function countSlots(slots: readonly SlotRollout[], desired: number): Counts {
  const count = (wanted: SlotRollout["state"]) =>
    slots.reduce((sum, { state }) => sum + (state === wanted ? 1 : 0), 0);
  return { desired, ready: count("ready"), completed: count("completed") };
}

/** One failed slot fails the rollout. It is blocked only when no slot makes progress. */
function combineSlots(slots: readonly SlotRollout[], counts: Counts): SlotsRollout {
  let steadyAt = 0;
  let until: number | undefined;
  let blocker: RolloutObstacle | undefined;
  let awaited: RolloutObstacle | undefined;
  for (const slot of slots) {
    if (slot.state === "failed") return { rollout: { state: "failed", ...counts, ...slot.why } };
    if (slot.state === "ready") steadyAt = Math.max(steadyAt, slot.steadyAt);
    if (slot.state === "blocked") blocker ??= slot.why;
    if (slot.state !== "progressing") continue;
    until = Math.max(until ?? 0, slot.until);
    awaited ??= slot.why;
  }
  if (until !== undefined) {
    return { rollout: { state: "progressing", ...counts, ...(blocker ?? awaited) }, until };
  }
  if (blocker !== undefined) return { rollout: { state: "blocked", ...counts, ...blocker } };
  return { rollout: { state: "complete", ...counts }, steadyAt };
}

/** Adds why an update has failed to its message. */
export function describeFailedUpdate(
  view: ClusterView,
  status: UpdateStatus,
): Omit<RolloutObstacle, "cause"> {
  const id = findFailedTask(status);
  if (id === undefined) return { reason: status.message };
  const reason = findFailureReason(view, status, id);
  const text = `${status.message}${reason === undefined ? "" : ` (${reason})`}`;
  // An old task is not at fault, so clients must not show its output.
  return status.cause === "successor" ? { reason: text } : { reason: text, taskId: id };
}

/** Before command version 14, only the failed task has the reason. */
export function findFailureReason(
  view: ClusterView,
  { reason }: UpdateStatus,
  id: string,
): string | undefined {
  const status = view.tasks.get(taskId(id))?.status;
  return reason ?? (status && (getDisplayError(status) ?? status.warning));
}
