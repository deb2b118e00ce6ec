/**
 * Stops tasks that are no longer the current task of their slot. Usually the controller that
 * refilled the slot has already done so. This controller stops the old task of a start-first
 * update, and cleans up after a leader that died between two commands.
 *
 * Invariant O7: a slot has at most one wanted task, except during a start-first update or a drain.
 * In those cases the old task serves until the new task is in rotation. On a drain it serves until
 * `Slot.servesUntil` at the latest. Its node being down changes none of this. Fallbacks are left to
 * fallback.ts.
 */
import type { Service } from "@skein/common/model/service";
import type { Slot, Task } from "@skein/common/model/task";
import { isTrialOpen } from "@skein/common/model/trial";
import { type StoreTime, storeTime } from "@skein/common/time";
import type { ControllerContext, ControllerDecision } from "../../store/decision.ts";
import { batchCommands } from "../../store/in-batches.ts";
import { isAwaitingCutover } from "../../store/traffic.ts";
import type { ClusterView } from "../../store/view.ts";
import { buildShutdownItems, type SetDesiredStateItem } from "./fill-item.ts";
import {
  canReplacePredecessor,
  earlierDeadline,
  isServingOrBusy,
  isTaskWanted,
  listSlotStates,
  type SlotState,
} from "./slot-state.ts";
import { isOnTrial } from "./trial.ts";
import { createServiceCache, decideChangedServices } from "./unchanged-services.ts";
import { getUpdateConfig } from "./update-config.ts";
import { getServingSince } from "./update-phase.ts";

/** Longest time the old task of a start-first update serves beside a task not on trial. */
const UPDATE_OVERLAP_MS_MAX = 5000;

const cache = createServiceCache();

export function retireReplacedTasks(context: ControllerContext): ControllerDecision {
  return decideChangedServices(cache, context, (service) =>
    service.removed === true ? { commands: [] } : decideService(context, service),
  );
}

function decideService({ view, now }: ControllerContext, service: Service): ControllerDecision {
  const items: SetDesiredStateItem[] = [];
  let again: StoreTime | undefined;
  if (!hasWantedPrevious(view, service)) return { commands: [] };
  for (const state of listSlotStates(view, service)) {
    const { task } = state;
    for (const other of state.others()) {
      if (!isTaskWanted(other) || other.fallback === true) continue;
      const end = decideEnd(view, service, state, other);
      if (end === "unknown") continue;
      if (end !== "now" && end > now) again = earlierDeadline(again, end);
      else items.push(...buildShutdownItems(other, stopReason(service, other, task)));
    }
  }
  const commands = batchCommands(items, (batch) => ({ kind: "set-desired", items: batch }));
  return again === undefined ? { commands } : { commands, again };
}

/** When to stop a wanted task that is not the slot's current one. The first case decides. */
function decideEnd(
  view: ClusterView,
  service: Service,
  { slot, task, others }: SlotState,
  other: Task,
): StoreTime | "now" | "unknown" {
  if (other.status.state !== "running") return "now";

  if (isStartFirst(service, other, task)) {
    if (!canReplacePredecessor(view, task)) return "unknown";
    // The task of a trial that this one has replaced is no version to compare with or return to.
    const isBetweenVersions =
      isOnTrial(service, task) && others().some((row) => isOlder(row, other));
    if (isBetweenVersions) return "now";
    const isComparedInTrial = isTrialOpen(service.trial) && !isOnDrained(view, other);
    if (isComparedInTrial) return "unknown";
  }

  if (hasTraffic(view, service, other)) return "unknown";
  return staysUntil(view, service, { slot, task, other }) ?? "now";
}

function isOlder(task: Task, than: Task): boolean {
  return task.taskIndex < than.taskIndex && isTaskWanted(task) && isServingOrBusy(task);
}

const MOVED_ON = "slot has a newer task";

interface Replaced {
  readonly slot: Slot;
  readonly task: Task | undefined;
  readonly other: Task;
}

function staysUntil(
  view: ClusterView,
  service: Service,
  { slot, task, other }: Replaced,
): StoreTime | undefined {
  if (isStartFirst(service, other, task)) return provenAt(service, task);
  if (isOnStandby(service, other)) return standbyEnd(view, service, other);
  // A task that is being moved serves until its replacement does, but not past the deadline.
  if (slot.servesUntil === undefined || task === undefined) return undefined;
  return canReplacePredecessor(view, task) ? undefined : storeTime(slot.servesUntil);
}

/** True for a blue-green task on standby: it had the traffic before, and is kept for a rollback. */
function isOnStandby({ traffic }: Service, { taskIndex }: Task): boolean {
  return traffic?.standby === taskIndex;
}

/**
 * True if a replaced task has not been told to stop yet. This cheap check lets the caller skip the
 * usual case, in which there is nothing to do.
 */
function hasWantedPrevious(view: ClusterView, service: Service): boolean {
  const wanted = view.tasksOfService(service.id).filter(isTaskWanted).length;
  const current = listSlotStates(view, service).filter(
    ({ task }) => task !== undefined && isTaskWanted(task),
  );
  return wanted > current.length;
}

/** True in a start-first update, where the old task serves until the new task has proved stable. */
function isStartFirst(service: Service, old: Task, task: Task | undefined): task is Task {
  if (task === undefined || old.taskIndex >= task.taskIndex) return false;
  return !isOnStandby(service, old) && getUpdateConfig(service).order === "start-first";
}

/**
 * The time until which the new task must serve before the old task is stopped. A program without a
 * port is briefly in rotation (gets traffic) even if it exits at once.
 */
function provenAt(service: Service, task: Task): StoreTime {
  const { monitorMs } = getUpdateConfig(service);
  return storeTime(getServingSince(task) + Math.min(monitorMs, UPDATE_OVERLAP_MS_MAX));
}

/**
 * True for an old task that still gets the traffic, before a blue-green cutover. On a drained node
 * such a task is kept only until the update ends or pauses, and the update has a deadline.
 */
function hasTraffic(view: ClusterView, service: Service, old: Task): boolean {
  if (!isAwaitingCutover(service) || old.taskIndex !== service.traffic?.taskIndex) return false;
  const state = service.updateStatus?.state;
  const isOver = state === "paused" || state === "rollback_paused";
  return !(isOver && isOnDrained(view, old));
}

function standbyEnd(view: ClusterView, service: Service, old: Task): StoreTime | undefined {
  const { standbyUntil } = service.traffic ?? {};
  if (standbyUntil === undefined) return undefined;
  return isAwaitingCutover(service) || isOnDrained(view, old) ? undefined : storeTime(standbyUntil);
}

function isOnDrained(view: ClusterView, { nodeId }: Task): boolean {
  return nodeId !== undefined && view.nodes.get(nodeId)?.spec.availability === "drain";
}

function stopReason(service: Service, old: Task, task: Task | undefined): string {
  if (isOnStandby(service, old)) return "no longer kept for a rollback";
  return task === undefined ? MOVED_ON : `replaced by task ${task.id}`;
}
