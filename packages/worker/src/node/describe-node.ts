/** The description of this node that is sent to the leader. */

import os from "node:os";
import { SKEIN_VERSION } from "@skein/common/api/api-version";
import { PREFETCH_CAPABILITY } from "@skein/common/image/task-content";
import { HTTP_LABELS_CAPABILITY } from "@skein/common/model/http-labels";
import { INGRESS_SETTINGS_CAPABILITY } from "@skein/common/model/ingress-settings";
import type { MachineFault } from "@skein/common/model/machine-fault";
import { EXTENDED_MOUNTS_CAPABILITY } from "@skein/common/model/mount";
import {
  LIVE_RESTORE_CAPABILITY,
  LOCAL_FILES_CAPABILITY,
  type NodeDescription,
} from "@skein/common/model/node";
import type { NodeConfig } from "@skein/common/model/node-config";
import { PASSWORD_PATHS_CAPABILITY } from "@skein/common/model/password-paths";
import { LOOPBACK_PORTS_CAPABILITY } from "@skein/common/model/port-address";
import { usesSharedLoopback } from "@skein/common/model/shared-loopback";
import { LEASES_CAPABILITY } from "@skein/common/model/singleton";
import { INTERNAL_NETWORKS_CAPABILITY } from "@skein/common/model/task-network";
import {
  VOLUME_MOUNTS_CAPABILITY,
  VOLUME_OPTIONS_CAPABILITY,
} from "@skein/common/model/volume-options";
import { SHORT_TEXT_MAX } from "@skein/common/schema";
import { readHostKey } from "@skein/common/system/config/own-machine";
import { HAS_PROCFS } from "@skein/common/system/process/ps";
import { LOCAL_RESTARTS_CAPABILITY } from "@skein/common/wire/withdrawal-messages";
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
    namespaces: [
      ...capabilities.namespaces,
      ...(HAS_PROCFS ? [LEASES_CAPABILITY] : []),
      ...(HAS_PROCFS && !usesSharedLoopback(config) ? [INTERNAL_NETWORKS_CAPABILITY] : []),
      LOOPBACK_PORTS_CAPABILITY,
      PREFETCH_CAPABILITY,
      HTTP_LABELS_CAPABILITY,
      PASSWORD_PATHS_CAPABILITY,
      INGRESS_SETTINGS_CAPABILITY,
      VOLUME_OPTIONS_CAPABILITY,
      EXTENDED_MOUNTS_CAPABILITY,
      ...(config.local ? [LOCAL_FILES_CAPABILITY] : []),
      ...(restartsLocally && !config.local ? [LOCAL_RESTARTS_CAPABILITY] : []),
      ...(findOwnInstallation() === undefined ? [] : [LIVE_RESTORE_CAPABILITY]),
      ...(checkVolumeMountSupport() === undefined ? [VOLUME_MOUNTS_CAPABILITY] : []),
    ],
    ...(faults.length === 0 ? {} : { faults: faults.map(truncateFault) }),
    ...(config.apiPort === undefined ? {} : { apiAddress: `${config.address}:${config.apiPort}` }),
  };
}

/** The leader would refuse the whole description for one long text. */
function truncateFault({ check, problem, remedy }: MachineFault): MachineFault {
  return {
    check,
    problem: problem.slice(0, SHORT_TEXT_MAX),
    remedy: remedy.slice(0, SHORT_TEXT_MAX),
  };
}
