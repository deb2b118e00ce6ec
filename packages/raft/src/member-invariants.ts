/**
 * Checks what must hold for one member after every step. A violation is a `BugError`.
 *
 *   base <= snapshot <= applied <= commit <= last; applied entries are durable here; the log is
 *   contiguous and its terms ordered (L1); next > match, match <= last, the window bounded (P1,
 *   P2); a leader's commit index is backed by a quorum (A1).
 */
import { BugError, must } from "@skein/common/assert";
import type { LogIndex } from "@skein/common/ids";
import { describeRaftEntry, describeRaftStatus } from "./describe.ts";
import { computeQuorumValue } from "./quorum.ts";
import type { Raft } from "./raft.ts";
import type { RaftLogView, RaftStatus } from "./status.ts";

export function checkRaftInvariants(raft: Raft): void {
  const status = raft.status();
  const log = raft.log();
  checkRaftStatus(status);
  checkRaftLog(status, log, log.baseIndex);
}

export function checkRaftStatus(status: RaftStatus): void {
  checkCursors(status);
  checkLeader(status);
}

function checkCursors(status: RaftStatus): void {
  const text = (): string => describeRaftStatus(status);
  assertInvariant(status.baseIndex <= status.snapshotIndex, () => `base > snapshot: ${text()}`);
  assertInvariant(status.snapshotIndex <= status.applied, () => `snapshot > applied: ${text()}`);
  assertInvariant(status.applied <= status.commit, () => `applied > commit: ${text()}`);
  assertInvariant(status.commit <= status.lastIndex, () => `commit > last: ${text()}`);
  assertInvariant(status.durableIndex <= status.lastIndex, () => `durable > last: ${text()}`);
  const safe = status.applied <= status.durableIndex || status.applied === status.snapshotIndex;
  assertInvariant(safe, () => `applied what is not durable: ${text()}`);
  assertInvariant(status.lastTerm <= status.term, () => `an entry of a later term: ${text()}`);
}

/** Checks L1 from entry `from` on. Earlier entries were checked when they were appended. */
export function checkRaftLog(
  status: RaftStatus,
  log: RaftLogView,
  from: LogIndex | undefined,
): void {
  if (from === undefined) return;
  const first = Math.max(0, from - log.baseIndex - 1);
  let index: number = log.baseIndex + first;
  let term: number = log.entries[first - 1]?.term ?? log.baseTerm;
  for (let at = first; at < log.entries.length; at += 1) {
    const entry = must(log.entries[at], "an entry of the log");
    assertInvariant(
      entry.index === index + 1,
      () => `a gap at ${describeRaftEntry(entry)} of ${status.id}`,
    );
    assertInvariant(
      entry.term >= term,
      () => `terms fall at ${describeRaftEntry(entry)} of ${status.id}`,
    );
    index = entry.index;
    term = entry.term;
  }
}

/** M3: once a leader's no-op has committed, its log has at most one uncommitted configuration. */
export function checkPendingChanges(status: RaftStatus, log: RaftLogView): void {
  const { leading } = status;
  if (leading === undefined || status.commit < leading.noopIndex) return;
  let open = 0;
  for (let index: number = status.commit + 1; index <= status.lastIndex; index += 1) {
    if (log.entries[index - log.baseIndex - 1]?.kind === "config") open += 1;
  }
  assertInvariant(open <= 1, () => `${open} open changes: ${describeRaftStatus(status)}`);
}

function checkLeader(status: RaftStatus): void {
  const { leading } = status;
  if (leading === undefined) return;
  const text = (): string => describeRaftStatus(status);
  assertInvariant(status.leader === status.id, () => `a leader that follows another: ${text()}`);
  assertInvariant(
    leading.uncommittedBytes >= 0,
    () => `uncommitted bytes ${leading.uncommittedBytes}: ${text()}`,
  );
  for (const peer of leading.peers) {
    assertInvariant(peer.next > peer.match, () => `next <= match: ${text()}`);
    assertInvariant(peer.match <= status.lastIndex, () => `match > last: ${text()}`);
  }
  const match = new Map(leading.peers.map((peer) => [peer.id, peer.match]));
  const backed = computeQuorumValue(status.configuration, (id) =>
    id === status.id ? status.durableIndex : (match.get(id) ?? 0),
  );
  // Until the no-op commits, the commit index comes from an earlier leader. Until the latest
  // configuration commits, the commit index was decided under an earlier configuration.
  const own = status.commit >= leading.noopIndex && status.commit >= status.configurationIndex;
  assertInvariant(
    !own || backed >= status.commit,
    () => `commit ${status.commit} backed to ${backed}: ${text()}`,
  );
}

/** Builds the message only on failure, because the checks run after every step. */
export function assertInvariant(condition: boolean, text: () => string): asserts condition {
  if (!condition) throw new BugError(text());
}
