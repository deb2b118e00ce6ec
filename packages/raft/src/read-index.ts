/**
 * Linearizable reads without the log (thesis 6.4).
 *
 * A leader may serve a read at its commit index if a quorum still accepted it as leader after the
 * read arrived. Heartbeat rounds confirm this, never the read's own id. With ids, the response to a
 * retried request could confirm a read that began after the response was sent.
 *
 * Invariants:
 *   I1. A read is registered only after the leader has committed in its own term. Before that, its
 *       commit index may lag behind writes that the previous leader acknowledged.
 *   I2. A read waits until a quorum of the effective configuration responds to a round that began
 *       after the read was registered.
 *   I3. `read-ready` is emitted once the state machine has applied the read's index.
 *   I4. A follower asks its leader for the read index. A request covers only reads that arrived
 *       before the request was first sent.
 */
import type { LogIndex, RaftId } from "@skein/common/ids";
import { later } from "@skein/common/time";
import { hasQuorumContact } from "./check-quorum.ts";
import { broadcastHeartbeat } from "./heartbeat.ts";
import { toLogIndex } from "./log.ts";
import type { RaftEffect, RaftMessageOf } from "./protocol.ts";
import { computeQuorumValue } from "./quorum.ts";
import type { LeaderRead, LeaderRole, RaftState } from "./state.ts";
import { effectiveConfig, rejectRequest, sendMessage } from "./state.ts";

export function requestRead(state: RaftState, token: number): void {
  const { role, reads } = state;
  if (countWaitingReads(state) >= state.limits.readsMax)
    return rejectRequest(state, token, "overloaded");
  if (role.kind === "leader") {
    if (!hasQuorumContact(state, role)) return rejectRequest(state, token, "no-quorum");
    role.reads.push({ source: { kind: "local", token }, registered: undefined });
  } else if (state.leader === undefined) {
    rejectRequest(state, token, "not-leader");
  } else {
    reads.queued.push(token);
  }
}

/** Handles a follower's request (I4). A duplicate of a waiting request gets no second response. */
export function receiveReadIndex(
  state: RaftState,
  from: RaftId,
  message: RaftMessageOf<"read-index">,
): void {
  const { role } = state;
  if (role.kind !== "leader" || !hasQuorumContact(state, role)) {
    respond(state, { from, id: message.id }, undefined);
    return;
  }
  const source = { kind: "remote", from, id: message.id } as const;
  if (role.reads.some((waiting) => sameSource(waiting.source, source))) return;
  if (countWaitingReads(state) >= state.limits.readsMax) respond(state, source, undefined);
  else role.reads.push({ source, registered: undefined });
}

export function receiveReadIndexResponse(
  state: RaftState,
  message: RaftMessageOf<"read-index-response">,
): void {
  const { asked: inflight, confirmed } = state.reads;
  if (inflight === undefined || inflight.id !== message.id) return;
  state.reads.asked = undefined;
  for (const token of inflight.tokens) {
    if (message.index === undefined) rejectRequest(state, token, "no-quorum");
    else confirmed.push({ token, index: message.index });
  }
}

/** Runs on the leader after every step: registers reads, starts a round, completes reads. */
export function advanceReads(state: RaftState, leader: LeaderRole): void {
  if (leader.reads.length === 0) return;
  if (state.commit >= leader.noopIndex) {
    for (const waiting of leader.reads) {
      waiting.registered ??= { index: state.commit, round: leader.round + 1 }; // I1, I2
    }
  }
  const wanted = leader.reads.some((waiting) => (waiting.registered?.round ?? 0) > leader.round);
  // Only one round runs at a time. Reads that arrive meanwhile share the next round.
  if (wanted && confirmedRound(state, leader) >= leader.round) broadcastHeartbeat(state, leader);
  completeReads(state, leader);
}

/** Runs on a follower after every step: sends or retries one read-index request at a time. */
export function forwardReads(state: RaftState): void {
  const { reads, leader } = state;
  if (leader === undefined) return;
  if (reads.asked === undefined && reads.queued.length > 0) {
    reads.asked = { id: reads.nextId, tokens: reads.queued, retryAt: state.now };
    reads.nextId += 1;
    reads.queued = [];
  }
  const { asked: inflight } = reads;
  if (inflight === undefined || state.now < inflight.retryAt) return;
  inflight.retryAt = later(state.now, state.limits.heartbeatMs);
  const message = { kind: "read-index", term: state.term, id: inflight.id } as const;
  sendMessage(state, leader, { message, timing: "now" });
}

/** Confirmed reads whose index the state machine has reached (I3). */
export function takeReadyReads(state: RaftState): readonly RaftEffect[] {
  const { confirmed } = state.reads;
  if (confirmed.length === 0) return [];
  const ready = confirmed.filter((waiting) => waiting.index <= state.applied);
  state.reads.confirmed = confirmed.filter((waiting) => waiting.index > state.applied);
  return ready.map(({ token, index }) => ({ kind: "read-ready", token, index }));
}

/** Rejects the reads that waited for the previous leader, which will not respond to them. */
export function abandonForwardedReads(state: RaftState): void {
  const { reads } = state;
  const tokens = [...(reads.asked?.tokens ?? []), ...reads.queued];
  reads.asked = undefined;
  reads.queued = [];
  for (const token of tokens) rejectRequest(state, token, "not-leader");
}

/** Rejects the unconfirmed reads of a leader that is stepping down. */
export function abandonLeaderReads(state: RaftState, leader: LeaderRole): void {
  for (const { source } of leader.reads) {
    if (source.kind === "local") rejectRequest(state, source.token, "not-leader");
    else respond(state, source, undefined);
  }
  leader.reads = [];
}

export function countWaitingReads(state: RaftState): number {
  const { queued, asked: inflight, confirmed } = state.reads;
  const atLeader = state.role.kind === "leader" ? state.role.reads.length : 0;
  return queued.length + (inflight?.tokens.length ?? 0) + confirmed.length + atLeader;
}

function completeReads(state: RaftState, leader: LeaderRole): void {
  const confirmed = confirmedRound(state, leader);
  const waiting: LeaderRead[] = [];
  for (const item of leader.reads) {
    const { registered, source } = item;
    if (registered === undefined || registered.round > confirmed) waiting.push(item);
    else if (source.kind === "remote") respond(state, source, registered.index);
    else state.reads.confirmed.push({ token: source.token, index: registered.index });
  }
  leader.reads = waiting;
}

/** The newest round that a quorum has responded to. The leader itself counts for every round. */
function confirmedRound(state: RaftState, leader: LeaderRole): number {
  return computeQuorumValue(effectiveConfig(state), (id) =>
    id === state.id ? leader.round : (leader.peers.get(id)?.round ?? 0),
  );
}

function respond(
  state: RaftState,
  to: { readonly from: RaftId; readonly id: number },
  index: LogIndex | undefined,
): void {
  const { term } = state;
  const base = { kind: "read-index-response", term, id: to.id } as const;
  const message = index === undefined ? base : { ...base, index: toLogIndex(index) };
  sendMessage(state, to.from, { message, timing: "now" });
}

function sameSource(a: LeaderRead["source"], b: LeaderRead["source"]): boolean {
  return a.kind === "remote" && b.kind === "remote" && a.from === b.from && a.id === b.id;
}
