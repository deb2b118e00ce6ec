/**
 * The crash explorer's oracle: a naive model of the log, random effects on it, and the states that
 * a recovery may return. It is slow and simple on purpose.
 */
import type { Random } from "@skein/common/io/random";
import type { HardState, RaftEntry, RecoveredRaftState, SnapshotMeta } from "@skein/raft/protocol";
import type { PersistEffect } from "@skein/raft/wal/raft-storage";
import { effect, entry, hardState, meta } from "./harness.ts";

/** The result of all persist effects up to some moment. */
export interface ModelLog {
  readonly state: HardState;
  readonly base: { readonly index: number; readonly term: number };
  /** Contiguous, starting right after the base. */
  readonly entries: readonly RaftEntry[];
}

export const emptyLog: ModelLog = {
  state: hardState(0, 0),
  base: { index: 0, term: 0 },
  entries: [],
};

export function lastIndex(log: ModelLog): { readonly index: number; readonly term: number } {
  return log.entries.at(-1) ?? log.base;
}

export function applyEffect(log: ModelLog, change: PersistEffect): ModelLog {
  let { base, entries } = log;
  if (change.snapshot !== undefined) {
    base = change.snapshot;
    entries = [];
  }
  for (const item of change.entries) {
    entries = [...entries.slice(0, item.index - base.index - 1), item];
  }
  return { state: change.hardState, base, entries };
}

/** The model of a recovered log. */
export function toModel(recovered: RecoveredRaftState): ModelLog {
  const { snapshot: base, entries, hardState: state } = recovered;
  return { state, base, entries };
}

/** A test snapshot's content, derived from its index and term. */
export function buildState(snapshot: SnapshotMeta): Uint8Array {
  return Buffer.from(`state ${snapshot.index}.${snapshot.term} `.repeat(1 + (snapshot.index % 90)));
}

/** What had been requested and acknowledged at the moment of the crash. */
export interface Expectation {
  /** The logs that recovery may return: the last acknowledged log, and the log being written. */
  readonly logs: readonly ModelLog[];
  readonly commitMin: number;
  readonly commitMax: number;
  /** The snapshots that recovery may return. None is older than the newest acknowledged one. */
  readonly snapshots: readonly SnapshotMeta[];
}

/** Returns why the recovered state is wrong, or undefined if it is allowed. */
export function checkRecovered(
  expected: Expectation,
  recovered: RecoveredRaftState,
  state: Uint8Array | undefined,
): string | undefined {
  const { snapshot, hardState: hard } = recovered;
  const known = expected.snapshots.some(
    (s) => s.index === snapshot.index && s.term === snapshot.term,
  );
  if (!known) return `snapshot ${snapshot.index}.${snapshot.term} is not among the saved`;
  const right = snapshot.index === 0 ? undefined : buildState(snapshot);
  if (Buffer.compare(state ?? Buffer.alloc(0), right ?? Buffer.alloc(0)) !== 0) {
    return `the snapshot's state is ${state?.length} bytes, saved were ${right?.length}`;
  }
  const commitMin = Math.max(expected.commitMin, snapshot.index);
  const commitMax = Math.max(expected.commitMax, snapshot.index);
  if (hard.commit < commitMin || hard.commit > commitMax) {
    return `commit ${hard.commit} is not within ${commitMin} to ${commitMax}`;
  }
  const found = print(recovered.hardState, recovered.entries);
  const allowed = expected.logs.map((log) => printBehind(log, snapshot));
  if (allowed.includes(found)) return undefined;
  return `found ${found}\n  allowed ${allowed.join("\n       or ")}`;
}

function printBehind(log: ModelLog, snapshot: SnapshotMeta): string {
  const state = { ...log.state };
  const seen = snapshot.term > state.term ? hardState(snapshot.term, 0) : state;
  return print(seen, entriesBehind(log, snapshot));
}

/** Undefined for an index outside the log. */
export function termAt(log: ModelLog, index: number): number | undefined {
  return index === log.base.index ? log.base.term : log.entries[index - log.base.index - 1]?.term;
}

/** Raft thesis 5.1: the entries after a snapshot stay if the log has the snapshot's last entry. */
function entriesBehind(log: ModelLog, snapshot: SnapshotMeta): readonly RaftEntry[] {
  const { base, entries } = log;
  if (termAt(log, snapshot.index) !== snapshot.term) return [];
  return entries.slice(snapshot.index - base.index);
}

function print(state: HardState, entries: readonly RaftEntry[]): string {
  const items = entries.map(
    (e) => `${e.index}.${e.term}${e.kind[0]}${Buffer.from(e.data).toString("hex")}`,
  );
  return `term ${state.term} vote ${state.votedFor ?? "-"} [${items.join(" ")}]`;
}

/** Draws an effect that Raft could emit: terms grow and only uncommitted entries are replaced. */
export function drawEffect(random: Random, log: ModelLog, commitMax: number): PersistEffect {
  const { state } = log;
  const last = lastIndex(log);
  const fate = random.below(10);
  const grown = Math.min(last.index, commitMax, state.commit + random.below(4));
  const commit = Math.max(state.commit, grown);
  if (fate === 0) return effect(hardState(state.term + 1, commit, `member-${random.below(3)}`));
  if (fate === 1) return effect({ ...state, ...hardState(state.term, commit) });
  const replaces = fate === 2 && last.index > commit;
  const term = replaces || fate === 3 ? state.term + 1 : Math.max(1, state.term);
  const first = replaces ? commit + 1 + random.below(last.index - commit) : last.index + 1;
  const count = random.below(5) === 0 ? 0 : 1 + random.below(4);
  const entries = Array.from({ length: count }, (_, n) => drawEntry(random, first + n, term));
  const vote = term === state.term ? state.votedFor : undefined;
  return effect(hardState(term, commit, vote), ...entries);
}

function drawEntry(random: Random, index: number, term: number): RaftEntry {
  const length = random.below(8) === 0 ? random.below(900) : random.below(60);
  const data = Uint8Array.from({ length }, () => random.below(256));
  const kinds = ["command", "config", "noop"] as const;
  return { ...entry(index, term, data), kind: kinds[random.below(3)] ?? "noop" };
}

/** A snapshot of this log's own committed part, or none. */
export function drawOwnSnapshot(random: Random, log: ModelLog): SnapshotMeta | undefined {
  const index = Math.min(log.state.commit, log.base.index + random.below(30));
  const there = log.entries[index - log.base.index - 1];
  return there === undefined ? undefined : meta(there.index, there.term);
}

/** A snapshot beyond the end of the log, as a leader would send it. */
export function drawReceivedSnapshot(random: Random, log: ModelLog): SnapshotMeta {
  return meta(lastIndex(log).index + 1 + random.below(20), Math.max(1, log.state.term));
}
