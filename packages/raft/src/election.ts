/**
 * Leader election with pre-vote and the vote lease (thesis 3.4, 3.6.1, 4.2.3, 9.6), both always on.
 *
 * Invariants:
 *   E1. A member votes at most once in a term, and the vote is durable before it is sent.
 *   E4. A vote or pre-vote goes only to a candidate whose log is at least as up-to-date: by last
 *       term, then by last index.
 *   E5. While a member is in contact with a leader, it rejects pre-votes and votes, and a vote
 *       request does not raise its term.
 *   E7. A pre-vote request changes no term. A rejection includes the sender's term, so a member
 *       with a high term and a short log cannot keep the others from electing a leader.
 *
 * A leader whose process is gone is replaced without waiting for the election timeout. The evidence
 * is `peer-gone`: the connection closed and a re-dial was refused. The follower drops its lease
 * and, after a short jitter, sends pre-votes with `force`.
 *
 * `force` on a pre-vote shortens the receiver's lease to two heartbeats but does not override it. A
 * member that is still in contact with the leader keeps protecting it, so one broken link cannot
 * depose a leader. A member that was only slow to notice agrees after two missed heartbeats.
 *
 * `force` on the vote that follows does override the lease. By then a quorum has said that it hears
 * no leader, and that quorum can elect without the others. None of this affects safety, which
 * depends only on E1 and E4.
 *
 * A vote needs two disk syncs in a row, the candidate's and the voter's. Where they are slow, the
 * wait for an outcome starts when the member's own vote is durable, and grows (slack.ts).
 */
import { compareIds, type RaftId, type Term } from "@skein/common/ids";
import { later } from "@skein/common/time";
import { getQuorumContactAge } from "./check-quorum.ts";
import type { RaftMessageOf } from "./protocol.ts";
import { listVoters, voteOutcome } from "./quorum.ts";
import {
  becomeCandidate,
  becomeFollower,
  becomeLeader,
  becomePreCandidate,
  forgetLeader,
  mayCampaign,
} from "./role.ts";
import { recordElectionStep } from "./slack.ts";
import {
  castVote,
  effectiveConfig,
  nextTerm,
  type RaftState,
  randomizeElectionTimeout,
  restartElectionTimeout,
  sendMessage,
} from "./state.ts";

/** Quick pre-vote rounds after the leader is gone. Then the election timeout applies again. */
const RAFT_LEADER_GONE_TRIES_MAX = 5;

/** Starts the first election timeout. A sole voter campaigns at once. */
export function startElectionClock(state: RaftState): void {
  randomizeElectionTimeout(state);
  const voters = listVoters(effectiveConfig(state));
  if (voters.length === 1 && voters[0] === state.id) state.electionAt = state.now;
}

/**
 * Called at `electionAt`. A late call means that this process stalled and heartbeats may be unread,
 * so the member waits for one more timeout.
 */
export function onElectionTimeout(state: RaftState): void {
  const stalled = state.now > later(state.electionAt, state.limits.stallMs);
  if (stalled && !state.forgaveStall) {
    state.forgaveStall = true;
    randomizeElectionTimeout(state);
    return;
  }
  state.forgaveStall = false;
  const { role, slack } = state;
  recordElectionStep(state, slack.saving?.since);
  // Another campaign would only queue one more write behind the slow one.
  const isSaving = slack.saving !== undefined && slack.electionMs > 0;
  if (isSaving || !mayCampaign(state)) {
    forgetLeader(state);
    randomizeElectionTimeout(state);
    return;
  }
  if (role.kind === "candidate" && !hasQuorumResponded(state, role.votes)) {
    recordElectionStep(state, slack.savedAt);
  }
  preCampaign(state);
}

/** Called when writes have become durable. The wait for an election's outcome starts here. */
export function onTermPersisted(state: RaftState): void {
  const { slack } = state;
  if (slack.saving === undefined || slack.saving.sequence > state.persistsDurable) return;
  if (state.leader === undefined) recordElectionStep(state, slack.saving.since);
  slack.saving = undefined;
  slack.savedAt = state.now;
  if (state.leader === undefined) awaitOutcome(state);
}

/** The leader's port is closed, so its process is gone. Campaigns without the usual timeout. */
export function onLeaderGone(state: RaftState): void {
  forgetLeader(state);
  if (!mayCampaign(state)) return;
  state.goneTries = RAFT_LEADER_GONE_TRIES_MAX;
  state.electionAt = later(state.now, campaignDelayMs(state));
}

