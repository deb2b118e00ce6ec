/** What a report about a drain is made from. */
import type { ListedSet } from "@skein/common/api/volume-set-responses";
import type { VolumeSet } from "@skein/common/model/volume-set";
import type { StoreTime } from "@skein/common/time";
import type { RaftMemberInfo } from "../../replication/status.ts";
import type { ClusterView } from "../../store/view.ts";

export interface DrainContext {
  readonly view: ClusterView;
  readonly now: StoreTime;
  /** As the leader knows them. */
  readonly members: readonly RaftMemberInfo[];
  /** Adds how far the set's jobs are, which is not in the store. */
  describeSet(set: VolumeSet): ListedSet;
}
