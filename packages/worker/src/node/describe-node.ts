/** The description of this node that is sent to the leader. */

import os from "node:os";
import { SKEIN_VERSION } from "@skein/common/api/api-version";
import { type Capability, COMMON_CAPABILITIES } from "@skein/common/model/capabilities";
import type { MachineFault } from "@skein/common/model/machine-fault";
import { type NodeDescription } from "@skein/common/model/node";
import type { NodeConfig } from "@skein/common/model/node-config";
import { usesSharedLoopback } from "@skein/common/model/shared-loopback";
import { SHORT_TEXT_MAX } from "@skein/common/schema";
import { readHostKey } from "@skein/common/system/config/own-machine";
import { HAS_PROCFS } from "@skein/common/system/process/ps";
import { checkVolumeMountSupport } from "../engine/volumes/mounts.ts";
import { findOwnInstallation } from "../upgrade/begin-upgrade.ts";

const NANO_CPUS = 1_000_000_000;

/** The limits and namespaces that this machine supports for tasks, and why it lacks others. */
export type NodeCapabilities = Required<Pick<NodeDescription, "limits" | "namespaces" | "faults">>;

export function describeNode(
  config: NodeConfig,
  { faults, ...capabilities }: NodeCapabilities,
  restartsLocally = true,
): NodeDescription {
  return {
    hostname: config.name,
    architecture: os.machine(),
    os: process.platform,
    nanoCpus: os.cpus().length * NANO_CPUS,
    memoryBytes: os.totalmem(),
    engineVersion: SKEIN_VERSION,
    address: config.address,
    controlAddress: `${config.address}:${config.controlPort}`,
    dataAddress: `${config.address}:${config.dataPort}`,
    hostKey: readHostKey(),
    ...capabilities,
    namespaces: [...capabilities.namespaces, ...listWorkerCapabilities(config, restartsLocally)],
    ...(faults.length === 0 ? {} : { faults: faults.map(truncateFault) }),
    ...(config.apiPort === undefined ? {} : { apiAddress: `${config.address}:${config.apiPort}` }),
  };
}

function listWorkerCapabilities(config: NodeConfig, restartsLocally: boolean): readonly string[] {
  const announced: Partial<Record<Capability, boolean>> = {
    leases: HAS_PROCFS,
    "internal-networks": HAS_PROCFS && !usesSharedLoopback(config),
    confinement: HAS_PROCFS && !usesSharedLoopback(config),
    "local-files": config.local,
    "local-restarts": restartsLocally && !config.local,
    "live-restore": findOwnInstallation() !== undefined,
    "volume-mounts": checkVolumeMountSupport() === undefined,
  };
  const own = Object.entries(announced).flatMap(([name, isAnnounced]) => (isAnnounced ? name : []));
  return [...own, ...COMMON_CAPABILITIES];
}

/** The leader would refuse the whole description for one long text. */
function truncateFault({ check, problem, remedy }: MachineFault): MachineFault {
  return {
    check,
    problem: problem.slice(0, SHORT_TEXT_MAX),
    remedy: remedy.slice(0, SHORT_TEXT_MAX),
  };
}
