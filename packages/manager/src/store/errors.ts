/**
 * The errors of commands. Each cause has a constructor, which uses Docker's text where Docker has
 * one. The texts of handlers are stored in cached responses, so they are frozen: changing one
 * changes the result of a replay. To improve such a text, add a row to display-text.ts.
 */
import type { PortSpec, Service } from "@skein/common/model/service";
import { fail } from "@skein/common/result";
import type { CommandError } from "./command.ts";
import { toDisplayText } from "./display-text.ts";
import {
  COMMAND_ERROR_STATUS,
  type CommandErrorCode,
  type CommandErrorStatus,
} from "./error-codes.ts";

/** Status and message of an error on the Engine API, with Docker's prefix where Docker has it. */
export function toCommandErrorResponse(error: CommandError): { status: number; message: string } {
  const { status, grpc }: CommandErrorStatus = COMMAND_ERROR_STATUS[error.code];
  const prefix = grpc === undefined ? "" : `rpc error: code = ${grpc} desc = `;
  return { status, message: `${prefix}${toDisplayText(error.message)}` };
}

export function rejectCommand(code: CommandErrorCode, message: string) {
  return fail<CommandError>({ code, message });
}

export function objectNotFound(
  kind: "node" | "client" | "service" | "config" | "network" | "stack" | "secret",
  id: string,
) {
  return rejectCommand(`${kind}-not-found`, `${kind} ${id} not found`);
}

export function objectNameTaken(kind: "client" | "config" | "stack" | "secret", name: string) {
  return rejectCommand(`${kind}-name-taken`, `${kind} ${name} already exists`);
}

export function objectInUse(kind: "config" | "secret", name: string, users: readonly Service[]) {
  const noun = users.length === 1 ? "service" : "services";
  const names = users.map(({ spec }) => spec.name).join(", ");
  return rejectCommand(
    `${kind}-in-use`,
    `${kind} '${name}' is in use by the following ${noun}: ${names}`,
  );
}

export function clusterExistsError() {
  return rejectCommand(
    "cluster-exists",
    "This node is already part of a swarm. " +
      'Use "docker swarm leave" to leave this swarm and join another one.',
  );
}

export function noClusterError() {
  return rejectCommand(
    "no-cluster",
    'This node is not a swarm manager. Use "docker swarm init" or "docker swarm join" ' +
      "to connect this node to swarm and try again.",
  );
}

export function nodeNotDown(id: string) {
  return rejectCommand("node-not-down", `node ${id} is not down and can't be removed`);
}

export function nodeIsManager(id: string) {
  return rejectCommand(
    "node-is-manager",
    `node ${id} is a cluster manager and is a member of the raft cluster. ` +
      "It must be demoted to worker before removal",
  );
}

export function nodeRemoved(id: string) {
  return rejectCommand(
    "node-removed",
    `node ${id} was removed from the cluster: join with a new identity`,
  );
}

export function nodeNotManager(id: string) {
  return rejectCommand(
    "node-not-manager",
    `node ${id} is a worker: promote it before a manager process of it may take part`,
  );
}

export function lastManagerError() {
  return rejectCommand("last-manager", "attempting to demote the last manager of the swarm");
}

export function raftIdTaken(raftId: string, holder: string) {
  return rejectCommand("raft-id-taken", `Raft member ${raftId} is node ${holder}`);
}

export function clientsExhausted(count: number) {
  return rejectCommand("clients-exhausted", `there are ${count} clients already: revoke one`);
}

export function serviceNameTaken(name: string) {
  return rejectCommand(
    "service-name-taken",
    `name conflicts with an existing object: service ${name} already exists`,
  );
}

export function noPreviousSpec(id: string) {
  return rejectCommand("service-no-previous-spec", `service ${id} does not have a previous spec`);
}

export function specVersionNotFound(id: string, specIndex: number) {
  return rejectCommand("service-no-previous-spec", `service ${id} has no former spec ${specIndex}`);
}

/** `mode`: how the other service holds the port. */
export function portTaken(port: number, holder: Service, mode: PortSpec["mode"]) {
  const how = mode === "ingress" ? "an ingress port" : "a host-published port";
  return rejectCommand(
    "port-taken",
    `port '${port}' is already in use by service '${holder.spec.name}' (${holder.id}) as ${how}`,
  );
}

/** Two services have the same request rule on a shared port. */
export function routingRuleTaken(port: number, holder: Service, rule: string) {
  const whose = `service '${holder.spec.name}' (${holder.id})`;
  return rejectCommand(
    "port-taken",
    `port '${port}': requests to ${rule} are answered by ${whose} already`,
  );
}

