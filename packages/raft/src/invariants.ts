/**
 * Checks Raft's invariants after every step, over a cluster's whole history, including crashes.
 * Tests, the simulator and replays run these checks. A violation is a `BugError`.
 *
 * Besides those of one member (member-invariants.ts):
 *   election safety         one leader per term, for ever                                  (3.4)
 *   vote uniqueness         one vote per member and term, for ever                         (E1)
 *   authorship              an entry of term T first appears at the leader of T            (3.5)
 *   log matching            equal index and term: equal entry, equal predecessor           (3.5)
 *   leader completeness     a new leader's log holds what earlier terms committed          (3.6.3)
 *   state machine safety    every member applies the same entry at an index, in order      (3.6.3)
 *   own term                a leader commits by counting only entries of its own term      (A1)
 *   durability              an entry that a leader commits is on a quorum's disks          (A1, E1)
 *   true matches            a peer's disk holds the log up to the leader's `match` for it  (F2, A2)
 *   true disk               a member's disk holds the log up to its durable index          (L3)
 *   monotonicity            term, commit, applied never fall; nor the term over a restart  (S1, S2)
 */
import { must } from "@skein/common/assert";
import type { LogIndex, RaftId, Term } from "@skein/common/ids";
import { describeRaftEntry, describeRaftStatus } from "./describe.ts";
import { toLogIndex } from "./log.ts";
import {
  assertInvariant,
  checkPendingChanges,
  checkRaftInvariants,
  checkRaftLog,
  checkRaftStatus,
} from "./member-invariants.ts";
import type { RaftEffect, RaftEntry, RaftMessage, SnapshotMeta } from "./protocol.ts";
import { computeQuorumValue } from "./quorum.ts";
import type { Raft } from "./raft.ts";
import type { RaftLogView, RaftStatus } from "./status.ts";

/** Whether the entry is on the member's disk, regardless of what the member believes. */
export type IsEntryDurable = (id: RaftId, index: LogIndex, term: Term) => boolean;

export interface RaftClusterInvariants {
  /** Call after every step of any member. */
  stepped(raft: Raft, effects: readonly RaftEffect[]): void;
  /** Call when a message actually leaves a member. */
  released(from: RaftId, to: RaftId, message: RaftMessage): void;
  /** Call when a member starts or restarts from its disk. */
  started(raft: Raft): void;
  /** Call for entries whose leader was not watched when it made them. */
  assume(entries: readonly RaftEntry[]): void;
  /** The highest index any member knows to be committed. */
  committed(): LogIndex;
}

export function createRaftClusterInvariants(durablyHolds: IsEntryDurable): RaftClusterInvariants {
  const history: History = {
    durablyHolds,
    leaders: new Map(),
    votes: new Map(),
    entries: new Map(),
    committed: new Map(),
    last: new Map(),
    termsShown: new Map(),
    committedTo: toLogIndex(0),
  };
  return {
    stepped: (raft, effects) => stepped(history, raft, effects),
    released: (from, to, message) => released(history, { from, to, message }),
    started: (raft) => started(history, raft),
    assume: (entries) => {
      for (const entry of entries) {
        const key = entryKey(entry.index, entry.term);
        if (!history.entries.has(key)) history.entries.set(key, { entry, prevTerm: undefined });
      }
    },
    committed: () => history.committedTo,
  };
}

interface SeenEntry {
  readonly entry: RaftEntry;
  readonly prevTerm: Term | undefined;
}

interface Committed {
  readonly term: Term;
  /** The term in which the entry committed. A late leader of an older term need not hold it. */
  readonly inTerm: Term;
}

interface History {
  readonly durablyHolds: IsEntryDurable;
  readonly leaders: Map<Term, RaftId>;
  /** The candidate that each vote went to, keyed by voter and term. */
  readonly votes: Map<string, RaftId>;
  /** Every entry seen in any log, keyed by index and term. */
  readonly entries: Map<string, SeenEntry>;
  readonly committed: Map<LogIndex, Committed>;
  readonly last: Map<RaftId, RaftStatus>;
  /** The highest term in which each member sent a vote message. It must survive a restart. */
  readonly termsShown: Map<RaftId, Term>;
  committedTo: LogIndex;
}

