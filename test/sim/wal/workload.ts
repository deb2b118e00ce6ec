/** Drives a storage as a manager does: one persist at a time, with concurrent snapshots. */
import { logIndex } from "@skein/common/ids";
import type { Random } from "@skein/common/io/random";
import type { RecoveredRaftState, SnapshotMeta } from "@skein/raft/protocol";
import type { PersistEffect, RaftStorage } from "@skein/raft/wal/raft-storage";
import { effect, hardState, meta } from "./harness.ts";
import type { Expectation, ModelLog } from "./model.ts";
import {
  applyEffect,
  buildState,
  drawEffect,
  drawOwnSnapshot,
  drawReceivedSnapshot,
  emptyLog,
  termAt,
  toModel,
} from "./model.ts";

export class Workload {
  readonly #random: Random;
  #storage: RaftStorage | undefined;
  /** The log as requested, the log as acknowledged, and the commit index known to be on disk. */
  #asked: ModelLog = emptyLog;
  #acknowledged: ModelLog = emptyLog;
  #durableCommit = 0;
  #persisting = false;
  #saving = false;
  /** Snapshots saved or being saved. The first is the newest acknowledged snapshot. */
  #snapshots: readonly SnapshotMeta[] = [meta(0, 0)];
  /** A snapshot received from a leader that no persist effect has recorded yet. */
  #arrived: { readonly snapshot: SnapshotMeta; readonly saved: boolean } | undefined;
  failure: string | undefined;
  batches = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  get storage(): RaftStorage | undefined {
    return this.#storage;
  }

  /** Continues from the recovered state, as Raft does. */
  attach(storage: RaftStorage, recovered: RecoveredRaftState): void {
    this.#storage = storage;
    this.#asked = toModel(recovered);
    this.#acknowledged = this.#asked;
    this.#durableCommit = recovered.hardState.commit;
    const { index } = recovered.snapshot;
    if (this.#arrived !== undefined && this.#arrived.snapshot.index <= index) {
      this.#arrived = undefined;
    }
  }

  get idle(): boolean {
    return !this.#persisting && !this.#saving;
  }

  expectation(): Expectation {
    const requested = this.#asked;
    const logs = this.#persisting ? [this.#acknowledged, requested] : [requested];
    const commitMax = requested.state.commit;
    return { logs, commitMin: this.#durableCommit, commitMax, snapshots: this.#snapshots };
  }

  /** Issues the next random request, unless a request of that kind is still running. */
  step(): void {
    const storage = this.#storage;
    if (storage === undefined || this.failure !== undefined) return;
    const fate = this.#random.below(12);
    if (fate === 0) this.#saveOwn(storage);
    else if (fate === 1 && this.#random.below(3) === 0) this.#receive(storage);
    else if (!this.#persisting) this.#persist(storage, this.#draw());
  }

  #draw(): readonly PersistEffect[] {
    const arrived = this.#arrived;
    let log = this.#asked;
    if (arrived !== undefined && arrived.saved) {
      this.#arrived = undefined;
      return [takeSnapshot(log, arrived.snapshot)];
    }
    // Keep the commit index below the pending snapshot, which may conflict with this log.
    const commitMax = this.#arrived ? this.#arrived.snapshot.index - 1 : Number.POSITIVE_INFINITY;
    const effects: PersistEffect[] = [];
    for (let count = this.#random.below(3); count >= 0; count -= 1) {
      const next = drawEffect(this.#random, log, commitMax);
      log = applyEffect(log, next);
      effects.push(next);
    }
    return effects;
  }

  #persist(storage: RaftStorage, effects: readonly PersistEffect[]): void {
    const before = this.#asked;
    this.#asked = effects.reduce(applyEffect, before);
    const requested = this.#asked;
    const alone = isCommitAlone(effects, before);
    this.#persisting = true;
    storage.persist(effects, (error) => {
      if (error !== undefined) {
        this.failure = error;
        return;
      }
      this.#persisting = false;
      this.#acknowledged = requested;
      this.batches += 1;
      if (!alone) this.#durableCommit = requested.state.commit;
    });
  }

  #saveOwn(storage: RaftStorage): void {
    if (this.#saving) return;
    // Only what was acknowledged can have been applied.
    const snapshot = drawOwnSnapshot(this.#random, this.#acknowledged);
    if (snapshot === undefined) return;
    this.#save(storage, snapshot, () => {
      const kept = Math.max(1, snapshot.index - this.#random.below(20));
      storage.compact(logIndex(kept));
    });
  }

  #receive(storage: RaftStorage): void {
    if (this.#saving || this.#arrived !== undefined) return;
    const snapshot = drawReceivedSnapshot(this.#random, this.#asked);
    this.#arrived = { snapshot, saved: false };
    this.#save(storage, snapshot, () => {
      this.#arrived = { snapshot, saved: true };
    });
  }

  #save(storage: RaftStorage, snapshot: SnapshotMeta, saved: () => void): void {
    const newest = this.#snapshots[0];
    this.#saving = true;
    if (newest === undefined || snapshot.index > newest.index) {
      this.#snapshots = [...this.#snapshots, snapshot];
    }
    storage.saveSnapshot(snapshot, buildState(snapshot), (error) => {
      if (error !== undefined) {
        this.failure = error;
        return;
      }
      this.#saving = false;
      this.#snapshots = this.#snapshots.filter((s) => s.index >= snapshot.index);
      saved();
    });
  }
}

/** Raft keeps a log that has the snapshot's last entry, and otherwise restarts the log after it. */
function takeSnapshot(log: ModelLog, snapshot: SnapshotMeta): PersistEffect {
  const { state } = log;
  const term = Math.max(state.term, snapshot.term);
  const vote = term === state.term ? state.votedFor : undefined;
  const change = effect(hardState(term, Math.max(state.commit, snapshot.index), vote));
  const known = termAt(log, snapshot.index) === snapshot.term;
  return known ? change : { ...change, snapshot };
}

function isCommitAlone(effects: readonly PersistEffect[], before: ModelLog): boolean {
  return effects.every(({ entries, snapshot, hardState: { term, votedFor } }) => {
    const { state } = before;
    if (entries.length > 0 || snapshot !== undefined) return false;
    return term === state.term && votedFor === state.votedFor;
  });
}
