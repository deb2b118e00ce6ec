/**
 * The replicated log in memory (thesis 3.5). Also tracks how much of it is durable on this member.
 *
 * Invariants:
 *   L1. Entries are contiguous after the base, and their terms never decrease.
 *   L2. No entry at or below the commit index is ever replaced. An attempt is a bug and stops the
 *       member.
 *   L3. `durable` counts an entry only when the write that contained *this* entry is complete.
 *       Truncation clips every older write in flight. So the late completion of an old write cannot
 *       mark new entries at the same indexes as durable (the ABA problem of async storage).
 */
import { assert, must } from "@skein/common/assert";
import { type LogIndex, logIndex, type Term } from "@skein/common/ids";
import { RAFT_ENTRY_OVERHEAD_BYTES } from "./limits.ts";
import type { RaftEntry } from "./protocol.ts";

/** A persist effect in flight. When it completes, the log is durable up to `last`. */
interface Write {
  readonly sequence: number;
  last: LogIndex;
}

/** How much of the log is on its way to the disk. A recording keeps it beside the entries. */
export interface RaftLogWrites {
  readonly durable: LogIndex;
  readonly unsavedFrom: LogIndex | undefined;
  readonly inFlight: readonly Write[];
}

export interface EntryBatchLimits {
  readonly bytesMax: number;
  readonly entriesMax: number;
}

/** The index and term just before the log's first entry. */
export interface RaftLogBase {
  readonly index: LogIndex;
  readonly term: Term;
}

/** Converts the result of index arithmetic back to the branded type, with a range check. */
export function toLogIndex(value: number): LogIndex {
  // This runs several times per step, so the message closure is created only on failure.
  const valid = Number.isSafeInteger(value) && value >= 0;
  if (!valid) assert(valid, () => `log index ${value} is out of range`);
  return logIndex(value);
}

/** The size of an entry as counted by every byte limit. */
export function entryBytes(entry: RaftEntry): number {
  return entry.data.length + RAFT_ENTRY_OVERHEAD_BYTES;
}

export class RaftLog {
  #base: RaftLogBase;
  #entries: RaftEntry[];
  #durable: LogIndex;
  #unsavedFrom: LogIndex | undefined;
  #writes: Write[] = [];

  /** `entries` come from recovery, so they are already durable. */
  constructor(base: RaftLogBase, entries: readonly RaftEntry[]) {
    this.#base = base;
    this.#entries = [];
    for (const entry of entries) this.#push(entry);
    this.#durable = this.last;
  }

  get base(): RaftLogBase {
    return this.#base;
  }

