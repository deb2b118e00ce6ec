/**
 * What a node can do, each with the first release that announces it. A node lists its capabilities
 * in the field `namespaces` of its description. It leaves out those that its machine lacks.
 */

export const CAPABILITIES = {
  /** It gives a task its own mounts, its own network as root, and runs images. */
  mounts: "0.1.0",
  network: "0.1.0",
  images: "0.1.0 build 2",
  /** It stops a task whose lease expires. */
  leases: "0.1.0 build 2",

  /** It applies a volume's options. An older worker would create a plain volume. */
  "volume-options": "0.2.0",
  /** It may mount file systems for volumes. */
  "volume-mounts": "0.2.0",

  /** It knows what `isExtendedMount` looks for, and checks a deployment's paths. */
  "extended-mounts": "0.9.0",
  /** It applies the labels of http-labels.ts. */
  "http-labels": "0.9.0",
  /** It applies the cluster's ingress settings. An older worker ignores them. */
  "ingress-settings": "0.9.0",
  /** It keeps tasks on their internal networks, on the loopback plane. */
  "internal-networks": "0.9.0",
  /** Its worker is started again if it ends, and its data plane serves meanwhile. */
  "live-restore": "0.9.0",
  /** `skein up` runs it. Such nodes share one machine and its files. */
  "local-files": "0.9.0",
  /** It may start its last assignments without a leader. */
  "local-restarts": "0.9.0",
  /** It serves ports at loopback addresses. */
  "loopback-ports": "0.9.0",
  /** It runs the jobs of volume-job.ts. */
  "volume-jobs": "0.9.0",
  /** It can take a snapshot of a volume that tasks write to. */
  "volume-snapshots": "0.9.0",

  /** It asks for a password only on the listed paths. An older worker asks on all. */
  "password-paths": "0.14.6",

  /** It keeps the anonymous volumes of ended tasks. */
  "anonymous-copies": "0.15.0",
  /** It prefetches bundles, and not only images. */
  prefetch: "0.15.0",
} as const;

export type Capability = keyof typeof CAPABILITIES;

export function hasCapability(
  node: { readonly description: { readonly namespaces?: readonly string[] } } | undefined,
  capability: Capability,
): boolean {
  return node?.description.namespaces?.includes(capability) === true;
}

/** For messages: "Skein 0.9.0 or later". */
export function formatCapabilityRelease(capability: Capability): string {
  return `Skein ${CAPABILITIES[capability]} or later`;
}
