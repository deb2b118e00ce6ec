/** Where a task with bind sources should go while no copy ties it to a node. */
import { isBindName } from "@skein/common/model/bind-label";
import { isLocalNode, type Node } from "@skein/common/model/node";
import type { Task } from "@skein/common/model/task";
import { isActiveTask } from "../../store/task-writes.ts";
import type { ClusterView } from "../../store/view.ts";
import { listTaskBinds } from "../../store/volumes/binds.ts";
import { listCopies } from "../../store/volumes/copies.ts";

export type NodeTest = (node: Node) => boolean;

/**
 * Accepts the nodes that are known to have the bind sources among `names`: a local cluster's own,
 * or those on which a deploy found them. Only such a row has an identity (locate-binds.ts).
 */
export function testBindSources(view: ClusterView, names: readonly string[]): NodeTest {
  const binds = names.filter(isBindName);
  if (binds.length > 0 && view.nodes.list().some(isLocalNode)) return isLocalNode;
  const found = binds
    .map((name) => listCopies(view, name).filter((copy) => copy.identity && !copy.isRetired))
    .filter((copies) => copies.length > 0);
  return ({ id }) => found.every((copies) => copies.some(({ nodeId }) => nodeId === id));
}

/** Best first. Empty for a task without bind sources. */
export function listBindPreferences(view: ClusterView, task: Task): readonly NodeTest[] {
  const binds = listTaskBinds(view, task);
  if (binds.length === 0 || task.pinnedTo !== undefined) return [];
  const hasSources = testBindSources(view, binds);
  // A predecessor that still serves is being moved on purpose.
  const previous = view
    .tasksOfService(task.serviceId)
    .find(({ slot, generation }) => slot === task.slot && generation === task.generation - 1);
  if (!previous || isActiveTask(previous) || previous.status.state === "rejected") {
    return [hasSources];
  }
  return [(node) => node.id === previous.nodeId && isLocalNode(node), hasSources];
}
