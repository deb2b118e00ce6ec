/**
 * Role changes (thesis figure 3.3). Only the `become…` functions in this file change the role.
 *
 *   E2. A vote survives every role change within its term (S1).
 *   E3. Only a voter of the effective or the committed configuration campaigns. A departing voter
 *       may be needed until its removal commits (4.2.2), because it may be the only member with the
 *       latest entries.
 *   E6. A candidate counts its own vote and requests others only once its term and vote are
 *       durable. Otherwise it could crash and then lead the same term again with a different log.
 */
import { assert } from "@skein/common/assert";
import type { RaftId, Term } from "@skein/common/ids";
import { later } from "@skein/common/time";
import { entryBytes, toLogIndex } from "./log.ts";
import { configurationAt } from "./membership.ts";
import { createProgress, type PeerProgress } from "./progress.ts";
import { isVoter, listMembers } from "./quorum.ts";
import { abandonForwardedReads, abandonLeaderReads } from "./read-index.ts";
import { appendLeaderEntry } from "./replication.ts";
import type { LeaderRole, RaftState } from "./state.ts";
import {
  castVote,
  effectiveConfig,
  enterTerm,
  nextTerm,
  randomizeElectionTimeout,
  restartElectionTimeout,
} from "./state.ts";

export function mayCampaign(state: RaftState): boolean {
  const committed = configurationAt(state.configurations, state.commit);
  return isVoter(effectiveConfig(state), state.id) || isVoter(committed, state.id); // E3
}

/** Follows `leader` in `term`, or waits for a leader. A vote in the same term is kept (E2). */
export function becomeFollower(state: RaftState, term: Term, leader: RaftId | undefined): void {
  if (term > state.term) {
    enterTerm(state, term);
    state.goneTries = 0;
  }
  assert(term === state.term, () => `following in term ${term}, now is ${state.term}`);
  const left = state.role;
  state.role = { kind: "follower" };
  if (left.kind === "leader") abandonLeaderReads(state, left);
  setLeader(state, leader);
  randomizeElectionTimeout(state);
}

/** Records a message from this term's leader and restarts the election timeout. */
export function recordLeaderContact(state: RaftState, from: RaftId): void {
  // A local check of election safety: a term has at most one leader.
  const other = state.leader !== undefined && state.leader !== from;
  assert(!other, () => `two leaders in term ${state.term}: ${state.leader}, ${from}`);
  if (state.role.kind !== "follower" || state.leader !== from) {
    becomeFollower(state, state.term, from);
  }
  state.leaderHeardAt = state.now;
  restartElectionTimeout(state);
  state.slack.electionMs = 0; // T1
  state.goneTries = 0;
  state.forgaveStall = false;
}

/** Forgets a silent or dead leader. This ends the vote lease and rejects forwarded reads. */
export function forgetLeader(state: RaftState): void {
  setLeader(state, undefined);
}

export function becomePreCandidate(state: RaftState, force: boolean): void {
  assert(mayCampaign(state), "a non-voter cannot campaign"); // E3
  setLeader(state, undefined);
  state.role = { kind: "pre-candidate", votes: new Map([[state.id, true]]), force };
  randomizeElectionTimeout(state);
}

export function becomeCandidate(state: RaftState): void {
  assert(mayCampaign(state), "a non-voter cannot campaign"); // E3
  assert(state.role.kind !== "leader", "a leader cannot campaign");
  setLeader(state, undefined);
  enterTerm(state, nextTerm(state));
  castVote(state, state.id);
  // E6: the persist effect at the end of this step writes the vote.
  const voteSequence = state.persistsIssued + 1;
  state.role = { kind: "candidate", votes: new Map(), voteSequence };
  randomizeElectionTimeout(state);
}

export function becomeLeader(state: RaftState): void {
  const { role } = state;
  assert(role.kind === "candidate", () => `a ${role.kind} cannot become leader`);
  assert(role.voteSequence <= state.persistsDurable, "a leader's term must be durable"); // E6
  const leader = createLeaderRole(state, role.votes);
  state.role = leader;
  state.slack.electionMs = 0; // T1
  state.goneTries = 0;
  state.forgaveStall = false;
  state.leader = state.id;
  state.leaderHeardAt = undefined;
  appendLeaderEntry(state, leader, { kind: "noop", data: new Uint8Array(0) });
}

function createLeaderRole(state: RaftState, votes: ReadonlyMap<RaftId, boolean>): LeaderRole {
  const { heartbeatMs, electionTimeoutMsMax } = state.limits;
  const peers = new Map<RaftId, PeerProgress>();
  for (const id of listMembers(effectiveConfig(state))) {
    const contactAt = votes.get(id) === true ? state.now : undefined;
    if (id !== state.id) peers.set(id, createProgress(state.log.last, contactAt));
  }
  const tail = state.log.slice(toLogIndex(state.commit + 1), state.log.last);
  return {
    kind: "leader",
    noopIndex: toLogIndex(state.log.last + 1),
    peers,
    peersOf: effectiveConfig(state),
    round: 0,
    heartbeatAt: later(state.now, heartbeatMs),
    quiet: { rounds: 0, last: state.log.last },
    // The first responses may take as long as the votes did.
    quorumCheckAt: later(state.now, electionTimeoutMsMax + state.slack.electionMs),
    flushAt: undefined,
    noticeAt: undefined,
    uncommittedBytes: tail.reduce((sum, entry) => sum + entryBytes(entry), 0),
    reads: [],
    transfer: undefined,
  };
}

function setLeader(state: RaftState, leader: RaftId | undefined): void {
  if (leader === state.leader) return;
  state.leader = leader;
  state.leaderHeardAt = leader === undefined ? undefined : state.now;
  abandonForwardedReads(state);
}
