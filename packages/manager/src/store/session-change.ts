/**
 * Recognizes the write that only gives a node a new session. After an election every node makes
 * one, so a visit of all nodes for each would cost the square of the cluster's size.
 */
import type { Node } from "@skein/common/model/node";
import { isDeepEqual } from "./compare.ts";
import type { RowChange } from "./view.ts";

export function isSessionChange(change: RowChange): boolean {
  if (change.table !== "node") return false;
  // The table's name determines the type of its rows (view.ts).
  const { before, after } = change as { readonly before?: Node; readonly after?: Node };
  return after !== undefined && isSameButForSession(after, before);
}

export function isSameButForSession(node: Node, before: Node | undefined): boolean {
  if (node === before || before === undefined) return node === before;
  const { version, updatedAt, status } = before;
  const rest = { ...node, version, updatedAt, status: { ...node.status, session: status.session } };
  return isDeepEqual(rest, before);
}
