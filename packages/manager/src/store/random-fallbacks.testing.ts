/** For tests only: random commands that create fallback tasks and give them their slots back. */
import { serviceId, taskId } from "@skein/common/ids";
import { FEATURES, hasFeature } from "@skein/common/model/features";
import { slotKey, type Task } from "@skein/common/model/task";
import type { Command } from "./command.ts";
import type { ClusterView } from "./view.ts";

interface Numbers {
  readonly a: number;
  readonly b: number;
}

function pickTask(tasks: readonly Task[], n: number): Task | undefined {
  return tasks[n % Math.max(1, tasks.length)];
}

function slotGeneration(view: ClusterView, task: Task | undefined): number {
  return (task && view.slots.get(slotKey(task.serviceId, task.slot))?.generation) ?? 0;
}

function replaceOnSuspicion(view: ClusterView, { a, b }: Numbers): Command {
  const task = pickTask(view.tasks.list(), a);
  if (task === undefined || !hasFeature(view.cluster, "fallbacks")) {
    return { kind: "raise-version", version: FEATURES.fallbacks };
  }
  const item = {
    slot: task.slot,
    generation: slotGeneration(view, task),
    taskId: taskId(`r${b}-${view.index}`),
    taskIndex: view.services.get(task.serviceId)?.taskIndex ?? 0,
    desired: "running",
    failures: 0,
    keepsFallback: true,
    ...(b % 2 === 0 &&
      hasFeature(view.cluster, "typedCauses") && { stoppedLocally: true as const }),
    ...(hasFeature(view.cluster, "typedResults") && task.nodeId && { drainedNode: task.nodeId }),
  } as const;
  return { kind: "fill-slots", serviceId: task.serviceId, items: [item] };
}

function reinstate(view: ClusterView, { a, b }: Numbers): Command {
  const tasks = view.tasks.list();
  const task = pickTask(b % 6 === 5 ? tasks : tasks.filter(({ fallback }) => fallback), a);
  const generation = slotGeneration(view, task) + (b % 8 === 7 ? 1 : 0);
  const item = { taskId: task?.id ?? taskId(`t${a}`), generation, reason: "r" };
  return { kind: "reinstate-tasks", serviceId: task?.serviceId ?? serviceId("s0"), items: [item] };
}

export const FALLBACK_MAKERS = [replaceOnSuspicion, replaceOnSuspicion, reinstate, reinstate];
