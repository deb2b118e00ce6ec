/**
 * Log replication, the follower's half (thesis 3.5).
 *
 * Invariants:
 *   F1. An entry is replaced only if its term differs from the leader's entry at that index. A late
 *       or duplicated append that ends before this log's end does not shorten the log.
 *   F2. The acknowledgement names the last index that this append verified, never this log's end.
 *       Later entries may be from another leader.
 *   F3. For the same reason, the commit index follows the leader's only within the verified range.
 *   F4. The acknowledgement is sent only after everything it covers is durable.
 */
import { assert } from "@skein/common/assert";
import { type LogIndex, type RaftId, term as toTerm } from "@skein/common/ids";
import { toLogIndex } from "./log.ts";
import {
  decodeConfiguration,
  extendConfigurationHistory,
  rollBackConfigurationHistory,
} from "./membership.ts";
import type { RaftEntry, RaftMessageOf } from "./protocol.ts";
import { advanceCommitTo, type RaftState, sendMessage } from "./state.ts";

export function receiveAppend(
  state: RaftState,
  from: RaftId,
  message: RaftMessageOf<"append">,
): void {
  if (!matches(state, message)) {
    rejectAppend(state, from, message);
    return;
  }
  appendMissing(state, message.entries);
  const verified = toLogIndex(message.prevIndex + message.entries.length);
  const commit = message.commit < verified ? message.commit : verified; // F3
  if (commit > state.commit) advanceCommitTo(state, commit);
  acceptAppend(state, from, verified > state.commit ? verified : state.commit);
}

/** Tells the leader that the logs match up to `index` (F2), once that is durable here (F4). */
export function acceptAppend(state: RaftState, to: RaftId, index: LogIndex): void {
  assert(index <= state.log.last, () => `accepting ${index}, last is ${state.log.last}`);
  respond(state, to, { accepted: true, index, hintIndex: NO_INDEX, hintTerm: NO_TERM });
}

/**
 * Rejects an append. The response has a hint where the logs may match, and this member's term in
 * case the leader is stale.
 */
export function rejectAppend(state: RaftState, to: RaftId, message: RaftMessageOf<"append">): void {
  const at = state.log.lastAtOrBelow(message.prevIndex, message.prevTerm);
  const term = state.log.termAt(at);
  respond(state, to, {
    accepted: false,
    index: message.prevIndex,
    hintIndex: term === undefined ? NO_INDEX : at,
    hintTerm: term ?? NO_TERM,
  });
}

/** Whether a real leader could have sent this append: contiguous, ordered and decodable. */
export function isWellFormedAppend(message: RaftMessageOf<"append">): boolean {
  let { prevIndex, prevTerm }: { prevIndex: number; prevTerm: number } = message;
  for (const entry of message.entries) {
    if (entry.index !== prevIndex + 1 || entry.term < prevTerm) return false;
    if (entry.kind === "config" && !decodeConfiguration(entry).ok) return false;
    prevIndex = entry.index;
    prevTerm = entry.term;
  }
  return prevTerm <= message.term;
}

const NO_INDEX = toLogIndex(0);
const NO_TERM = toTerm(0);

function respond(
  state: RaftState,
  to: RaftId,
  { accepted, index, hintIndex, hintTerm }: Omit<RaftMessageOf<"append-response">, "kind" | "term">,
): void {
  const { term } = state;
  sendMessage(state, to, {
    message: { kind: "append-response", term, accepted, index, hintIndex, hintTerm },
    timing: "after-durable",
  });
}

function matches(state: RaftState, message: RaftMessageOf<"append">): boolean {
  const known = state.log.termAt(message.prevIndex);
  if (message.prevIndex > state.commit) return known === message.prevTerm;
  // An entry that is committed here is in every leader's log (leader completeness, 3.6.3).
  assert(
    known === undefined || known === message.prevTerm,
    () =>
      `committed entry ${message.prevIndex} has term ${known}, its leader says ${message.prevTerm}`,
  );
  return true;
}

/** Skips entries that the log already has, and replaces the log from the first conflict (F1). */
function appendMissing(state: RaftState, entries: readonly RaftEntry[]): void {
  const fresh = entries.findIndex(
    (entry) => entry.index > state.log.base.index && state.log.termAt(entry.index) !== entry.term,
  );
  const first = entries[fresh];
  if (first === undefined) return;
  if (first.index <= state.log.last) {
    state.log.truncate(first.index, state.commit);
    state.configurations = rollBackConfigurationHistory(state.configurations, first.index);
  }
  const missing = entries.slice(fresh);
  state.log.append(missing);
  state.configurations = extendConfigurationHistory(state.configurations, missing);
}
