/**
 * Compaction and snapshots (thesis 5.1-5.3). The machine sees only a snapshot's metadata. The shell
 * builds the content, transfers it over a separate connection, and reports a snapshot once it is
 * complete and durable.
 *
 * Invariants:
 *   N1. base <= snapshot index <= applied <= commit.
 *   N2. A snapshot at or below the commit index is never installed, because it could only roll the
 *       state back.
 *   N3. If this log has the snapshot's last entry, the log is kept and only the commit index moves.
 *   N4. While a snapshot is being sent to a peer, the entries after it are kept. Otherwise the peer
 *       would immediately need another snapshot.
 */
import { assert } from "@skein/common/assert";
import type { LogIndex, RaftId } from "@skein/common/ids";
import { acceptAppend } from "./append-entries.ts";
import { toLogIndex } from "./log.ts";
import { compactConfigurationHistory, createConfigurationHistory } from "./membership.ts";
import { becomeProbe, type PeerProgress } from "./progress.ts";
import type { SnapshotMeta } from "./protocol.ts";
import { advanceCommitTo, type LeaderRole, type RaftState } from "./state.ts";

/** Records a durable local snapshot up to `meta.index`, and drops entries before `keepFrom`. */
export function compactLog(state: RaftState, meta: SnapshotMeta, keepFrom: LogIndex): void {
  assert(meta.index <= state.applied, () => `snapshot ${meta.index} > applied ${state.applied}`);
  assert(keepFrom <= meta.index + 1, () => `keepFrom ${keepFrom} > snapshot ${meta.index} + 1`);
  const term = state.log.termAt(meta.index);
  assert(
    term === undefined || term === meta.term,
    () => `snapshot ${meta.index} of term ${meta.term}`,
  );
  if (meta.index > state.snapshot.index) {
    state.snapshot = meta;
    state.configurations = compactConfigurationHistory(state.configurations, meta);
  }
  state.log.compact(firstRetainedIndex(state, keepFrom));
}

/** Handles a complete snapshot from this term's leader (5.3). */
export function receiveSnapshot(state: RaftState, from: RaftId, meta: SnapshotMeta): void {
  const known = state.log.termAt(meta.index);
  if (meta.index <= state.commit) {
    assert(
      known === undefined || known === meta.term,
      () => `committed entry ${meta.index} has term ${known}, the snapshot says ${meta.term}`,
    );
    acceptAppend(state, from, state.commit); // N2
    return;
  }
  if (known === meta.term)
    advanceCommitTo(state, meta.index); // N3
  else install(state, meta);
  acceptAppend(state, from, meta.index);
}

/**
 * Probes `peer` after a snapshot transfer has ended. After a failed transfer, the probe waits for
 * the peer's next heartbeat response.
 */
export function onSnapshotSent(peer: PeerProgress, delivered: boolean): void {
  if (peer.state !== "snapshot") return;
  const behind = delivered && peer.snapshotIndex !== undefined ? peer.snapshotIndex : peer.match;
  becomeProbe(peer, toLogIndex(behind + 1));
  peer.paused = !delivered;
}

function install(state: RaftState, meta: SnapshotMeta): void {
  state.log.restart(meta, state.commit);
  state.snapshot = meta;
  state.configurations = createConfigurationHistory(meta);
  advanceCommitTo(state, meta.index);
  state.applied = meta.index;
  state.installed = meta;
}

function firstRetainedIndex(state: RaftState, keepFrom: LogIndex): LogIndex {
  if (state.role.kind !== "leader") return keepFrom;
  return lowestWanted(state.role, keepFrom); // N4
}

function lowestWanted(leader: LeaderRole, keepFrom: LogIndex): LogIndex {
  let from = keepFrom;
  for (const peer of leader.peers.values()) {
    if (peer.snapshotIndex !== undefined && peer.snapshotIndex < from) {
      from = toLogIndex(peer.snapshotIndex + 1);
    }
  }
  return from;
}
