/** Records the state that the leader has determined for a node. */
import type { CommandOf } from "../command.ts";
import { isSame } from "../compare.ts";
import type { CommandOutcome, Facts } from "../draft.ts";
import { Draft } from "../draft.ts";
import { sinceOf } from "../node-writes.ts";
import type { StoreView } from "../tables.ts";

/** A command that names a session is skipped if the node has a newer session by now. */
export function applySetNodeState(
  view: StoreView,
  facts: Facts,
  command: CommandOf<"set-node-state">,
): CommandOutcome {
  const draft = new Draft(view, facts);
  const node = view.nodes.get(command.nodeId);
  const { session } = command;
  if (node === undefined) {
    draft.skip(command.nodeId, "node is gone");
  } else if (session !== undefined && session !== node.status.session) {
    draft.skip(command.nodeId, "node has another session");
  } else {
    const { state, message, cause } = command;
    const since = sinceOf(node.status, state, facts);
    const { cause: _previous, ...kept } = node.status;
    const status = { ...kept, state, message, since, ...(cause === undefined ? {} : { cause }) };
    if (isSame(status, node.status)) draft.skip(command.nodeId, "unchanged");
    else draft.nodes.put({ ...node, status });
  }
  return draft.accept(command.nodeId);
}
