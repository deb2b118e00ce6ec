/** Defines which changes to a task spec require replacing the tasks. */
import { configId, secretId } from "@skein/common/ids";
import type { Service, TaskSpec } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import { isDeepEqual } from "./compare.ts";
import { STOP_GRACE_MS_DEFAULT } from "./limits.ts";
import type { ClusterView } from "./view.ts";

type Placement = "constraints" | "spread" | "strategy" | "maxReplicasPerNode" | "platforms";

/** The task spec without its placement settings, which do not affect the task itself. */
export function withoutPlacement(task: TaskSpec): Omit<TaskSpec, Placement> {
  const { constraints: _constraints, spread: _spread, strategy: _strategy, ...others } = task;
  const { maxReplicasPerNode: _max, platforms: _platforms, ...rest } = others;
  return rest;
}

/** True if the task has the service's current spec and ports, whichever version created it. */
export function matchesServiceSpec(task: Task, { spec, ports }: Service): boolean {
  return (
    isDeepEqual(withoutPlacement(task.spec), withoutPlacement(spec.task)) &&
    isDeepEqual(task.ports, ports)
  );
}

/** True if an older task is identical to a task created now, so a rollback can keep it. */
export function isTaskUpToDate(view: ClusterView, service: Service, task: Task): boolean {
  return matchesServiceSpec(task, service) && hasCurrentFiles(view, task);
}

/** True if no secret or config of the task has changed. The spec holds only their ids. */
export function hasCurrentFiles(view: ClusterView, { spec, taskIndex }: Task): boolean {
  return (spec.process.files ?? []).every(({ kind, id }) => {
    const row = kind === "config" ? view.configs.get(configId(id)) : view.secrets.get(secretId(id));
    return row !== undefined && row.version <= taskIndex;
  });
}

/**
 * The task's stop grace period, or the service's current one if that is longer. A user who raises a
 * period that proved too short expects it to apply to the stop that this update causes.
 */
export function resolveStopGraceMs(view: ClusterView, { spec, serviceId }: Task): number {
  const current = view.services.get(serviceId)?.spec.task ?? spec;
  return Math.max(
    spec.process.stopGraceMs ?? STOP_GRACE_MS_DEFAULT,
    current.process.stopGraceMs ?? STOP_GRACE_MS_DEFAULT,
  );
}
