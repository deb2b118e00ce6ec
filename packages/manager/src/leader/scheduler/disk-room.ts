/**
 * Keeps tasks away from the nodes that cannot unpack their image or bundles.
 *
 * Only a node knows what it has unpacked. So a node with only its reserve left is tried last, and
 * is ruled out once it has refused. A database then still restarts beside its volume.
 */

import type { NodeId } from "@skein/common/ids";
import { coversContent, listTaskContent } from "@skein/common/image/task-content";
import type { Node } from "@skein/common/model/node";
import type { Service } from "@skein/common/model/service";
import { isGoodRevision, STACK_LABEL } from "@skein/common/model/stack";
import type { Task } from "@skein/common/model/task";
import { findWriteFault } from "@skein/common/model/write-fault";
import { nodeName } from "../../store/node-name.ts";
import { cacheByService } from "../../store/service-cache.ts";
import type { ClusterView } from "../../store/view.ts";
import { isRollback, isUpdateRunning } from "../orchestrator/update-config.ts";
import type { MachineNeed } from "./machine-needs.ts";

const RESERVE_TEXT =
  "only the disk's reserve is left, so it unpacks nothing new. Free some space there.";

/** True in a rollback of the service, and while its stack deploys a good revision again. */
export function isGoingBack(view: ClusterView, service: Service): boolean {
  const stack = view.stacks.list().find(({ name }) => name === service.spec.labels[STACK_LABEL]);
  const revisions = stack?.revisions ?? [];
  const last = revisions.at(-1);
  const isStackRollback =
    last?.outcome === "deploying" &&
    revisions.some((row) => isGoodRevision(row) && row.compose === last.compose);
  return isStackRollback || isRollback(service);
}

/** The nodes on which the service has run with its current image and bundles. */
const listProvenNodes = cacheByService((view, { id, spec }) => {
  const started = view.tasksOfService(id).filter((task) => task.runningSince !== undefined);
  const proven = started.filter((task) => coversContent(task.spec, spec.task));
  return new Set(proven.map(({ nodeId }) => nodeId));
});

/** The reserve is for what has run before, and never for a new release. */
export function mayUseReserve(view: ClusterView, task: Task): boolean {
  const service = view.services.get(task.serviceId);
  if (service === undefined || listTaskContent(task.spec).length === 0) return false;

  const isEarlierVersion = task.taskIndex < service.taskIndex;
  return isEarlierVersion || listProvenNodes(view, service).size > 0 || isGoingBack(view, service);
}

/** True if the node would probably need its reserve for the task. */
export function needsReserve(view: ClusterView, task: Task, { id, description }: Node): boolean {
  if (!description.diskReserve || listTaskContent(task.spec).length === 0) return false;

  const service = view.services.get(task.serviceId);
  if (service === undefined) return true;
  const isPrefetched = service.prefetched?.some(({ nodeId, error }) => nodeId === id && !error);
  return !isPrefetched && !listProvenNodes(view, service).has(id);
}

export function isRefusedForRoom({ status }: Task): boolean {
  return status.state === "rejected" && status.errorCode === "disk-full";
}

/** "on s2, its disk hangs, …", if the node cannot write. */
export function explainWriteFault(view: ClusterView, nodeId: NodeId): string | undefined {
  const node = view.nodes.get(nodeId);
  const fault = node && findWriteFault(node.description);
  return fault && `on ${nodeName(node)}, ${fault.problem}`;
}

/** A node's first refusal fails nothing. A second one shows that there is no better node. */
export function isFirstRefusal(task: Task, history: readonly Task[]): boolean {
  // A node gives up only one task of a slot for each failure of its disk.
  if (task.status.errorCode === "disk-failed") return true;
  const isEarlier = ({ nodeId, taskIndex, generation }: Task): boolean =>
    nodeId === task.nodeId && taskIndex === task.taskIndex && generation < task.generation;
  return isRefusedForRoom(task) && !history.filter(isRefusedForRoom).some(isEarlier);
}

/** Rules out the nodes that are known to be unable to unpack what the task needs. */
export function needContent(view: ClusterView, task: Task): MachineNeed | undefined {
  const service = view.services.get(task.serviceId);
  if (service?.taskIndex !== task.taskIndex) return undefined;

  const causes = new Map<string, string>();
  for (const { nodeId, taskIndex } of view.tasksOfService(service.id).filter(isRefusedForRoom)) {
    const isStillShort = nodeId && view.nodes.get(nodeId)?.description.diskReserve;
    if (isStillShort && taskIndex === task.taskIndex && !mayUseReserve(view, task))
      causes.set(nodeId, RESERVE_TEXT);
  }
  for (const { nodeId, error } of service.prefetched ?? []) {
    if (error === undefined) causes.delete(nodeId);
    else if (isUpdateRunning(service)) causes.set(nodeId, error);
  }
  if (causes.size === 0) return undefined;

  return {
    name: "content",
    lack: "the image or bundle cannot be unpacked",
    isMet: ({ id }) => !causes.has(id),
    describe: () => "cannot unpack the image or bundle",
    findCause: ({ id }) => causes.get(id),
  };
}
