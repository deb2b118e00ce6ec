/**
 * Remedies that must run on a node's own machine. They depend on the node alone, not on the manager
 * that responds: the reader may be on any machine.
 */
import type { ClusterProblem } from "@skein/common/api/status-response";
import { parseHost } from "@skein/common/host-port";
import { nodeId } from "@skein/common/ids";
import { isLocalNode, type Node } from "@skein/common/model/node";
import { listNewestLogs, type ManagerLog } from "../../replication/status.ts";
import { nodeName } from "../../store/node-name.ts";
import type { ClusterView } from "../../store/view.ts";

export type Advice = Pick<ClusterProblem, "remedy" | "nodesToStart">;

/** Says where a command for local nodes runs, if the cluster has other machines. */
export function suggestLocalCommand(view: ClusterView, command: string): string {
  return view.nodes.list().every(isLocalNode)
    ? command
    : `on the machine of skein up, run: ${command}`;
}

/** `addresses` are where to check the network to servers, which their owner starts. */
export function suggestStart(view: ClusterView, nodes: readonly Node[], addresses = ""): Advice {
  const cluster = view.nodes.list().filter(isLocalNode);
  if (cluster.length === 0) {
    const network = addresses && `, or check the network to ${addresses}`;
    const where = nodes.length === 1 ? "it" : "each";
    const names = nodes.map(nodeName).join(", ");
    return { remedy: `start ${names} (on ${where}, run: skein join)${network}` };
  }
  const names = nodes.filter(isLocalNode).map(nodeName);
  // `skein start` fails after `skein down`.
  const isDown = cluster.every(({ status }) => status.state === "down");
  const command = isDown ? "skein up --detach" : `skein start ${names.join(" ")}`;
  const joined = nodes
    .filter((node) => !isLocalNode(node))
    .map((node) => `on ${nodeName(node)}, check the network and run: skein join`);
  if (names.length === 0) return { remedy: joined.join("; ") };

  const remedy = [suggestLocalCommand(view, command), ...joined].join("; ");
  return isDown ? { remedy } : { remedy, nodesToStart: names };
}

/** Managers spread a hint, so one command is enough. It discards nothing. */
export function suggestHint(manager: string): string {
  return (
    'if a majority is permanently lost, see "Recover from a lost quorum" in the manual; ' +
    `if their addresses have changed, run on ${manager}, with the new addresses of all other ` +
    "nodes: skein swarm join ADDRESS..."
  );
}

/** Chooses the manager with the newest log, and the first by name among equals. */
export function suggestForce(view: ClusterView, logs?: readonly ManagerLog[]) {
  const [first] = listNewestLogs(logs)
    .map(({ nodeId: id, address }) => {
      // This manager may have missed that the node joined.
      const node = view.nodes.get(nodeId(id));
      return { node, name: node ? nodeName(node) : id, address };
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  if (first === undefined) return { step: "run skein force-new-cluster on a survivor" };

  const { node, name: survivor, address } = first;
  const run = `run: skein force-new-cluster ${survivor}`;
  if (node === undefined) return { survivor, step: `on ${parseHost(address)}, ${run}` };
  if (view.nodes.list().every(isLocalNode)) return { survivor, step: run };
  const machine = isLocalNode(node) ? "the machine of skein up" : survivor;
  return { survivor, step: `on ${machine}, ${run}` };
}