export function duplicatePortError() {
  return rejectCommand("port-taken", "EndpointSpec: duplicate published ports provided");
}

export function portsExhausted(range: string, protocol: string) {
  return rejectCommand(
    "ports-exhausted",
    `no free ${protocol} port in ${range}: publish a port of your choice, or remove a service`,
  );
}

export function configImmutable() {
  return rejectCommand("config-immutable", "only updates to Labels are allowed");
}

export function networkNameTaken(name: string) {
  return rejectCommand("network-name-taken", `network with name ${name} already exists`);
}

export function networkInUse(id: string, user: Service) {
  return rejectCommand("network-in-use", `network ${id} is in use by service ${user.spec.name}`);
}

export function networkHasContainer(id: string, container: string, node: string) {
  const message = `network ${id} is in use by container ${container} on node ${node}`;
  return rejectCommand("network-in-use", message);
}

export function describeNotAttachable(name: string): string {
  return `rpc error: code = PermissionDenied desc = network ${name} not manually attachable`;
}

/** `reason` completes "Cannot create network NAME: …". */
export function invalidNetworkError(name: string, reason: string) {
  return rejectCommand("network-refused", `Cannot create network ${name}: ${reason}`);
}

export function networksExhausted(max: number) {
  return rejectCommand("networks-exhausted", `there are ${max} networks already: remove one first`);
}

export function addressesExhausted(reason: string) {
  return rejectCommand("addresses-exhausted", reason);
}

export function invalidStackStepError(kind: string) {
  return rejectCommand("stack-step-refused", `${kind} is no part of a stack`);
}

export function storeKeyReplaced() {
  return rejectCommand("store-key-replaced", "the store key was replaced meanwhile: try again");
}

export function secretImmutable() {
  return rejectCommand("secret-immutable", "only updates to Labels and the value are allowed");
}

export function bundleNotFound(name: string) {
  return rejectCommand("bundle-not-found", `bundle ${name} not found`);
}

/** The bundle version with this digest is no longer kept. */
export function bundleVersionNotFound(name: string, digest: string) {
  return rejectCommand(
    "bundle-not-found",
    `bundle ${name} has no version ${digest} any more: give bundle:${name} again`,
  );
}

export function bundleInUse(name: string, users: readonly string[]) {
  return rejectCommand(
    "bundle-in-use",
    `Cannot remove bundle ${name}: it is used by ${users.join(", ")}`,
  );
}

/** Rejects a bundle that exceeds a cluster limit. `reason` says which limit. */
export function bundlesFull(name: string, reason: string) {
  return rejectCommand(
    "bundles-full",
    `Cannot push bundle ${name}: ${reason}: skein bundle rm takes away what nobody uses`,
  );
}

export function versionConflict() {
  return rejectCommand("version-conflict", "update out of sequence");
}

export function renameNotSupported() {
  return rejectCommand("spec-immutable", "renaming services is not supported");
}

export function modeChangeNotAllowed() {
  return rejectCommand("spec-immutable", "service mode change is not allowed");
}

export function unsupportedCommandVersion(version: number, supported: number) {
  return rejectCommand(
    "newer-version",
    `command version ${version} is not supported: this cluster supports versions 1 to ` +
      `${supported}; upgrade all managers first`,
  );
}

/** `action` follows "Cannot". */
export function managerTooOld(action: string) {
  const reason = "a manager runs an earlier release\nRun: skein upgrade";
  return rejectCommand("newer-version", `Cannot ${action}: ${reason}`);
}

export function invalidCommand(kind: string, reason: string) {
  const problem = reason.replace(/^command\./, "").slice(0, 300);
  return rejectCommand("invalid-command", `Cannot store ${kind}: ${problem}; correct this value`);
}

export function changeTooLarge(bytes: number, bytesMax: number) {
  return rejectCommand(
    "change-too-large",
    `this change is ${bytes} bytes, but the limit is ${bytesMax}; split it into smaller changes`,
  );
}

export function idempotencyKeyReused(id: string, subject: string) {
  return rejectCommand("request-reused", `Idempotency-Key ${id} was already used for "${subject}"`);
}

/** The message omits the exception, because it must be identical on every replica. */
export function internalApplyError(what: string, index: number) {
  return rejectCommand("bug", `internal error while applying ${what} at log index ${index}`);
}
