/**
 * The Raft machine: one member of the cluster (Ongaro's thesis; overview in
 * docs/internals/consensus.md).
 *
 * The machine is synchronous and pure: a step takes an input and the time, and returns effects. So
 * nothing can change the term between reading it and stamping an entry with it. Implementations
 * with threads or awaits have lost data in that gap.
 *
 * This file only dispatches: on the input's kind, then on the message's term, then on the message's
 * kind. After every input, `settle` runs the role's duties. The duties are level-triggered: they
 * look at the state, not at the event, so no code path can skip them.
 */
import { assert, unreachable } from "@skein/common/assert";
import type { Machine, Wake } from "@skein/common/host/machine";
import type { RaftId } from "@skein/common/ids";
import type { Random } from "@skein/common/io/random";
import { earliest, type Instant } from "@skein/common/time";
import { isWellFormedAppend, receiveAppend, rejectAppend } from "./append-entries.ts";
import { checkQuorumLoss } from "./check-quorum.ts";
import { type AnnouncedRaftState, drainRaftEffects, lastApplicableIndex } from "./effects.ts";
import {
  countOwnVote,
  onElectionTimeout,
  onLeaderGone,
  onTermPersisted,
  receivePreVote,
  receivePreVoteResponse,
  receiveTimeoutNow,
  receiveVote,
  receiveVoteResponse,
  retryVoteRequest,
  sendVoteResponse,
  shouldHandleVote,
  startElectionClock,
} from "./election.ts";
import {
  broadcastHeartbeat,
  notifyCommit,
  receiveHeartbeat,
  receiveHeartbeatResponse,
} from "./heartbeat.ts";
import {
  advanceMemberChange,
  isTombstoned,
  proposeMemberChange,
  syncPeersWithConfiguration,
} from "./membership-change.ts";
import { becomeProbe, type PeerProgress } from "./progress.ts";
import type { RaftEffect, RaftInput, RaftMessage, RecoveredRaftState } from "./protocol.ts";
import { isMember } from "./quorum.ts";
import {
  advanceReads,
  forwardReads,
  receiveReadIndex,
  receiveReadIndexResponse,
  requestRead,
} from "./read-index.ts";
import {
  maybeCommit,
  proposeCommand,
  receiveAppendResponse,
  replicateToPeers,
} from "./replication.ts";
import { becomeFollower, recordLeaderContact } from "./role.ts";
import { recordContact } from "./slack.ts";
import { compactLog, onSnapshotSent, receiveSnapshot } from "./snapshot.ts";
import type { LeaderRole, RaftState } from "./state.ts";
import { createRaftState, effectiveConfig, sendMessage } from "./state.ts";
import { buildRaftStatus, getRaftLogView, type RaftLogView, type RaftStatus } from "./status.ts";
import { type RaftLimits, resolveRaftLimits } from "./timing.ts";
import { advanceLeadershipTransfer, startLeadershipTransfer } from "./transfer.ts";

export type { RaftStatus } from "./status.ts";

export interface Raft extends Machine<RaftInput, RaftEffect> {
  /** The member's state as plain data, for metrics, the status page and the invariant checks. */
  status(): RaftStatus;
  /** The retained log, for the invariants. */
  log(): RaftLogView;
}

export interface CreateRaftOptions {
  readonly id: RaftId;
  readonly recovered: RecoveredRaftState;
  readonly random: Random;
  readonly now: Instant;
  readonly limits?: Partial<RaftLimits>;
}

/** Creates a member from recovered state. Submit a `wake` to get its role and configuration. */
export function createRaft(options: CreateRaftOptions): Raft {
  return new RaftMachine(createRaftParts(options));
}

/** Everything that a member holds. Only a recording may read it from outside. */
export interface RaftMachineParts {
  readonly state: RaftState;
  readonly told: AnnouncedRaftState;
}

export function createRaftParts({ limits, ...rest }: CreateRaftOptions): RaftMachineParts {
  const state = createRaftState({ ...rest, limits: resolveRaftLimits(limits ?? {}) });
  startElectionClock(state);
  return { state, told: { role: undefined, configuration: undefined } };
}

export class RaftMachine implements Raft {
  readonly parts: RaftMachineParts;
  readonly #state: RaftState;

  constructor(parts: RaftMachineParts) {
    this.parts = parts;
    this.#state = parts.state;
  }

