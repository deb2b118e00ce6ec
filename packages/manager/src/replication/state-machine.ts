/**
 * The replicated state of one manager. It applies committed entries to the store, takes periodic
 * snapshots and installs received snapshots. An exception during apply means a broken invariant and
 * stops the process, because a store that missed a change must not continue.
 */
import { type LogIndex, logIndex, type Term } from "@skein/common/ids";
import type { Clock } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { Result } from "@skein/common/result";
import { decode } from "@skein/common/wire/codec";
import type { RaftConfiguration, RaftEntry, SnapshotMeta } from "@skein/raft/protocol";
import { raftConfigurationSchema } from "@skein/raft/protocol";
import type { RaftStorage } from "@skein/raft/wal/raft-storage";
import type { StoreRecorder } from "../recording/store-recorder.ts";
import type { CommandError, CommandResult } from "../store/command.ts";
import { COMMAND_VERSION } from "../store/command-version.ts";
import { encodeSnapshotInSteps } from "../store/snapshot.ts";
import type { IncrementalWork } from "../store/sort-in-steps.ts";
import { createStore, type Store } from "../store/store.ts";
import type { LogCompactionOptions } from "./dependencies.ts";
import { EXPULSION_MESSAGES } from "./member-messages.ts";
import { SnapshotPolicy } from "./snapshot-policy.ts";
import { StoreClock } from "./store-clock.ts";

export interface StoreStateMachineOptions {
  readonly storage: RaftStorage;
  readonly snapshot: SnapshotMeta;
  readonly state: Uint8Array | undefined;
  readonly clock: Clock;
  readonly compaction: LogCompactionOptions | undefined;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly tape?: StoreRecorder | undefined;
  readonly onGarbage?: ((bytes: number) => void) | undefined;
  fatal(reason: string): void;
  /** Called after every entry of any kind. */
  entryApplied(index: LogIndex): void;
  /** The store was replaced by a snapshot's state. */
  replaced(): void;
  /** A command was applied, or refused by `apply`. */
  commandApplied(index: LogIndex, term: Term, result: Result<CommandResult, CommandError>): void;
  /** Our own snapshot is durable, so the log before `keepFrom` can be discarded. */
  snapshotTaken(meta: SnapshotMeta, keepFrom: LogIndex): void;
}

export class StoreStateMachine {
  readonly store: Store = createStore();
  readonly time: StoreClock;
  readonly #options: Omit<StoreStateMachineOptions, "state">;
  #applied: LogIndex;
  #appliedTerm: Term;
  /** The configuration as of `applied`, which a snapshot taken now must contain. */
  #configuration: RaftConfiguration;
  readonly #policy: SnapshotPolicy;
  #saving = false;

  constructor({ state, ...options }: StoreStateMachineOptions) {
    this.#options = options;
    this.time = new StoreClock(options.clock, this.store.view.time);
    this.#applied = options.snapshot.index;
    this.#appliedTerm = options.snapshot.term;
    this.#configuration = options.snapshot.configuration;
    this.#policy = new SnapshotPolicy(options.compaction);
    if (state === undefined) options.tape?.restart(this.store);
    else this.replace(options.snapshot, state);
  }

  /** Index of the last applied entry of any kind. */
  get applied(): LogIndex {
    return this.#applied;
  }

  apply(entries: readonly RaftEntry[]): void {
    for (const entry of entries) {
      if (entry.index !== this.#applied + 1) {
        this.#options.fatal(`entry ${entry.index} came after ${this.#applied}`);
        return;
      }
      this.#applyOne(entry);
      if ((this.store.view.cluster?.clusterVersion ?? 0) > COMMAND_VERSION) {
        this.#options.fatal(`Cannot take part: ${EXPULSION_MESSAGES["too-old"]}`);
        return;
      }
      this.#applied = entry.index;
      this.#appliedTerm = entry.term;
      this.#policy.applied(entry.data.length);
      this.#options.entryApplied(entry.index);
    }
    this.time.applied(this.store.view.time);
    if (this.#policy.isDue) this.#takeSnapshot();
  }

  /** Replaces the store by a snapshot's state. */
  replace(meta: SnapshotMeta, state: Uint8Array): void {
    const restored = this.store.restore(meta.index, state);
    if (!restored.ok) {
      this.#options.fatal(`Raft snapshot ${meta.index} does not decode: ${restored.error.reason}`);
      return;
    }
    this.time.applied(this.store.view.time);
    this.#applied = meta.index;
    this.#appliedTerm = meta.term;
    this.#configuration = meta.configuration;
    this.#policy.restored(state.length);
    this.#options.tape?.restart(this.store);
    this.#options.replaced();
    this.#options.onGarbage?.(state.length);
  }

  #applyOne(entry: RaftEntry): void {
    if (entry.kind === "noop") return;
    if (entry.kind === "config") {
      const configuration = decode(raftConfigurationSchema, entry.data);
      if (configuration.ok) this.#configuration = configuration.value;
      else this.#options.fatal(`configuration at ${entry.index}: ${configuration.error.reason}`);
      return;
    }
    const result = this.store.applyEntry(entry.index, entry.data);
    this.#options.tape?.applied(entry);
    if (!result.ok && result.error.code === "bug") {
      this.#options.metrics.count("skein_apply_bugs_total");
      this.#options.log.write("error", "internal error while applying a command", {
        reason: result.error.message,
      });
    }
    this.#options.commandApplied(entry.index, entry.term, result);
  }

  #takeSnapshot(): void {
    if (this.#saving) return;
    this.#saving = true;
    const keepFrom = logIndex(Math.max(1, this.#applied - this.#policy.begin()));
    const meta: SnapshotMeta = {
      index: this.#applied,
      term: this.#appliedTerm,
      configuration: this.#configuration,
    };
    // Capture the state now but encode it in slices, so a large state does not delay a heartbeat.
    this.#encode(meta, keepFrom, encodeSnapshotInSteps(this.store.snapshotSlices()));
  }

  #encode(meta: SnapshotMeta, keepFrom: LogIndex, steps: IncrementalWork<Uint8Array>): void {
    const step = steps.next();
    if (step.done === true) this.#save(meta, keepFrom, step.value);
    else this.#options.clock.after(0, () => this.#encode(meta, keepFrom, steps));
  }

  #save(meta: SnapshotMeta, keepFrom: LogIndex, state: Uint8Array): void {
    this.#policy.encoded(state.length);
    this.#options.storage.saveSnapshot(meta, state, (error) => {
      this.#saving = false;
      this.#options.onGarbage?.(state.length);
      if (error !== undefined) {
        this.#options.log.write("error", "Raft snapshot not saved", { reason: error });
        return;
      }
      this.#options.storage.compact(keepFrom);
      this.#options.snapshotTaken(meta, keepFrom);
    });
  }
}
