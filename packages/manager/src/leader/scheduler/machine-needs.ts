/** Everything that a task needs from a machine, whatever else runs there. */

import { parsePinnedImage } from "@skein/common/image/reference";
import { type Capability, hasCapability } from "@skein/common/model/capabilities";
import {
  findMachineFault,
  formatMachineFault,
  IMAGE_CHECKS,
  type MachineCheck,
} from "@skein/common/model/machine-fault";
import { isLocalNode, type Node } from "@skein/common/model/node";
import type { ProcessSpec, TaskSpec } from "@skein/common/model/service";
import { usesSharedLoopback } from "@skein/common/model/shared-loopback";
import { isSingleton } from "@skein/common/model/singleton";
import {
  isInternalOnly,
  NOT_ISOLATED_TEXT,
  wantsOwnNetwork,
} from "@skein/common/model/task-network";
import { ALLOW_OUTBOUND_COMMAND, isConfined } from "../../store/rehearsal.ts";
import type { ClusterView } from "../../store/view.ts";

export interface MachineNeed {
  readonly name: string;
  /** With `note`, a part of the message "no suitable node": "LACK on 2 nodes: NOTE". */
  readonly lack: string;
  readonly note?: string;
  isMet(node: Node): boolean;
  /** Replaces that text where one node is explained. */
  describe?(node: Node): string;
  /** Why the node lacks it, with the remedy, if known. */
  findCause?(node: Node): string | undefined;
}

export function listMachineNeeds(view: ClusterView, spec: TaskSpec): readonly MachineNeed[] {
  const isImage = parsePinnedImage(spec.process.image) !== undefined;
  const hasOwnNetwork = !spec.hostNetwork && wantsOwnNetwork(spec.process.labels, isImage);
  return [
    needLimits(spec),
    needMountNamespace(spec.process),
    isImage ? needContainers(hasOwnNetwork) : hasOwnNetwork && OWN_NETWORK,
    ...listCapabilityNeeds(spec),
    needIsolation(view, spec, hasOwnNetwork),
    isImage && isConfined(view) && CONFINEMENT,
  ].flatMap((need) => need || []);
}

function findReportedCause(node: Node, checks: readonly MachineCheck[]): string | undefined {
  const fault = findMachineFault(node.description.faults, checks);
  return fault && formatMachineFault(fault);
}

/** A limit is never ignored. */
function needLimits(spec: TaskSpec): MachineNeed | undefined {
  const limits = { cpu: spec.limitNanoCpus, memory: spec.limitMemoryBytes, pids: spec.limitPids };
  const kinds = listDefinedKeys(limits);
  if (kinds.length === 0) return undefined;
  const listMissing = ({ description }: Node): string[] =>
    kinds.filter((kind) => !description.limits?.includes(kind));
  return {
    name: "limits",
    lack: "limits cannot be enforced",
    isMet: (node) => listMissing(node).length === 0,
    describe: (node) =>
      `cannot enforce a limit of ${listMissing(node).join(" and ")} (no writable cgroup)`,
    findCause: (node) => findReportedCause(node, ["cgroups"]),
  };
}

/** These settings give a task its own view of the file system. */
function needMountNamespace(process: ProcessSpec): MachineNeed | undefined {
  const { mounts: mount, readOnly, hosts: host, dns, sysctls: sysctl } = process;
  const [flag] = listDefinedKeys({ mount, "read-only": readOnly, host, dns, sysctl });
  if (flag === undefined) return undefined;
  return {
    name: "namespaces",
    lack: "mount namespaces not available",
    isMet: (node) => hasCapability(node, "mounts"),
    describe: () => `has no mount namespaces, which --${flag} requires`,
    findCause: (node) => findReportedCause(node, ["namespaces"]),
  };
}

function listDefinedKeys(values: object): string[] {
  return Object.entries(values).flatMap(([key, value]) => (value === undefined ? [] : key));
}

function needContainers(hasOwnNetwork: boolean): MachineNeed {
  const checks: readonly MachineCheck[] = hasOwnNetwork
    ? [...IMAGE_CHECKS, "nftables"]
    : IMAGE_CHECKS;
  return {
    name: "images",
    lack: "images cannot run",
    isMet: (node) => hasCapability(node, "images") && !findReportedCause(node, checks),
    describe: () => "cannot run images",
    findCause: (node) =>
      findReportedCause(node, checks) ??
      (hasCapability(node, "mounts")
        ? "crun is not installed, or cannot run there. Run skein doctor on that node."
        : "user namespaces are not available. Run skein doctor on that node."),
  };
}

const OWN_NETWORK: MachineNeed = {
  name: "own-network",
  lack: "tasks cannot have their own network",
  // A node with only one loopback address runs such a task in its own network instead.
  isMet: (node) =>
    !findNetworkFault(node) ||
    usesSharedLoopback({ local: isLocalNode(node), address: node.description.address }),
  findCause: findNetworkFault,
};

function findNetworkFault(node: Node): string | undefined {
  return findReportedCause(node, ["namespaces", "nftables"]);
}

function needCapability(name: Capability, lack: string, note: string): MachineNeed {
  return { name, lack, note, isMet: (node) => hasCapability(node, name) };
}

const CONFINEMENT = needCapability(
  "confinement",
  "a rehearsal cannot block outbound connections",
  `that needs Linux, or run ${ALLOW_OUTBOUND_COMMAND}`,
);

function listCapabilityNeeds(spec: TaskSpec): readonly (MachineNeed | false)[] {
  const { mounts = [] } = spec.process;
  return [
    // The worker must be able to stop the task when its lease expires.
    isSingleton(spec) && needCapability("leases", "singletons not supported", "they need Linux"),
    mounts.some(({ storage = "bind" }) => storage !== "bind") &&
      needCapability(
        "volume-mounts",
        "a volume's file system cannot be mounted",
        "that needs root",
      ),
  ];
}

/** On the loopback plane, a task in its node's network reaches everything that the node does. */
function needIsolation(
  view: ClusterView,
  { networks = [] }: TaskSpec,
  hasOwnNetwork: boolean,
): MachineNeed | undefined {
  const specs = networks.map(({ networkId }) => view.networks.get(networkId)?.spec ?? {});
  if (!isInternalOnly(specs) || (view.cluster?.plane ?? "loopback") !== "loopback")
    return undefined;
  return {
    name: "internal-networks",
    lack: "internal networks cannot be enforced",
    isMet: (node) => hasOwnNetwork && hasCapability(node, "internal-networks"),
    findCause: () => (hasOwnNetwork ? "that needs Linux." : NOT_ISOLATED_TEXT),
  };
}
