/**
 * The task reaper. It ends tasks that no agent can end, and deletes rows that are no longer needed.
 *
 * Invariants:
 *   O12. A task's row is deleted only after the task has ended: its agent reported the end, or it
 *        was orphaned because its node was removed or down for too long. Deletion frees the task's
 *        address and ports, so an earlier deletion could assign them twice.
 *   O13. A service's row is deleted after its last task and slot.
 *   O14. History is kept while a decision depends on it: restart attempts, the failures of a
 *        running update, and the end of a member that is restarting.
 */
import type { TaskId } from "@skein/common/ids";
import { getMaxAttempts } from "@skein/common/model/restart-backoff";
import type { Service } from "@skein/common/model/service";
import { slotKey, type Task } from "@skein/common/model/task";
import { isTerminal, TASK_STATES } from "@skein/common/model/task-state";
import { type StoreTime, storeTime } from "@skein/common/time";
import type { Command, CommandOf } from "../../store/command.ts";
import type { ControllerContext, ControllerDecision } from "../../store/decision.ts";
import { batchCommands } from "../../store/in-batches.ts";
import type { ClusterView } from "../../store/view.ts";
import type { SetDesiredStateItem } from "./fill-item.ts";
import { getDefaultRetries } from "./job-policy.ts";
import { findRestartingMember } from "./member-restarts.ts";
import { hasExitedOnItsOwn, hasSpecVersionRun } from "./restart-policy.ts";
import { earlierDeadline, groupPreviousTasks, isTaskWanted, listSlotStates } from "./slot-state.ts";
import { createServiceCache, decideChangedServices } from "./unchanged-services.ts";

/** Tasks of a node that is down for this long are marked orphaned (Swarm's value). */
const NODE_LOST_MS = 86_400_000;

type EndItem = CommandOf<"end-tasks">["items"][number];

const cache = createServiceCache();

export function reapTasks(context: ControllerContext): ControllerDecision {
  return decideChangedServices(cache, context, (service) => reapService(context, service));
}

/** Each command builds on the previous ones, so one run can both end a task and delete it. */
function reapService(context: ControllerContext, service: Service): ControllerDecision {
  const { view } = context;
  const tasks = view.tasksOfService(service.id);
  const leftovers = tasks.flatMap((task) => leftover(view, task));
  const removed = new Set([
    ...tasks.filter(({ desired }) => desired === "remove").map(({ id }) => id),
    ...leftovers.map(({ taskId }) => taskId),
  ]);
  const { ends, again } = planEnds(context, tasks, removed);
  const ended = new Set(ends.map(({ taskId }) => taskId));
  const deletions: readonly TaskId[] = [
    ...tasks
      .filter(({ id, status }) => removed.has(id) && (isTerminal(status.state) || ended.has(id)))
      .map(({ id }) => id),
    ...(service.removed === true ? [] : findExcessHistory(view, service)),
  ];
  const commands = [
    ...batchCommands(leftovers, (items) => ({ kind: "set-desired", items })),
    ...batchCommands(ends, (items) => ({ kind: "end-tasks", items })),
    ...batchCommands(deletions, (taskIds) => ({ kind: "delete-tasks", taskIds })),
    ...clearService(view, service, new Set(deletions)),
  ];
  return again === undefined ? { commands } : { commands, again };
}

/** Marks a task for removal, even an ended task, if its service, slot or run is gone. */
function leftover(view: ClusterView, task: Task): readonly SetDesiredStateItem[] {
  if (task.desired === "remove") return [];
  const service = view.services.get(task.serviceId);
  const isKept = service !== undefined && service.removed !== true;
  const slot = isKept ? view.slots.get(slotKey(task.serviceId, task.slot)) : undefined;
  const isOfThisRun = task.iteration === service?.job?.iteration;
  if (slot !== undefined && (isOfThisRun || slot.taskId === task.id)) return [];
  const reason = isKept ? "scaled down" : "service was removed";
  return [{ taskId: task.id, desired: "remove", reason }];
}