  get last(): LogIndex {
    return toLogIndex(this.#base.index + this.#entries.length);
  }

  get lastTerm(): Term {
    return this.#entries.at(-1)?.term ?? this.#base.term;
  }

  get durable(): LogIndex {
    return this.#durable;
  }

  /** The term of the entry at `index`. Undefined before the base and after the last entry. */
  termAt(index: LogIndex): Term | undefined {
    if (index === this.#base.index) return this.#base.term;
    return this.#entries[index - this.#base.index - 1]?.term;
  }

  entry(index: LogIndex): RaftEntry {
    return must(this.#entries[index - this.#base.index - 1], "a log entry");
  }

  /** The entries from `from` to `to`, inclusive. */
  slice(from: LogIndex, to: LogIndex): readonly RaftEntry[] {
    assert(from > this.#base.index, () => `entry ${from} is compacted away`);
    assert(to <= this.last, () => `entry ${to} is behind the end ${this.last}`);
    return this.#entries.slice(from - this.#base.index - 1, to - this.#base.index);
  }

  /** The live array of retained entries, not a copy. Do not keep it across a step. */
  all(): readonly RaftEntry[] {
    return this.#entries;
  }

  /** The entries from `from` to `to` that fit the limits, but at least one if the range has any. */
  batch(from: LogIndex, to: LogIndex, limits: EntryBatchLimits): readonly RaftEntry[] {
    let bytes = 0;
    let end: number = from - 1;
    while (end < to && end - from + 1 < limits.entriesMax) {
      bytes += entryBytes(this.entry(toLogIndex(end + 1)));
      if (bytes > limits.bytesMax && end >= from) break;
      end += 1;
    }
    return end < from ? [] : this.slice(from, toLogIndex(end));
  }

  /** The last index at or below `index` whose term is at most `term`: where two logs may match. */
  lastAtOrBelow(index: LogIndex, term: Term): LogIndex {
    let at: number = Math.min(index, this.last);
    while (at > this.#base.index && must(this.termAt(toLogIndex(at)), "a term of the log") > term)
      at -= 1;
    return toLogIndex(at);
  }

  append(entries: readonly RaftEntry[]): void {
    const first = entries[0];
    if (first === undefined) return;
    for (const entry of entries) this.#push(entry);
    this.#unsavedFrom = lesser(this.#unsavedFrom ?? first.index, first.index);
  }

  /** Drops entry `from` and all later entries, which conflict with the leader's log (3.5). */
  truncate(from: LogIndex, commit: LogIndex): void {
    assert(from > commit, () => `cannot truncate at ${from}: committed up to ${commit}`); // L2
    assert(
      from > this.#base.index,
      () => `cannot truncate at ${from}: base is ${this.#base.index}`,
    );
    this.#entries.length = Math.min(this.#entries.length, from - this.#base.index - 1);
    this.#clip(toLogIndex(from - 1));
    if (this.#unsavedFrom !== undefined && this.#unsavedFrom >= from) this.#unsavedFrom = undefined;
  }

  /** Forgets entries before `keepFrom`; the state machine's snapshot covers them. */
  compact(keepFrom: LogIndex): void {
    const cut = keepFrom - 1 - this.#base.index;
    if (cut <= 0) return;
    assert(
      cut <= this.#entries.length,
      () => `cannot compact to ${keepFrom}: last is ${this.last}`,
    );
    const index = toLogIndex(keepFrom - 1);
    const term = must(this.termAt(index), `term of ${index}`);
    this.#entries = this.#entries.slice(cut);
    this.#base = { index, term };
  }

  /**
   * Empties the log and restarts it after an installed snapshot. Until the restart is persisted,
   * only the log up to `commit` counts as durable.
   */
  restart(base: RaftLogBase, commit: LogIndex): void {
    assert(base.index > commit, () => `snapshot ${base.index} is not ahead of commit ${commit}`);
    this.#entries = [];
    this.#base = base;
    this.#unsavedFrom = undefined;
    this.#clip(commit);
  }

  hasUnsaved(): boolean {
    return this.#unsavedFrom !== undefined;
  }

  /**
   * Returns the unsaved entries for persist effect `sequence`, and records the whole log as being
   * written by that effect.
   */
  takeUnsaved(sequence: number): readonly RaftEntry[] {
    const from = this.#unsavedFrom;
    this.#unsavedFrom = undefined;
    this.#writes.push({ sequence, last: this.last });
    return from === undefined ? [] : this.slice(from, this.last);
  }

  /** Records that all persist effects up to `sequence` are durable. */
  persisted(sequence: number): void {
    let done = 0;
    for (const write of this.#writes) {
      if (write.sequence > sequence) break;
      if (write.last > this.#durable) this.#durable = write.last;
      done += 1;
    }
    this.#writes.splice(0, done);
    assert(this.#durable <= this.last, () => `durable ${this.#durable} > last ${this.last}`);
  }

  writes(): RaftLogWrites {
    const inFlight = this.#writes.map((write) => ({ ...write }));
    return { durable: this.#durable, unsavedFrom: this.#unsavedFrom, inFlight };
  }

  /** Takes up the writes of a recorded log. */
  resume({ durable, unsavedFrom, inFlight }: RaftLogWrites): void {
    this.#durable = durable;
    this.#unsavedFrom = unsavedFrom;
    this.#writes = inFlight.map((write) => ({ ...write }));
  }

  #push(entry: RaftEntry): void {
    // L1
    assert(
      entry.index === this.last + 1,
      () => `entry ${entry.index} does not follow ${this.last}`,
    );
    assert(entry.term >= this.lastTerm, () => `term ${entry.term} follows ${this.lastTerm}`);
    this.#entries.push(entry);
  }

  #clip(last: LogIndex): void {
    this.#durable = lesser(this.#durable, last);
    for (const write of this.#writes) write.last = lesser(write.last, last); // L3
  }
}

function lesser(a: LogIndex, b: LogIndex): LogIndex {
  return a < b ? a : b;
}
