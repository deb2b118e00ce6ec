/** A member's state as plain data, for metrics, the status page and the invariant checks. */
import type { LogIndex, RaftId, Term } from "@skein/common/ids";
import { recentMaxMs } from "@skein/common/recent-max";
import { getQuorumContactAge } from "./check-quorum.ts";
import {
  configurationAt,
  getLatestConfiguration,
  getLatestConfigurationIndex,
} from "./membership.ts";
import { appendLatencyMs, type PeerProgress, type ProgressState } from "./progress.ts";
import type { RaftConfiguration, RaftEntry, RaftRole } from "./protocol.ts";
import { countWaitingReads } from "./read-index.ts";
import type { LeaderRole, RaftState } from "./state.ts";

export interface RaftStatus {
  readonly id: RaftId;
  readonly role: RaftRole;
  readonly term: Term;
  readonly votedFor?: RaftId;
  readonly leader?: RaftId;
  readonly commit: LogIndex;
  readonly applied: LogIndex;
  /** The log is durable on this member's disk up to here. */
  readonly durableIndex: LogIndex;
  readonly snapshotIndex: LogIndex;
  /** The index just before the first retained entry. */
  readonly baseIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  /** The configuration in effect: the last one in the log, committed or not. */
  readonly configuration: RaftConfiguration;
  readonly configurationIndex: LogIndex;
  readonly committedConfiguration: RaftConfiguration;
  /** The configuration at the applied index. A snapshot taken now must include it. */
  readonly appliedConfiguration: RaftConfiguration;
  readonly messagesIgnored: number;
  readonly readsWaiting: number;
  readonly persistsIssued: number;
  readonly persistsDurable: number;
  /** The time added to the election timeout, because a leader or a quorum was recently late. */
  readonly contactSlackMs: number;
  readonly leading?: RaftLeaderStatus;
}

/** The part of the status that only a leader has. */
export interface RaftLeaderStatus {
  readonly noopIndex: LogIndex;
  readonly peers: readonly RaftPeerStatus[];
  readonly uncommittedBytes: number;
  readonly uncommittedCount: number;
  /** Absent if no quorum ever responded, or too many voters' processes are known to be gone. */
  readonly quorumContactAgeMs?: number;
  readonly round: number;
  readonly transferTo?: RaftId;
}

export interface RaftPeerStatus {
  readonly id: RaftId;
  readonly state: ProgressState;
  readonly match: LogIndex;
  readonly next: LogIndex;
  readonly inflight: number;
  readonly inflightBytes: number;
  /** How long the peer takes to acknowledge an append. */
  readonly appendMs: number;
  readonly contactAgeMs?: number;
}

export interface RaftLogView {
  readonly baseIndex: LogIndex;
  readonly baseTerm: Term;
  readonly entries: readonly RaftEntry[];
}

export function buildRaftStatus(state: RaftState): RaftStatus {
  const { log, configurations, votedFor, leader } = state;
  const status: Writable<RaftStatus> = {
    id: state.id,
    role: state.role.kind,
    term: state.term,
    commit: state.commit,
    applied: state.applied,
    durableIndex: log.durable,
    snapshotIndex: state.snapshot.index,
    baseIndex: log.base.index,
    lastIndex: log.last,
    lastTerm: log.lastTerm,
    configuration: getLatestConfiguration(configurations),
    configurationIndex: getLatestConfigurationIndex(configurations),
    committedConfiguration: configurationAt(configurations, state.commit),
    appliedConfiguration: configurationAt(configurations, state.applied),
    messagesIgnored: state.messagesIgnored,
    readsWaiting: countWaitingReads(state),
    persistsIssued: state.persistsIssued,
    persistsDurable: state.persistsDurable,
    contactSlackMs: recentMaxMs(state.slack.contact, state.now),
  };
  if (votedFor !== undefined) status.votedFor = votedFor;
  if (leader !== undefined) status.leader = leader;
  if (state.role.kind === "leader") status.leading = buildLeaderStatus(state, state.role);
  return status;
}

export function getRaftLogView(state: RaftState): RaftLogView {
  const { base } = state.log;
  return { baseIndex: base.index, baseTerm: base.term, entries: state.log.all() };
}

/** Drops `readonly`, for building a status field by field. */
type Writable<T> = { -readonly [Key in keyof T]: T[Key] };

function buildLeaderStatus(state: RaftState, role: LeaderRole): RaftLeaderStatus {
  const age = getQuorumContactAge(state, role);
  const peers: RaftPeerStatus[] = [];
  for (const [id, peer] of role.peers) peers.push(buildPeerStatus(state, id, peer));
  const leading: Writable<RaftLeaderStatus> = {
    noopIndex: role.noopIndex,
    peers,
    uncommittedBytes: role.uncommittedBytes,
    uncommittedCount: state.log.last - state.commit,
    round: role.round,
  };
  if (Number.isFinite(age)) leading.quorumContactAgeMs = age;
  if (role.transfer !== undefined) leading.transferTo = role.transfer.to;
  return leading;
}

function buildPeerStatus(state: RaftState, id: RaftId, peer: PeerProgress): RaftPeerStatus {
  const { contactAt } = peer;
  const status: Writable<RaftPeerStatus> = {
    id,
    state: peer.state,
    match: peer.match,
    next: peer.next,
    inflight: peer.inflight.length,
    inflightBytes: peer.inflightBytes,
    appendMs: appendLatencyMs(peer, state.now),
  };
  if (contactAt !== undefined) status.contactAgeMs = state.now - contactAt;
  return status;
}
