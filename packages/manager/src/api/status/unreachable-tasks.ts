/** A silent node may only be partitioned. Its tasks then keep running beside their successors. */
import { isNodeUnresponsive, type Node } from "@skein/common/model/node";
import { isSingleton } from "@skein/common/model/singleton";
import { type Task, taskName } from "@skein/common/model/task";
import type { ClusterView } from "../../store/view.ts";

/** The most tasks to name in one line. */
const NAMED = 3;

function isUnreachable(task: Task, node: Node | undefined): boolean {
  return node !== undefined && isNodeUnresponsive(node.status) && task.status.state === "running";
}

/** The current nodes, or those of an earlier time. */
export interface NodeLookup {
  readonly nodes: Pick<ClusterView["nodes"], "get">;
}

/** For the ERROR column of `service ps`. */
export function describeUnreachableTask(view: NodeLookup, task: Task): string | undefined {
  if (task.nodeId === undefined || !isUnreachable(task, view.nodes.get(task.nodeId)))
    return undefined;
  const lease = isSingleton(task.spec) ? "; it stops when its lease expires" : "";
  return `may still run: its node is unreachable${lease}`;
}

export function listUnreachableTasks(view: ClusterView, node: Node): readonly Task[] {
  if (!isNodeUnresponsive(node.status)) return [];
  return view.tasksOfNode(node.id).filter((task) => isUnreachable(task, node));
}

/** Returns the text to append to the node's line in `skein status`. */
export function describeUnreachableTasks(view: ClusterView, node: Node): string {
  const names = listUnreachableTasks(view, node).map(taskName).sort();
  if (names.length === 0) return "";
  const more = names.length > NAMED ? ` and ${names.length - NAMED} more` : "";
  return `; it may only be partitioned, and still run ${names.slice(0, NAMED).join(", ")}${more}`;
}
