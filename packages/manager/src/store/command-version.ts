/**
 * Command versions. The behaviour of `apply` for a released version is frozen. A cluster uses a
 * newer version only when all its managers support it (docs/internals/store.md).
 */

import { BIND_PLACEMENT_LABEL } from "@skein/common/model/bind-label";
import { findHttpLabel } from "@skein/common/model/http-labels";
import { isExtendedMount, type Mount } from "@skein/common/model/mount";
import type { NetworkSpec } from "@skein/common/model/network";
import type { ServiceSpec } from "@skein/common/model/service";
import { isSingleton } from "@skein/common/model/singleton";
import type { TaskStatus } from "@skein/common/model/task";
import type { Command, CommandOf } from "./command.ts";

/** The highest command version that this binary supports. Raising it needs a new release. */
export const COMMAND_VERSION = 11;
/** The version that every binary supports. A new cluster starts with it. */
export const COMMAND_VERSION_FIRST = 1;

/** The command version that added container images, and platforms in a service's placement. */
export const IMAGES_COMMAND_VERSION = 3;

/**
 * The command version that lets a task outlive a suspicion: its node is down, or its health check
 * fails. Older managers would stop it when its slot gets another task.
 */
export const FALLBACK_COMMAND_VERSION = 5;

/** The command version that attaches standalone containers to overlay networks. */
export const ATTACHMENTS_COMMAND_VERSION = 6;

/** The command version that lets managers report their scheduled backups. */
export const BACKUPS_COMMAND_VERSION = 6;

/** The command version that assigns tasks to reserved nodes. Older managers would skip them. */
export const RESERVED_NODES_COMMAND_VERSION = 6;

/** The command version that holds a service's change for its dependencies, and added `run`. */
export const HELD_CHANGES_COMMAND_VERSION = 6;

/** The command version that counts the specs that a service's history drops. */
export const DROPPED_SPECS_COMMAND_VERSION = 7;

/** The command version that added the table of volumes. */
export const VOLUMES_COMMAND_VERSION = 9;

/** The command version that added a port's `hostAddress`. Older managers would drop the field. */
export const PORT_ADDRESS_COMMAND_VERSION = 10;

/** The command version that added mounts of a bundle or a subpath, and more tmpfs options. */
export const MOUNT_SOURCES_COMMAND_VERSION = 10;

/** The command version that added the table of volume sets. */
export const VOLUME_SETS_COMMAND_VERSION = 11;

/** The command version that added the labels of http-labels.ts. Older managers refuse them. */
export const HTTP_LABELS_COMMAND_VERSION = 11;

/**
 * Command kinds added after the first version, with the version that added each. Older managers
 * cannot decode them, so they are neither proposed nor applied under an earlier version.
 */
const LATER_KINDS: Partial<Record<Command["kind"], number>> = {
  "change-images": IMAGES_COMMAND_VERSION,
  "hold-service": HELD_CHANGES_COMMAND_VERSION,
  "release-service": HELD_CHANGES_COMMAND_VERSION,
  "reinstate-tasks": FALLBACK_COMMAND_VERSION,
  "set-attachments": ATTACHMENTS_COMMAND_VERSION,
  "report-backup": BACKUPS_COMMAND_VERSION,
  "report-offsite": VOLUME_SETS_COMMAND_VERSION,
  "report-volumes": VOLUMES_COMMAND_VERSION,
  "retire-volume": VOLUMES_COMMAND_VERSION,
  "write-volume-sets": VOLUME_SETS_COMMAND_VERSION,
};

/** The command version that added IPv6 networks. Older managers would ignore the new fields. */
const IPV6_COMMAND_VERSION = 2;

/** The command version that added singleton services. An older leader would start a second task. */
const SINGLETON_COMMAND_VERSION = 3;

/**
 * The command version that added virtual addresses on `ingress`, and a network's address range and
 * reserved addresses. Older managers would allocate other addresses.
 */
export const ADDRESSES_COMMAND_VERSION = 4;

/** The command version that added `slave` to a bind mount. Older managers would drop the field. */
const SLAVE_MOUNT_COMMAND_VERSION = 4;

/** The command version that added `forceUpdateHigh`. Older managers would drop the field. */
const FORCE_UPDATE_COMMAND_VERSION = 5;

/** The command version that added the heartbeat period. Older managers would drop the field. */
export const HEARTBEAT_COMMAND_VERSION = 5;

/** The command version from which a new service gets `dockerDefaults`. */
export const DOCKER_DEFAULTS_COMMAND_VERSION = 6;

/** The command version from which a stack's new service gets `composeDefaults`. */
export const COMPOSE_DEFAULTS_COMMAND_VERSION = 10;

/** The command version that added `publishAddresses`. Older managers would drop the field. */
const PUBLISH_ADDRESSES_COMMAND_VERSION = 6;