function stepped(history: History, raft: Raft, effects: readonly RaftEffect[]): void {
  const status = raft.status();
  const log = raft.log();
  checkRaftStatus(status);
  for (const effect of effects) {
    if (effect.kind !== "persist") continue;
    // The persist effect holds all log changes of this step. After a snapshot, check the whole log.
    checkRaftLog(
      status,
      log,
      effect.snapshot === undefined ? effect.entries[0]?.index : log.baseIndex,
    );
    checkPendingChanges(status, log);
  }
  const before = history.last.get(status.id);
  checkMonotonicity(before, status);
  checkHardState(before, status, effects);
  checkOwnDisk(history, status, log);
  for (const effect of effects) checkEffect(history, { status, log, effect, before });
  checkCommits(history, { status, log, from: before?.commit ?? status.snapshotIndex });
  if (status.role === "leader") {
    checkElected(history, status, log);
    checkOwnTermCommit(before, status, log);
    checkMatches(history, status, log);
  }
  history.last.set(status.id, status);
}

function started(history: History, raft: Raft): void {
  checkRaftInvariants(raft);
  const status = raft.status();
  const log = raft.log();
  const shown = history.termsShown.get(status.id) ?? 0;
  assertInvariant(
    status.term >= shown,
    () => `${status.id} forgot term ${shown}: ${describeRaftStatus(status)}`,
  );
  for (const entry of log.entries) recordEntry(history, log, entry);
  history.last.set(status.id, status);
}

function released(
  history: History,
  sent: { readonly from: RaftId; readonly to: RaftId; readonly message: RaftMessage },
): void {
  const { from, to, message } = sent;
  if (message.kind === "vote") recordVote(history, { voter: from, for: from, term: message.term });
  if (message.kind === "vote-response" && message.granted) {
    recordVote(history, { voter: from, for: to, term: message.term });
  }
  const binding = message.kind === "vote" || message.kind.endsWith("vote-response");
  if (!binding || message.kind === "pre-vote-response") return;
  const shown = history.termsShown.get(from);
  if (shown === undefined || message.term > shown) history.termsShown.set(from, message.term);
}

function recordVote(
  history: History,
  vote: { readonly voter: RaftId; readonly for: RaftId; readonly term: Term },
): void {
  const key = `${vote.voter} t${vote.term}`;
  const earlier = history.votes.get(key) ?? vote.for;
  assertInvariant(
    earlier === vote.for,
    () => `two votes: ${key} for ${earlier} and for ${vote.for}`,
  );
  history.votes.set(key, vote.for);
}

function checkMonotonicity(before: RaftStatus | undefined, status: RaftStatus): void {
  if (before === undefined) return;
  const text = (): string => `${describeRaftStatus(before)} -> ${describeRaftStatus(status)}`;
  assertInvariant(status.term >= before.term, () => `the term fell: ${text()}`);
  assertInvariant(status.commit >= before.commit, () => `the commit index fell: ${text()}`);
  assertInvariant(status.applied >= before.applied, () => `the applied index fell: ${text()}`);
}

function checkEffect(
  history: History,
  seen: {
    readonly status: RaftStatus;
    readonly log: RaftLogView;
    readonly effect: RaftEffect;
    readonly before: RaftStatus | undefined;
  },
): void {
  const { status, log, effect, before } = seen;
  if (effect.kind === "persist") {
    for (const entry of effect.entries) {
      const isNew = !history.entries.has(entryKey(entry.index, entry.term));
      const own = status.role === "leader" && entry.term === status.term;
      assertInvariant(
        !isNew || own,
        () => `${describeRaftEntry(entry)} appears first at ${describeRaftStatus(status)}`,
      );
      recordEntry(history, log, entry);
    }
  } else if (effect.kind === "apply") {
    const first = must(effect.entries[0], "an applied entry");
    const expected = (before?.applied ?? status.snapshotIndex) + 1;
    assertInvariant(
      first.index === expected,
      () => `applies ${describeRaftEntry(first)}, expected ${expected}`,
    );
    for (const entry of effect.entries) commit(history, entry, status.term);
  } else if (effect.kind === "install-snapshot") {
    commit(history, effect.meta, status.term);
  }
}

function recordEntry(history: History, log: RaftLogView, entry: RaftEntry): void {
  const prevTerm = termIn(log, toLogIndex(entry.index - 1));
  const key = entryKey(entry.index, entry.term);
  const known = history.entries.get(key);
  if (known === undefined) {
    history.entries.set(key, { entry, prevTerm });
    return;
  }
  const equal = known.entry === entry || sameContent(known.entry, entry);
  assertInvariant(equal, () => `log matching: two different entries ${key}`);
  const samePrev = prevTerm === undefined || (known.prevTerm ?? prevTerm) === prevTerm;
  assertInvariant(samePrev, () => `log matching: ${key} follows ${known.prevTerm} and ${prevTerm}`);
}

