/**
 * Configuration changes (thesis 4). Changes are proposed one at a time and take effect when
 * appended. Every change of voters goes through a joint configuration (4.3), which the current
 * leader leaves automatically.
 *
 * Invariants:
 *   M3. A leader appends a change only if the previous configuration is committed and not joint,
 *       and an entry of the leader's own term is committed. Otherwise the changes of two leaders
 *       could have disjoint majorities (the single-server bug of 2015).
 *   M4. A joint configuration is left exactly once, after it commits, by the leader at that time.
 *   M5. The leader replicates to exactly the members of the effective configuration.
 *   M6. A leader that is not a voter in the committed configuration steps down and hands over to
 *       the most up-to-date voter. Until then it counts the others, never itself (4.2.2).
 *   M7. A removed id stays removed: every later configuration has a tombstone for it. Its messages
 *       are ignored once the removal commits. Before that, it may still lead the joint
 *       configuration.
 */
import { compareIds, type RaftId } from "@skein/common/ids";
import { later } from "@skein/common/time";
import { encode } from "@skein/common/wire/codec";
import { hasQuorumContact } from "./check-quorum.ts";
import { RAFT_MEMBERS_MAX } from "./limits.ts";
import { toLogIndex } from "./log.ts";
import {
  configurationAt,
  extendConfigurationHistory,
  getLatestConfigurationIndex,
} from "./membership.ts";
import { createProgress, type PeerProgress } from "./progress.ts";
import type { MemberChange, MemberChangeRejectReason, RaftConfiguration } from "./protocol.ts";
import { computeQuorumValue, isExpelled, isMember, listMembers } from "./quorum.ts";
import { appendLeaderEntry } from "./replication.ts";
import { becomeFollower } from "./role.ts";
import { effectiveConfig, type LeaderRole, type RaftState, sendMessage } from "./state.ts";
import { pickTransferTarget } from "./transfer.ts";

/** Removed Raft ids remembered. Ids have 100 random bits, so forgetting old ones is safe. */
const RAFT_REMOVED_MAX = 1024;
/** A learner at most this many entries behind may become a voter: one append catches it up. */
const RAFT_CATCH_UP_ENTRIES_MAX = 1024;

export function proposeMemberChange(state: RaftState, token: number, change: MemberChange): void {
  const error = checkChange(state, change);
  if (error !== undefined || state.role.kind !== "leader") {
    state.outbox.push({ kind: "change-refused", token, reason: error ?? "not-leader" });
    return;
  }
  const target = applyMemberChange(effectiveConfig(state), change);
  const { index, term } = appendConfiguration(state, state.role, jointWith(state, target));
  state.outbox.push({ kind: "appended", token, index, term });
}

/** Leaves a committed joint configuration (M4) or steps down (M6). Runs after `maybeCommit`. */
export function advanceMemberChange(state: RaftState, leader: LeaderRole): void {
  const at = getLatestConfigurationIndex(state.configurations);
  if (state.commit < at || state.commit < leader.noopIndex) return;
  const { outgoing, ...rest } = effectiveConfig(state);
  if (outgoing !== undefined) {
    // The transfer target is campaigning with our current log. Another entry would make it lose.
    if (leader.transfer?.told === true) return;
    appendConfiguration(state, leader, withoutNonMembers(rest));
    syncPeersWithConfiguration(state, leader);
  } else if (!rest.voters.includes(state.id)) {
    transferAndStepDown(state, leader);
  }
}

/** Makes `leader.peers` match the effective configuration (M5). Existing peers keep progress. */
export function syncPeersWithConfiguration(state: RaftState, leader: LeaderRole): void {
  const configuration = effectiveConfig(state);
  if (configuration === leader.peersOf) return;
  const peers = new Map<RaftId, PeerProgress>();
  // A new member is first sent the latest entry, the change itself. With nothing to send, the
  // leader would not probe the member's log until the next write.
  const before = toLogIndex(Math.max(state.log.base.index, state.log.last - 1));
  for (const id of listMembers(configuration)) {
    if (id === state.id) continue;
    peers.set(id, leader.peers.get(id) ?? createProgress(before, undefined));
  }
  const usualAt = later(state.now, state.limits.heartbeatMs);
  if (leader.peers.size === 0 && leader.heartbeatAt > usualAt) leader.heartbeatAt = usualAt; // H4
  leader.peers = peers;
  leader.peersOf = configuration;
}

/** M7. A departing voter is not tombstoned until the entry that ends the joint phase commits. */
export function isTombstoned(state: RaftState, id: RaftId): boolean {
  return isExpelled(configurationAt(state.configurations, state.commit), id);
}

/** Applies the change to a configuration that is not joint. */
export function applyMemberChange(
  configuration: RaftConfiguration,
  change: MemberChange,
): RaftConfiguration {
  const { voters, learners, addresses, removed } = configuration;
  const { id } = change;
  const base = removed === undefined ? { addresses } : { addresses, removed };
  switch (change.kind) {
    case "add-learner":
    case "describe": {
      const { kind, id: _, ...fields } = change;
      const described = { ...addresses, [id]: { ...getAddress(configuration, id), ...fields } };
      const added = kind === "describe" ? learners : sorted([...learners, id]);
      return { ...base, voters, learners: added, addresses: described };
    }
    case "promote":
      return { ...base, voters: sorted([...voters, id]), learners: without(learners, id) };
    case "demote":
      return { ...base, voters: without(voters, id), learners: sorted([...learners, id]) };
    case "remove": {
      const tombstones = [...(removed ?? []), id].slice(-RAFT_REMOVED_MAX);
      const remaining = { voters: without(voters, id), learners: without(learners, id) };
      return { ...base, ...remaining, removed: tombstones };
    }
  }
}

