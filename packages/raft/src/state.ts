/**
 * The state of one Raft member (thesis figure 3.1), and a few shared primitives. State that belongs
 * to one role lives in that role's record and is discarded with it. So no leader state survives a
 * loss of leadership.
 *
 * Invariants:
 *   S1. The term never decreases. The vote changes only with the term, or from no vote to a vote.
 *       (Clearing the vote on a role change would let a former candidate vote twice in one term.)
 *   S2. The commit and applied indexes never decrease.
 */
import { assert } from "@skein/common/assert";
import { type LogIndex, type RaftId, type Term, term as toTerm } from "@skein/common/ids";
import type { Random } from "@skein/common/io/random";
import { type Instant, later } from "@skein/common/time";
import { RaftLog } from "./log.ts";
import type { ConfigurationHistory } from "./membership.ts";
import {
  createConfigurationHistory,
  extendConfigurationHistory,
  getLatestConfiguration,
} from "./membership.ts";
import type { PeerProgress } from "./progress.ts";
import type {
  HardState,
  RaftConfiguration,
  RaftEffect,
  RaftMessage,
  RaftRejectReason,
  RecoveredRaftState,
  SnapshotMeta,
} from "./protocol.ts";
import { contactSlackMs, createTimeoutSlack, type TimeoutSlack } from "./slack.ts";
import type { RaftLimits } from "./timing.ts";

export interface FollowerRole {
  readonly kind: "follower";
}

/** Asks whether an election could be won, without raising its term (thesis 9.6). */
export interface PreCandidateRole {
  readonly kind: "pre-candidate";
  readonly votes: Map<RaftId, boolean>;
  /** True if this member saw the leader's process end. */
  readonly force: boolean;
}

export interface CandidateRole {
  readonly kind: "candidate";
  /** The responses by voter. This member's own vote is added only once that vote is durable. */
  readonly votes: Map<RaftId, boolean>;
  /** The sequence number of the persist effect that writes this member's own vote. */
  readonly voteSequence: number;
}

/** A linearizable read at the leader (6.4). */
export interface LeaderRead {
  /** A local read's token, or a follower's read-index request. */
  readonly source:
    | { readonly kind: "local"; readonly token: number }
    | { readonly kind: "remote"; readonly from: RaftId; readonly id: number };
  /**
   * The index to read at and the heartbeat round that must confirm the read. Set once the leader
   * has committed in its own term.
   */
  registered: { readonly index: LogIndex; readonly round: number } | undefined;
}

export interface LeadershipTransfer {
  readonly to: RaftId;
  readonly deadline: Instant;
  told: boolean;
}

export interface LeaderRole {
  readonly kind: "leader";
  /** The index of this leader's no-op. Committing it commits all earlier entries (3.6.2). */
  readonly noopIndex: LogIndex;
  /** Every other member, sorted by id. */
  peers: ReadonlyMap<RaftId, PeerProgress>;
  /** The configuration that `peers` was made for. */
  peersOf: RaftConfiguration;
  /** The newest heartbeat round that was sent. */
  round: number;
  heartbeatAt: Instant;
  /** Rounds in a row without a write, a delay or a loss, and the last log index during them. */
  quiet: { readonly rounds: number; readonly last: LogIndex };
  quorumCheckAt: Instant;
  /** When entries that wait to be batched must be sent. */
  flushAt: Instant | undefined;
  /** When a new commit index must be sent by heartbeat, if no append has included it by then. */
  noticeAt: Instant | undefined;
  uncommittedBytes: number;
  reads: LeaderRead[];
  transfer: LeadershipTransfer | undefined;
}

export type RaftRoleState = FollowerRole | PreCandidateRole | CandidateRole | LeaderRole;

/** Waiting reads other than those in `LeaderRole.reads`. */
export interface WaitingReads {
  /** A follower's reads: `queued` wait for the next request, and `asked` is the one in flight. */
  queued: number[];
  asked: { readonly id: number; readonly tokens: readonly number[]; retryAt: Instant } | undefined;
  nextId: number;
  /** Reads with a confirmed index, waiting for the state machine to apply that index. */
  confirmed: { readonly token: number; readonly index: LogIndex }[];
}

export interface RaftState {
  readonly id: RaftId;
  readonly random: Random;
  readonly limits: RaftLimits;
  readonly log: RaftLog;
  now: Instant;
  started: boolean;
  term: Term;
  votedFor: RaftId | undefined;
  commit: LogIndex;
  applied: LogIndex;
  snapshot: SnapshotMeta;
  configurations: ConfigurationHistory;
  role: RaftRoleState;
  leader: RaftId | undefined;
  leaderHeardAt: Instant | undefined;
  electionTimeoutMs: number;
  electionAt: Instant;
  readonly slack: TimeoutSlack;
  /** True if the last timeout fired late after a stall and was therefore postponed once. */
  forgaveStall: boolean;
  /** The number of quick pre-vote attempts left after the leader's process was seen to end. */
  goneTries: number;
  readonly reads: WaitingReads;
  /** The number of persist effects emitted, and how many of them are known to be durable. */
  persistsIssued: number;
  persistsDurable: number;
  hardStateChanged: boolean;
  installed: SnapshotMeta | undefined;
  /** The current step's effects, except those with a fixed place in the order (effects.ts). */
  outbox: RaftEffect[];
  messagesIgnored: number;
}