function planEnds(
  { view, now }: ControllerContext,
  tasks: readonly Task[],
  removed: ReadonlySet<TaskId>,
): { readonly ends: readonly EndItem[]; readonly again: StoreTime | undefined } {
  const ends: EndItem[] = [];
  let again: StoreTime | undefined;
  for (const task of tasks) {
    const { id: taskId, status } = task;
    if (isTerminal(status.state)) continue;
    const lostAt = lostTime(view, task);
    if (TASK_STATES[status.state] <= TASK_STATES.pending) {
      if (isTaskWanted(task) && !removed.has(taskId)) continue;
      ends.push({ taskId, state: "shutdown", message: "no longer wanted" });
    } else if (lostAt !== undefined && lostAt <= now) {
      const message = lostAt === 0 ? "node was removed" : "node was down for too long";
      ends.push({ taskId, state: "orphaned", message });
    } else {
      again = earlierDeadline(again, lostAt);
    }
  }
  return { ends, again };
}

/** The time at which the task's node counts as permanently lost, or 0 if it was removed. */
function lostTime(view: ClusterView, task: Task): StoreTime | undefined {
  if (task.nodeId === undefined) return undefined;
  const status = view.nodes.get(task.nodeId)?.status;
  if (status === undefined) return storeTime(0);
  if (status.state !== "down" || status.since === undefined) return undefined;
  return storeTime(status.since + NODE_LOST_MS);
}

/** Removes the slots of a removed service, and the service itself once it has no tasks (O13). */
function clearService(
  view: ClusterView,
  service: Service,
  deleted: ReadonlySet<TaskId>,
): readonly Command[] {
  if (service.removed !== true) return [];
  const { id: serviceId } = service;
  const slots = batchCommands(view.slotsOfService(serviceId), (batch) => ({
    kind: "remove-slots",
    serviceId,
    items: batch.map(({ slot, generation }) => ({ slot, generation })),
  }));
  const isEmpty = view.tasksOfService(serviceId).every(({ id }) => deleted.has(id));
  return isEmpty ? [...slots, { kind: "forget-service", serviceId }] : slots;
}

/**
 * Returns the ended tasks beyond the history limit, oldest first in each slot. As in Docker, the
 * limit includes the slot's current task, so the default of 5 keeps four ended tasks.
 */
function findExcessHistory(view: ClusterView, service: Service): readonly TaskId[] {
  const limit = Math.max(0, (view.cluster?.taskHistoryLimit ?? 0) - 1);
  const spare = listSpareHistory(view, service, limit).flat();
  if (spare.length === 0) return [];
  const states = listSlotStates(view, service);
  // An only replica takes no turns.
  const restarting = new Set(states.length > 1 ? states.map(findRestartingMember) : []);
  return spare.filter((task) => !restarting.has(task)).map(({ id }) => id);
}

/** For each slot, the ended tasks before the newest `keep` that no decision needs (O14). */
export function listSpareHistory(
  view: ClusterView,
  service: Service,
  keep = 0,
): readonly (readonly Task[])[] {
  const tasks = view.tasksOfService(service.id).length;
  if (tasks <= view.slotsOfService(service.id).length) return [];
  // Restart attempts are counted from the history.
  const attempts = getMaxAttempts(service.spec.task) || (getDefaultRetries(service.spec) ?? 0);
  return [...groupPreviousTasks(view, service).values()].map((left) => {
    const dead = left.filter((task) => isTerminal(task.status.state) && task.desired !== "remove");
    if (dead.length <= keep) return [];
    const counted = dead.filter(
      ({ status }, at) => at >= dead.length - attempts && hasExitedOnItsOwn(status.state),
    );
    const evidence = [updateEvidence(service, dead), healthEvidence(service, dead), ...counted];
    return dead.slice(0, dead.length - keep).filter((task) => !evidence.includes(task));
  });
}

/**
 * Returns the newest failed task of the version being rolled out. The update supervisor needs that
 * task to decide whether the update failed (O14).
 */
function updateEvidence(service: Service, dead: readonly Task[]): Task | undefined {
  const state = service.updateStatus?.state;
  if (state !== "updating" && state !== "rollback_started") return undefined;
  return dead.findLast(
    (task) => task.taskIndex === service.taskIndex && hasExitedOnItsOwn(task.status.state),
  );
}

/** Returns the task that shows that this version has been healthy, if `mayRestart` needs it. */
function healthEvidence({ spec, taskIndex }: Service, dead: readonly Task[]): Task | undefined {
  if (getMaxAttempts(spec.task) === 0 || !dead.some(({ status }) => status.unhealthy)) {
    return undefined;
  }
  return dead.findLast((task) => hasSpecVersionRun(task, taskIndex));
}