/** Campaigns at once, overriding the vote lease, because the leader is handing over (3.10). */
export function receiveTimeoutNow(state: RaftState, from: RaftId): void {
  if (state.role.kind !== "follower" || state.leader !== from) return;
  if (mayCampaign(state)) campaign(state, true);
}

export function receivePreVote(
  state: RaftState,
  from: RaftId,
  message: RaftMessageOf<"pre-vote">,
): void {
  const { heartbeatMs, electionTimeoutMsMin } = state.limits;
  const leaseMs = message.force ? 2 * heartbeatMs : electionTimeoutMsMin;
  const granted =
    message.term > state.term && !hasLeaderLease(state, leaseMs) && isUpToDate(state, message);
  const term = granted ? message.term : state.term; // E7
  sendMessage(state, from, {
    message: { kind: "pre-vote-response", term, granted },
    timing: "now",
  });
  if (!granted) retryVoteRequest(state, from);
  if (granted && yieldsTo(state, from, message)) {
    becomeFollower(state, state.term, undefined);
    retrySoonIfLeaderGone(state, heartbeatMs);
  }
}

/**
 * Busy survivors miss their time slots. If their pre-votes cross, each grants the other's, and both
 * would become candidates. So the one with the shorter log, or else the higher id, withdraws.
 */
function yieldsTo(state: RaftState, from: RaftId, request: RaftMessageOf<"pre-vote">): boolean {
  const { role, log } = state;
  if (role.kind !== "pre-candidate" || !role.force) return false;
  const isEqual = request.lastTerm === log.lastTerm && request.lastIndex === log.last;
  return request.force && (!isEqual || compareIds(from, state.id) < 0);
}

export function receivePreVoteResponse(
  state: RaftState,
  from: RaftId,
  message: RaftMessageOf<"pre-vote-response">,
): void {
  if (!message.granted && message.term > state.term) {
    becomeFollower(state, message.term, undefined); // E7
    return;
  }
  const { role } = state;
  if (role.kind !== "pre-candidate") return;
  if (message.granted && message.term === nextTerm(state)) role.votes.set(from, true);
  // A rejection of an earlier attempt may arrive late. It must not undo a grant.
  else if (!message.granted && !role.votes.has(from)) role.votes.set(from, false);
  tallyPreVotes(state);
}

/**
 * Called when a voter's link is new, or when the voter has stopped waiting and campaigns itself.
 * A vote that is missing then was lost and not slow, so the candidate need not wait out its slack.
 */
export function retryVoteRequest(state: RaftState, voter: RaftId): void {
  const { role, slack } = state;
  if (role.kind !== "candidate" || slack.electionMs === 0) return;

  // The first requests leave when the candidate's own vote is durable.
  const isAwaited = role.votes.has(state.id) && !role.votes.has(voter);
  if (!isAwaited || !listVoters(effectiveConfig(state)).includes(voter)) return;

  sendMessage(state, voter, {
    message: { kind: "vote", term: state.term, ...lastLog(state), force: false },
    timing: "after-durable",
  });
}

/** Whether to process a vote request from a later term, or ignore it under the lease (E5). */
export function shouldHandleVote(state: RaftState, message: RaftMessageOf<"vote">): boolean {
  return message.force || !hasLeaderLease(state, state.limits.electionTimeoutMsMin);
}

/** Handles a vote request for the current term. */
export function receiveVote(state: RaftState, from: RaftId, message: RaftMessageOf<"vote">): void {
  const free = state.votedFor === undefined && state.leader === undefined;
  const granted = (free || state.votedFor === from) && isUpToDate(state, message); // E1, E4
  if (granted) {
    castVote(state, from);
    if (state.role.kind === "follower") restartElectionTimeout(state);
  }
  sendVoteResponse(state, from, granted);
}

/** The response is sent once the vote is durable (E1). A rejection passes on the term. */
export function sendVoteResponse(state: RaftState, to: RaftId, granted: boolean): void {
  const { term } = state;
  sendMessage(state, to, {
    message: { kind: "vote-response", term, granted },
    timing: "after-durable",
  });
}

export function receiveVoteResponse(
  state: RaftState,
  from: RaftId,
  message: RaftMessageOf<"vote-response">,
): void {
  const { role } = state;
  if (role.kind !== "candidate" || role.votes.has(from)) return;
  role.votes.set(from, message.granted);
  if (state.slack.saving === undefined) recordElectionStep(state, state.slack.savedAt);
  tallyVotes(state);
}

/** Counts the candidate's own vote once that vote is durable (E6). */
export function countOwnVote(state: RaftState): void {
  const { role } = state;
  if (role.kind !== "candidate" || role.votes.has(state.id)) return;
  if (role.voteSequence > state.persistsDurable) return;
  role.votes.set(state.id, true);
  tallyVotes(state);
}