export interface RaftOptions {
  readonly id: RaftId;
  readonly recovered: RecoveredRaftState;
  readonly random: Random;
  readonly now: Instant;
  readonly limits: RaftLimits;
}

export function createRaftState(options: RaftOptions): RaftState {
  const { snapshot, entries } = options.recovered;
  const { hardState, isLifted: isRaised } = recoveredHardState(options.recovered);
  const log = new RaftLog(snapshot, entries);
  assert(hardState.commit <= log.last, () => `commit ${hardState.commit} > last ${log.last}`);
  assert(hardState.term >= log.lastTerm, () => `term ${hardState.term} < last ${log.lastTerm}`);
  return {
    id: options.id,
    random: options.random,
    limits: options.limits,
    log,
    now: options.now,
    started: false,
    term: hardState.term,
    votedFor: hardState.votedFor,
    commit: hardState.commit > snapshot.index ? hardState.commit : snapshot.index,
    applied: snapshot.index,
    snapshot,
    configurations: extendConfigurationHistory(createConfigurationHistory(snapshot), entries),
    role: { kind: "follower" },
    leader: undefined,
    leaderHeardAt: undefined,
    electionTimeoutMs: options.limits.electionTimeoutMsMax,
    electionAt: options.now,
    slack: createTimeoutSlack(),
    forgaveStall: false,
    goneTries: 0,
    reads: { queued: [], asked: undefined, nextId: firstReadId(options.random), confirmed: [] },
    persistsIssued: 0,
    persistsDurable: 0,
    hardStateChanged: isRaised,
    installed: undefined,
    outbox: [],
    messagesIgnored: 0,
  };
}

/** The effective configuration: the last one in the log, committed or not (4.1). */
export function effectiveConfig(state: RaftState): RaftConfiguration {
  return getLatestConfiguration(state.configurations);
}

export function sendMessage(
  state: RaftState,
  to: RaftId,
  outgoing: { readonly message: RaftMessage; readonly timing: "now" | "after-durable" },
): void {
  state.outbox.push({ kind: "send", to, ...outgoing });
}

export function rejectRequest(state: RaftState, token: number, reason: RaftRejectReason): void {
  state.outbox.push({ kind: "refused", token, reason });
}

export function enterTerm(state: RaftState, term: Term): void {
  assert(Number.isSafeInteger(term), () => `term ${term} is out of range`);
  assert(term > state.term, () => `term ${term} does not follow ${state.term}`); // S1
  state.term = term;
  state.votedFor = undefined;
  state.hardStateChanged = true;
}

export function castVote(state: RaftState, candidate: RaftId): void {
  assert(
    state.votedFor === undefined || state.votedFor === candidate,
    () =>
      `a vote for ${candidate} in term ${state.term}, which has one for ${state.votedFor ?? ""}`,
  ); // S1
  if (state.votedFor === candidate) return;
  state.votedFor = candidate;
  state.hardStateChanged = true;
}

export function nextTerm(state: RaftState): Term {
  return toTerm(state.term + 1);
}

export function advanceCommitTo(state: RaftState, index: LogIndex): void {
  assert(index > state.commit, () => `commit ${index} does not follow ${state.commit}`); // S2
  assert(index <= state.log.last, () => `commit ${index} > last ${state.log.last}`);
  state.commit = index;
}

/** Starts a new random election timeout. Each role change draws again, so ties do not repeat. */
export function randomizeElectionTimeout(state: RaftState): void {
  const { electionTimeoutMsMin, electionTimeoutMsMax } = state.limits;
  const spread = electionTimeoutMsMax - electionTimeoutMsMin + 1;
  state.electionTimeoutMs = electionTimeoutMsMin + state.random.below(spread);
  restartElectionTimeout(state);
}

export function restartElectionTimeout(state: RaftState): void {
  const slackMs = state.leader === undefined ? 0 : contactSlackMs(state); // T2
  state.electionAt = later(state.now, state.electionTimeoutMs + slackMs);
}

/**
 * A received snapshot is saved before this machine is notified. If the process dies in between, the
 * snapshot's term may be later than the stored term. The member then enters that term without a
 * vote and persists it.
 */
function recoveredHardState(recovered: RecoveredRaftState): {
  readonly hardState: HardState;
  readonly isLifted: boolean;
} {
  const { hardState, snapshot } = recovered;
  if (snapshot.term <= hardState.term) return { hardState, isLifted: false };
  return { hardState: { term: snapshot.term, commit: snapshot.index }, isLifted: true };
}

/**
 * Read-index request ids start at a random number, so they do not repeat after a restart within one
 * term. Otherwise a late response to the previous process could complete a newer read with a stale
 * index.
 */
function firstReadId(random: Random): number {
  return random.below(2 ** 32) * 2 ** 20;
}
