/**
 * The update supervisor (Swarm's `orchestrator/update`). It brings the slots of a service to the
 * current version, `parallelism` at a time, and keeps no state in memory.
 *
 * - stop-first: the old task is asked to stop. The new task prepares at desired state `ready`, and
 *   runs when the old task has ended.
 * - start-first: the new task runs. The old task is asked to stop when the new task is in rotation
 *   (retire.ts).
 * - blue-green: every slot gets a new task at once. When all are in rotation, the traffic switches
 *   to them (store/traffic.ts). The old tasks stay on standby for a while (retire.ts).
 *
 * A deployment tries the new version in one slot first (trial.ts). No slot is touched before
 * the nodes have unpacked the new image and bundles (prefetch.ts).
 * No task is stopped for a successor that no node could run (replaceable.ts), or at the cost of a
 * majority (majority.ts). A slot that is tied to a down node follows later (stranded.ts).
 *
 * Invariants:
 *   O9. At most `parallelism` slots are being updated or are in the delay that follows. A slot that
 *       failed under `continue` does not count. Blue-green removes no capacity, so it has no such
 *       limit.
 *   O10. When more slots have failed than the ratio allows, the failure action is taken before any
 *        further slot is touched. A rollback is never rolled back.
 *   O11. `completed` is written only when every slot has served for the monitor period,
 *        has failed within the ratio, or is stranded.
 *   O16. Traffic switches only to a set whose slots have all settled or failed within the ratio,
 *        and never to a set with no task in rotation.
 */

import { taskId } from "@skein/common/ids";
import { getLabelDefault } from "@skein/common/model/labels/read";
import type { Service, UpdateStatus } from "@skein/common/model/service";
import { isJob } from "@skein/common/model/service-mode";
import type { Task } from "@skein/common/model/task";
import { isTrialOpen, type Trial } from "@skein/common/model/trial";
import { SHORT_TEXT_MAX } from "@skein/common/schema";
import { type StoreTime, storeTime } from "@skein/common/time";
import type { Command, CommandOf } from "../../store/command.ts";
import type { ControllerContext, ControllerDecision } from "../../store/decision.ts";
import { batchCommands } from "../../store/in-batches.ts";
import { isAwaitingCutover } from "../../store/traffic.ts";
import { isPreviousUnproven } from "../deployments/changes.ts";
import { isServiceHeldBySet } from "../volumes/sets/holds.ts";
import { AddressBudget } from "./address-budget.ts";
import { buildFillSlotItem, buildShutdownItems, waitForPredecessors } from "./fill-item.ts";
import { findMajorityMargin, type MajorityMargin } from "./majority.ts";
import { type ReplaceableSlots, selectReplaceable, type UpdateContext } from "./replaceable.ts";
import { earlierDeadline, isServingOrBusy, listSlotStates, type SlotState } from "./slot-state.ts";
import { decideTrial, isDeniedOnTrial } from "./trial.ts";
import { describeEvidence } from "./trial-evidence.ts";
import { createServiceCache, decideChangedServices } from "./unchanged-services.ts";
import { getUpdateConfig, isRollback, isUpdateRunning } from "./update-config.ts";
import {
  describeFailedTask,
  explainUpdateFailure,
  getUpdatePhase,
  isUnfinished,
  type SlotProgress,
} from "./update-phase.ts";

/** How long a blue-green update keeps the old tasks on standby, unless the service sets it. */
const UPDATE_STANDBY_MS_DEFAULT = getLabelDefault("skein.update.standby");

const cache = createServiceCache();

export function superviseUpdates(context: ControllerContext): ControllerDecision {
  const run = { addresses: new AddressBudget(context), ...context };
  return decideChangedServices(cache, context, (service) =>
    service.removed === true ? { commands: [] } : superviseService(run, service),
  );
}

