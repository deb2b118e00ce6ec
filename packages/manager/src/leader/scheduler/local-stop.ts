/**
 * `skein down` starts nothing on the machines that have joined. The replacement of a task that a
 * local node stopped goes only to a local node, so it is pending until the next `skein up`.
 *
 * The leader decides this, because it may be a joined manager that outlives the local nodes. Only
 * the slot records it, until its next replacement. There is nothing to undo.
 */

import { hasMessageCode } from "@skein/common/model/message-codes";
import { isLocalNode } from "@skein/common/model/node";
import { slotKey, type Task } from "@skein/common/model/task";
import type { ClusterView } from "../../store/view.ts";
import { listOwnCopies } from "../../store/volumes/copies.ts";
import type { MachineNeed } from "./machine-needs.ts";

/** If no leader heard of the stop, the node reports later that it has shut a wanted task down. */
export function isStoppedLocally(view: ClusterView, task: Task | undefined): boolean {
  const node = task?.nodeId && view.nodes.get(task.nodeId);
  if (!node || !isLocalNode(node)) return false;
  const isShutDown = task.status.state === "shutdown" && task.desired === "running";
  return isShutDown || node.status.cause === "stopped";
}

/** Removing all local nodes ends the wait, for example after `skein down --purge`. */
export function awaitsLocalNode(view: ClusterView, { serviceId, slot, nodeId }: Task): boolean {
  const { stoppedLocally, reason } = view.slots.get(slotKey(serviceId, slot)) ?? {};
  const isStopped = stoppedLocally ?? hasMessageCode({ message: reason }, "stopped-locally");
  return isStopped && nodeId === undefined && view.nodes.list().some(isLocalNode);
}

/** A task whose data has been moved to a joined machine follows its data. */
export function needLocalNode(view: ClusterView, task: Task): MachineNeed | undefined {
  if (!awaitsLocalNode(view, task)) return undefined;
  return {
    name: "local-stop",
    lack: "the tasks of stopped local nodes do not start",
    isMet: (node) =>
      isLocalNode(node) || listOwnCopies(view, task).some(({ nodeId }) => nodeId === node.id),
  };
}
