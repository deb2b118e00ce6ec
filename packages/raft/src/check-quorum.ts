/**
 * Tracks the leader's contact with a quorum (thesis 6.2). A leader without quorum contact
 * rejects requests and soon steps down. So a partitioned leader neither blocks clients nor coexists
 * with its successor for long.
 *
 *   K1. Proposals and reads are rejected once the last quorum contact is as old as the minimum
 *       election timeout. From then on a new leader may exist.
 *   K2. The leader steps down once that contact is as old as the maximum election timeout.
 *
 * Both limits include the contact slack (slack.ts).
 */
import { assert } from "@skein/common/assert";
import { later } from "@skein/common/time";
import { computeQuorumValue } from "./quorum.ts";
import { contactSlackMs } from "./slack.ts";
import { effectiveConfig, type LeaderRole, type RaftState } from "./state.ts";

/**
 * Milliseconds since the leader last heard from a quorum. Infinite if it never did, or if too many
 * voters' processes are known to be gone.
 */
export function getQuorumContactAge(state: RaftState, leader: LeaderRole): number {
  const at = computeQuorumValue(effectiveConfig(state), (id) =>
    id === state.id ? state.now : (leader.peers.get(id)?.contactAt ?? Number.NEGATIVE_INFINITY),
  );
  return state.now - at;
}

export function hasQuorumContact(state: RaftState, leader: LeaderRole): boolean {
  const ageMsMax = state.limits.electionTimeoutMsMin + contactSlackMs(state);
  return getQuorumContactAge(state, leader) < ageMsMax; // K1
}

/** Moves the check to the first moment at which it could fail, which saves a wake-up (K2). */
export function postponeQuorumCheck(state: RaftState, leader: LeaderRole): void {
  const at = later(
    state.now,
    state.limits.electionTimeoutMsMax - getQuorumContactAge(state, leader),
  );
  if (at <= leader.quorumCheckAt) return;
  leader.quorumCheckAt = at;
  state.forgaveStall = false;
}

/**
 * Whether the leader must step down. Called at `quorumCheckAt`; schedules the next check. A late
 * check means that this process stalled and responses may be unread in its sockets, so the check is
 * postponed once.
 */
export function checkQuorumLoss(state: RaftState, leader: LeaderRole): boolean {
  const { electionTimeoutMsMin, electionTimeoutMsMax, stallMs } = state.limits;
  const stalled = state.now > later(leader.quorumCheckAt, stallMs);
  if (stalled && !state.forgaveStall) {
    state.forgaveStall = true;
    leader.quorumCheckAt = later(state.now, electionTimeoutMsMin);
    return false;
  }
  state.forgaveStall = false;
  const age = getQuorumContactAge(state, leader);
  if (age >= electionTimeoutMsMax && age < electionTimeoutMsMax + contactSlackMs(state)) {
    // The slack may expire before it is used up, so check again soon.
    leader.quorumCheckAt = later(state.now, state.limits.heartbeatMs);
    return false;
  }
  if (age >= electionTimeoutMsMax) return true; // K2
  assert(age >= 0, () => `quorum contact ${age} ms ago`);
  leader.quorumCheckAt = later(state.now, electionTimeoutMsMax - age);
  return false;
}
