/** Selects the tasks that can be part of a problem. In a healthy cluster they are few. */
import { TASK_LISTEN_PORTS_MAX } from "@skein/common/limits";
import type { Task } from "@skein/common/model/task";
import { cacheByService } from "../../store/service-cache.ts";

/** Sorted by id. Whoever finds a problem in another kind of task must add that kind here. */
export const listNotableTasks = cacheByService((view, { id }): readonly Task[] => {
  const slots = view.slotsOfService(id).filter(({ failures }) => failures > 0);
  const retried = new Set(slots.map(({ taskId }) => taskId));
  return view.tasksOfService(id).filter((task) => retried.has(task.id) || isNotable(task));
});

function isNotable({ status, spec }: Task): boolean {
  const { state, error, warning, listens = [] } = status;
  if (state === "failed" || state === "starting" || (error ?? warning) !== undefined) return true;
  return spec.process.mounts !== undefined || listens.length >= TASK_LISTEN_PORTS_MAX;
}
