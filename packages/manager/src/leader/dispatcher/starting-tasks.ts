/**
 * Finds the services whose next task is on its way. Nodes let requests wait for it, instead of
 * failing them (worker: dataplane/successor-wait.ts).
 *
 * Invariant D16: a task that follows a failure is not announced, so a crash loop holds no request.
 */
import type { Service } from "@skein/common/model/service";
import { hasWarningCode, type Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import type { ClusterView } from "../../store/view.ts";
import { isTaskLive, isTaskWanted, listSlotStates } from "../orchestrator/slot-state.ts";
import { explainSetHold } from "../volumes/sets/holds.ts";

export function hasStartingSuccessor(view: ClusterView, service: Service): boolean {
  return listSlotStates(view, service).some(({ slot, task }) => {
    const isSuccessor = slot.generation > 1 && slot.failures === 0;
    return isSuccessor && task !== undefined && isStarting(task) && canStart(view, task);
  });
}

/** True until the task has opened all its ports, or has ended. */
export function isStarting(task: Task): boolean {
  const { servingSince, status } = task;
  if (!isTaskWanted(task) || isTerminal(status.state)) return false;
  return servingSince === undefined || hasWarningCode(status, "partly-listening");
}

/** A task that the scheduler has refused may wait for ever, unless only its volume is moving. */
function canStart(view: ClusterView, task: Task): boolean {
  if (task.nodeId !== undefined) return isTaskLive(view, task);
  return task.status.error === undefined || explainSetHold(view, task) !== undefined;
}
