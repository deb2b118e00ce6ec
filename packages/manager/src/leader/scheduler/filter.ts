/** The scheduler's filters. Each checks one reason why a node may not take a task. */

import { formatPlatform, matchesPlatform } from "@skein/common/image/manifest";
import type { Constraint } from "@skein/common/model/constraint";
import type { Node } from "@skein/common/model/node";
import type { TaskSpec } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import { findUnmetConstraint, meetsConstraint } from "./constraint.ts";
import type { MachineNeed } from "./machine-needs.ts";
import { listFreeGenericResources, type NodeInfo } from "./node-info.ts";

/** What a group of identical tasks requires of a node. Computed once per group. */
export interface TaskRequirements {
  readonly task: Task;
  /** An unparsable constraint is undefined here and matches no node. */
  readonly constraints: readonly (Constraint | undefined)[];
  /** Whether a reserved node accepts the task. */
  readonly mayUseReserved: (node: Node) => boolean;
  /** Undefined allows any platform. */
  readonly platforms?: readonly string[] | undefined;
  readonly hostPorts: readonly string[];
  readonly generic: readonly (readonly [kind: string, count: number])[];
  /** The maximum number of the service's tasks on one node. 0 means unlimited. */
  readonly maxReplicas: number;
}

/** A node, with the counts and scores that apply to one group of tasks. */
export interface NodeCandidate {
  readonly info: NodeInfo;
  /** The number of the service's active tasks on this node. */
  serviceTasks: number;
  /** How many of `serviceTasks` are being replaced by a newer task in their slot. */
  leaving: number;
  /** True if the service uses the `binpack` strategy. */
  packs: boolean;
  /**
   * Nodes with a penalty are tried last. 1: it would need its disk's reserve. 2: it has rejected
   * this version, or the version failed there often. 3: it cannot write.
   */
  penalty: 0 | 1 | 2 | 3;
  /** Breaks ties between nodes. It differs per service, so one-task services do not pile up. */
  rank: number;
}

export interface NodeFilter {
  readonly name: string;
  /** False when the task needs nothing from this filter; the pipeline then skips it. */
  applies(needs: TaskRequirements): boolean;
  admits(needs: TaskRequirements, candidate: NodeCandidate): boolean;
  /** This filter's part of the message "no suitable node (…)", in Docker's wording. */
  explain(nodeCount: number): string;
  /** Set if the filter checks something that the task needs from a machine. */
  readonly need?: MachineNeed;
}

/** "1 node", "3 nodes". */
function formatNodeCount(count: number): string {
  return count === 1 ? "1 node" : `${count} nodes`;
}

/** The node must be ready, be active or reserved for the task, and have space on its disk. */
const readyFilter: NodeFilter = {
  name: "ready",
  applies: () => true,
  admits: (needs, { info }) =>
    info.isReady && (!info.isReserved || needs.mayUseReserved(info.node)),
  explain: (count) => `${formatNodeCount(count)} not available for new tasks`,
};

/** The node must have room for the task's reservations. Actual usage does not count. */
const resourcesFilter: NodeFilter = {
  name: "resources",
  applies: ({ task, generic }) =>
    generic.length > 0 ||
    (task.spec.reservedNanoCpus ?? 0) > 0 ||
    (task.spec.reservedMemoryBytes ?? 0) > 0,
  admits: ({ task, generic }, { info }) =>
    generic.every(([kind, count]) => listFreeGenericResources(info, kind).length >= count) &&
    info.freeNanoCpus >= (task.spec.reservedNanoCpus ?? 0) &&
    info.freeMemoryBytes >= (task.spec.reservedMemoryBytes ?? 0),
  explain: (count) => `insufficient resources on ${formatNodeCount(count)}`,
};

function createMachineFilter(need: MachineNeed): NodeFilter {
  const { name, lack, note } = need;
  return {
    name,
    need,
    applies: () => true,
    admits: (_needs, { info }) => need.isMet(info.node),
    explain: (count) => `${lack} on ${formatNodeCount(count)}${note ? `: ${note}` : ""}`,
  };
}

/** Any node matches if `platforms` is undefined. */
export function hasPlatform(
  { description }: Node,
  platforms: readonly string[] | undefined,
): boolean {
  return platforms?.some((wanted) => matchesPlatform(wanted, formatPlatform(description))) ?? true;
}

/** A node that has not joined since a restore has no platform yet. */
export const mayHavePlatform: typeof hasPlatform = (node, platforms) =>
  node.description.os === "" || hasPlatform(node, platforms);

/** Whether the node has the platform and meets the constraints, whatever its availability. */
export function matchesPlacement({ platforms, constraints }: TaskSpec, node: Node): boolean {
  return mayHavePlatform(node, platforms) && findUnmetConstraint(constraints, node) === undefined;
}

/** The node's operating system and architecture must match one of the task's platforms. */
export const platformsFilter: NodeFilter = {
  name: "platforms",
  applies: ({ platforms }) => platforms !== undefined,
  admits: ({ platforms }, { info }) => hasPlatform(info.node, platforms),
  explain: (count) => `unsupported platform on ${formatNodeCount(count)}`,
};

/** Every placement constraint must hold. */
const constraintsFilter: NodeFilter = {
  name: "constraints",
  applies: ({ constraints }) => constraints.length > 0,
  admits: ({ constraints }, { info }) =>
    constraints.every((rule) => rule !== undefined && meetsConstraint(rule, info.node)),
  explain: (count) => `scheduling constraints not satisfied on ${formatNodeCount(count)}`,
};

/** Only one task per node can hold a host-mode port, and it holds the port until it ends. */
const hostPortsFilter: NodeFilter = {
  name: "host-ports",
  applies: ({ hostPorts }) => hostPorts.length > 0,
  admits: ({ hostPorts }, { info }) => hostPorts.every((key) => !info.hostPorts.has(key)),
  explain: (count) => `host-mode port already in use on ${formatNodeCount(count)}`,
};

/**
 * Limits the replicas of a service per node. A replica is a slot: while a slot has both an old and
 * a new task, only one of the two counts. So an update needs no spare node.
 */
const maxReplicasFilter: NodeFilter = {
  name: "max-replicas",
  applies: ({ maxReplicas }) => maxReplicas > 0,
  admits: ({ maxReplicas }, { serviceTasks, leaving }) => serviceTasks - leaving < maxReplicas,
  // Docker's message does not include the node count.
  explain: () => "max replicas per node limit exceed",
};

/** In Swarm's order. The machine's filters stand where Swarm checks a node's platform. */
export function listNodeFilters(machineNeeds: readonly MachineNeed[]): readonly NodeFilter[] {
  return [
    readyFilter,
    resourcesFilter,
    constraintsFilter,
    ...machineNeeds.map(createMachineFilter),
    platformsFilter,
    hostPortsFilter,
    maxReplicasFilter,
  ];
}
