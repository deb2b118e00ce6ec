/**
 * Heartbeats (thesis 3.4), numbered in rounds so that their responses can confirm reads (6.4).
 *
 * Invariants:
 *   H1. A heartbeat's commit index never exceeds the peer's `match`, so the peer can adopt it
 *       unchecked. The response says nothing about the peer's log and never advances `match`.
 *   H2. Every broadcast has a new round number, so a response to round k was sent after round k
 *       began.
 *   H3. An idle leader sends heartbeats less often, but still within the shortest vote lease. A
 *       write, a late timer or an unanswered round brings back the usual interval.
 *   H4. Without peers there is no lease to keep. A new peer brings back the usual interval.
 */
import type { LogIndex, RaftId } from "@skein/common/ids";
import { later, untilTickMs } from "@skein/common/time";
import { postponeQuorumCheck } from "./check-quorum.ts";
import type { PeerProgress } from "./progress.ts";
import { becomeReplicate, isWindowFull, releaseOldestInflight } from "./progress.ts";
import type { RaftMessageOf } from "./protocol.ts";
import { sendEmptyAppend } from "./replication.ts";
import { advanceCommitTo, type LeaderRole, type RaftState, sendMessage } from "./state.ts";

/** A leader is idle after this many rounds of heartbeats without a write, a delay or a loss. */
export const RAFT_IDLE_AFTER_ROUNDS = 30;
/**
 * An idle leader's heartbeat interval, as a share of the usual one. It stays below two intervals,
 * the shortest vote lease.
 */
const RAFT_IDLE_HEARTBEAT_PERCENT = 175;

/** Starts a new round and sends its heartbeat to every peer. */
export function broadcastHeartbeat(state: RaftState, leader: LeaderRole): void {
  const rounds = wasQuiet(state, leader) ? leader.quiet.rounds + 1 : 0;
  leader.quiet = { rounds, last: state.log.last };
  leader.round += 1; // H2
  leader.heartbeatAt = later(state.now, chooseIntervalMs(state, leader));
  postponeQuorumCheck(state, leader);
  for (const [id, peer] of leader.peers) sendHeartbeat(state, leader, { id, peer });
}

/**
 * Sends a new commit index to peers that have not received it in an append. Reuses the last round.
 */
export function notifyCommit(state: RaftState, leader: LeaderRole): void {
  let waiting = false;
  const due = leader.noticeAt !== undefined && state.now >= leader.noticeAt;
  for (const [id, peer] of leader.peers) {
    if (commitForPeer(state, peer) <= peer.commitTold) continue;
    if (due) sendHeartbeat(state, leader, { id, peer });
    else waiting = true;
  }
  if (!waiting) leader.noticeAt = undefined;
  else leader.noticeAt ??= later(state.now, state.limits.commitNoticeMs);
}

export function receiveHeartbeat(
  state: RaftState,
  from: RaftId,
  message: RaftMessageOf<"heartbeat">,
): void {
  const commit = message.commit < state.log.last ? message.commit : state.log.last;
  if (commit > state.commit) advanceCommitTo(state, commit);
  const { term, round } = message;
  sendMessage(state, from, { message: { kind: "heartbeat-response", term, round }, timing: "now" });
}

export function receiveHeartbeatResponse(
  state: RaftState,
  leader: LeaderRole,
  response: { readonly from: RaftId; readonly peer: PeerProgress; readonly round: number },
): void {
  const { from, peer, round } = response;
  if (round > peer.round && round <= leader.round) peer.round = round;
  if (peer.state !== "replicate") {
    // The peer is alive, but the message that the pause waits for may be lost. Probe again.
    peer.paused = false;
    if (peer.state === "probe" && peer.match === state.log.last) becomeReplicate(peer);
    return;
  }
  const oldest = peer.inflight[0];
  if (oldest === undefined || later(oldest.sentAt, state.limits.heartbeatMs) > state.now) return;
  // An append has had no response for a heartbeat interval, so it is slow or lost. The response to
  // an empty append at the end of the stream shows which.
  if (isWindowFull(peer, state.limits)) releaseOldestInflight(peer);
  sendEmptyAppend(state, from, peer);
}

function chooseIntervalMs({ now, limits }: RaftState, leader: LeaderRole): number {
  if (leader.quiet.rounds < RAFT_IDLE_AFTER_ROUNDS) return limits.heartbeatMs;
  if (leader.peers.size === 0) return untilTickMs(now, limits.electionTimeoutMsMax); // H4
  return Math.floor((limits.heartbeatMs * RAFT_IDLE_HEARTBEAT_PERCENT) / 100); // H3
}

/** Whether the round that ends now had no write, no late timer and a response from every peer. */
function wasQuiet(state: RaftState, leader: LeaderRole): boolean {
  if (state.log.last !== leader.quiet.last) return false;
  if (state.now - leader.heartbeatAt > state.limits.heartbeatMs / 2) return false;
  for (const peer of leader.peers.values()) {
    if (peer.round < leader.round || peer.match < state.log.last) return false;
  }
  return true;
}

function sendHeartbeat(
  state: RaftState,
  leader: LeaderRole,
  to: { readonly id: RaftId; readonly peer: PeerProgress },
): void {
  const commit = commitForPeer(state, to.peer); // H1
  if (commit > to.peer.commitTold) to.peer.commitTold = commit;
  sendMessage(state, to.id, {
    message: { kind: "heartbeat", term: state.term, commit, round: leader.round },
    timing: "now",
  });
}

function commitForPeer(state: RaftState, peer: PeerProgress): LogIndex {
  return state.commit < peer.match ? state.commit : peer.match;
}
