/**
 * A fallback is a task that was replaced on a suspicion: its node was marked down, or its health
 * check failed. It stays wanted until its replacement serves (`Task.fallback`).
 */
import type { Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import type { ClusterView } from "./view.ts";
import { listPinningData } from "./volumes/binds.ts";
import { listOwnCopies } from "./volumes/copies.ts";

/** True for a fallback that has not been asked to stop. It may have ended by itself. */
export function isFallbackTask({ fallback, desired }: Task): boolean {
  return fallback === true && (desired === "running" || desired === "ready");
}

/** True for a fallback that is no longer suspect, and so gets its slot back. */
export function hasFallbackRecovered(view: ClusterView, task: Task): boolean {
  if (!isFallbackTask(task) || task.nodeId === undefined || task.status.unhealthy) return false;
  const { state } = task.status;
  // A job's task that completed while its node was down must not run again.
  if (isTerminal(state)) return state === "complete" && task.iteration !== undefined;
  return view.nodes.get(task.nodeId)?.status.state === "ready" && !hasDataMoved(view, task);
}

/** True if the user gave up the task's volume, and the replacement has made a new one. */
function hasDataMoved(view: ClusterView, task: Task): boolean {
  const names = listPinningData(view, task);
  return listOwnCopies(view, task).some(
    ({ name, nodeId }) => nodeId !== task.nodeId && names.includes(name),
  );
}
