/** The Raft members that may be on another side of a forced new cluster (split-brain.ts). */
import type { ForcedCluster } from "@skein/raft/force-new-cluster";

export interface Suspect {
  readonly id: string;
  readonly nodeId: string;
  readonly address: string;
}

export function listDroppedMembers({ removed, addresses }: ForcedCluster): readonly Suspect[] {
  return removed.flatMap((id) => (addresses[id] ? { id, ...addresses[id] } : []));
}
