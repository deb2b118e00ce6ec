/** Describes the input of a Raft step, and why a member voted as it did. */
import { unreachable } from "@skein/common/assert";
import type { Wake } from "@skein/common/host/machine";
import type { RaftId } from "@skein/common/ids";
import { describeRaftMessage, describeSnapshot } from "@skein/raft/describe";
import type { RaftEffect, RaftInput, RaftMessageOf } from "@skein/raft/protocol";
import type { RaftStatus } from "@skein/raft/status";

export function describeRaftInput(input: RaftInput | Wake): string {
  switch (input.kind) {
    case "wake":
      return "its timer fires";
    case "receive":
      return `from ${input.from}: ${describeRaftMessage(input.message)}`;
    case "propose":
      return "a write is proposed";
    case "propose-all":
      return input.proposals.length === 1
        ? "a write is proposed"
        : `${input.proposals.length} writes are proposed`;
    case "change":
      return `a membership change is proposed: ${input.change.kind} ${input.change.id}`;
    case "read":
      return `read #${input.token} begins`;
    case "persisted":
      return "its disk has synced";
    case "peer-gone":
      return `${input.peer} refuses connections`;
    case "peer-linked":
      return `its link to ${input.peer} is new`;
    case "compact":
      return `its Raft snapshot is saved: ${describeSnapshot(input.meta)}`;
    case "snapshot-received":
      return `from ${input.from}: Raft snapshot ${describeSnapshot(input.meta)}`;
    case "snapshot-sent":
      return `its Raft snapshot ${input.delivered ? "reached" : "did not reach"} ${input.to}`;
    case "base-slack":
      return `the cluster's size sets a slack of ${input.slackMs} ms`;
    case "transfer":
      return "a leadership transfer is requested";
    default:
      return unreachable(input);
  }
}

export interface ReceivedVoteRequest {
  readonly from: RaftId;
  readonly request: RaftMessageOf<"vote"> | RaftMessageOf<"pre-vote">;
  /** The voter, before it read the request. */
  readonly voter: RaftStatus;
}

/** The vote is the machine's own. The reason is the first rule of election.ts that forbids it. */
export function explainVote(vote: ReceivedVoteRequest, effects: readonly RaftEffect[]): string {
  const { from, request, voter } = vote;
  const response = effects
    .flatMap((effect) => (effect.kind === "send" && effect.to === from ? [effect.message] : []))
    .find((message) => message.kind === "vote-response" || message.kind === "pre-vote-response");
  const what = `${from} its ${request.kind} for term ${request.term}`;
  const logs =
    `its own log ends at ${voter.lastIndex}:${voter.lastTerm}, ` +
    `the candidate's at ${request.lastIndex}:${request.lastTerm}`;
  if (response?.granted === true) return `grants ${what}: ${logs}`;
  const reason = response === undefined ? whyIgnored(vote) : whyRejected(vote, logs);
  return `denies ${what}: ${reason}`;
}

function whyIgnored({ from, voter }: ReceivedVoteRequest): string {
  const isRemoved = voter.committedConfiguration.removed?.includes(from) === true;
  return isRemoved ? "the candidate was removed" : describeLeaderContact(voter);
}

function whyRejected({ from, request, voter }: ReceivedVoteRequest, logs: string): string {
  const isVote = request.kind === "vote";
  if (isVote ? request.term < voter.term : request.term <= voter.term) {
    return `it is already in term ${voter.term}`;
  }
  if (isVote && request.term === voter.term && voter.votedFor !== from) {
    if (voter.votedFor !== undefined) return `it has voted for ${voter.votedFor}`;
    if (voter.leader !== undefined) return `${voter.leader} leads that term`;
  }
  const isBehind =
    request.lastTerm === voter.lastTerm
      ? request.lastIndex < voter.lastIndex
      : request.lastTerm < voter.lastTerm;
  return isBehind ? logs : describeLeaderContact(voter);
}

function describeLeaderContact({ role, leader }: RaftStatus): string {
  return role === "leader"
    ? "it leads and is in contact with a majority"
    : `it is still in contact with ${leader}`;
}
