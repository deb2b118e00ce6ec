/**
 * Majorities of a simple or joint configuration (thesis 3.3, 4.3). These pure functions are tested
 * against a brute-force search over all subsets.
 *
 *   Q1. In a joint configuration, a quorum is a majority of the new voters *and* a majority of the
 *       outgoing voters.
 *   Q2. Only voters count. A response from a learner or a non-member changes nothing.
 *   Q3. A configuration without voters has no quorum.
 */
import { must } from "@skein/common/assert";
import { compareIds, type RaftId } from "@skein/common/ids";
import type { RaftConfiguration } from "./protocol.ts";

export type VoteOutcome = "won" | "lost" | "pending";

/**
 * The largest value that a quorum has reached. For match indexes this is the commit index, for
 * heartbeat rounds the confirmed round, and for contact times the last quorum contact.
 */
export function computeQuorumValue(
  configuration: RaftConfiguration,
  getValue: (id: RaftId) => number,
): number {
  const incoming = majorityFloor(configuration.voters, getValue);
  if (configuration.outgoing === undefined) return incoming;
  return Math.min(incoming, majorityFloor(configuration.outgoing, getValue)); // Q1
}

/** The result of an election so far. A voter that has not responded could still vote either way. */
export function voteOutcome(
  configuration: RaftConfiguration,
  votes: ReadonlyMap<RaftId, boolean>,
): VoteOutcome {
  if (computeQuorumValue(configuration, (id) => (votes.get(id) === true ? 1 : 0)) === 1)
    return "won";
  if (computeQuorumValue(configuration, (id) => (votes.get(id) === false ? 0 : 1)) === 1)
    return "pending";
  return "lost";
}

export function isVoter(configuration: RaftConfiguration, id: RaftId): boolean {
  return configuration.voters.includes(id) || (configuration.outgoing?.includes(id) ?? false);
}

export function isMember(configuration: RaftConfiguration, id: RaftId): boolean {
  return isVoter(configuration, id) || configuration.learners.includes(id);
}

/** All new and outgoing voters. Sorted, because this order decides the order of messages. */
export function listVoters(configuration: RaftConfiguration): readonly RaftId[] {
  return sortedUnion(configuration.voters, configuration.outgoing ?? []);
}

/** Voters and learners: everyone a leader replicates to. */
export function listMembers(configuration: RaftConfiguration): readonly RaftId[] {
  return sortedUnion(listVoters(configuration), configuration.learners);
}

/**
 * Whether the member is removed and no longer needed. A departing voter keeps its vote until the
 * joint configuration is left. With two voters, the remaining voter needs that vote to leave it.
 */
export function isExpelled(configuration: RaftConfiguration, id: RaftId): boolean {
  return configuration.removed?.includes(id) === true && !listMembers(configuration).includes(id);
}

function majorityFloor(voters: readonly RaftId[], getValue: (id: RaftId) => number): number {
  if (voters.length === 0) return Number.NEGATIVE_INFINITY; // Q3
  // An insertion sort, because it sorts only a few numbers and runs several times per step.
  const values: number[] = [];
  for (const id of voters) {
    const value = getValue(id);
    let at = values.length;
    for (; at > 0 && must(values[at - 1], "a value") < value; at -= 1) {
      values[at] = must(values[at - 1], "a value");
    }
    values[at] = value;
  }
  // In descending order, a majority has reached the middle value.
  return values[Math.floor(voters.length / 2)] ?? Number.NEGATIVE_INFINITY;
}

function sortedUnion(a: readonly RaftId[], b: readonly RaftId[]): readonly RaftId[] {
  return [...new Set([...a, ...b])].sort(compareIds);
}
