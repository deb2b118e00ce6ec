/**
 * The nodes of a local cluster: names, addresses 127.0.k.n, ports, and each node's `node.json`.
 */
import { type ClusterId, nodeId, raftId } from "@skein/common/ids";
import type { PlaneName } from "@skein/common/model/cluster";
import type { NodeConfig, RaftMember } from "@skein/common/model/node-config";
import {
  blockOfPort,
  firstPortOfBlock,
  SHARED_LOOPBACK,
  SHARED_LOOPBACK_POOL_BITS,
  usesSharedLoopback,
} from "@skein/common/model/shared-loopback";
import { getNodeSocketPath } from "./paths.ts";

export interface NodePorts {
  readonly managerPort: number;
  readonly controlPort: number;
  readonly dataPort: number;
}

/**
 * Docker Swarm's ports, followed by fallbacks for when another program, such as Docker itself,
 * listens on them at every address.
 */
export const NODE_PORT_CHOICES: readonly NodePorts[] = [0, 10_000, 20_000].map((offset) => ({
  managerPort: 2377 + offset,
  controlPort: 7946 + offset,
  dataPort: 4789 + offset,
}));

/** Nodes have an address each and the same ports, or one address and a block of ports. */
export type PortPlan = NodePorts | "block";

export interface ClusterLayoutOptions {
  /** The directory that holds the nodes' sockets. */
  readonly sockets: string;
  readonly name: string;
  readonly index: number;
  readonly ports: PortPlan;
  readonly managers: number;
  readonly workers: number;
  readonly plane: PlaneName;
  readonly clusterId: ClusterId;
  /** Where tasks without a working directory start. */
  readonly directory: string;
  readonly apiPort?: number | undefined;
  readonly newId: () => string;
}

/** The endpoint of the node at this position: 127.0.k.n, with n from 1 and managers first. */
export function getNodeEndpoint(index: number, ports: PortPlan, at: number): NodeEndpoint {
  if (ports !== "block") return { address: `127.0.${index}.${at + 1}`, ...ports };
  const first = firstPortOfBlock(index) + 1 + 3 * at;
  return {
    address: SHARED_LOOPBACK,
    managerPort: first,
    controlPort: first + 1,
    dataPort: first + 2,
  };
}

type NodeEndpoint = NodePorts & { readonly address: string };

export function getPortPlan(node: NodeConfig): PortPlan {
  const { managerPort, controlPort, dataPort } = node;
  return usesSharedLoopback(node) ? "block" : { managerPort, controlPort, dataPort };
}

export type NewNode = Pick<NodeConfig, "name" | "role" | "availability">;

/**
 * The nodes that a cluster lacks to have this size. They get the first free names. A promoted node
 * keeps its name, and the names of `directories` are taken too.
 */
export function planNewNodes(
  nodes: readonly Pick<NodeConfig, "name" | "role">[],
  size: { readonly managers?: number | undefined; readonly workers?: number | undefined },
  directories: readonly string[] = [],
): readonly NewNode[] {
  const hasWorkers = (size.workers ?? 0) > 0 || nodes.some(({ role }) => role === "worker");
  const taken = new Set([...nodes.map(({ name }) => name), ...directories]);
  return (["manager", "worker"] as const).flatMap((role) => {
    const count = (size[`${role}s`] ?? 0) - nodes.filter((node) => node.role === role).length;
    const availability = role === "manager" && hasWorkers ? "drain" : "active";
    return Array.from({ length: taken.size + count }, (_, at) => `${role}-${at + 1}`)
      .filter((name) => !taken.has(name))
      .slice(0, Math.max(0, count))
      .map((name): NewNode => ({ name, role, availability }));
  });
}

/** The first endpoint that none of these nodes has. */
export function findFreeEndpoint(
  index: number,
  ports: PortPlan,
  nodes: readonly { readonly address: string; readonly port: number }[],
): NodeEndpoint {
  for (let at = 0; ; at += 1) {
    const endpoint = getNodeEndpoint(index, ports, at);
    const own = [endpoint.managerPort, endpoint.controlPort];
    if (!nodes.some(({ address, port }) => address === endpoint.address && own.includes(port)))
      return endpoint;
  }
}

/** The index k of the node's cluster. */
export function getClusterIndex(node: NodeConfig): number {
  return usesSharedLoopback(node)
    ? blockOfPort(node.managerPort)
    : Number(node.address.split(".")[2]);
}

/**
 * One `NodeConfig` per node, managers first. If there are workers, the managers join drained, and
 * are then reserved (reserve-managers.ts).
 */
export function buildNodeConfigs(options: ClusterLayoutOptions): readonly NodeConfig[] {
  const names = [
    ...Array.from({ length: options.managers }, (_, at) => `manager-${at + 1}`),
    ...Array.from({ length: options.workers }, (_, at) => `worker-${at + 1}`),
  ];
  const nodes = names.map((name, at) => ({
    name,
    role: at < options.managers ? ("manager" as const) : ("worker" as const),
    nodeId: nodeId(options.newId()),
    ...getNodeEndpoint(options.index, options.ports, at),
  }));
  const members: readonly RaftMember[] = nodes
    .filter((node) => node.role === "manager")
    .map((node) => ({
      raftId: raftId(options.newId()),
      nodeId: node.nodeId,
      address: `${node.address}:${node.managerPort}`,
    }));
  return nodes.map((node) => {
    const base = baseConfig(options, members, node);
    const member = members.find((candidate) => candidate.nodeId === node.nodeId);
    return member === undefined ? base : { ...base, raftId: member.raftId, bootstrap: members };
  });
}

function baseConfig(
  options: ClusterLayoutOptions,
  members: readonly RaftMember[],
  node: Pick<NodeConfig, "name" | "role" | "nodeId"> & NodeEndpoint,
): NodeConfig {
  const poolBits = options.ports === "block" ? SHARED_LOOPBACK_POOL_BITS : 16;
  return {
    schema: 1,
    clusterId: options.clusterId,
    clusterName: options.name,
    ...node,
    availability: node.role === "manager" && options.workers > 0 ? "drain" : "active",
    ...(options.apiPort === undefined || options.apiPort === 0 ? {} : { apiPort: options.apiPort }),
    apiSocket: getNodeSocketPath(options.sockets, node.name),
    plane: options.plane,
    taskPool: `10.${64 + options.index}.0.0/${poolBits}`,
    managers: members.map((member) => member.address),
    defaultDirectory: options.directory,
    local: true,
  };
}

/** The ports that a node's processes listen on. */
export function listNodePorts(node: NodePorts & Pick<NodeConfig, "role">): readonly number[] {
  const { managerPort, controlPort, dataPort } = node;
  return node.role === "manager" ? [managerPort, controlPort, dataPort] : [controlPort, dataPort];
}
