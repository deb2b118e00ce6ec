/** The harness for all tests of the log: a Raft storage on a simulated disk, run step by step. */
import { clusterId, logIndex, raftId, term } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { Random } from "@skein/common/io/random";
import type {
  HardState,
  RaftConfiguration,
  RaftEntry,
  RecoveredRaftState,
  SnapshotMeta,
} from "@skein/raft/protocol";
import {
  type OpenedRaftStorage,
  openRaftStorage,
  type RaftStorageOptions,
} from "@skein/raft/wal/open-storage";
import type { PersistEffect, RaftStorage, StorageError } from "@skein/raft/wal/raft-storage";
import { seededRandom } from "../seeded-random.ts";
import { SimDisk, type SimDiskOptions } from "../sim-disk.ts";
import { VirtualClock } from "../virtual-clock.ts";

export const CLUSTER = clusterId("cluster-1");
export const MEMBER = raftId("member-1");
export const DIRECTORY = "raft";
/** Small, so that the log often rotates to a new segment. */
export const SEGMENT_BYTES = 8 * 512;

export const CONFIGURATION: RaftConfiguration = {
  voters: [MEMBER],
  learners: [],
  addresses: { [MEMBER]: { nodeId: "node-1", address: "127.0.1.1:2377" } },
};

export type Opened = OpenedRaftStorage & { readonly ok: true };
export type OpenFailure = { readonly ok: false; readonly error: StorageError };

export class WalWorld {
  readonly clock = new VirtualClock();
  readonly random: Random;
  readonly disk: SimDisk;
  readonly counts = new Map<string, number>();

  constructor(seed: number, options: Partial<SimDiskOptions> = {}) {
    this.random = seededRandom(seed);
    this.disk = new SimDisk({ clock: this.clock, random: this.random, ...options });
  }

  /** Opens the log and runs until opening ends. Background work continues on later steps. */
  open(options: Partial<RaftStorageOptions> = {}): Opened | OpenFailure {
    return this.#open(this.options(options));
  }

  openWithoutBootstrap(): Opened | OpenFailure {
    const { bootstrap: _, ...options } = this.options();
    return this.#open(options);
  }

  #open(options: RaftStorageOptions): Opened | OpenFailure {
    let result: Opened | OpenFailure | undefined;
    openRaftStorage(options, (response) => {
      result = response.ok ? { ok: true, ...response.value } : response;
    });
    this.clock.run(() => result !== undefined);
    if (result === undefined) throw new Error("opening did not end");
    return result;
  }

  /** Like `open`, but throws if opening fails. */
  mustOpen(options: Partial<RaftStorageOptions> = {}): OpenedRaftStorage {
    const opened = this.open(options);
    if (!opened.ok) throw new Error(`not opened: ${opened.error.code}: ${opened.error.message}`);
    return opened;
  }

  options(options: Partial<RaftStorageOptions> = {}): RaftStorageOptions {
    return {
      disk: this.disk,
      directory: DIRECTORY,
      clusterId: CLUSTER,
      raftId: MEMBER,
      bootstrap: CONFIGURATION,
      random: this.random,
      log: silentLog,
      metrics: this.#metrics(),
      clock: this.clock,
      segmentBytes: SEGMENT_BYTES,
      ...options,
    };
  }

  /** Runs until the call completes. Returns its error text, if any. */
  wait(call: (done: (error: string | undefined) => void) => void): string | undefined {
    let ended = false;
    let failure: string | undefined;
    call((error) => {
      ended = true;
      failure = error;
    });
    this.clock.run(() => ended);
    if (!ended) throw new Error("the call did not end");
    return failure;
  }

  /**
   * Returns the error text, if any, or "waits for space" if the batch is blocked on a full disk.
   */
  persist(storage: RaftStorage, ...batch: readonly PersistEffect[]): string | undefined {
    let response: { readonly failure: string | undefined } | undefined;
    storage.persist(batch, (failure) => (response = { failure }));
    this.clock.run(() => response !== undefined || storage.space === "none");
    if (response === undefined && storage.space !== "none") throw new Error("persist did not end");
    return response === undefined ? "waits for space" : response.failure;
  }

  save(storage: RaftStorage, meta: SnapshotMeta, state: string): string | undefined {
    return this.wait((done) => storage.saveSnapshot(meta, Buffer.from(state), done));
  }

  close(storage: RaftStorage): void {
    this.wait((done) => storage.close(() => done(undefined)));
  }

  files(): readonly string[] {
    return this.disk.names(DIRECTORY);
  }

  #metrics(): Metrics {
    return {
      count: (name, by = 1) => this.counts.set(name, (this.counts.get(name) ?? 0) + by),
      gauge: (name, value) => this.counts.set(name, value),
      observeMs: (name) => this.counts.set(name, (this.counts.get(name) ?? 0) + 1),
    };
  }
}

export function entry(index: number, inTerm: number, data: string | Uint8Array = ""): RaftEntry {
  const bytes = typeof data === "string" ? new TextEncoder().encode(data) : data;
  return { index: logIndex(index), term: term(inTerm), kind: "command", data: bytes };
}

export function hardState(inTerm: number, commit: number, vote?: string): HardState {
  const state = { term: term(inTerm), commit: logIndex(commit) };
  return vote === undefined ? state : { ...state, votedFor: raftId(vote) };
}

export function effect(state: HardState, ...entries: readonly RaftEntry[]): PersistEffect {
  return { kind: "persist", hardState: state, entries };
}

export function meta(index: number, inTerm: number): SnapshotMeta {
  return { index: logIndex(index), term: term(inTerm), configuration: CONFIGURATION };
}

/** The recovered state as one line, for comparisons. */
export function describeRecovered(recovered: RecoveredRaftState): string {
  const { hardState: state, snapshot, entries } = recovered;
  const items = entries.map((e) => `${e.index}.${e.term}:${Buffer.from(e.data).toString()}`);
  const vote = state.votedFor ?? "-";
  return (
    `term ${state.term} vote ${vote} commit ${state.commit} ` +
    `snapshot ${snapshot.index}.${snapshot.term} [${items.join(" ")}]`
  );
}