function superviseService(context: UpdateContext, service: Service): ControllerDecision {
  // Changing a job starts a new run instead of replacing tasks (job.ts).
  if (isJob(service.spec.mode)) return { commands: [] };
  const state = service.updateStatus?.state;
  if (state === "paused" || state === "rollback_paused") return { commands: [] };
  const isRunning = isUpdateRunning(service);
  const isOver = !hasOldTask(context, service) && !isAwaitingCutover(service);
  if (!isRunning && isOver && !isTrialOpen(service.trial)) return { commands: [] };
  if (isServiceHeldBySet(context.view, service)) return { commands: [] };
  const slots = listSlotStates(context.view, service).map((slot) => ({
    state: slot,
    phase: getUpdatePhase(context, service, slot),
  }));
  return isRunning ? proceed(context, service, slots) : begin(context, service, slots);
}

function proceed(
  context: UpdateContext,
  service: Service,
  slots: readonly SlotProgress[],
): ControllerDecision {
  const failed = slots.flatMap(({ phase }) => (phase.kind === "failed" ? [phase.task] : []));
  const [task] = failed;
  const { failureAction, maxFailureRatioMilli } = getUpdateConfig(service);
  const isTolerated =
    failureAction === "continue" || failed.length * 1000 <= maxFailureRatioMilli * slots.length;
  if (task !== undefined && !isTolerated) {
    return { commands: [stopUpdate(context, service, task, explainUpdateFailure(task))] };
  }

  if (isTrialOpen(service.trial) && !isAwaitingCutover(service)) {
    return superviseTrial(context, service, service.trial, slots);
  }
  return slots.some(isUnfinished)
    ? replaceStale(context, service, slots)
    : finish(context, service, slots);
}

function superviseTrial(
  context: UpdateContext,
  service: Service,
  trial: Trial,
  slots: readonly SlotProgress[],
): ControllerDecision {
  const step = decideTrial(context, service, trial, slots);
  if (step.kind === "start") {
    // The slot of a trial that this one has replaced goes first.
    const getVersion = ({ state }: SlotProgress): number => state.task?.taskIndex ?? 0;
    const ordered = slots.toSorted((a, b) => getVersion(b) - getVersion(a));
    return replaceStale(context, service, ordered, 1);
  }

  if (step.kind === "wait") {
    const again = earlierDeadline(step.until, replaceStale(context, service, slots, 0).again);
    return again === undefined ? { commands: [] } : { commands: [], again };
  }

  if (step.kind === "fail" && getUpdateConfig(service).failureAction !== "continue") {
    const reason = `in its trial, ${describeEvidence(trial.evidence)}`;
    return { commands: [stopUpdate(context, service, step.task, { reason, cause: "requests" })] };
  }

  const ended = { since: trial.since, ended: true } as const;
  return { commands: [{ kind: "report-trial", serviceId: service.id, trial: ended }] };
}

function hasOldTask({ view }: ControllerContext, service: Service): boolean {
  return view
    .slotsOfService(service.id)
    .some(({ taskId }) => (taskId && view.tasks.get(taskId)?.taskIndex) !== service.taskIndex);
}

/**
 * Starts an update if one is needed. Slots in the phase `moving` do not need an update, because the
 * restart supervisor is about to give them a task of the new version.
 */
function begin(
  context: UpdateContext,
  service: Service,
  slots: readonly SlotProgress[],
): ControllerDecision {
  const status = buildStartStatus(service);
  if (isTrialOpen(service.trial)) return { commands: [setStatus(service, status)] };
  if (slots.length === 0) return finish(context, service, slots);
  const isStale = slots.some(({ phase }) => phase.kind === "stale");
  if (!isStale && !isAwaitingCutover(service)) return { commands: [] };
  const decided = isStale
    ? replaceStale(context, service, slots)
    : proceed(context, { ...service, updateStatus: status }, slots);
  // If the blue-green cutover happens immediately, its command already sets the update's status.
  if (decided.commands.some(({ kind }) => kind === "set-update-status")) return decided;
  return { ...decided, commands: [setStatus(service, status), ...decided.commands] };
}

