/** The scheduler's filters. Each checks one reason why a node may not take a task. */

import { formatPlatform, matchesPlatform } from "@skein/common/image/manifest";
import { parsePinnedImage } from "@skein/common/image/reference";
import type { Constraint } from "@skein/common/model/constraint";
import {
  findMachineFault,
  formatMachineFault,
  IMAGE_CHECKS,
  type MachineCheck,
} from "@skein/common/model/machine-fault";
import { EXTENDED_MOUNTS_CAPABILITY, isExtendedMount } from "@skein/common/model/mount";
import type { Node } from "@skein/common/model/node";
import { LOOPBACK_PORTS_CAPABILITY } from "@skein/common/model/port-address";
import { isSingleton, LEASES_CAPABILITY } from "@skein/common/model/singleton";
import type { Task } from "@skein/common/model/task";
import {
  INTERNAL_NETWORKS_CAPABILITY,
  NOT_ISOLATED_TEXT,
  wantsOwnNetwork,
} from "@skein/common/model/task-network";
import {
  VOLUME_MOUNTS_CAPABILITY,
  VOLUME_OPTIONS_CAPABILITY,
} from "@skein/common/model/volume-options";
import { meetsConstraint } from "./constraint.ts";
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
  /** The task is only on internal networks, and the plane does not isolate every task. */
  readonly needsIsolation: boolean;
  /** The kinds of limit that the node must enforce: "cpu", "memory", "pids". */
  readonly limits: readonly string[];
  /** The first flag of the task that needs a mount namespace, such as "--mount", if any. */
  readonly mountFlag: string | undefined;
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
  /** 1 if tasks of this version failed repeatedly on this node, which is then tried last. */
  penalty: 0 | 1;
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
  /** Why a node that the filter refused lacks what the task needs, with the remedy, if known. */
  findCause?(needs: TaskRequirements, node: Node): string | undefined;
}

