/**
 * Decides whether a node may start a task again without a leader. That the store has the task as
 * stopped is not enough to forbid it: the leader also stops a task because its node went away, and
 * then nothing else may have taken its place.
 */
import type { PortSpec, Service } from "@skein/common/model/service";
import { slotKey, type Task } from "@skein/common/model/task";
import { TASK_STATES } from "@skein/common/model/task-state";
import { volumeCopyKey } from "@skein/common/model/volume";
import { listPlacedSuccessors } from "../leader/dispatcher/stopped-tasks.ts";
import { findUnmetConstraint } from "../leader/scheduler/constraint.ts";
import { getPlacementSpec } from "../leader/scheduler/pipeline.ts";
import { isActiveTask } from "../store/task-writes.ts";
import type { ClusterView } from "../store/view.ts";
import { describeData, listPinningData } from "../store/volumes/binds.ts";
import { listOwnCopies } from "../store/volumes/copies.ts";

/** Returns undefined if the task may start. No reason names another node or its tasks. */
export function explainWithdrawal(view: ClusterView, task: Task): string | undefined {
  const service = view.services.get(task.serviceId);
  const node = task.nodeId && view.nodes.get(task.nodeId);
  if (service === undefined || service.removed === true) return "its service was removed";
  if (node === undefined) return "this node was removed";
  if (node.spec.availability === "drain") return "this node is drained";
  const unmet = findUnmetConstraint(getPlacementSpec(view, task).constraints, node);
  // A misplaced task serves until its replacement does, so that a typo stops nothing.
  if (unmet !== undefined && !isActiveTask(task)) return `this node no longer satisfies ${unmet}`;
  return explainData(view, task) ?? explainPorts(service, task) ?? explainSlot(view, service, task);
}

function explainData(view: ClusterView, task: Task): string | undefined {
  const { nodeId } = task;
  if (nodeId === undefined) return undefined;
  const copies = listOwnCopies(view, task);
  const lost = listPinningData(view, task).find((name) => {
    if (view.volumes.get(volumeCopyKey(name, nodeId))?.isRetired) return true;
    const own = copies.filter((copy) => copy.name === name);
    return own.length > 0 && own.every((copy) => copy.nodeId !== nodeId);
  });
  return lost === undefined ? undefined : `its ${describeData(lost)} was forgotten or moved`;
}

/** The node opens a host-mode port from the task's own assignment, whatever the routes say. */
function explainPorts(service: Service, task: Task): string | undefined {
  const isPublished = (port: PortSpec): boolean =>
    service.ports.some(
      (other) =>
        other.protocol === port.protocol &&
        other.targetPort === port.targetPort &&
        other.hostAddress === port.hostAddress &&
        (other.publishedPort === port.publishedPort || other.publishedPort === 0),
    );
  const closed = task.ports.find((port) => port.mode === "host" && !isPublished(port));
  return closed && `its port ${closed.publishedPort} is no longer published`;
}

function explainSlot(view: ClusterView, service: Service, task: Task): string | undefined {
  const slot = view.slots.get(slotKey(task.serviceId, task.slot));
  if (slot === undefined || task.desired === "remove") return "its service was scaled down";
  // Only the leader decides when a successor takes over. Until then an outdated task or a fallback
  // may be all that serves the slot.
  if (isActiveTask(task)) return undefined;
  if (task.taskIndex !== service.taskIndex) return "its service was updated or rolled back";
  // This node may never have heard of a successor that was only assigned to it.
  const isReplacement = ({ nodeId, status }: Task): boolean =>
    nodeId !== task.nodeId || TASK_STATES[status.state] > TASK_STATES.assigned;
  return listPlacedSuccessors(view, service, task).some(isReplacement)
    ? "it was replaced"
    : undefined;
}