function preCampaign(state: RaftState): void {
  const force = state.goneTries > 0;
  becomePreCandidate(state, force);
  retrySoonIfLeaderGone(state, state.limits.heartbeatMs);
  if (force) state.goneTries -= 1;
  const term = nextTerm(state);
  sendToVoters(state, { kind: "pre-vote", term, ...lastLog(state), force }, "now");
  tallyPreVotes(state);
}

function campaign(state: RaftState, force: boolean): void {
  becomeCandidate(state);
  retrySoonIfLeaderGone(state, 2 * state.limits.heartbeatMs);
  sendToVoters(
    state,
    { kind: "vote", term: state.term, ...lastLog(state), force },
    "after-durable",
  );
}

function tallyPreVotes(state: RaftState): void {
  const { role } = state;
  if (role.kind !== "pre-candidate") return;
  const outcome = voteOutcome(effectiveConfig(state), role.votes);
  if (outcome === "won") campaign(state, role.force);
  if (outcome !== "lost") return;
  becomeFollower(state, state.term, undefined);
  retrySoonIfLeaderGone(state, state.limits.heartbeatMs);
}

function tallyVotes(state: RaftState): void {
  const { role } = state;
  if (role.kind !== "candidate" || !role.votes.has(state.id)) return; // E6
  const outcome = voteOutcome(effectiveConfig(state), role.votes);
  if (outcome === "won") becomeLeader(state);
  else if (outcome === "lost") becomeFollower(state, state.term, undefined);
}

/**
 * Gives the current election its slack (T1). The random part grows too, because slow links let
 * campaigns collide that begin further apart.
 */
function awaitOutcome(state: RaftState): void {
  const { electionMs } = state.slack;
  if (electionMs === 0) return;
  const usualMs = state.goneTries > 0 ? 2 * state.limits.heartbeatMs : state.electionTimeoutMs;
  state.electionAt = later(state.now, usualMs + electionMs + state.random.below(electionMs));
}

/** If a quorum responded and nobody won, the vote was split. More time would not have helped. */
function hasQuorumResponded(state: RaftState, votes: ReadonlyMap<RaftId, boolean>): boolean {
  const responded = new Map(Array.from(votes.keys(), (id) => [id, true]));
  return voteOutcome(effectiveConfig(state), responded) === "won";
}

function sendToVoters(
  state: RaftState,
  message: RaftMessageOf<"vote"> | RaftMessageOf<"pre-vote">,
  timing: "now" | "after-durable",
): void {
  for (const id of listVoters(effectiveConfig(state))) {
    if (id !== state.id) sendMessage(state, id, { message, timing });
  }
}

/** The vote lease (E5). A leader holds the lease while it has contact with a quorum. */
function hasLeaderLease(state: RaftState, leaseMs: number): boolean {
  if (state.role.kind === "leader") return getQuorumContactAge(state, state.role) < leaseMs;
  if (state.leader === undefined || state.leaderHeardAt === undefined) return false;
  return state.now < later(state.leaderHeardAt, leaseMs);
}

/** E4 (3.6.1): compares last terms first, so a longer log with an older last term loses. */
function isUpToDate(
  state: RaftState,
  other: { readonly lastTerm: Term; readonly lastIndex: number },
): boolean {
  const { last, lastTerm } = state.log;
  return other.lastTerm > lastTerm || (other.lastTerm === lastTerm && other.lastIndex >= last);
}

/**
 * Retries quickly after the leader's process is gone: other members may only just have noticed, or
 * two candidates split the vote. A candidate waits longer than a pre-candidate, because each vote
 * needs a disk sync.
 */
function retrySoonIfLeaderGone(state: RaftState, afterMs: number): void {
  if (state.goneTries === 0) return;
  state.electionAt = later(state.now, afterMs + campaignDelayMs(state));
}

/**
 * The delay before campaigning. Survivors notice a dead leader within a millisecond of each other.
 * With delays drawn from one shared range, one pair in three would split the vote. So each voter
 * gets its own time slot by rank, plus a little jitter against any remaining collision.
 */
function campaignDelayMs(state: RaftState): number {
  const voters = listVoters(effectiveConfig(state));
  const slotMs = Math.floor(state.limits.leaderGoneJitterMs / voters.length);
  return voters.indexOf(state.id) * slotMs + state.random.below(Math.floor(slotMs / 2) + 1);
}

function lastLog(state: RaftState) {
  return { lastIndex: state.log.last, lastTerm: state.log.lastTerm };
}
