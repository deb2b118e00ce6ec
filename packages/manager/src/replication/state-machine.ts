/**
 * The replicated state of one manager. It applies committed entries to the store, takes periodic
 * snapshots and installs received snapshots. An exception during apply means a broken invariant and
 * stops the process, because a store that missed a change must not continue.
 */
import type { LogIndex, Term } from "@skein/common/ids";
import { logIndex } from "@skein/common/ids";
import type { Clock } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { Result } from "@skein/common/result";
import { decode } from "@skein/common/wire/codec";
import type { Configuration, Entry, SnapshotMeta } from "../raft/protocol.ts";
import { configurationSchema } from "../raft/protocol.ts";
import type { StoreTape } from "../recording/store-tape.ts";
import type { Accepted, Refusal } from "../store/command.ts";
import { COMMAND_VERSION } from "../store/command-version.ts";
import { encodeInSteps } from "../store/snapshot.ts";
import {
  ENTRIES_KEPT_FOR_FOLLOWERS,
  ENTRY_OVERHEAD_BYTES,
  SNAPSHOT_INTERVAL_ENTRIES,
  SNAPSHOT_LOG_BYTES_MAX,
} from "../store/snapshot-limits.ts";
import type { Steps } from "../store/sort-in-steps.ts";
import type { Store } from "../store/store.ts";
import { createStore } from "../store/store.ts";
import type { RaftStorage } from "../wal/raft-storage.ts";
import type { Compaction } from "./dependencies.ts";
import { EXPULSIONS } from "./member-messages.ts";
import { StoreClock } from "./store-clock.ts";

const COMPACTION: Compaction = {
  everyEntries: SNAPSHOT_INTERVAL_ENTRIES,
  logBytesMax: SNAPSHOT_LOG_BYTES_MAX,
  keepEntries: ENTRIES_KEPT_FOR_FOLLOWERS,
};

export interface StateMachineOptions {
  readonly storage: RaftStorage;
  readonly snapshot: SnapshotMeta;
  readonly state: Uint8Array | undefined;
  readonly clock: Clock;
  readonly compaction: Compaction | undefined;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly tape?: StoreTape | undefined;
  readonly littered?: ((bytes: number) => void) | undefined;
  fatal(reason: string): void;
  /** Called after every entry of any kind. */
  entryApplied(index: LogIndex): void;
  /** The store was replaced by a snapshot's state. */
  replaced(): void;
  /** A command was applied, or refused by `apply`. */
  answered(index: LogIndex, term: Term, result: Result<Accepted, Refusal>): void;
  /** Our own snapshot is durable, so the log before `keepFrom` can be discarded. */
  snapshotTaken(meta: SnapshotMeta, keepFrom: LogIndex): void;
}

export class StateMachine {
  readonly store: Store = createStore();
  readonly time: StoreClock;
  readonly #options: Omit<StateMachineOptions, "state">;
  #applied: LogIndex;
  #appliedTerm: Term;
  /** The configuration as of `applied`, which a snapshot taken now must contain. */
  #configuration: Configuration;
  #snapshotIndex: LogIndex;
  #snapshotBytes = 0;
  /** Memory of the entries applied since the last snapshot was begun. */
  #logBytes = 0;
  #saving = false;

  constructor({ state, ...options }: StateMachineOptions) {
    this.#options = options;
    this.time = new StoreClock(options.clock, this.store.view.time);
    this.#applied = options.snapshot.index;
    this.#appliedTerm = options.snapshot.term;
    this.#configuration = options.snapshot.configuration;
    this.#snapshotIndex = options.snapshot.index;
    if (state === undefined) options.tape?.restart(this.store);
    else this.replace(options.snapshot, state);
  }

  /** Index of the last applied entry of any kind. */
  get applied(): LogIndex {
    return this.#applied;
  }

