/** Works out which routes and assignments a changed row of the store may affect. */
import { type NodeId, nodeId, type ServiceId, serviceId, type TaskId } from "@skein/common/ids";
import { isLocalNode, type Node } from "@skein/common/model/node";
import type { Secret } from "@skein/common/model/secret";
import type { Slot, Task } from "@skein/common/model/task";
import { withVolumeClaims } from "@skein/common/model/volume-claims";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { ACCOUNT_SECRET_NAME } from "../../acme/records.ts";
import type { ClusterView, RowChange, TableName } from "../../store/view.ts";
import { listJoinedNodes } from "../scheduler/joined-machines.ts";
import { mayChangeOwner } from "../volumes/sets/holds.ts";
import { listSetServices } from "../volumes/sets/members.ts";
import { listAttachmentRouteIds } from "./attachment-routes.ts";
import { ignoresStopSignal } from "./last-tasks.ts";
import { getTaskRoutingRole } from "./routes.ts";
import { isStarting } from "./starting-tasks.ts";
import { mayBootWithoutLeader, mayHaveStoppedTasks } from "./stopped-tasks.ts";

/** Callbacks that tell the dispatcher what is affected. */
export interface DispatcherChangeCallbacks {
  route(id: ServiceId): void;
  /** All routes are affected, if any route has read the table. */
  routesThatRead(table: TableName): void;
  assignment(nodeId: NodeId, taskId: TaskId): void;
  /** All assignments of the node are affected. */
  assignments(nodeId: NodeId): void;
  node(id: NodeId, after: Node | undefined): void;
}

interface Rows<Row> {
  readonly before: Row | undefined;
  readonly after: Row | undefined;
}

export function notifyDispatcherOfChange(
  view: ClusterView,
  change: RowChange,
  listener: DispatcherChangeCallbacks,
): void {
  switch (change.table) {
    case "task":
      // The table's name determines the type of its rows (store/view.ts).
      taskChanged(view, change as Rows<Task>, listener);
      return;
    case "node":
      // The table's name determines the type of its rows here too.
      nodeChanged(view, change as RowChange & Rows<Node>, listener);
      return;
    case "service":
      listener.route(serviceId(change.id));
      return;
    case "secret":
      secretChanged(view, change as Rows<Secret>, listener);
      return;
    case "volume-set":
      setChanged(view, change as Rows<VolumeSet>, listener);
      return;
    case "slot":
      slotChanged(change as Rows<Slot>, listener);
      return;
    default:
      // The cases above only save work. No table is ignored.
      listener.routesThatRead(change.table);
  }
}

/** A route says whether a successor is starting, and whether a stopped task has been replaced. */
function slotChanged({ before, after }: Rows<Slot>, listener: DispatcherChangeCallbacks): void {
  const slot = after ?? before;
  if (slot !== undefined) listener.route(slot.serviceId);
}

/** A route depends on whether a set holds its tasks, and an assignment on the set's standby. */
function setChanged(
  view: ClusterView,
  { before, after }: Rows<VolumeSet>,
  listener: DispatcherChangeCallbacks,
): void {
  const services = [before, after].flatMap((set) => (set ? listSetServices(view, set) : []));
  for (const { id } of services) listener.route(id);

  const [was, is] = [before, after].map((set) => (set && mayChangeOwner(set) ? set : undefined));
  if (was?.owner?.nodeId === is?.owner?.nodeId && was?.volumes.join() === is?.volumes.join())
    return;
  for (const set of [was, is]) if (set?.owner) listener.assignments(set.owner.nodeId);
}

/** The route of a domain has the ACME account's thumbprint. */
function secretChanged(
  view: ClusterView,
  { before, after }: Rows<Secret>,
  listener: DispatcherChangeCallbacks,
): void {
  if ((after ?? before)?.spec.name !== ACCOUNT_SECRET_NAME) return;
  for (const { id, spec } of view.services.list()) if (spec.domain) listener.route(id);
}

function taskChanged(
  view: ClusterView,
  { before, after }: Rows<Task>,
  listener: DispatcherChangeCallbacks,
): void {
  const task = after ?? before;
  if (task === undefined) return;
  const isRouted = routeFingerprint(before) !== routeFingerprint(after);
  // Which ports a joined machine opens depends on where tasks have run.
  const mayMovePorts = listJoinedNodes(view).length > 0;
  if (isRouted || mayMovePorts || mayHaveStoppedTasks(view, task.serviceId))
    listener.route(task.serviceId);
  if (before?.nodeId !== undefined) listener.assignment(before.nodeId, task.id);
  if (after?.nodeId !== undefined && after.nodeId !== before?.nodeId) {
    listener.assignment(after.nodeId, task.id);
  }
}

/** A fingerprint of the task's fields that affect the routing table. */
function routeFingerprint(task: Task | undefined): string {
  if (task === undefined) return "";
  const { status, nodeId: on, address } = task;
  const role = ignoresStopSignal(task) ? "ignores-stop" : getTaskRoutingRole(task);
  const start = isStarting(task) ? `starting ${on} ${status.error}` : "";
  if (role === "none") return start;
  return `${role} ${on} ${address} ${status.listens?.join() ?? ""} ${start}`;
}

function nodeChanged(
  view: ClusterView,
  { id, before, after }: RowChange & Rows<Node>,
  listener: DispatcherChangeCallbacks,
): void {
  const node = nodeId(id);
  const isRelabelled = labelFingerprint(before) !== labelFingerprint(after);
  // The template of a task's hostname may refer to the node's name and labels.
  if (isRelabelled || nodeRouteFingerprint(before) !== nodeRouteFingerprint(after)) {
    for (const task of view.tasksOfNode(node)) listener.route(task.serviceId);
  }
  if (mayChangeLocalPorts(view, { before, after })) {
    for (const service of view.services.list()) listener.route(service.id);
  }
  for (const route of [before, after].flatMap(listAttachmentRouteIds)) listener.route(route);
  if (isRelabelled) listener.assignments(node);
  listener.node(node, after);
}

/** In a local cluster, any node may decide whether a service can leave (joined-ports.ts). */
function mayChangeLocalPorts(view: ClusterView, { before, after }: Rows<Node>): boolean {
  if (listJoinedNodes(view).length > 0) return true;
  // The change may have taken away the last joined machine, or the last local node.
  if (before === undefined) return false;
  if (after !== undefined) return isLocalNode(before) !== isLocalNode(after);
  return isLocalNode(before) || view.nodes.list().some(isLocalNode);
}

function nodeRouteFingerprint(node: Node | undefined): string {
  if (node === undefined) return "";
  const { status, description } = node;
  return `${status.state === "ready"} ${mayBootWithoutLeader(node)} ${description.dataAddress}`;
}

function labelFingerprint(node: Node | undefined): string {
  return JSON.stringify([
    node?.description.hostname,
    withVolumeClaims(node?.spec.labels ?? {}, []),
  ]);
}
