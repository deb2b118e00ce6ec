/** Decides whether a node's drain has ended, and whether its machine can then be switched off. */
import type { DrainItem, DrainReport } from "@skein/common/api/drain-response";
import { isLocalNode, type Node } from "@skein/common/model/node";
import { nodeName } from "../../store/node-name.ts";
import type { ClusterView } from "../../store/view.ts";
import type { DrainContext } from "./context.ts";
import { listTaskItems } from "./tasks.ts";
import { listVolumeItems } from "./volumes.ts";

export function buildDrainReport(context: DrainContext, node: Node): DrainReport {
  // A node of a local cluster stands for a machine, and is stopped on its own.
  const others = listOtherNodesOfMachine(context.view, node);
  const stopped = isLocalNode(node) ? [node] : [node, ...others];

  const items = [
    ...stopped.flatMap((one) => listNodeItems(context, one)),
    ...listMachineItems(node, others),
    ...listQuorumItems(context, stopped),
  ];
  return { ...decideDrainOutcome(node, items), items };
}

function decideDrainOutcome(node: Node, items: readonly DrainItem[]): Omit<DrainReport, "items"> {
  const name = nodeName(node);
  const has = (effect: string): boolean => items.some((item) => item.effect === effect);
  const action = isLocalNode(node) ? "stopping it" : "switching its machine off";

  if (node.spec.availability !== "drain") {
    return { outcome: "not-drained", summary: `Node ${name} is not drained.` };
  }

  // What stays is known only once everything else has left.
  if (has("pending")) return { outcome: "draining", summary: `Node ${name} is still draining.` };

  // Without a quorum, no service in the whole cluster can be changed or moved.
  if (has("no-quorum")) {
    const summary = `Node ${name} is drained, but ${action} loses the quorum.`;
    return { outcome: "no-quorum", summary };
  }

  if (has("unavailable")) {
    const summary = `Node ${name} is drained, but ${action} leaves tasks or data unavailable.`;
    return { outcome: "unavailable", summary };
  }

  const allowed = isLocalNode(node) ? "It can be stopped" : "Its machine can be switched off";
  return { outcome: "safe", summary: `Node ${name} is drained. ${allowed}.` };
}

function listOtherNodesOfMachine(view: ClusterView, node: Node): readonly Node[] {
  const { hostKey } = node.description;
  if (hostKey === "") return [];

  return view.nodes
    .list()
    .filter(({ id, status }) => id !== node.id && status.state !== "down")
    .filter(({ description }) => description.hostKey === hostKey);
}

function listNodeItems(context: DrainContext, node: Node): readonly DrainItem[] {
  return [
    ...listStateItems(node),
    ...listTaskItems(context, node),
    ...listVolumeItems(context, node),
  ];
}

function listStateItems(node: Node): readonly DrainItem[] {
  const name = nodeName(node);
  switch (node.status.state) {
    case "ready":
      return [];
    case "down":
      return [{ kind: "node", effect: "none", text: `node ${name} is down` }];
    default:
      return [{ kind: "node", effect: "pending", text: `node ${name} is reconnecting` }];
  }
}

function listMachineItems(node: Node, others: readonly Node[]): readonly DrainItem[] {
  if (others.length > 0 && isLocalNode(node)) {
    const names = others.map(nodeName).sort().join(", ");
    const text = `its machine must stay on for the local cluster's other nodes: ${names}`;
    return [{ kind: "node", effect: "none", text }];
  }

  return others.map((other) => {
    const text = `node ${nodeName(other)} runs on the same machine`;
    if (other.spec.availability === "drain") return { kind: "node", effect: "none", text };

    const remedy = `skein node update --availability drain --wait ${nodeName(other)}`;
    return { kind: "node", effect: "unavailable", text: `${text}, and is not drained`, remedy };
  });
}

function listQuorumItems(
  { members }: DrainContext,
  stopped: readonly Node[],
): readonly DrainItem[] {
  const voters = members.filter(({ voter }) => voter);
  const staying = voters.filter(({ nodeId }) => stopped.every(({ id }) => id !== nodeId));
  if (staying.length === voters.length) return [];

  const working = staying.filter(({ answers, diskFull }) => answers && !diskFull).length;
  const majority = Math.floor(voters.length / 2) + 1;
  const left = `${working} of ${voters.length} managers would be left`;

  if (working < majority) {
    const text = `${left}: no change would be accepted, and no failed task replaced`;
    return [{ kind: "quorum", effect: "no-quorum", text }];
  }

  const margin = working === majority ? "if another fails, changes stop" : "the quorum holds";
  return [{ kind: "quorum", effect: "none", text: `${left}: ${margin}` }];
}