/** An update that is resumed for a late slot keeps `completedAt` (update-config.ts). */
function buildStartStatus(service: Service): UpdateStatus {
  const { completedAt } = service.updateStatus ?? {};
  const start = { ...keepStart(service), startedAt: 0, ...(completedAt && { completedAt }) };
  return isRollback(service)
    ? { ...start, state: "rollback_started", message: "rollback in progress" }
    : { ...start, state: "updating", message: "update in progress" };
}

/** The slots that count against `parallelism`, and when the next wait or delay of a slot ends. */
function countBusySlots(
  slots: readonly SlotProgress[],
  delayMs: number,
  now: StoreTime,
): { readonly busy: number; readonly changesAt: StoreTime | undefined } {
  let busy = 0;
  let changesAt: StoreTime | undefined;
  for (const { state, phase } of slots) {
    if (phase.kind === "waiting") changesAt = earlierDeadline(changesAt, phase.until);
    // A slot's first task is not an update, so scaling up does not count against `parallelism`.
    if (state.slot.generation <= 1 && phase.kind !== "stale") continue;
    if (phase.kind === "waiting" || phase.kind === "moving") busy += 1;
    if (phase.kind !== "settled" || delayMs === 0) continue;

    const delayEnd = storeTime(phase.since + delayMs);
    if (delayEnd <= now) continue;
    busy += 1;
    changesAt = earlierDeadline(changesAt, delayEnd);
  }
  return { busy, changesAt };
}

/** Replaces as many stale slots as `parallelism` leaves room for (O9), up to `limit`. */
function replaceStale(
  context: UpdateContext,
  service: Service,
  slots: readonly SlotProgress[],
  limit = slots.length,
): ControllerDecision {
  const { parallelism, delayMs, order } = getUpdateConfig(service);
  const { busy, changesAt } = countBusySlots(slots, delayMs, context.now);
  const stale = slots.filter(({ phase }) => phase.kind === "stale").map(({ state }) => state);
  const isUnbounded = parallelism === 0 || order === "blue-green";
  const free = isUnbounded ? stale.length : Math.max(0, parallelism - busy);
  const margin = findMajorityMargin(context.view, service, context.now);
  const room = { limit: Math.min(free, limit), margin, isBusy: busy > 0 };
  const selected = selectReplaceable(context, service, stale, room);
  const { states, stuck } = selected;
  const again = earlierDeadline(earlierDeadline(changesAt, stuck?.again), margin?.again);

  const isIdle = states.length === 0 && busy === 0;
  if (isIdle && stuck !== undefined && stuck.again === undefined) {
    const reason = stuck.reason.slice(0, SHORT_TEXT_MAX);
    return { commands: [stopUpdate(context, service, stuck.task, { reason, cause: "successor" })] };
  }

  // A failure that was tolerated now keeps the other slots from going on, and no wait helps.
  const { phase } = slots.find((slot) => isFailedMember(slot, margin)) ?? {};
  if (isIdle && room.limit > 0 && phase?.kind === "failed") {
    const why = explainUpdateFailure(phase.task);
    return { commands: [stopUpdate(context, service, phase.task, why)] };
  }

  const commands = replaceSlots(context, service, selected);
  return again === undefined ? { commands } : { commands, again };
}

function isFailedMember({ state, phase }: SlotProgress, margin?: MajorityMargin): boolean {
  const isHeld = margin?.spare === 0 && margin.again === undefined;
  return isHeld && phase.kind === "failed" && margin.down.includes(state);
}

/**
 * Called when every slot has settled or failed. The update completes once each settled slot has
 * lasted for the monitor period (O11). Under blue-green, that period starts at the cutover.
 */
function finish(
  { now }: ControllerContext,
  service: Service,
  slots: readonly SlotProgress[],
): ControllerDecision {
  if (isAwaitingCutover(service) && slots.length > 0)
    return { commands: [cutOver(service, slots)] };
  const { monitorMs } = getUpdateConfig(service);
  const from = service.traffic?.since ?? 0;
  const times = slots.map(({ phase }) =>
    phase.kind === "settled" ? Math.max(phase.since, from) + monitorMs : 0,
  );
  const done = storeTime(times.reduce((latest, time) => Math.max(latest, time), 0));
  if (done > now) return { commands: [], again: done };
  const status: UpdateStatus = isRollback(service)
    ? { ...keepStart(service), state: "rollback_completed", message: "rollback completed" }
    : { ...keepStart(service), state: "completed", message: "update completed" };
  const completed = setStatus(service, { ...status, completedAt: 0 });
  // A blue-green service without slots has no tasks to keep on standby, so it cuts over at once.
  return { commands: [isAwaitingCutover(service) ? { ...completed, standbyMs: 0 } : completed] };
}

