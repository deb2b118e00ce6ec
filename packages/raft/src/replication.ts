/**
 * Log replication, the leader's half (thesis 3.5, 3.6.2, 10.2.1).
 *
 * The leader writes to its disk and to its peers in parallel, and counts itself only when its own
 * write is durable. Batching is adaptive. If no append is in flight to a peer, new entries are sent
 * at once. Otherwise they queue and go as one message when the response arrives, the batch is full,
 * or the flush time passes.
 *
 * Invariants:
 *   A1. An entry commits when a quorum holds it durably and it is from the leader's own term. Older
 *       entries commit with it (3.6.2, figure 3.7: a majority alone does not protect an entry from
 *       an older term).
 *   A2. An acknowledgement counts only within the term it names, and never lowers `match`.
 *   A3. A rejection at or below the peer's `match` is stale and changes nothing.
 *   A4. A proposal that cannot commit is rejected before it is appended: no quorum contact, too
 *       much uncommitted data, or a transfer in progress.
 */
import { assert } from "@skein/common/assert";
import type { RaftId } from "@skein/common/ids";
import { later } from "@skein/common/time";
import { hasQuorumContact } from "./check-quorum.ts";
import { RAFT_ENTRY_BYTES_MAX, RAFT_ENTRY_OVERHEAD_BYTES } from "./limits.ts";
import { entryBytes, toLogIndex } from "./log.ts";
import {
  acknowledgeAppend,
  becomeProbe,
  becomeReplicate,
  becomeSnapshot,
  isWindowFull,
  type PeerProgress,
  recordSentAppend,
} from "./progress.ts";
import type { RaftEntry, RaftMessageOf, RaftRejectReason } from "./protocol.ts";
import { computeQuorumValue } from "./quorum.ts";
import type { LeaderRole, RaftState } from "./state.ts";
import { advanceCommitTo, effectiveConfig, rejectRequest, sendMessage } from "./state.ts";

export function proposeCommand(state: RaftState, token: number, data: Uint8Array): void {
  const { role } = state;
  if (role.kind !== "leader") return rejectRequest(state, token, "not-leader");
  const error = checkProposal(state, role, data.length);
  if (error !== undefined) return rejectRequest(state, token, error); // A4
  const entry = appendLeaderEntry(state, role, { kind: "command", data });
  state.outbox.push({ kind: "appended", token, index: entry.index, term: entry.term });
}

/** Appends an entry of this leader's term. The same step persists it and starts replication. */
export function appendLeaderEntry(
  state: RaftState,
  leader: LeaderRole,
  content: Pick<RaftEntry, "kind" | "data">,
): RaftEntry {
  const entry: RaftEntry = { index: toLogIndex(state.log.last + 1), term: state.term, ...content };
  assert(entry.data.length <= RAFT_ENTRY_BYTES_MAX, () => `entry of ${entry.data.length} bytes`);
  state.log.append([entry]);
  leader.uncommittedBytes += entryBytes(entry);
  return entry;
}

/** Advances the commit index (A1). Level-triggered: called after every step. */
export function maybeCommit(state: RaftState, leader: LeaderRole): void {
  const floor = computeQuorumValue(effectiveConfig(state), (id) =>
    id === state.id ? state.log.durable : (leader.peers.get(id)?.match ?? 0),
  );
  if (floor <= state.commit) return;
  const index = toLogIndex(floor);
  if (state.log.termAt(index) !== state.term) return;
  for (const entry of state.log.slice(toLogIndex(state.commit + 1), index)) {
    leader.uncommittedBytes -= entryBytes(entry);
  }
  advanceCommitTo(state, index);
}

/** Sends each peer the appends that are due. Sets `flushAt` if entries wait to be batched. */
export function replicateToPeers(state: RaftState, leader: LeaderRole): void {
  const due = leader.flushAt !== undefined && state.now >= leader.flushAt;
  if (due) leader.flushAt = undefined;
  let waiting = false;
  for (const [id, peer] of leader.peers) {
    while (maySend(state, peer, due) && sendAppend(state, id, peer));
    if (
      peer.state === "replicate" &&
      hasUnsentEntries(state, peer) &&
      !isWindowFull(peer, state.limits)
    ) {
      waiting = true;
    }
  }
  if (!waiting) leader.flushAt = undefined;
  else leader.flushAt ??= later(state.now, state.limits.flushMs);
}

