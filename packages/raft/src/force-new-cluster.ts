/**
 * Disaster recovery for when a majority of the managers is permanently lost: one survivor continues
 * alone. This is the only operation that gives up Raft's guarantees, so only an operator can start
 * it.
 *
 *   G1. The survivor keeps its whole log, whatever its commit index says. That index can lag behind
 *       acknowledged writes, and the survivor cannot tell which entries were acknowledged. So an
 *       unacknowledged write may take effect, as any write with an unknown outcome may.
 *   G2. All other members get tombstones. If such a member returns, the survivor and all members
 *       that join later refuse it, and it stops.
 *   G3. The new configuration is an entry of a new term, so no old leader can have written an entry
 *       with the same index and term.
 */
import { type LogIndex, type RaftId, term as toTerm } from "@skein/common/ids";
import { encode } from "@skein/common/wire/codec";
import { toLogIndex } from "./log.ts";
import {
  createConfigurationHistory,
  extendConfigurationHistory,
  getLatestConfiguration,
} from "./membership.ts";
import type { HardState, RaftConfiguration, RaftEntry, RecoveredRaftState } from "./protocol.ts";
import { listMembers } from "./quorum.ts";

export interface ForcedCluster {
  /** `hardState` and `entries` must be persisted before anything else. */
  readonly hardState: HardState;
  readonly entries: readonly RaftEntry[];
  /** The state that recovery would find after that write. */
  readonly recovered: RecoveredRaftState;
  readonly removed: readonly RaftId[];
  /** The addresses of the configuration that was replaced. */
  readonly addresses: RaftConfiguration["addresses"];
  readonly keptTo: LogIndex;
}

export function forceNewCluster(recovered: RecoveredRaftState, self: RaftId): ForcedCluster {
  const { snapshot, entries, hardState } = recovered;
  const previous = getLatestConfiguration(
    extendConfigurationHistory(createConfigurationHistory(snapshot), entries),
  );
  const others = listMembers(previous).filter((id) => id !== self);
  const keptTo = entries.at(-1)?.index ?? snapshot.index;
  const { [self]: own } = previous.addresses;
  const configuration: RaftConfiguration = {
    voters: [self],
    learners: [],
    addresses: own === undefined ? {} : { [self]: own },
    removed: [...(previous.removed ?? []), ...others],
  };
  const index = toLogIndex(keptTo + 1);
  const term = toTerm(hardState.term + 1);
  const entry: RaftEntry = { index, term, kind: "config", data: encode(configuration) };
  const next: HardState = { term, commit: index };
  return {
    hardState: next,
    entries: [entry],
    recovered: { hardState: next, snapshot, entries: [...entries, entry] },
    removed: others,
    addresses: previous.addresses,
    keptTo,
  };
}
