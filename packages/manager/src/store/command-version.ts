/**
 * Command versions. The behaviour of `apply` for a released version is frozen. A cluster uses a
 * newer version only when all its managers support it (docs/internals/store.md).
 */

import { isSingleton } from "@skein/common/model/singleton";
import type { Command, CommandOf } from "./command.ts";

/** The highest command version that this binary supports. */
export const COMMAND_VERSION = 7;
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
};

/** The command version that added IPv6 networks. Older managers would ignore the new fields. */
const IPV6_VERSION = 2;

/** The command version that added singleton services. An older leader would start a second task. */
const SINGLETON_VERSION = 3;

/**
 * The command version that added virtual addresses on `ingress`, and a network's address range and
 * reserved addresses. Older managers would allocate other addresses.
 */
export const ADDRESSES_COMMAND_VERSION = 4;

/** The command version that added `slave` to a bind mount. Older managers would drop the field. */
const SLAVE_MOUNT_VERSION = 4;

/** The command version that added `forceUpdateHigh`. Older managers would drop the field. */
const FORCE_UPDATE_VERSION = 5;

/** The command version that added the heartbeat period. Older managers would drop the field. */
export const HEARTBEAT_COMMAND_VERSION = 5;

/** The command version from which a new service gets `dockerDefaults`. */
export const DOCKER_DEFAULTS_COMMAND_VERSION = 6;

/** The command version that added `publishAddresses`. Older managers would drop the field. */
const PUBLISH_ADDRESSES_VERSION = 6;

/** The command version that added `subnetBits` and `snapshots`. Older managers would drop them. */
const TUNING_VERSION = 6;

/** The settings of `set-trust` that later versions added. */
export type NewerSettings = Pick<
  CommandOf<"set-trust">,
  "heartbeatMs" | "publishAddresses" | "subnetBits" | "snapshots"
>;

/** The minimum cluster version for a change of these settings. */
export function getSettingsCommandVersion(settings: NewerSettings): number {
  if ((settings.subnetBits ?? settings.snapshots) !== undefined) return TUNING_VERSION;
  if (settings.publishAddresses !== undefined) return PUBLISH_ADDRESSES_VERSION;
  return settings.heartbeatMs === undefined ? COMMAND_VERSION_FIRST : HEARTBEAT_COMMAND_VERSION;
}

/** The command version that added a service's `domain`. Older managers would drop the field. */
export const DOMAIN_COMMAND_VERSION = 6;

/** The command version that added `hostNetwork`. Older managers would drop the field. */
export const HOST_NETWORK_COMMAND_VERSION = 6;

/** The command version that added `unconfined` to privileges. Older managers would drop it. */
export const UNCONFINED_COMMAND_VERSION = 6;

/** The command version that added a volume's `options` and a network's `mtu`. */
const DRIVER_OPTIONS_VERSION = 6;

/** The command version that added a client's `readOnly`. Older managers would drop the field. */
const READ_ONLY_CLIENT_VERSION = 6;

function hasDriverOptions(command: Command): boolean {
  if (command.kind === "create-network") return command.spec.mtu !== undefined;
  if (command.kind !== "create-service" && command.kind !== "update-service") return false;
  return command.spec.task.process.mounts?.some(({ options }) => options !== undefined) === true;
}

/** The minimum cluster version that a command needs. */
export function requiredCommandVersion(command: Command): number {
  if (hasDriverOptions(command)) return DRIVER_OPTIONS_VERSION;
  if (command.kind === "fill-slots" && command.items.some((item) => item.keepsFallback)) {
    return FALLBACK_COMMAND_VERSION;
  }
  if (command.kind === "add-client" && command.client.readOnly) return READ_ONLY_CLIENT_VERSION;
  if (command.kind === "set-trust") return getSettingsCommandVersion(command);
  const isService = command.kind === "create-service" || command.kind === "update-service";
  if (isService && command.run !== undefined) return HELD_CHANGES_COMMAND_VERSION;
  if (isService && command.spec.domain !== undefined) return DOMAIN_COMMAND_VERSION;
  if (isService && command.spec.task.hostNetwork === true) return HOST_NETWORK_COMMAND_VERSION;
  if (isService && command.spec.task.process.rights?.unconfined) return UNCONFINED_COMMAND_VERSION;
  if (isService && command.spec.task.forceUpdateHigh !== undefined) return FORCE_UPDATE_VERSION;
  if (isService && command.spec.task.process.mounts?.some(({ slave }) => slave === true)) {
    return SLAVE_MOUNT_VERSION;
  }
  if (isService && command.spec.task.platforms !== undefined) return IMAGES_COMMAND_VERSION;
  if (command.kind === "create-network" && (command.spec.range ?? command.spec.reserved)) {
    return ADDRESSES_COMMAND_VERSION;
  }
  const isLater = command.kind === "create-network" && command.spec.ipv6 === true;
  const own = isLater ? IPV6_VERSION : (LATER_KINDS[command.kind] ?? COMMAND_VERSION_FIRST);
  return command.kind === "write-stack"
    ? Math.max(own, ...command.steps.map(requiredCommandVersion))
    : own;
}

/** The command version that added `diskFull` to a node's description. */
export const DISK_FULL_COMMAND_VERSION = 3;

/** The command version that added `failedTask` to the status of an update. */
const FAILED_TASK_VERSION = 6;

/** The command version that added `diskLow` and `faults` to a node's description. */
export const MACHINE_FAULTS_COMMAND_VERSION = 6;

/** The command version that added a health check's output to a task's status. */
const HEALTH_OUTPUT_VERSION = 6;

/**
 * Strips what older versions do not know about a node or a task. Rejecting it would lose the whole
 * change.
 */
export function stripNewerFields(command: Command, version: number): Command {
  if (command.kind === "report-tasks" && version < HEALTH_OUTPUT_VERSION) {
    const items = command.items.map(({ taskId, status: { output: _output, ...status } }) => ({
      taskId,
      status,
    }));
    return { ...command, items };
  }
  if (command.kind === "set-update-status" && version < FAILED_TASK_VERSION) {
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
  const hasSingleton = steps.some(
    (step) =>
      (step.kind === "create-service" || step.kind === "update-service") &&
      isSingleton(step.spec.task),
  );
  return Math.max(
    requiredCommandVersion(command),
    hasSingleton ? SINGLETON_VERSION : COMMAND_VERSION_FIRST,
  );
}
