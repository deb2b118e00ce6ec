/**
 * What a node can do. A node lists its capabilities in the field `namespaces` of its description.
 * It leaves out those that its machine lacks.
 */

export type Capability =
  /** It gives a task its own mounts, its own network as root, and runs images. */
  | "mounts"
  | "network"
  | "images"
  /** It stops a task whose lease expires. */
  | "leases"
  /** It may mount file systems for volumes. */
  | "volume-mounts"
  /** It keeps tasks on their internal networks, on the loopback plane. */
  | "internal-networks"
  /** It keeps all containers from reaching outside, in a rehearsal. */
  | "confinement"
  /** Its worker is started again if it ends, and its data plane serves meanwhile. */
  | "live-restore"
  /** `skein up` runs it. Such nodes share one machine and its files. */
  | "local-files"
  /** It may start its last assignments without a leader. */
  | "local-restarts"
  /** It runs the jobs of volume-job.ts. */
  | "volume-jobs"
  /** It can take a snapshot of a volume that tasks write to. */
  | "volume-snapshots"
  /** It keeps the anonymous volumes of ended tasks. */
  | "anonymous-copies";

/** Every node has these, and only managers of 0.17.0 read them. */
export const COMMON_CAPABILITIES: readonly string[] = [
  "project-mounts",
  "allow-lists",
  "secret-env",
];

export function hasCapability(
  node: { readonly description: { readonly namespaces?: readonly string[] } } | undefined,
  capability: Capability,
): boolean {
  return node?.description.namespaces?.includes(capability) === true;
}
