/** The state of each local node: running, killed, frozen, or cut off from the cluster. */

import { readProcessStat } from "@skein/common/system/process/process-stat";
import type { ClusterFile, LocalClusterNode } from "./cluster-file.ts";
import type { NodeNetworkPartition } from "./launcher.ts";

export const LOCAL_NODE_STATES = ["running", "killed", "frozen", "cut"] as const;
export type LocalNodeState = (typeof LOCAL_NODE_STATES)[number];

/** Returns each node's state by its name. */
export function getLocalNodeStates(
  { nodes }: Pick<ClusterFile, "nodes">,
  cuts: ReadonlyMap<string, NodeNetworkPartition>,
): Readonly<Record<string, LocalNodeState>> {
  const blockedAt = ({ name }: LocalClusterNode): readonly string[] =>
    cuts.get(name)?.addresses ?? [];
  const managers = nodes.filter(isManager);
  const reachesQuorum = (node: LocalClusterNode): boolean =>
    managers.filter((other) => !blockedAt(node).includes(getPartitionAddress(other, nodes)))
      .length *
      2 >
    managers.length;
  // The side with a majority of the managers is the cluster. Without one, the larger side is.
  const hasQuorum = managers.some(reachesQuorum);
  const getState = (node: LocalClusterNode): LocalNodeState => {
    const pid = node.pids[node.role];
    if (pid === undefined) return "killed";
    if (readProcessStat(pid)?.state === "T") return "frozen";
    const isCut = hasQuorum ? !reachesQuorum(node) : blockedAt(node).length * 2 >= nodes.length;
    return isCut ? "cut" : "running";
  };
  return Object.fromEntries(nodes.map((node) => [node.name, getState(node)]));
}

/** How a partition names a node: by its address, or by its id if other nodes have that address. */
export function getPartitionAddress(
  node: LocalClusterNode,
  all: readonly LocalClusterNode[],
): string {
  const isShared = all.some(({ name, address }) => name !== node.name && address === node.address);
  return isShared ? node.id : node.address;
}

/** A promoted worker keeps its role in `cluster.json`, but has a manager process. */
export function isManager({ role, pids }: LocalClusterNode): boolean {
  return role === "manager" || pids.manager !== undefined;
}
