/** An in-memory disk for tests. It holds the result of a member's persist effects. */
import { assert } from "@skein/common/assert";
import type { LogIndex, Term } from "@skein/common/ids";
import type {
  HardState,
  RaftEffect,
  RaftEntry,
  RecoveredRaftState,
  SnapshotMeta,
} from "../protocol.ts";

export type PersistEffect = Extract<RaftEffect, { readonly kind: "persist" }>;

export class MemoryDisk {
  #hardState: HardState;
  #snapshot: SnapshotMeta;
  #entries: RaftEntry[];

  constructor(recovered: RecoveredRaftState) {
    this.#hardState = recovered.hardState;
    this.#snapshot = recovered.snapshot;
    this.#entries = [...recovered.entries];
  }

  /** Writes term and vote, then the snapshot, then entries, which replace any that they overlap. */
  write(effect: PersistEffect): void {
    assert(effect.hardState.term >= this.#hardState.term, "a term is written that is older");
    this.#hardState = effect.hardState;
    if (effect.snapshot !== undefined) {
      this.#snapshot = effect.snapshot;
      this.#entries = [];
    }
    const first = effect.entries[0];
    if (first === undefined) return;
    const end = this.lastIndex;
    assert(first.index <= end + 1, () => `entry ${first.index} is written behind ${end}`);
    this.#entries.length = Math.max(0, this.#entries.length - (end + 1 - first.index));
    for (const entry of effect.entries) this.#entries.push(entry);
  }

  /** Stores a local snapshot and drops the entries that it covers. */
  saveSnapshot(meta: SnapshotMeta): void {
    if (meta.index <= this.#snapshot.index) return;
    const held = this.holds(meta.index, meta.term);
    this.#entries = held ? this.#entries.filter((entry) => entry.index > meta.index) : [];
    this.#snapshot = meta;
  }

  holds(index: LogIndex, term: Term): boolean {
    if (index <= this.#snapshot.index) return true;
    const first = this.#entries[0]?.index ?? 0;
    return this.#entries[index - first]?.term === term;
  }

  get hardState(): HardState {
    return this.#hardState;
  }

  get lastIndex(): LogIndex {
    return this.#entries.at(-1)?.index ?? this.#snapshot.index;
  }

  recovered(): RecoveredRaftState {
    return { hardState: this.#hardState, snapshot: this.#snapshot, entries: [...this.#entries] };
  }
}
