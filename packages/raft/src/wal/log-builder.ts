/**
 * Rebuilds the Raft log from a sequence of records. A newer entry at an index replaces the older
 * entry and all entries after it. Truncation is only logical: nothing is cut on disk.
 */
import { must } from "@skein/common/assert";
import { type LogIndex, logIndex, type Term, term } from "@skein/common/ids";
import type { HardState, RaftEntry, SnapshotMeta } from "../protocol.ts";
import type { DecodedWalBatch } from "./batch.ts";
import { type DecodedWalRecord, decodeWalRecord, type LogPosition } from "./record.ts";
import { SegmentRetention } from "./retention.ts";
import type { SegmentHeader } from "./segment.ts";

const NO_DATA = new Uint8Array(0);

export class RaftLogBuilder {
  /**
   * The position before the first entry. Its term is unknown if an entry at or below the previous
   * base was overwritten.
   */
  #base: { readonly index: LogIndex; readonly term: Term | undefined } | undefined;
  #entries: RaftEntry[] = [];
  #hardState: HardState = { term: term(0), commit: logIndex(0) };
  #restart: SnapshotMeta | undefined;
  #markIndex = logIndex(0);
  readonly retention = new SegmentRetention();
  readonly #snapshotIndex: number;

  /** A snapshot covers the entries up to `snapshotIndex`, so only their terms are kept. */
  constructor(snapshotIndex: number) {
    this.#snapshotIndex = snapshotIndex;
  }

  get base(): LogIndex {
    return this.#base?.index ?? logIndex(0);
  }

  get last(): LogIndex {
    return this.#entries.at(-1)?.index ?? this.base;
  }

  get hardState(): HardState {
    return this.#hardState;
  }

  /** The snapshot of the latest restart record, if a remaining segment has such a record. */
  get restart(): SnapshotMeta | undefined {
    return this.#restart;
  }

  /** The index of the newest snapshot that the log records as durable. */
  get markIndex(): LogIndex {
    return this.#markIndex;
  }

  get end(): LogPosition {
    return { index: this.last, term: this.termAt(this.last) ?? term(0) };
  }

  /** The term at `index`. Undefined outside the log, and at a base whose term is unknown. */
  termAt(index: LogIndex): Term | undefined {
    if (index === this.base) return this.#base?.term;
    return this.#entries[index - this.base - 1]?.term;
  }

  entriesAfter(index: LogIndex): readonly RaftEntry[] {
    return this.#entries.slice(Math.max(0, index - this.base));
  }

  /** Returns a description of the fault if the header contradicts the records so far. */
  beginSegment(header: SegmentHeader): string | undefined {
    const index = logIndex(header.previousIndex);
    this.retention.segmentBegan(header.sequence);
    if (this.#base === undefined) {
      this.#base = { index, term: term(header.previousTerm) };
      return undefined;
    }
    const known = this.termAt(index) ?? header.previousTerm;
    if (index === this.last && known === header.previousTerm) return undefined;
    const ends = `the log ends at ${this.last}`;
    return `it continues entry ${index} of term ${header.previousTerm}, ${ends}`;
  }

  addBatch(batch: DecodedWalBatch): string | undefined {
    for (const record of batch.records) {
      const decoded = decodeWalRecord(record);
      const error = decoded.ok ? this.#add(decoded.value) : decoded.error;
      if (error !== undefined) return `batch ${batch.batch}: ${error}`;
    }
    return undefined;
  }

  #add(decoded: DecodedWalRecord): string | undefined {
    switch (decoded.kind) {
      case "hard-state":
        return this.#setHardState(decoded.hardState);
      case "entry":
        return this.#append(decoded.entry);
      case "snapshot-mark":
        return this.#mark(decoded.meta);
      default:
        return this.#restartAfter(decoded.meta);
    }
  }

  #setHardState(next: HardState): string | undefined {
    const before = this.#hardState;
    this.#hardState = next;
    if (next.term < before.term) return `term ${next.term} follows term ${before.term}`;
    if (next.commit < before.commit) return `commit ${next.commit} follows ${before.commit}`;
    return undefined;
  }

  #append(entry: RaftEntry): string | undefined {
    const base = must(this.#base, "the first segment's header");
    if (entry.index > this.last + 1) return `entry ${entry.index} follows entry ${this.last}`;
    if (entry.index < 1) return "there is no entry 0";
    if (entry.index <= base.index) {
      // This entry overwrites all known entries. The entries before it were in segments that
      // compaction has removed.
      this.#base = { index: logIndex(entry.index - 1), term: undefined };
      this.#entries = [];
    } else if (entry.index <= this.last) {
      this.#entries.length = entry.index - base.index - 1;
    }
    // Copy the data: a view would keep the whole segment in memory.
    const data = entry.index > this.#snapshotIndex ? entry.data.slice() : NO_DATA;
    this.#entries.push({ index: entry.index, term: entry.term, kind: entry.kind, data });
    this.retention.appended(entry.index);
    return undefined;
  }

  #mark(meta: SnapshotMeta): undefined {
    if (meta.index > this.#markIndex) this.#markIndex = meta.index;
  }

  #restartAfter(meta: SnapshotMeta): undefined {
    this.#mark(meta);
    this.#restart = meta;
    this.#base = { index: meta.index, term: meta.term };
    this.#entries = [];
    this.retention.restarted();
  }
}