/** The command version that added `subnetBits` and `snapshots`. Older managers would drop them. */
const TUNING_COMMAND_VERSION = 6;

/** The settings of `set-trust` that later versions added, with the version that added each. */
const LATER_SETTINGS = [
  ["heartbeatMs", HEARTBEAT_COMMAND_VERSION],
  ["publishAddresses", PUBLISH_ADDRESSES_COMMAND_VERSION],
  ["subnetBits", TUNING_COMMAND_VERSION],
  ["snapshots", TUNING_COMMAND_VERSION],
] as const;

export type NewerSettings = Pick<CommandOf<"set-trust">, (typeof LATER_SETTINGS)[number][0]>;

/** The minimum cluster version for a change of these settings. */
export function getSettingsCommandVersion(settings: NewerSettings): number {
  const used = LATER_SETTINGS.filter(([name]) => settings[name] !== undefined);
  return Math.max(COMMAND_VERSION_FIRST, ...used.map(([, version]) => version));
}

/** The command version that added a service's `domain`. Older managers would drop the field. */
export const DOMAIN_COMMAND_VERSION = 6;

/** The command version that added a domain's `otherTargets`. Older managers would drop it. */
export const DOMAIN_PORTS_COMMAND_VERSION = 11;

/** The command version that added `hostNetwork`. Older managers would drop the field. */
export const HOST_NETWORK_COMMAND_VERSION = 6;

/** The command version that added `unconfined` to privileges. Older managers would drop it. */
export const UNCONFINED_COMMAND_VERSION = 6;

/** The command version that added a volume's `options` and a network's `mtu`. */
const DRIVER_OPTIONS_COMMAND_VERSION = 6;

/** The command version that added a client's `readOnly`. Older managers would drop the field. */
const READ_ONLY_CLIENT_COMMAND_VERSION = 6;

interface LaterField {
  readonly version: number;
  readonly isUsedBy: (command: Command) => boolean;
}

function serviceField(version: number, isSet: (spec: ServiceSpec) => boolean): LaterField {
  return { version, isUsedBy: (command) => isServiceWrite(command) && isSet(command.spec) };
}

function mountField(version: number, isSet: (mount: Mount) => boolean): LaterField {
  return serviceField(version, ({ task }) => task.process.mounts?.some(isSet) === true);
}

function networkField(version: number, isSet: (spec: NetworkSpec) => boolean): LaterField {
  return {
    version,
    isUsedBy: (command) => command.kind === "create-network" && isSet(command.spec),
  };
}

function isServiceWrite(
  command: Command,
): command is CommandOf<"create-service" | "update-service"> {
  return command.kind === "create-service" || command.kind === "update-service";
}

/** The service specs that a command stores, at once or as a held change. */
export function listWrittenSpecs(command: Command): readonly ServiceSpec[] {
  if (command.kind === "write-stack") return command.steps.flatMap(listWrittenSpecs);
  if (command.kind === "hold-service") return command.change?.spec ? [command.change.spec] : [];
  return isServiceWrite(command) ? [command.spec] : [];
}

/** Fields added after the first version, with the version that added each, in any order. */
const LATER_FIELDS: readonly LaterField[] = [
  networkField(IPV6_COMMAND_VERSION, ({ ipv6 }) => ipv6 === true),
  networkField(ADDRESSES_COMMAND_VERSION, ({ range, reserved }) => Boolean(range ?? reserved)),
  networkField(DRIVER_OPTIONS_COMMAND_VERSION, ({ mtu }) => mtu !== undefined),
  mountField(SLAVE_MOUNT_COMMAND_VERSION, ({ slave }) => slave === true),
  mountField(DRIVER_OPTIONS_COMMAND_VERSION, ({ options }) => options !== undefined),
  {
    version: MOUNT_SOURCES_COMMAND_VERSION,
    isUsedBy: (command) =>
      listWrittenSpecs(command).some(({ task }) => task.process.mounts?.some(isExtendedMount)),
  },
  serviceField(IMAGES_COMMAND_VERSION, ({ task }) => task.platforms !== undefined),
  serviceField(FORCE_UPDATE_COMMAND_VERSION, ({ task }) => task.forceUpdateHigh !== undefined),
  serviceField(DOMAIN_COMMAND_VERSION, ({ domain }) => domain !== undefined),
  {
    version: DOMAIN_PORTS_COMMAND_VERSION,
    isUsedBy: (command) => listWrittenSpecs(command).some(({ domain }) => domain?.otherTargets),
  },
  serviceField(PORT_ADDRESS_COMMAND_VERSION, ({ ports }) =>
    ports.some(({ hostAddress }) => hostAddress !== undefined),
  ),
  serviceField(HOST_NETWORK_COMMAND_VERSION, ({ task }) => task.hostNetwork === true),
  serviceField(UNCONFINED_COMMAND_VERSION, ({ task }) => task.process.rights?.unconfined === true),
  {
    version: HELD_CHANGES_COMMAND_VERSION,
    isUsedBy: (command) => isServiceWrite(command) && command.run !== undefined,
  },
  {
    version: FALLBACK_COMMAND_VERSION,
    isUsedBy: (command) =>
      command.kind === "fill-slots" && command.items.some((item) => item.keepsFallback),
  },
  {
    version: READ_ONLY_CLIENT_COMMAND_VERSION,
    isUsedBy: (command) => command.kind === "add-client" && command.client.readOnly === true,
  },
];