/** A change that leaves the voters as they are needs no joint configuration. */
function jointWith(state: RaftState, target: RaftConfiguration): RaftConfiguration {
  const { voters } = effectiveConfig(state);
  const same = voters.length === target.voters.length && voters.join() === target.voters.join();
  return same ? withoutNonMembers(target) : { ...target, outgoing: voters };
}

/** Drops the addresses of non-members, which are never dialled. */
function withoutNonMembers(configuration: RaftConfiguration): RaftConfiguration {
  const known = listMembers(configuration).filter(
    (id) => configuration.addresses[id] !== undefined,
  );
  const addresses = Object.fromEntries(known.map((id) => [id, getAddress(configuration, id)]));
  return { ...configuration, addresses };
}

function appendConfiguration(
  state: RaftState,
  leader: LeaderRole,
  configuration: RaftConfiguration,
) {
  const entry = appendLeaderEntry(state, leader, { kind: "config", data: encode(configuration) });
  state.configurations = extendConfigurationHistory(state.configurations, [entry]);
  syncPeersWithConfiguration(state, leader);
  return entry;
}

function transferAndStepDown(state: RaftState, leader: LeaderRole): void {
  const to = pickTransferTarget(state, leader);
  const message = { kind: "timeout-now", term: state.term } as const;
  if (to !== undefined) sendMessage(state, to, { message, timing: "now" });
  becomeFollower(state, state.term, undefined);
}

function checkChange(state: RaftState, change: MemberChange): MemberChangeRejectReason | undefined {
  const { role } = state;
  if (role.kind !== "leader") return "not-leader";
  if (role.transfer !== undefined) return "transferring";
  if (!hasQuorumContact(state, role)) return "no-quorum";
  if (state.commit < role.noopIndex) return "not-ready"; // M3
  const configuration = effectiveConfig(state);
  const pending = getLatestConfigurationIndex(state.configurations) > state.commit;
  if (pending || configuration.outgoing !== undefined) return "change-pending"; // M3
  return checkChangeIsValid(configuration, change) ?? checkChangeIsSafe(state, role, change);
}

/** Rejects a change that is invalid for this configuration. */
function checkChangeIsValid(
  configuration: RaftConfiguration,
  change: MemberChange,
): MemberChangeRejectReason | undefined {
  const { voters, learners, removed = [] } = configuration;
  const { id } = change;
  if (change.kind === "add-learner") {
    if (removed.includes(id)) return "removed-member"; // M7
    if (isMember(configuration, id)) return "no-change";
    return voters.length + learners.length >= RAFT_MEMBERS_MAX ? "too-many-members" : undefined;
  }
  if (!isMember(configuration, id)) return "unknown-member";
  if (change.kind === "describe") {
    const known = configuration.addresses[id];
    const { address, incarnation } = change;
    const same = known?.address === address && known.incarnation === incarnation;
    return same ? "no-change" : undefined;
  }
  if (change.kind === "promote" && voters.includes(id)) return "no-change";
  if (change.kind === "demote" && learners.includes(id)) return "no-change";
  const last = voters.length === 1 && voters[0] === id;
  return change.kind !== "promote" && last ? "last-voter" : undefined;
}

/** Rejects a change after which the cluster could not keep serving. */
function checkChangeIsSafe(
  state: RaftState,
  leader: LeaderRole,
  change: MemberChange,
): MemberChangeRejectReason | undefined {
  const { id, kind } = change;
  if (kind === "add-learner" || kind === "describe") return undefined;
  if (kind === "promote" && !isCaughtUp(state, leader, id)) return "not-caught-up";
  const next = applyMemberChange(effectiveConfig(state), change);
  const reachable = computeQuorumValue(next, (voter) =>
    isInContact(state, leader, voter) ? 1 : 0,
  );
  return reachable === 1 ? undefined : "would-lose-quorum";
}

function isCaughtUp(state: RaftState, leader: LeaderRole, id: RaftId): boolean {
  const peer = leader.peers.get(id);
  if (peer === undefined || !isInContact(state, leader, id)) return false;
  return peer.state === "replicate" && state.log.last - peer.match <= RAFT_CATCH_UP_ENTRIES_MAX;
}

function isInContact(state: RaftState, leader: LeaderRole, id: RaftId): boolean {
  if (id === state.id) return true;
  const contactAt = leader.peers.get(id)?.contactAt;
  return contactAt !== undefined && state.now - contactAt < state.limits.electionTimeoutMsMin;
}

function getAddress(configuration: RaftConfiguration, id: RaftId) {
  return configuration.addresses[id] ?? { nodeId: "", address: "" };
}

function without(ids: readonly RaftId[], id: RaftId): readonly RaftId[] {
  return ids.filter((other) => other !== id);
}

function sorted(ids: readonly RaftId[]): readonly RaftId[] {
  return [...ids].sort(compareIds);
}
