/** Gives slots back to their fallback tasks, and stops the tasks that were to replace them. */
import type { Task } from "@skein/common/model/task";
import { slotKey } from "@skein/common/model/task";
import type { CommandOf } from "../command.ts";
import type { CommandOutcome, Facts } from "../draft.ts";
import { Draft } from "../draft.ts";
import { isFallback } from "../fallback.ts";
import type { StoreView } from "../tables.ts";
import { makeCurrent, moveDesired } from "../task-writes.ts";

export function applyReinstateTasks(
  view: StoreView,
  facts: Facts,
  { serviceId, items }: CommandOf<"reinstate-tasks">,
): CommandOutcome {
  const draft = new Draft(view, facts);
  /** The generation that each slot's reinstated task had. Later tasks are its replacements. */
  const reinstated = new Map<number, number>();
  for (const { taskId, generation, reason } of items) {
    const task = draft.tasks.get(taskId);
    if (task?.serviceId !== serviceId || !isFallback(task)) {
      draft.skip(taskId, "not a fallback");
      continue;
    }
    const slot = draft.slots.get(slotKey(serviceId, task.slot));
    if (slot?.generation !== generation || reinstated.has(task.slot)) {
      draft.skip(taskId, "slot has moved on");
      continue;
    }
    reinstated.set(task.slot, task.generation);
    makeCurrent(draft, task, reason);
  }
  for (const task of view.tasksOfService(serviceId)) {
    if (task.generation > (reinstated.get(task.slot) ?? task.generation)) withdraw(draft, task);
  }
  return draft.accept(serviceId);
}

/** A replacement that never had a node is removed, because it has no history worth showing. */
function withdraw(draft: Draft, task: Task): void {
  moveDesired(draft, task, task.nodeId === undefined ? "remove" : "shutdown");
}
