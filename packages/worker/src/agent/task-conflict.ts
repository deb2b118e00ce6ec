/** What two tasks of one node cannot hold at the same time. */
import type { Mount } from "@skein/common/model/mount";
import { taskName } from "@skein/common/model/task";
import { type Assignment, decodeAssignedPorts } from "@skein/common/wire/dispatch-messages";
import { expandTaskMounts } from "./run-spec.ts";

/** True if the tasks share a slot, an address, a host port or a writable volume. */
export function haveConflict(task: Assignment, other: Assignment): boolean {
  const held = new Set(listClaims(other));
  return listClaims(task).some((claim) => held.has(claim));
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
