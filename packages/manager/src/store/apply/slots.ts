/** The orchestrator's commands that decide which task a slot has. */
import type { NodeId } from "@skein/common/ids";
import type { Service } from "@skein/common/model/service";
import { type Slot, slotKey, type Task } from "@skein/common/model/task";
import type { CommandOf } from "../command.ts";
import type { CommandHandler, StoreDraft } from "../draft.ts";
import { isFallbackTask } from "../fallback.ts";
import {
  advanceDesiredState,
  isActiveTask,
  makeCurrentTask,
  TASK_PENDING_MESSAGE,
} from "../task-writes.ts";

type FillItem = CommandOf<"fill-slots">["items"][number];
type TaskVersion = Pick<Task, "taskIndex" | "spec" | "ports">;

/** Gives slots a new task each, and allocates the tasks' addresses. */
export const applyFillSlots: CommandHandler<"fill-slots"> = (draft, command) => {
  const service = draft.view.services.get(command.serviceId);
  for (const item of command.items) {
    const name = slotKey(command.serviceId, item.slot);
    const reason = checkFillItem(draft, service, item);
    if (service === undefined || reason !== undefined) draft.skip(name, reason ?? GONE);
    else fillSlot(draft, service, item);
  }
  return draft.accept(command.serviceId);
};

const GONE = "service is gone";

/** Returns why the item is outdated or invalid, or undefined if it can be applied. */
function checkFillItem(
  draft: StoreDraft,
  service: Service | undefined,
  item: FillItem,
): string | undefined {
  if (service === undefined || service.removed === true) return GONE;
  const slot = draft.slots.get(slotKey(service.id, item.slot));
  if ((slot?.generation ?? 0) !== item.generation) return "slot has moved on";
  if (item.taskIndex !== service.taskIndex) return "service has changed";
  if (item.desired !== "ready" && item.desired !== "running") return "not a state to start in";
  if (draft.tasks.get(item.taskId) !== undefined) return "task exists";
  return undefined;
}

function fillSlot(draft: StoreDraft, service: Service, item: FillItem): void {
  const { slot, taskId, failures, startAt, reason } = item;
  const old = draft.slots.get(slotKey(service.id, slot));
  const previous = old?.taskId === undefined ? undefined : draft.tasks.get(old.taskId);
  const version = (item.keepsVersion && previous) || { ...service, spec: service.spec.task };
  const { servesUntil = old?.servesUntil } = item;
  if (previous !== undefined && item.keepsFallback && isActiveTask(previous)) {
    draft.tasks.put({ ...previous, fallback: true });
  } else if (previous !== undefined && !mayKeepServing(version, previous)) {
    if (item.servesUntil === undefined) advanceDesiredState(draft, previous, "shutdown");
  }
  const next: Slot = {
    serviceId: service.id,
    slot,
    version: draft.ctx.index,
    generation: item.generation + 1,
    taskId,
    failures,
    ...pinnedField(old ?? item),
    ...(servesUntil === undefined ? {} : { servesUntil }),
    ...(startAt === undefined ? {} : { startAt }),
    ...(reason === undefined ? {} : { reason }),
    ...(item.stoppedLocally && { stoppedLocally: true }),
    ...(item.drainedNode && { drainedNode: item.drainedNode }),
  };
  draft.slots.put(next);
  draft.tasks.put({
    ...newTask(draft, service, version, item),
    ...pinnedField(next),
    ...iterationField(service),
  });
}

/** A slot stays pinned to the same node for its whole life. */
function pinnedField({ pinnedTo }: { readonly pinnedTo?: NodeId }): { readonly pinnedTo?: NodeId } {
  return pinnedTo === undefined ? {} : { pinnedTo };
}

function iterationField({ job }: Service): { readonly iteration?: number } {
  return job === undefined ? {} : { iteration: job.iteration };
}

/**
 * A task of another version may keep running next to its replacement. The controller that handles
 * the update order asks it to stop. A task of the same version is stopped here, unless the item has
 * `servesUntil`.
 */
function mayKeepServing(next: TaskVersion, previous: Task): boolean {
  return isActiveTask(previous) && previous.taskIndex !== next.taskIndex;
}

function newTask(draft: StoreDraft, service: Service, version: TaskVersion, item: FillItem): Task {
  const addresses = draft.takeAddresses(version.spec.networks ?? []);
  const at = draft.ctx.wall;
  return {
    id: item.taskId,
    ...draft.newRowMeta(),
    stateSince: draft.ctx.time,
    serviceId: service.id,
    serviceName: service.spec.name,
    slot: item.slot,
    generation: item.generation + 1,
    taskIndex: version.taskIndex,
    spec: version.spec,
    ports: version.ports,
    desired: item.desired,
    ...(addresses.ok ? addresses.value : {}),
    status: addresses.ok
      ? { state: "pending", at, message: TASK_PENDING_MESSAGE }
      : // Shown by `service ps` until an address is free.
        { state: "new", at, message: "created", error: addresses.error },
  };
}

/** Gives slots back to their fallback tasks, and stops the tasks that were to replace them. */
export const applyReinstateTasks: CommandHandler<"reinstate-tasks"> = (
  draft,
  { serviceId, items },
) => {
  /** The generation that each slot's reinstated task had. Later tasks are its replacements. */
  const reinstated = new Map<number, number>();
  for (const { taskId, generation, reason } of items) {
    const task = draft.tasks.get(taskId);
    if (task?.serviceId !== serviceId || !isFallbackTask(task)) {
      draft.skip(taskId, "not a fallback");
      continue;
    }
    const slot = draft.slots.get(slotKey(serviceId, task.slot));
    if (slot?.generation !== generation || reinstated.has(task.slot)) {
      draft.skip(taskId, "slot has moved on");
      continue;
    }
    reinstated.set(task.slot, task.generation);
    makeCurrentTask(draft, task, reason);
  }
  for (const task of draft.view.tasksOfService(serviceId)) {
    if (task.generation > (reinstated.get(task.slot) ?? task.generation)) withdraw(draft, task);
  }
  return draft.accept(serviceId);
};

/** A replacement that never had a node is removed, because it has no history worth showing. */
function withdraw(draft: StoreDraft, task: Task): void {
  advanceDesiredState(draft, task, task.nodeId === undefined ? "remove" : "shutdown");
}

/** Scales down: deletes slots and marks their tasks for removal. */
export const applyRemoveSlots: CommandHandler<"remove-slots"> = (draft, command) => {
  for (const item of command.items) {
    const key = slotKey(command.serviceId, item.slot);
    const slot = draft.slots.get(key);
    if (slot?.generation !== item.generation) {
      draft.skip(key, slot === undefined ? "slot is gone" : "slot has moved on");
      continue;
    }
    draft.slots.remove(key);
    const task = slot.taskId === undefined ? undefined : draft.tasks.get(slot.taskId);
    if (task !== undefined) advanceDesiredState(draft, task, "remove");
  }
  return draft.accept(command.serviceId);
};
