/**
 * Implements `RaftStorage`: the write queue, permanent failure after a disk error ("poison"), and
 * removal of old segments. The invariants are listed in raft-storage.ts.
 */
import { assert } from "@skein/common/assert";
import { type LogIndex, logIndex } from "@skein/common/ids";
import type { DiskError } from "@skein/common/io/disk";
import type { Log } from "@skein/common/io/log";
import { fail } from "@skein/common/result";
import type { HardState, SnapshotMeta } from "../protocol.ts";
import type { PersistEffect, RaftStorage, WalSpaceLevel } from "./raft-storage.ts";
import type { LogPosition, WalRecord } from "./record.ts";
import {
  getLogPositionAfter,
  RECORD_ENTRY,
  RECORD_RESTART,
  toWalEntryRecord,
  toWalHardStateRecord,
  toWalRestartRecord,
  toWalSnapshotRecord,
} from "./record.ts";
import type { WalRecovery } from "./recovery.ts";
import type { SegmentRetention } from "./retention.ts";
import { formatWalSegmentName } from "./segment.ts";
import { SegmentLog, type SegmentLogOptions, type WalBatch } from "./segment-log.ts";
import { SnapshotStore } from "./snapshot-store.ts";
import { type StorageError, toStorageError } from "./storage-error.ts";
import type { WalDirectory } from "./wal-directory.ts";

export interface WalStorageOptions extends Omit<SegmentLogOptions, "spareFailed" | "spareEnded"> {
  readonly log: Log;
}

type Done = (error: string | undefined) => void;

interface Job {
  readonly records: readonly WalRecord[];
  readonly done: Done;
}

/** The jobs that are written together as one batch. */
interface Flush {
  readonly jobs: readonly Job[];
  readonly records: readonly WalRecord[];
  readonly hardState: HardState;
}

const CLOSED = "the log is closed";

export class WalStorage implements RaftStorage {
  readonly #options: WalStorageOptions;
  readonly #files: WalDirectory;
  readonly #segments: SegmentLog;
  readonly #snapshots: SnapshotStore;
  readonly #retention: SegmentRetention;
  #jobs: Job[] = [];
  #flushing = false;
  #failure: string | undefined;
  /** The latest hard state passed to `persist`, and the hard state on disk. */
  #hardState: HardState;
  #written: HardState;
  /** The end of the log including queued writes, and the end of the log on disk. */
  #queuedEnd: LogPosition;
  #end: LogPosition;
  #keepFrom = 0;
  #dropping = false;
  #closing: (() => void) | undefined;
  #lastBatchQueued = false;
  /** A batch that hit a full disk. It is retried unchanged before any other write. */
  #waiting: Flush | undefined;
  #space: WalSpaceLevel = "enough";
  #spaceChanged: (space: WalSpaceLevel) => void = () => undefined;
  #failed: (reason: string) => void = () => undefined;

  /** Keeps no reference to the large parts of `recovery`: segment bytes, entries, snapshot. */
  constructor(options: WalStorageOptions, recovery: WalRecovery) {
    const { opening, previousSnapshot } = recovery;
    const { hardState, snapshot } = opening.recovered;
    this.#options = options;
    this.#files = options.files;
    const spareFailed = (error: DiskError) => this.#spareFailed(error);
    const spareEnded = () => this.#updateSpace();
    this.#segments = new SegmentLog({ ...options, spareFailed, spareEnded }, opening.tail);
    this.#snapshots = this.#createSnapshots(snapshot, previousSnapshot);
    this.#retention = opening.retention;
    this.#hardState = hardState;
    this.#written = hardState;
    this.#queuedEnd = opening.end;
    this.#end = opening.end;
  }

