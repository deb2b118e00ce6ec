/** Finds the nodes on which a service's recent versions may have written to their volumes. */
import type { NodeId } from "@skein/common/ids";
import { isLastingAndWritable } from "@skein/common/model/mount";
import type { Service } from "@skein/common/model/service";
import type { ClusterView } from "../../store/view.ts";

export interface VersionNode {
  readonly nodeId: NodeId;
  /** The store knows that such a task has run there, with a writable volume or bind mount. */
  readonly hasRun: boolean;
}

/** Covers the tasks with a `taskIndex` of at least `index`, including those that were deleted. */
export function listVersionNodes(
  view: ClusterView,
  service: Service,
  index: number,
): readonly VersionNode[] {
  const tasks = view.tasksOfService(service.id).filter(({ taskIndex }) => taskIndex >= index);
  const known = tasks.flatMap(({ nodeId }) => nodeId ?? []);
  const used = new Set(
    tasks
      .filter(({ runningSince }) => runningSince !== undefined)
      .filter(({ spec }) => spec.process.mounts?.some(isLastingAndWritable))
      .map(({ nodeId }) => nodeId),
  );

  // A node that has been down since before the version has got none of its tasks.
  const others = (hasAllTasks(view, service, index) ? [] : view.nodes.list())
    .filter(({ status, version }) => status.state !== "down" || version >= index)
    .map(({ id }) => id);

  return [...new Set([...known, ...others])]
    .toSorted()
    .map((nodeId) => ({ nodeId, hasRun: used.has(nodeId) }));
}

/** True if the store still has every task that was created from `index` on. */
function hasAllTasks(view: ClusterView, service: Service, index: number): boolean {
  // A slot takes its tasks with it. Without a change of the spec, only replicated slots stay.
  const previousIndex = service.history?.[0]?.specIndex ?? service.specIndex;
  if (service.spec.mode.kind !== "replicated" || previousIndex >= index) return false;

  const versions = new Map(
    view.tasksOfService(service.id).map((task) => [`${task.slot} ${task.generation}`, task]),
  );
  return view.slotsOfService(service.id).every(({ slot, generation }) => {
    for (let at = generation; at > 0; at -= 1) {
      const task = versions.get(`${slot} ${at}`);
      if (task === undefined) return false;
      if (task.taskIndex < index) return true;
    }
    return true;
  });
}
