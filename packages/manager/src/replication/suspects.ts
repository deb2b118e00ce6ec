/** The Raft members that may be on another side of a forced new cluster (split-brain.ts). */
import { type Decoded, shortText } from "@skein/common/schema";
import type { ForcedCluster } from "@skein/raft/force-new-cluster";
import * as v from "valibot";

export const suspectSchema = v.object({ id: shortText, nodeId: shortText, address: shortText });
export type Suspect = Decoded<typeof suspectSchema>;

export function listDroppedMembers({ removed, addresses }: ForcedCluster): readonly Suspect[] {
  return removed.flatMap((id) => (addresses[id] ? { id, ...addresses[id] } : []));
}