/** Performs the blue-green cutover, or pauses the update if no new task is in rotation (O16). */
function cutOver(service: Service, slots: readonly SlotProgress[]): Command {
  const action = isRollback(service) ? "rollback" : "update";
  const isServed = slots.some(({ state: { task } }) => task !== undefined && isServingOrBusy(task));
  if (!isServed) {
    const state = isRollback(service) ? "rollback_paused" : "paused";
    const message = `${action} paused: none of the new tasks is in rotation`;
    return setStatus(service, { ...keepStart(service), state, message });
  }
  const state = isRollback(service) ? "rollback_started" : "updating";
  const message = `${action} in progress: traffic switched to the new tasks`;
  const command = setStatus(service, { ...keepStart(service), state, message });
  return { ...command, standbyMs: service.spec.standbyMs ?? UPDATE_STANDBY_MS_DEFAULT };
}

/** Takes the failure action (O10). With `continue` nothing is left to do, so the update pauses. */
function stopUpdate(
  { view }: ControllerContext,
  service: Service,
  task: Task,
  why: Pick<UpdateStatus, "reason" | "cause">,
): Command {
  const { failureAction: action } = getUpdateConfig(service);
  const status = { startedAt: keepStart(service).startedAt, failedTask: task.id, ...why };
  const because = describeFailedTask(status);
  if (isRollback(service)) {
    const message = `rollback paused ${because}`;
    return setStatus(service, { ...status, state: "rollback_paused", message });
  }
  const mayRollBack = !isPreviousUnproven(view, service) && !isDeniedOnTrial(service);
  if (action === "rollback" && service.previousSpec && mayRollBack) {
    const message = `update rolled back ${because}`;
    return setStatus(service, { ...status, state: "rollback_started", message }, true);
  }
  const message = `update paused ${because}`;
  return setStatus(service, { ...status, state: "paused", message });
}

function keepStart(service: Service): Omit<UpdateStatus, "state" | "message"> {
  const { startedAt = 0, failedTask, reason, cause } = service.updateStatus ?? {};
  return {
    startedAt,
    ...(failedTask && { failedTask }),
    ...(reason && { reason }),
    ...(cause && { cause }),
  };
}

function setStatus(
  service: Service,
  status: UpdateStatus,
  rollback = false,
): CommandOf<"set-update-status"> {
  const { id: serviceId, specIndex } = service;
  return { kind: "set-update-status", serviceId, specIndex, status, rollback };
}

const REASON = "updated";

/** Gives slots a task of the current version, in the order the update settings ask for. */
function replaceSlots(
  context: ControllerContext,
  service: Service,
  { states, stopFirst }: ReplaceableSlots,
): readonly Command[] {
  const isStopFirst = (state: SlotState): boolean =>
    getUpdateConfig(service).order === "stop-first" || stopFirst?.has(state) === true;
  const ends = states.filter(isStopFirst).flatMap(({ task }) => buildShutdownItems(task, REASON));
  const fills = states.map((state) => {
    const { slot, task, others } = state;
    const successor = { taskId: taskId(context.newId()), failures: 0, reason: REASON };
    const waits = waitForPredecessors(context, service, [task, ...others()], isStopFirst(state));
    return buildFillSlotItem(service, slot, { ...successor, ...waits });
  });
  const { id: serviceId } = service;
  return [
    ...batchCommands(ends, (items) => ({ kind: "set-desired", items })),
    ...batchCommands(fills, (items) => ({ kind: "fill-slots", serviceId, items })),
  ];
}