/** The minimum cluster version that a command needs: the highest of its kind, fields and steps. */
export function requiredCommandVersion(command: Command): number {
  let version = LATER_KINDS[command.kind] ?? COMMAND_VERSION_FIRST;
  for (const field of LATER_FIELDS) {
    if (field.isUsedBy(command)) version = Math.max(version, field.version);
  }
  if (command.kind === "set-trust") return Math.max(version, getSettingsCommandVersion(command));
  if (command.kind !== "write-stack") return version;
  return Math.max(version, ...command.steps.map(requiredCommandVersion));
}

/** The command version that added `diskFull` to a node's description. */
export const DISK_FULL_COMMAND_VERSION = 3;

/** The command version that added `failedTask` to the status of an update. */
const FAILED_TASK_COMMAND_VERSION = 6;

/** The command version that added `diskLow` and `faults` to a node's description. */
export const MACHINE_FAULTS_COMMAND_VERSION = 6;

/** The command version that added a health check's output to a task's status. */
const HEALTH_OUTPUT_COMMAND_VERSION = 6;

/** The command version that added the codes of a task's error and warning, and `outOfMemory`. */
export const MESSAGE_CODES_COMMAND_VERSION = 8;

function stripStatus(reported: TaskStatus, version: number): TaskStatus {
  const { errorCode: _error, outOfMemory: _outOfMemory, ...rest } = reported;
  const { warningCode: _warning, warningPorts: _ports, ...known } = rest;
  if (version >= HEALTH_OUTPUT_COMMAND_VERSION) return known;
  const { output: _output, ...status } = known;
  return status;
}

/**
 * Strips what older versions do not know about a node or a task. Rejecting it would lose the whole
 * change.
 */
export function stripNewerFields(command: Command, version: number): Command {
  if (command.kind === "report-tasks" && version < MESSAGE_CODES_COMMAND_VERSION) {
    const items = command.items.map(({ taskId, status }) => ({
      taskId,
      status: stripStatus(status, version),
    }));
    return { ...command, items };
  }
  if (command.kind === "explain-tasks" && version < MESSAGE_CODES_COMMAND_VERSION) {
    return { ...command, items: command.items.map(({ taskId, error }) => ({ taskId, error })) };
  }
  if (command.kind === "set-update-status" && version < FAILED_TASK_COMMAND_VERSION) {
    const { failedTask: _failedTask, ...status } = command.status;
    return { ...command, status };
  }
  if (command.kind === "set-node-state" && version < FALLBACK_COMMAND_VERSION) {
    const { cause: _cause, ...known } = command;
    return known;
  }
  if (command.kind !== "join-node" && command.kind !== "describe-node") return command;
  if (version >= MACHINE_FAULTS_COMMAND_VERSION) return command;
  const { diskLow: _diskLow, faults: _faults, ...known } = command.description;
  if (version >= DISK_FULL_COMMAND_VERSION) return { ...command, description: known };
  const { diskFull: _diskFull, ...description } = known;
  return { ...command, description };
}

/**
 * The cluster version that a leader needs to propose a command. `apply` must not use this function:
 * an earlier release stores a singleton's label like any other label, and all replicas must behave
 * the same.
 */
export function versionToPropose(command: Command): number {
  const steps = command.kind === "write-stack" ? command.steps : [command];
  const hasSingleton = steps.some((step) => isServiceWrite(step) && isSingleton(step.spec.task));
  const hasBinds = listWrittenSpecs(command).some(({ labels }) => BIND_PLACEMENT_LABEL in labels);
  const hasHttpLabel = listWrittenSpecs(command).some(({ labels }) => findHttpLabel(labels));
  return Math.max(
    requiredCommandVersion(command),
    hasHttpLabel ? HTTP_LABELS_COMMAND_VERSION : COMMAND_VERSION_FIRST,
    hasBinds ? MOUNT_SOURCES_COMMAND_VERSION : COMMAND_VERSION_FIRST,
    hasSingleton ? SINGLETON_COMMAND_VERSION : COMMAND_VERSION_FIRST,
  );
}