  apply(entries: readonly Entry[]): void {
    for (const entry of entries) {
      if (entry.index !== this.#applied + 1) {
        this.#options.fatal(`entry ${entry.index} came after ${this.#applied}`);
        return;
      }
      this.#applyOne(entry);
      if ((this.store.view.cluster?.clusterVersion ?? 0) > COMMAND_VERSION) {
        this.#options.fatal(`Cannot take part: ${EXPULSIONS["too-old"]}`);
        return;
      }
      this.#applied = entry.index;
      this.#appliedTerm = entry.term;
      this.#logBytes += entry.data.length + ENTRY_OVERHEAD_BYTES;
      this.#options.entryApplied(entry.index);
    }
    this.time.applied(this.store.view.time);
    if (this.#isSnapshotDue()) this.#takeSnapshot();
  }

  /** Replaces the store by a snapshot's state. */
  replace(meta: SnapshotMeta, state: Uint8Array): void {
    const restored = this.store.restore(meta.index, state);
    if (!restored.ok) {
      this.#options.fatal(`snapshot at ${meta.index} does not decode: ${restored.error.reason}`);
      return;
    }
    this.time.applied(this.store.view.time);
    this.#applied = meta.index;
    this.#appliedTerm = meta.term;
    this.#configuration = meta.configuration;
    this.#snapshotIndex = meta.index;
    this.#snapshotBytes = state.length;
    this.#logBytes = 0;
    this.#options.tape?.restart(this.store);
    this.#options.replaced();
    this.#options.littered?.(state.length);
  }

  #applyOne(entry: Entry): void {
    if (entry.kind === "noop") return;
    if (entry.kind === "config") {
      const configuration = decode(configurationSchema, entry.data);
      if (configuration.ok) this.#configuration = configuration.value;
      else this.#options.fatal(`configuration at ${entry.index}: ${configuration.error.reason}`);
      return;
    }
    const result = this.store.applyEntry(entry.index, entry.data);
    this.#options.tape?.applied(entry);
    if (!result.ok && result.error.code === "bug") {
      this.#options.metrics.count("skein_apply_bugs_total");
      this.#options.log.write("error", "apply met a bug", { reason: result.error.message });
    }
    this.#options.answered(entry.index, entry.term, result);
  }

  #isSnapshotDue(): boolean {
    const { everyEntries, logBytesMax = 0 } = this.#options.compaction ?? COMPACTION;
    if (this.#applied - this.#snapshotIndex < everyEntries) return false;
    return this.#logBytes >= Math.min(this.#snapshotBytes, logBytesMax);
  }

  #takeSnapshot(): void {
    if (this.#saving) return;
    this.#saving = true;
    this.#logBytes = 0;
    const meta: SnapshotMeta = {
      index: this.#applied,
      term: this.#appliedTerm,
      configuration: this.#configuration,
    };
    // Capture the state now but encode it in slices, so a large state does not delay a heartbeat.
    this.#encode(meta, encodeInSteps(this.store.snapshotSlices()));
  }

  #encode(meta: SnapshotMeta, steps: Steps<Uint8Array>): void {
    const step = steps.next();
    if (step.done === true) this.#save(meta, step.value);
    else this.#options.clock.after(0, () => this.#encode(meta, steps));
  }

  #save(meta: SnapshotMeta, state: Uint8Array): void {
    this.#options.storage.saveSnapshot(meta, state, (error) => {
      this.#saving = false;
      this.#options.littered?.(state.length);
      if (error !== undefined) {
        this.#options.log.write("error", "snapshot not saved", { reason: error });
        return;
      }
      this.#snapshotIndex = meta.index;
      this.#snapshotBytes = state.length;
      const { keepEntries } = this.#options.compaction ?? COMPACTION;
      const keepFrom = logIndex(Math.max(1, meta.index - keepEntries));
      this.#options.storage.compact(keepFrom);
      this.#options.snapshotTaken(meta, keepFrom);
    });
  }
}
