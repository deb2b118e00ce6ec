/**
 * Decides which tasks a node's availability admits. An active node admits all of them, and a paused
 * or drained node none. A reserved node (`isNodeReserved`) runs only the tasks whose constraints
 * select it, like a node with a taint in Kubernetes.
 *
 * A reserved node is stored as paused.
 */
import type { Constraint } from "@skein/common/model/constraint";
import { isLabelKey } from "@skein/common/model/constraint";
import { isNodeReserved, type Node } from "@skein/common/model/node";
import { meetsConstraint, parseCachedConstraint } from "./constraint.ts";

/** Whether the node's availability admits a new task with these constraints. */
export function acceptsNewTask(node: Node, constraints: readonly string[]): boolean {
  if (node.spec.availability === "active") return true;
  return isNodeReserved(node.spec) && selectsNode(constraints, node);
}

/** Whether a task with these constraints must leave the node, because the node is reserved. */
export function isExcludedByReservation(node: Node, constraints: readonly string[]): boolean {
  return isNodeReserved(node.spec) && !selectsNode(constraints, node);
}

const IDENTITY_KEYS = ["node.id", "node.hostname", "node.ip"];

/**
 * True if a constraint asks for the node: as a manager, by its identity, or by one of its labels.
 * A constraint that only rules out other nodes, or names a platform, selects none.
 */
function selectsNode(constraints: readonly string[], node: Node): boolean {
  return constraints.some((text) =>
    parseCachedConstraint(text)?.some(
      (term) => isSelecting(term, node) && meetsConstraint([term], node),
    ),
  );
}

function isSelecting({ key, equal, values }: Constraint[number], node: Node): boolean {
  const lower = key.toLowerCase();
  if (lower === "node.role") {
    return node.spec.role === "manager" && values.includes("worker") !== equal;
  }
  // A missing label is the empty string. A term that holds for it does not ask for the label.
  if (isLabelKey(key)) return values.includes("") !== equal;
  return equal && IDENTITY_KEYS.includes(lower);
}
