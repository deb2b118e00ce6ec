/**
 * A slot with its tasks, as the controllers of this folder see it. The slot row names the current
 * task. All other tasks of the slot have ended or are being replaced.
 */
import type { Service } from "@skein/common/model/service";
import type { Slot, Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import type { StoreTime } from "@skein/common/time";
import { isFallbackTask } from "../../store/fallback.ts";
import type { ClusterView } from "../../store/view.ts";

export interface SlotState {
  readonly slot: Slot;
  /** The slot's current task, if its row still exists. */
  readonly task: Task | undefined;
  /**
   * The slot's other tasks, oldest generation first. They are computed on demand, so checking a
   * healthy service with a thousand slots does not sort its history.
   */
  others(): readonly Task[];
}

/** Data derived from a service's slots and tasks. */
interface ServiceIndex {
  readonly tasks: readonly Task[];
  readonly states: readonly SlotState[];
  previous(): ReadonlyMap<number, readonly Task[]>;
}

/**
 * Several controllers inspect the same service in each run, so the result is cached per list. The
 * store never modifies a list after returning it.
 */
const indexes = new WeakMap<readonly Slot[], ServiceIndex>();

/** Sorted by slot number. */
export function listSlotStates(view: ClusterView, service: Service): readonly SlotState[] {
  return indexService(view, service).states;
}

/** Tasks that are no longer current, grouped by slot number, oldest generation first. */
export function groupPreviousTasks(
  view: ClusterView,
  service: Service,
): ReadonlyMap<number, readonly Task[]> {
  return indexService(view, service).previous();
}

function indexService(view: ClusterView, { id }: Service): ServiceIndex {
  const slots = view.slotsOfService(id);
  const tasks = view.tasksOfService(id);
  const known = indexes.get(slots);
  if (known?.tasks === tasks) return known;
  let bySlot: ReadonlyMap<number, readonly Task[]> | undefined;
  const previous = () => {
    bySlot ??= groupBySlot(slots, tasks);
    return bySlot;
  };
  const states = slots.map((slot) => ({
    slot,
    task: slot.taskId === undefined ? undefined : view.tasks.get(slot.taskId),
    others: () => previous().get(slot.slot) ?? [],
  }));
  const index = { tasks, states, previous };
  indexes.set(slots, index);
  return index;
}

function groupBySlot(
  slots: readonly Slot[],
  tasks: readonly Task[],
): ReadonlyMap<number, readonly Task[]> {
  const current = new Set(slots.map(({ taskId }) => taskId));
  const bySlot = new Map<number, Task[]>();
  for (const task of tasks) {
    if (current.has(task.id)) continue;
    const tasks = bySlot.get(task.slot);
    if (tasks === undefined) bySlot.set(task.slot, [task]);
    else tasks.push(task);
  }
  for (const tasks of bySlot.values()) tasks.sort((a, b) => a.generation - b.generation);
  return bySlot;
}

/** True if the task should run, now or after a delay (desired state `ready`). */
export function isTaskWanted(task: Task): boolean {
  return task.desired === "ready" || task.desired === "running";
}

/** True if the task may have a process, on a node that can still report the task's end. */
export function isTaskLive(view: ClusterView, task: Task): boolean {
  if (isTerminal(task.status.state) || task.nodeId === undefined) return false;
  const node = view.nodes.get(task.nodeId);
  return node !== undefined && node.status.state !== "down";
}

/**
 * True if the task's successor waits for it to end. A node that shuts down is marked down first,
 * and then stops its tasks. Only a job waits for that: it serves nobody, and must not run twice.
 */
export function delaysSuccessor(view: ClusterView, task: Task): boolean {
  if (isFallbackTask(task)) return false;
  if (isTaskLive(view, task)) return true;
  if (task.iteration === undefined || task.nodeId === undefined) return false;
  return !isTerminal(task.status.state) && view.nodes.get(task.nodeId)?.status.cause === "stopped";
}

/** True if the task's last report says that it receives traffic and is not unhealthy. */
export function isServing({ status }: Task): boolean {
  return status.state === "running" && status.inRotation === true && status.unhealthy !== true;
}

/** True if the task serves, or has served and is only too busy to accept connections now. */
export function isServingOrBusy(task: Task): boolean {
  const { state, warningCode } = task.status;
  return isServing(task) || (state === "running" && warningCode === "busy" && !isUnhealthy(task));
}

/** True if the task runs and fails its health check. */
export function isUnhealthy({ status }: Task): boolean {
  return status.state === "running" && status.unhealthy === true;
}

/** True if the task serves and its node is not down, so the task before it may be stopped. */
export function canReplacePredecessor(view: ClusterView, task: Task): boolean {
  return isServing(task) && isTaskLive(view, task);
}

/** Services that are not removed, sorted by id. */
export function listActiveServices(view: ClusterView): readonly Service[] {
  return view.services.list().filter(({ removed }) => removed !== true);
}

/** Returns the earlier of two optional deadlines. */
export function earlierDeadline(
  a: StoreTime | undefined,
  b: StoreTime | undefined,
): StoreTime | undefined {
  if (a === undefined) return b;
  return b === undefined || a <= b ? a : b;
}