  /** Writes the first batch. It never follows crash debris in a segment, so that cannot count. */
  start(first: WalBatch, done: (error: DiskError | undefined) => void): void {
    this.#segments.start(first, (error, segment) => {
      if (error !== undefined) return done(error);
      this.#retention.batchWritten(segment, first.records);
      this.#countSegments();
      done(undefined);
    });
  }

  persist(batch: readonly PersistEffect[], done: Done): void {
    const error = this.#unavailable();
    if (error !== undefined) return done(error);
    const records: WalRecord[] = [];
    for (const effect of batch) this.#take(effect, records);
    // A change of the commit index alone is written with the next batch. Raft can always learn the
    // commit index again.
    if (records.length === 0 && sameVote(this.#hardState, this.#written)) return done(undefined);
    this.#submit({ records, done });
  }

  saveSnapshot(meta: SnapshotMeta, state: Uint8Array, done: Done): void {
    const error = this.#unavailable();
    if (error !== undefined) return done(error);
    this.#snapshots.save({ meta, state }, done);
  }

  readSnapshot(done: Parameters<RaftStorage["readSnapshot"]>[0]): void {
    const message = this.#unavailable();
    if (message !== undefined) return done(fail({ code: "closed", message }));
    this.#snapshots.read(done);
  }

  compact(keepFrom: LogIndex): void {
    if (this.#unavailable() !== undefined) return;
    const { newest, previous } = this.#snapshots;
    // Without a snapshot, recovery needs the whole log.
    if (newest.index === 0) return;
    this.#raiseKeepFrom(Math.min(keepFrom, previous + 1));
  }

  get space(): WalSpaceLevel {
    return this.#space;
  }

  watchSpace(changed: (space: WalSpaceLevel) => void): void {
    this.#spaceChanged = changed;
  }

  watchFailure(failed: (reason: string) => void): void {
    this.#failed = failed;
  }

  retrySpace(): void {
    if (this.#failure !== undefined || this.#closing !== undefined || this.#flushing) return;
    const flush = this.#waiting;
    if (flush === undefined) return this.#segments.retrySpare();
    this.#waiting = undefined;
    this.#write(flush);
  }

  close(done: () => void): void {
    assert(this.#closing === undefined, "the log is closed twice");
    this.#closing = done;
    const flush = this.#waiting;
    this.#waiting = undefined;
    // A batch that waits for space is abandoned. Recovery drops any part that reached the disk.
    for (const job of [...(flush?.jobs ?? []), ...(flush === undefined ? [] : this.#jobs)]) {
      job.done(CLOSED);
    }
    if (flush !== undefined) {
      this.#jobs = [];
      this.#lastBatchQueued = true;
    }
    this.#settle();
  }

  #createSnapshots(newest: SnapshotMeta, previous: number): SnapshotStore {
    const { files, clock, log, metrics } = this.#options;
    const mark = (meta: SnapshotMeta, done: Done) =>
      this.#submit({ records: [toWalSnapshotRecord(meta)], done });
    const poison = (error: StorageError) => this.#poison(error);
    const failure = () => this.#failure;
    const idle = () => this.#settle();
    const options = { files, clock, log, metrics, mark, poison, failure, idle };
    return new SnapshotStore(options, newest, previous);
  }

  #unavailable(): string | undefined {
    return this.#failure ?? (this.#closing === undefined ? undefined : CLOSED);
  }

  #take(effect: PersistEffect, records: WalRecord[]): void {
    const { hardState, snapshot, entries } = effect;
    const before = this.#hardState;
    assert(hardState.term >= before.term, () => `term ${hardState.term} < ${before.term}`);
    assert(
      hardState.commit >= before.commit,
      () => `commit ${hardState.commit} < ${before.commit}`,
    );
    this.#hardState = hardState;
    if (snapshot !== undefined) {
      const { index } = this.#snapshots.newest;
      assert(index >= snapshot.index, () => `restart behind ${snapshot.index}, saved is ${index}`);
      assert(
        snapshot.index > before.commit,
        () => `restart behind ${snapshot.index} < ${before.commit}`,
      );
      records.push(toWalRestartRecord(snapshot));
      this.#queuedEnd = snapshot;
    }
    for (const entry of entries) {
      const { index } = this.#queuedEnd;
      assert(entry.index <= index + 1, () => `entry ${entry.index} behind the end ${index}`);
      assert(
        entry.index > before.commit,
        () => `entry ${entry.index} replaces one up to ${before.commit}`,
      );
      records.push(toWalEntryRecord(entry));
      this.#queuedEnd = entry;
    }
  }

  #submit(job: Job): void {
    if (this.#failure !== undefined) return job.done(this.#failure);
    this.#jobs.push(job);
    this.#flush();
  }

  #flush(): void {
    if (this.#flushing || this.#waiting !== undefined || this.#jobs.length === 0) return;
    const jobs = this.#jobs;
    this.#jobs = [];
    const hardState = this.#hardState;
    const records = [toWalHardStateRecord(hardState), ...jobs.flatMap((job) => job.records)];
    this.#write({ jobs, records, hardState });
  }

  #write(flush: Flush): void {
    const { jobs, records, hardState } = flush;
    this.#flushing = true;
    this.#segments.append({ records, before: this.#end }, (error, segment) => {
      this.#flushing = false;
      if (error?.code === "no-space" && this.#closing === undefined) {
        this.#noSpace(error);
        this.#waiting = flush;
        this.#updateSpace();
        return;
      }
      if (error !== undefined) this.#poison(toStorageError("write the Raft log", error));
      else this.#flushed(segment, hardState, records);
      this.#updateSpace();
      for (const job of jobs) job.done(this.#failure);
      this.#flush();
      this.#settle();
    });
  }

  #flushed(segment: number, hardState: HardState, records: readonly WalRecord[]): void {
    const { metrics } = this.#options;
    this.#written = hardState;
    this.#retention.batchWritten(segment, records);
    this.#countSegments();
    let entries = 0;
    for (const record of records) {
      this.#end = getLogPositionAfter(this.#end, record);
      if (record.type === RECORD_ENTRY) entries += 1;
    }
    metrics.count("skein_wal_entries_total", entries);
    // A restart record makes all earlier segments obsolete.
    if (records.some((record) => record.type === RECORD_RESTART)) this.#raiseKeepFrom(1);
  }

  /** Fails the queued jobs and all later calls (W9). */
  #poison(error: StorageError): void {
    if (this.#failure !== undefined) return;
    this.#failure = error.message;
    this.#options.metrics.count("skein_wal_failures_total");
    this.#options.log.write("error", "Raft log failed", { reason: error.message });
    const jobs = this.#jobs;
    this.#jobs = [];
    this.#failed(error.message);
    for (const job of jobs) job.done(error.message);
  }

  #spareFailed(error: DiskError): void {
    if (error.code !== "no-space") {
      return this.#poison(toStorageError("prepare the next segment of the log", error));
    }
    this.#noSpace(error);
  }

  #noSpace(error: DiskError): void {
    this.#options.metrics.count("skein_wal_no_space_total");
    if (this.#space !== "enough") return;
    const reason = error.message;
    this.#options.log.write("warn", "no disk space for the next log segment", { reason });
  }

  #updateSpace(): void {
    const short = this.#segments.isShort ? "short" : "enough";
    const space = this.#waiting === undefined ? short : "none";
    if (space === this.#space) return;
    this.#space = space;
    this.#spaceChanged(space);
  }

  #raiseKeepFrom(from: number): void {
    this.#keepFrom = Math.max(this.#keepFrom, from);
    this.#drop();
  }

  #drop(): void {
    if (this.#dropping || this.#failure !== undefined) return;
    const sequence = this.#retention.droppable(logIndex(this.#keepFrom));
    if (sequence === undefined) return;
    this.#dropping = true;
    // Remove segments one at a time, with a sync each: a gap in the sequence is corruption (W1).
    this.#files.remove(formatWalSegmentName(sequence), (error) => {
      if (error !== undefined) return this.#dropFailed(toStorageError("remove a segment", error));
      this.#files.syncDirectory((unsynced) => {
        if (unsynced !== undefined)
          return this.#dropFailed(toStorageError("remove a segment", unsynced));
        this.#retention.dropped(sequence);
        this.#dropping = false;
        this.#countSegments();
        this.#drop();
        this.#settle();
      });
    });
  }

  #dropFailed(error: StorageError): void {
    this.#dropping = false;
    this.#poison(error);
    this.#settle();
  }

  #countSegments(): void {
    this.#options.metrics.gauge("skein_wal_segments", this.#retention.count);
  }

  /** Finishes `close` once nothing is in progress: writes a final batch, then closes the files. */
  #settle(): void {
    const done = this.#closing;
    if (done === undefined || this.#flushing || this.#dropping || this.#snapshots.busy) return;
    if (this.#jobs.length > 0) return;
    if (!this.#lastBatchQueued) {
      this.#lastBatchQueued = true;
      // The final batch proves that the previous batch was complete. It also stores the commit
      // index for the next start.
      if (this.#failure === undefined) return this.#submit({ records: [], done: () => undefined });
    }
    this.#closing = () => undefined;
    this.#segments.close(done);
  }
}

function sameVote(a: HardState, b: HardState): boolean {
  return a.term === b.term && a.votedFor === b.votedFor;
}
