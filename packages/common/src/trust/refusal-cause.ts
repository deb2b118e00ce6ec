/** Decodes the cause of a refused dial, for the real network and the simulated one alike. */
import type { ClusterId, NodeId } from "../ids.ts";
import type { PeerIdentity, RefusalCause } from "../io/network.ts";

/** An acceptor refuses with one text, so its code is a prefix. Released managers read these. */
export const REFUSAL_CODES = {
  expelled: "[removed]",
  "disk-lost": "[disk-lost]",
  "too-old": "[too-old]",
} as const;

/** It has no code, so it stops nobody. The user chooses which side goes on. */
export const SPLIT_REFUSAL = "two sides of this cluster lead: see skein status";

export interface Refusal {
  readonly by: PeerIdentity | undefined;
  /** The listener has the dialler on its deny list. */
  readonly isRemoval: boolean;
  readonly reason: string;
}

export function decodeRefusalCode(reason: string): RefusalCause | undefined {
  const causes = ["expelled", "disk-lost", "too-old"] as const;
  return causes.find((cause) => reason.startsWith(REFUSAL_CODES[cause]));
}

/**
 * Any peer can claim a cause, so it counts only from a current manager. After `force-new-cluster`,
 * the old managers may have removed the survivor on their side.
 */
export function readRefusalCause(
  { by, isRemoval, reason }: Refusal,
  clusterId: ClusterId,
  isFormerManager: (node: NodeId) => boolean,
): RefusalCause | undefined {
  if (by?.role !== "manager" || by.clusterId !== clusterId) return undefined;
  if (isFormerManager(by.nodeId)) return undefined;
  return isRemoval ? "removed" : decodeRefusalCode(reason);
}