function findReportedCause(node: Node, checks: readonly MachineCheck[]): string | undefined {
  const fault = findMachineFault(node.description.faults, checks);
  return fault && formatMachineFault(fault);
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

/** The node must be able to enforce the task's resource limits. A limit is never ignored. */
const limitsFilter: NodeFilter = {
  name: "limits",
  applies: ({ limits }) => limits.length > 0,
  admits: ({ limits }, { info }) =>
    limits.every((kind) => info.node.description.limits?.includes(kind) === true),
  explain: (count) => `limits cannot be enforced on ${formatNodeCount(count)}`,
  findCause: (_needs, node) => findReportedCause(node, ["cgroups"]),
};

/** A task that needs its own view of the file system needs a node with mount namespaces. */
const namespacesFilter: NodeFilter = {
  name: "namespaces",
  applies: ({ mountFlag }) => mountFlag !== undefined,
  admits: (_needs, { info }) => info.node.description.namespaces?.includes("mounts") === true,
  explain: (count) => `mount namespaces not available on ${formatNodeCount(count)}`,
  findCause: (_needs, node) => findReportedCause(node, ["namespaces"]),
};

/** A container has a network of its own, unless it asks for its node's. */
function listImageChecks({ task: { spec } }: TaskRequirements): readonly MachineCheck[] {
  const isShared = spec.hostNetwork === true || spec.process.labels["skein.network"] === "host";
  return isShared ? IMAGE_CHECKS : [...IMAGE_CHECKS, "nftables"];
}

/** A task with a container image needs a node that can run containers. */
export const imagesFilter: NodeFilter = {
  name: "images",
  applies: ({ task }) => parsePinnedImage(task.spec.process.image) !== undefined,
  admits: (needs, { info: { node } }) => {
    const { namespaces, faults } = node.description;
    if (namespaces?.includes("images") !== true) return false;
    return faults === undefined || findMachineFault(faults, listImageChecks(needs)) === undefined;
  },
  explain: (count) => `images cannot run on ${formatNodeCount(count)}`,
  // Earlier releases report no faults, and until all managers are upgraded none are stored.
  findCause: (needs, node) =>
    findReportedCause(node, listImageChecks(needs)) ??
    (node.description.namespaces?.includes("mounts") === true
      ? "crun is not installed, or cannot run there. Run skein doctor on that node."
      : "user namespaces are not available. Run skein doctor on that node."),
};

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

/** A singleton task needs a worker that can stop the task when its lease expires. */
const leasesFilter: NodeFilter = {
  name: "leases",
  applies: ({ task }) => isSingleton(task.spec),
  admits: (_needs, { info }) =>
    info.node.description.namespaces?.includes(LEASES_CAPABILITY) === true,
  explain: (count) =>
    `singletons not supported on ${formatNodeCount(count)}: they need Linux and a current Skein`,
};

/** An older worker would drop a volume's options, and give the task an empty directory. */
const volumeOptionsFilter: NodeFilter = {
  name: "volume-options",
  applies: ({ task }) => task.spec.process.mounts?.some(({ storage }) => storage) === true,
  admits: (_needs, { info }) =>
    info.node.description.namespaces?.includes(VOLUME_OPTIONS_CAPABILITY) === true,
  explain: (count) =>
    `volume options not supported on ${formatNodeCount(count)}: they need a current Skein`,
};

/** Only root may mount a file system on the node. A bind needs no such mount. */
const volumeMountsFilter: NodeFilter = {
  name: "volume-mounts",
  applies: ({ task }) =>
    task.spec.process.mounts?.some(({ storage = "bind" }) => storage !== "bind") === true,
  admits: (_needs, { info }) =>
    info.node.description.namespaces?.includes(VOLUME_MOUNTS_CAPABILITY) === true,
  explain: (count) =>
    `a volume's file system cannot be mounted on ${formatNodeCount(count)}: that needs root`,
};

function hasOwnNetwork({ spec: { process } }: Task): boolean {
  return wantsOwnNetwork(process.labels, parsePinnedImage(process.image) !== undefined);
}

/** A task in its node's network would reach everything that the node does. */
const internalNetworksFilter: NodeFilter = {
  name: "internal-networks",
  applies: ({ needsIsolation }) => needsIsolation,
  admits: ({ task }, { info }) =>
    hasOwnNetwork(task) &&
    info.node.description.namespaces?.includes(INTERNAL_NETWORKS_CAPABILITY) === true,
  explain: (count) => `internal networks cannot be enforced on ${formatNodeCount(count)}`,
  findCause: ({ task }) =>
    hasOwnNetwork(task) ? "that needs Linux and a current Skein." : NOT_ISOLATED_TEXT,
};

/** An older worker would not publish a host-mode port that has a loopback address. */
const loopbackPortsFilter: NodeFilter = {
  name: "loopback-ports",
  applies: ({ task }) => task.ports.some(({ mode, hostAddress }) => mode === "host" && hostAddress),
  admits: (_needs, { info }) =>
    info.node.description.namespaces?.includes(LOOPBACK_PORTS_CAPABILITY) === true,
  explain: (count) =>
    `loopback ports not supported on ${formatNodeCount(count)}: they need a current Skein`,
};

/** An older worker would drop a subpath, and show the task the whole volume. */
const extendedMountsFilter: NodeFilter = {
  name: "extended-mounts",
  applies: ({ task }) => task.spec.process.mounts?.some(isExtendedMount) === true,
  admits: (_needs, { info }) =>
    info.node.description.namespaces?.includes(EXTENDED_MOUNTS_CAPABILITY) === true,
  explain: (count) =>
    `subpaths, bundle mounts and tmpfs options not supported on ${formatNodeCount(count)}: ` +
    "they need Skein 0.5.0",
};

/** In Swarm's order. */
export const nodeFilters: readonly NodeFilter[] = [
  readyFilter,
  resourcesFilter,
  limitsFilter,
  namespacesFilter,
  imagesFilter,
  platformsFilter,
  constraintsFilter,
  hostPortsFilter,
  maxReplicasFilter,
  leasesFilter,
  volumeOptionsFilter,
  volumeMountsFilter,
  extendedMountsFilter,
  internalNetworksFilter,
  loopbackPortsFilter,
];