  step(now: Instant, input: RaftInput | Wake): readonly RaftEffect[] {
    const state = this.#state;
    assert(now >= state.now, () => `time went back from ${state.now} to ${now}`);
    state.now = now;
    state.started = true;
    // A leader that is this late was silent itself (T2).
    if (state.role.kind === "leader" && now - state.role.heartbeatAt > state.limits.stallMs) {
      recordContact(state, state.term);
    }
    dispatch(state, input);
    settle(state);
    return drainRaftEffects(state, this.parts.told);
  }

  wakeAt(): Instant | undefined {
    const state = this.#state;
    // Wake at once if the first step has not run, or if committed entries wait to be applied.
    if (!state.started || lastApplicableIndex(state) > state.applied) return state.now;
    if (state.role.kind === "leader") return leaderWakeAt(state.role);
    return earliest(state.electionAt, state.reads.asked?.retryAt);
  }

  status(): RaftStatus {
    return buildRaftStatus(this.#state);
  }

  log(): RaftLogView {
    return getRaftLogView(this.#state);
  }
}

function dispatch(state: RaftState, input: RaftInput | Wake): void {
  switch (input.kind) {
    case "wake":
      return wake(state);
    case "receive":
      return receive(state, input.from, input.message);
    case "propose":
      return proposeCommand(state, input.token, input.data);
    case "propose-all":
      for (const { token, data } of input.proposals) proposeCommand(state, token, data);
      return;
    case "change":
      return proposeMemberChange(state, input.token, input.change);
    case "read":
      return requestRead(state, input.token);
    case "persisted":
      return persisted(state, input.upTo);
    case "peer-gone":
      return peerGone(state, input.peer);
    case "peer-linked":
      return peerLinked(state, input.peer);
    case "compact":
      return compactLog(state, input.meta, input.keepFrom);
    case "snapshot-received":
      return snapshotReceived(state, input);
    case "snapshot-sent":
      return withPeer(state, input.to, (peer) => onSnapshotSent(peer, input.delivered));
    case "base-slack":
      state.slack.baseMs = input.slackMs;
      return;
    case "transfer":
      return asLeader(state, (leader) => startLeadershipTransfer(state, leader, input.to));
    default:
      return unreachable(input);
  }
}

/** Runs the current role's duties. Each duty looks only at the state. */
function settle(state: RaftState): void {
  const { role } = state;
  if (role.kind !== "leader") return forwardReads(state);
  syncPeersWithConfiguration(state, role);
  maybeCommit(state, role);
  advanceMemberChange(state, role);
  // `advanceMemberChange` makes the leader step down if it is no longer a voter.
  if (role !== state.role) return forwardReads(state);
  if (state.now >= role.heartbeatAt) broadcastHeartbeat(state, role);
  replicateToPeers(state, role);
  notifyCommit(state, role);
  advanceReads(state, role);
  advanceLeadershipTransfer(state, role);
}

function wake(state: RaftState): void {
  const { role } = state;
  if (role.kind !== "leader") {
    if (state.now >= state.electionAt) onElectionTimeout(state);
  } else if (state.now >= role.quorumCheckAt && checkQuorumLoss(state, role)) {
    becomeFollower(state, state.term, undefined);
  }
}

function leaderWakeAt(leader: LeaderRole): Instant | undefined {
  let at: Instant | undefined = earliest(leader.heartbeatAt, leader.quorumCheckAt);
  at = earliest(at, leader.flushAt);
  at = earliest(at, leader.noticeAt);
  return earliest(at, leader.transfer?.deadline);
}

function persisted(state: RaftState, upTo: number): void {
  assert(upTo <= state.persistsIssued, () => `persisted ${upTo} of ${state.persistsIssued}`);
  assert(upTo >= state.persistsDurable, () => `persisted ${upTo} after ${state.persistsDurable}`);
  state.persistsDurable = upTo;
  state.log.persisted(upTo);
  onTermPersisted(state);
  countOwnVote(state);
}

function peerGone(state: RaftState, peer: RaftId): void {
  if (state.role.kind === "follower" && state.leader === peer) return onLeaderGone(state);
  withPeer(state, peer, (progress) => {
    progress.contactAt = undefined;
    if (progress.state === "replicate") becomeProbe(progress, progress.match);
    progress.paused = true;
  });
}

function peerLinked(state: RaftState, peer: RaftId): void {
  retryVoteRequest(state, peer);
  withPeer(state, peer, (progress) => {
    if (progress.state !== "snapshot") becomeProbe(progress, progress.match);
  });
}

function snapshotReceived(
  state: RaftState,
  input: Extract<RaftInput, { readonly kind: "snapshot-received" }>,
): void {
  const { from, meta } = input;
  const term = meta.term > input.term ? meta.term : input.term;
  if (term > state.term) becomeFollower(state, term, undefined);
  if (term < state.term || state.role.kind === "leader") return;
  // A snapshot holds committed state whoever sends it, but its sender may no longer be the leader.
  if (state.leader === from) recordLeaderContact(state, from);
  else if (state.role.kind !== "follower") becomeFollower(state, term, undefined);
  receiveSnapshot(state, from, meta);
}

/**
 * Filters a message, then dispatches on its term. Messages from a removed member are ignored once
 * the removal is committed. Requests are accepted from non-members, because the sender may be a
 * leader or voter in a configuration that this log does not have yet (4.2.2). Responses are
 * accepted only from members.
 */
function receive(state: RaftState, from: RaftId, message: RaftMessage): void {
  const isAccepted = isRequest(message) || isMember(effectiveConfig(state), from);
  const wellFormed = message.kind !== "append" || isWellFormedAppend(message);
  if (from === state.id || !isAccepted || !wellFormed || isTombstoned(state, from)) {
    state.messagesIgnored += 1;
    return;
  }
  if (isFromLeader(message) || message.kind === "heartbeat-response") {
    recordContact(state, message.term);
  }
  // A pre-vote names a term that has not started, so the usual term rules do not apply (9.6).
  if (message.kind === "pre-vote") return receivePreVote(state, from, message);
  if (message.kind === "pre-vote-response") return receivePreVoteResponse(state, from, message);
  if (message.term < state.term) return receiveStale(state, from, message);
  if (message.term > state.term) {
    if (message.kind === "vote" && !shouldHandleVote(state, message)) return;
    becomeFollower(state, message.term, isFromLeader(message) ? from : undefined);
  }
  receiveCurrent(state, from, message);
}

/**
 * Responds to a request from an older term with the current term, so its sender catches up (3.3).
 */
function receiveStale(state: RaftState, from: RaftId, message: RaftMessage): void {
  const { term } = state;
  if (message.kind === "vote") sendVoteResponse(state, from, false);
  if (message.kind === "append") rejectAppend(state, from, message);
  if (message.kind === "heartbeat") {
    const { round } = message;
    const response = { kind: "heartbeat-response", term, round } as const;
    sendMessage(state, from, { message: response, timing: "after-durable" });
  }
}

function receiveCurrent(
  state: RaftState,
  from: RaftId,
  message: Exclude<RaftMessage, { readonly kind: "pre-vote" | "pre-vote-response" }>,
): void {
  if (isFromLeader(message)) recordLeaderContact(state, from);
  else withPeer(state, from, (peer) => (peer.contactAt = state.now));
  switch (message.kind) {
    case "append":
      return receiveAppend(state, from, message);
    case "heartbeat":
      return receiveHeartbeat(state, from, message);
    case "vote":
      return receiveVote(state, from, message);
    case "vote-response":
      return receiveVoteResponse(state, from, message);
    case "append-response":
      return withPeer(state, from, (peer) => receiveAppendResponse(state, { peer, message }));
    case "heartbeat-response":
      return withPeer(state, from, (peer, leader) =>
        receiveHeartbeatResponse(state, leader, { from, peer, round: message.round }),
      );
    case "timeout-now":
      return receiveTimeoutNow(state, from);
    case "read-index":
      return receiveReadIndex(state, from, message);
    case "read-index-response":
      return receiveReadIndexResponse(state, message);
    default:
      return unreachable(message);
  }
}

function isRequest(message: RaftMessage): boolean {
  const { kind } = message;
  return isFromLeader(message) || kind === "vote" || kind === "pre-vote" || kind === "timeout-now";
}

/** Whether the message proves that its sender is the leader of its term. */
function isFromLeader(message: RaftMessage): boolean {
  return message.kind === "append" || message.kind === "heartbeat";
}

function asLeader(state: RaftState, act: (leader: LeaderRole) => void): void {
  if (state.role.kind === "leader") act(state.role);
}

function withPeer(
  state: RaftState,
  id: RaftId,
  act: (peer: PeerProgress, leader: LeaderRole) => void,
): void {
  asLeader(state, (leader) => {
    const peer = leader.peers.get(id);
    if (peer !== undefined) act(peer, leader);
  });
}