export function receiveAppendResponse(
  state: RaftState,
  response: { readonly peer: PeerProgress; readonly message: RaftMessageOf<"append-response"> },
): void {
  const { peer, message } = response;
  if (message.accepted) receiveAccepted(state, peer, message);
  else receiveRejected(state, peer, message);
}

/** Sends an empty append after the last entry sent. Its response shows if an append was lost. */
export function sendEmptyAppend(state: RaftState, to: RaftId, peer: PeerProgress): void {
  const prevIndex = toLogIndex(peer.next - 1);
  const prevTerm = state.log.termAt(prevIndex);
  if (prevTerm === undefined) {
    // The last entry sent has been compacted. Probe again, which will lead to a snapshot.
    becomeProbe(peer, prevIndex);
    return;
  }
  const commit = prevIndex < state.commit ? prevIndex : state.commit;
  sendMessage(state, to, {
    message: { kind: "append", term: state.term, prevIndex, prevTerm, commit, entries: [] },
    timing: "now",
  });
}

function checkProposal(
  state: RaftState,
  leader: LeaderRole,
  bytes: number,
): RaftRejectReason | undefined {
  if (leader.transfer !== undefined) return "transferring";
  if (!hasQuorumContact(state, leader)) return "no-quorum";
  const { uncommittedBytesMax, uncommittedEntriesMax } = state.limits;
  const weight = bytes + RAFT_ENTRY_OVERHEAD_BYTES;
  if (leader.uncommittedBytes + weight > uncommittedBytesMax) return "overloaded";
  if (state.log.last - state.commit >= uncommittedEntriesMax) return "overloaded";
  return undefined;
}

function hasUnsentEntries(state: RaftState, peer: PeerProgress): boolean {
  return peer.next <= state.log.last;
}

function maySend(state: RaftState, peer: PeerProgress, flush: boolean): boolean {
  if (!hasUnsentEntries(state, peer)) return false;
  if (peer.state === "snapshot") return false;
  if (peer.state === "probe") return !peer.paused;
  if (isWindowFull(peer, state.limits)) return false;
  if (flush || peer.inflight.length === 0) return true;
  return state.log.last - peer.next + 1 >= state.limits.appendEntriesMax;
}

/** Sends one append starting at `next`. Returns false if the peer needs a snapshot instead. */
function sendAppend(state: RaftState, to: RaftId, peer: PeerProgress): boolean {
  const prevIndex = toLogIndex(peer.next - 1);
  const prevTerm = state.log.termAt(prevIndex);
  if (prevTerm === undefined) {
    becomeSnapshot(peer, state.snapshot.index);
    state.outbox.push({ kind: "send-snapshot", to, term: state.term });
    return false;
  }
  const { appendBytesMax, appendEntriesMax } = state.limits;
  const entries = state.log.batch(peer.next, state.log.last, {
    bytesMax: appendBytesMax,
    entriesMax: appendEntriesMax,
  });
  const last = toLogIndex(prevIndex + entries.length);
  const commit = last < state.commit ? last : state.commit;
  if (commit > peer.commitTold) peer.commitTold = commit;
  const bytes = entries.reduce((sum, entry) => sum + entryBytes(entry), 0);
  recordSentAppend(peer, { last, bytes, sentAt: state.now });
  sendMessage(state, to, {
    message: { kind: "append", term: state.term, prevIndex, prevTerm, commit, entries },
    timing: "now",
  });
  return true;
}

function receiveAccepted(
  state: RaftState,
  peer: PeerProgress,
  message: RaftMessageOf<"append-response">,
): void {
  if (message.index > state.log.last) {
    // No peer can match beyond our last entry, so this is not a response to any append.
    state.messagesIgnored += 1;
    return;
  }
  const known = message.index < peer.match;
  acknowledgeAppend(peer, message.index, state.now); // A2
  if (known) return;
  const reaches = peer.match >= state.log.base.index;
  if (peer.state === "probe" || (peer.state === "snapshot" && reaches)) becomeReplicate(peer);
}

function receiveRejected(
  state: RaftState,
  peer: PeerProgress,
  message: RaftMessageOf<"append-response">,
): void {
  if (peer.state === "snapshot" || message.index <= peer.match) return; // A3
  if (peer.state === "probe" && message.index !== peer.next - 1) return;
  // Combining the peer's hint with our terms skips whole terms (3.5, last paragraphs).
  const meeting = state.log.lastAtOrBelow(message.hintIndex, message.hintTerm);
  const next = Math.min(message.index, meeting + 1);
  becomeProbe(peer, toLogIndex(Math.max(next, 1)));
}