function checkCommits(
  history: History,
  seen: { readonly status: RaftStatus; readonly log: RaftLogView; readonly from: LogIndex },
): void {
  const { status, log, from } = seen;
  for (let index: number = from + 1; index <= status.commit; index += 1) {
    const at = toLogIndex(index);
    const term = termIn(log, at);
    if (term === undefined) continue;
    commit(history, { index: at, term }, status.term);
    if (status.role === "leader") checkDurable(history, status, { index: at, term });
  }
}

function checkDurable(
  history: History,
  status: RaftStatus,
  entry: Pick<SnapshotMeta, "index" | "term">,
): void {
  const held = computeQuorumValue(status.configuration, (id) =>
    history.durablyHolds(id, entry.index, entry.term) ? 1 : 0,
  );
  const key = entryKey(entry.index, entry.term);
  assertInvariant(
    held === 1,
    () => `durability: ${key} commits without a quorum's disks: ${status.id}`,
  );
}

function commit(history: History, entry: Pick<SnapshotMeta, "index" | "term">, inTerm: Term): void {
  const { index, term } = entry;
  const known = history.committed.get(index);
  if (known === undefined) history.committed.set(index, { term, inTerm });
  const same = known === undefined || known.term === term;
  assertInvariant(
    same,
    () => `two entries committed at ${index}: of terms ${known?.term} and ${term}`,
  );
  if (index > history.committedTo) history.committedTo = index;
}

function checkElected(history: History, status: RaftStatus, log: RaftLogView): void {
  const known = history.leaders.get(status.term);
  assertInvariant(
    known === undefined || known === status.id,
    () => `election safety: ${known} and ${status.id} lead term ${status.term}`,
  );
  if (known !== undefined) return;
  history.leaders.set(status.term, status.id);
  for (const [index, { term, inTerm }] of history.committed) {
    // A replay with wrong clocks may show a follower of this term before the election.
    if (inTerm > status.term || term === status.term) continue;
    const held = index < log.baseIndex ? term : termIn(log, index);
    assertInvariant(
      held === term,
      () => `leader completeness: ${status.id} t${status.term} lacks ${index}:${term}`,
    );
  }
}

/** A1: a leader advances its commit index only to an entry of its own term. */
function checkOwnTermCommit(
  before: RaftStatus | undefined,
  status: RaftStatus,
  log: RaftLogView,
): void {
  if (before?.role !== "leader" || before.commit === status.commit) return;
  const term = termIn(log, status.commit);
  assertInvariant(
    term === status.term,
    () => `commits an entry of term ${term}: ${describeRaftStatus(status)}`,
  );
}

/** E1: a step that changes the term or the vote must persist them in the same step. */
function checkHardState(
  before: RaftStatus | undefined,
  status: RaftStatus,
  effects: readonly RaftEffect[],
): void {
  if (before?.term === status.term && before.votedFor === status.votedFor) return;
  const written = effects.some((effect) => {
    if (effect.kind !== "persist") return false;
    const { term, votedFor } = effect.hardState;
    return term === status.term && votedFor === status.votedFor;
  });
  assertInvariant(
    written || before === undefined,
    () => `not written: ${describeRaftStatus(status)}`,
  );
}

function checkOwnDisk(history: History, status: RaftStatus, log: RaftLogView): void {
  const index = status.durableIndex;
  const term = termIn(log, index);
  if (term === undefined || index <= status.snapshotIndex) return;
  const held = history.durablyHolds(status.id, index, term);
  assertInvariant(
    held,
    () => `its disk lacks ${entryKey(index, term)}: ${describeRaftStatus(status)}`,
  );
}

/**
 * Checks each `match` against the peer's disk. A peer in a later term is exempt: this leader is
 * then deposed, and the peer may have replaced entries that it had acknowledged.
 */
function checkMatches(history: History, status: RaftStatus, log: RaftLogView): void {
  for (const { id, match } of status.leading?.peers ?? []) {
    const term = termIn(log, match);
    if (term === undefined || match === 0) continue;
    const isDeposed = (history.last.get(id)?.term ?? 0) > status.term;
    const held = isDeposed || history.durablyHolds(id, match, term);
    assertInvariant(
      held,
      () => `${id} does not hold ${entryKey(match, term)}: ${describeRaftStatus(status)}`,
    );
  }
}

function termIn(log: RaftLogView, index: LogIndex): Term | undefined {
  if (index === log.baseIndex) return log.baseTerm;
  return log.entries[index - log.baseIndex - 1]?.term;
}

function entryKey(index: LogIndex, term: Term): string {
  return `${index}:${term}`;
}

function sameContent(a: RaftEntry, b: RaftEntry): boolean {
  if (a.kind !== b.kind || a.data.length !== b.data.length) return false;
  return a.data.every((byte, at) => byte === b.data[at]);
}
