/**
 * Tasks that the store has stopped only because their node went down. Such a node starts them again
 * if it boots without a leader. Nodes serve only what the routes list, so the routes keep these
 * tasks until a successor has a node.
 */
import type { ServiceId } from "@skein/common/ids";
import { hasCapability } from "@skein/common/model/capabilities";
import type { Node } from "@skein/common/model/node";
import type { Service } from "@skein/common/model/service";
import { slotKey, type Task } from "@skein/common/model/task";
import { isActiveTask } from "../../store/task-writes.ts";
import type { ClusterView } from "../../store/view.ts";
import { hasExitedOnItsOwn } from "../orchestrator/restart-policy.ts";
import { groupPreviousTasks } from "../orchestrator/slot-state.ts";

export function mayBootWithoutLeader(node: Node | undefined): boolean {
  if (node?.status.state !== "down" || node.spec.availability === "drain") return false;
  return hasCapability(node, "local-restarts");
}

export function isStoppedWithNode(view: ClusterView, task: Task): boolean {
  const { nodeId, desired, status } = task;
  if (nodeId === undefined || isActiveTask(task) || desired === "remove") return false;
  if (!mayBootWithoutLeader(view.nodes.get(nodeId)) || hasExitedOnItsOwn(status.state))
    return false;
  const service = view.services.get(task.serviceId);
  if (service?.taskIndex !== task.taskIndex || task.iteration !== undefined) return false;
  return listPlacedSuccessors(view, service, task).length === 0;
}

/** The later tasks of the task's slot that have been given a node. */
export function listPlacedSuccessors(
  view: ClusterView,
  service: Service,
  { slot, generation }: Task,
): readonly Task[] {
  const currentId = view.slots.get(slotKey(service.id, slot))?.taskId;
  const current = currentId === undefined ? undefined : view.tasks.get(currentId);
  return [
    ...(groupPreviousTasks(view, service).get(slot) ?? []),
    ...(current ? [current] : []),
  ].filter((other) => other.generation > generation && other.nodeId !== undefined);
}

/** Cached per list of nodes. A node that is down gets no further tasks. */
const affectedServices = new WeakMap<readonly Node[], ReadonlySet<ServiceId>>();

/** True if any change of the service's tasks may change which of them `isStoppedWithNode`. */
export function mayHaveStoppedTasks(view: ClusterView, serviceId: ServiceId): boolean {
  const nodes = view.nodes.list();
  let services = affectedServices.get(nodes);
  if (services === undefined) {
    const tasks = nodes.filter(mayBootWithoutLeader).flatMap(({ id }) => view.tasksOfNode(id));
    services = new Set(tasks.map((task) => task.serviceId));
    affectedServices.set(nodes, services);
  }
  return services.has(serviceId);
}
