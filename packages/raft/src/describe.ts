/** Formats Raft's entries, messages, effects and state for logs, transcripts and tests. */
import { unreachable } from "@skein/common/assert";
import type {
  RaftConfiguration,
  RaftEffect,
  RaftEntry,
  RaftMessage,
  SnapshotMeta,
} from "./protocol.ts";
import type { RaftPeerStatus, RaftStatus } from "./status.ts";

/** `7:3` is index 7 of term 3. */
export function describeRaftEntry(entry: RaftEntry): string {
  const kind = entry.kind === "command" ? "" : ` ${entry.kind}`;
  return `${entry.index}:${entry.term}${kind}`;
}

export function describeRaftEntries(entries: readonly RaftEntry[]): string {
  const first = entries[0];
  const last = entries.at(-1);
  if (first === undefined || last === undefined) return "[]";
  if (first === last) return `[${describeRaftEntry(first)}]`;
  return `[${describeRaftEntry(first)} … ${describeRaftEntry(last)}]`;
}

export function describeConfiguration(configuration: RaftConfiguration): string {
  const { voters, outgoing, learners } = configuration;
  const parts = [`voters ${voters.join(" ")}`];
  if (outgoing !== undefined) parts.push(`outgoing ${outgoing.join(" ")}`);
  if (learners.length > 0) parts.push(`learners ${learners.join(" ")}`);
  if (configuration.removed !== undefined) parts.push(`removed ${configuration.removed.length}`);
  return parts.join(", ");
}

export function describeSnapshot(meta: SnapshotMeta): string {
  return `${meta.index}:${meta.term} (${describeConfiguration(meta.configuration)})`;
}

export function describeRaftMessage(message: RaftMessage): string {
  const head = `${message.kind} t${message.term}`;
  switch (message.kind) {
    case "pre-vote":
    case "vote":
      return `${head} log ${message.lastIndex}:${message.lastTerm}${message.force ? " force" : ""}`;
    case "pre-vote-response":
    case "vote-response":
      return `${head} ${message.granted ? "granted" : "refused"}`;
    case "append": {
      const prev = `prev ${message.prevIndex}:${message.prevTerm}`;
      return `${head} ${prev} commit ${message.commit} ${describeRaftEntries(message.entries)}`;
    }
    case "append-response":
      if (message.accepted) return `${head} accepted ${message.index}`;
      return `${head} rejected ${message.index} hint ${message.hintIndex}:${message.hintTerm}`;
    case "heartbeat":
      return `${head} commit ${message.commit} round ${message.round}`;
    case "heartbeat-response":
      return `${head} round ${message.round}`;
    case "timeout-now":
      return head;
    case "read-index":
      return `${head} #${message.id}`;
    case "read-index-response":
      return `${head} #${message.id} ${message.index === undefined ? "refused" : message.index}`;
    default:
      return unreachable(message);
  }
}

export function describeRaftEffect(effect: RaftEffect): string {
  switch (effect.kind) {
    case "persist": {
      const { term, votedFor, commit } = effect.hardState;
      const vote = votedFor === undefined ? "" : ` vote ${votedFor}`;
      const snapshot =
        effect.snapshot === undefined ? "" : ` snapshot ${describeSnapshot(effect.snapshot)}`;
      const entries = describeRaftEntries(effect.entries);
      return `persist t${term}${vote} commit ${commit}${snapshot} ${entries}`;
    }
    case "send":
      return `send ${effect.timing} to ${effect.to}: ${describeRaftMessage(effect.message)}`;
    case "apply":
      return `apply ${describeRaftEntries(effect.entries)}`;
    case "install-snapshot":
      return `install-snapshot ${describeSnapshot(effect.meta)}`;
    case "send-snapshot":
      return `send-snapshot t${effect.term} to ${effect.to}`;
    case "appended":
      return `appended #${effect.token} ${effect.index}:${effect.term}`;
    case "refused":
      return `refused #${effect.token} ${effect.reason}`;
    case "change-refused":
      return `change-refused #${effect.token} ${effect.reason}`;
    case "read-ready":
      return `read-ready #${effect.token} at ${effect.index}`;
    case "role": {
      const leader = effect.leader === undefined ? "" : ` leader ${effect.leader}`;
      return `role ${effect.role} t${effect.term}${leader}${effect.ready ? " ready" : ""}`;
    }
    case "configuration":
      return `configuration ${describeConfiguration(effect.configuration)}`;
    default:
      return unreachable(effect);
  }
}

export function describeRaftStatus(status: RaftStatus): string {
  const vote = status.votedFor === undefined ? "" : ` vote ${status.votedFor}`;
  const log = `snapshot ${status.snapshotIndex} applied ${status.applied} commit ${status.commit}`;
  const tail = `durable ${status.durableIndex} last ${status.lastIndex}:${status.lastTerm}`;
  const peers = (status.leading?.peers ?? []).map((peer) => `; ${describePeer(peer)}`).join("");
  return `${status.id} ${status.role} t${status.term}${vote} ${log} ${tail}${peers}`;
}

function describePeer(peer: RaftPeerStatus): string {
  return `${peer.id} ${peer.state} match ${peer.match} next ${peer.next} inflight ${peer.inflight}`;
}
