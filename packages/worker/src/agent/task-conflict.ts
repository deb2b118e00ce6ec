/** What two tasks of one node cannot hold at the same time. */
import { compareIds, type TaskId } from "@skein/common/ids";
import type { Mount } from "@skein/common/model/mount";
import { taskName } from "@skein/common/model/task";
import { type Assignment, decodeAssignedPorts } from "@skein/common/wire/dispatch-messages";
import { expandTaskMounts } from "./run-spec.ts";
import type { AgentTask } from "./task.ts";

/** True if the tasks share a slot, an address, a host port or a writable volume. */
export function haveConflict(task: Assignment, other: Assignment): boolean {
  const held = getClaims(other);
  return getClaims(task).some((claim) => held.includes(claim));
}

/** The tasks that have not ended and conflict with `other`, in order of id. */
export function listConflicting(tasks: Iterable<AgentTask>, other: Assignment): readonly TaskId[] {
  return [...tasks]
    .flatMap((task) => (task.isTerminal() ? [] : (task.assignment() ?? [])))
    .filter((assignment) => haveConflict(assignment, other))
    .map(({ taskId }) => taskId)
    .toSorted(compareIds);
}

/** When a leader replaces all tasks of a node, each is compared with every other. */
const claimsByAssignment = new WeakMap<Assignment, readonly string[]>();

function getClaims(assignment: Assignment): readonly string[] {
  const claims = claimsByAssignment.get(assignment) ?? listClaims(assignment);
  claimsByAssignment.set(assignment, claims);
  return claims;
}

function listClaims(assignment: Assignment): readonly string[] {
  const { address, networks = [], spec, serviceId } = assignment;
  const hostPorts = decodeAssignedPorts(assignment).filter(({ mode }) => mode === "host");
  return [
    `replica ${taskName(assignment)}`,
    ...(address === undefined ? [] : [`address ${address}`]),
    ...networks.map((network) => `address ${network.address}`),
    ...hostPorts.map(({ protocol, publishedPort }) => `port ${publishedPort}/${protocol}`),
    // Its ports are not declared, but another task of the service would use the same.
    ...(spec.hostNetwork ? [`ports of ${serviceId}`] : []),
    ...listWritableVolumes(assignment).map((name) => `volume ${name}`),
  ];
}

export function listVolumeMounts(assignment: Assignment): readonly Mount[] {
  const expanded = expandTaskMounts(assignment);
  const mounts = (expanded.ok && expanded.value.spec.process.mounts) || [];
  return mounts.filter(({ kind, source }) => kind === "volume" && source !== "");
}

export function listWritableVolumes(assignment: Assignment): readonly string[] {
  return listVolumeMounts(assignment).flatMap(({ source, readOnly }) => (readOnly ? [] : source));
}
