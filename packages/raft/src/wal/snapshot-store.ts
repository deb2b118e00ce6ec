/**
 * Saves snapshots one at a time, keeps the newest two, and reads the newest. A save has four steps:
 * make the file durable under its final name, durably record the snapshot in the log, call the
 * caller back, remove older files.
 */
import type { Clock } from "@skein/common/io/clock";
import type { DiskError } from "@skein/common/io/disk";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import { fail, type Result } from "@skein/common/result";
import { SNAPSHOT_BYTES_MAX } from "../limits.ts";
import type { SnapshotMeta } from "../protocol.ts";
import { readSnapshotFile, type SnapshotFile, writeSnapshotFile } from "./snapshot-file.ts";
import { formatSnapshotName, parseSnapshotName } from "./snapshot-trailer.ts";
import { type StorageError, toStorageError } from "./storage-error.ts";
import type { WalDirectory } from "./wal-directory.ts";

/** Snapshots waiting to be saved. A local and a received one may overlap; many mean a bug. */
const SNAPSHOT_SAVES_MAX = 4;

export type SnapshotSaveCallback = (error: string | undefined) => void;

export interface SnapshotStoreOptions {
  readonly files: WalDirectory;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Writes a log record which says that this snapshot is durable. */
  readonly mark: (meta: SnapshotMeta, done: SnapshotSaveCallback) => void;
  /** Reports a disk failure after which the storage must not be used. */
  readonly poison: (error: StorageError) => void;
  /** Returns why writes are rejected, or undefined if the storage is healthy. */
  readonly failure: () => string | undefined;
  /** Called when no save is running or queued. */
  readonly idle: () => void;
}

interface Save {
  readonly snapshot: SnapshotFile;
  readonly done: SnapshotSaveCallback;
}

export class SnapshotStore {
  readonly #options: SnapshotStoreOptions;
  readonly #saves: Save[] = [];
  #saving = false;
  #newest: SnapshotMeta;
  #previous: number;

  constructor(options: SnapshotStoreOptions, newest: SnapshotMeta, previous: number) {
    this.#options = options;
    this.#newest = newest;
    this.#previous = previous;
  }

  /** The newest durable snapshot; index 0 when there is none. */
  get newest(): SnapshotMeta {
    return this.#newest;
  }

  /** The index of the second newest snapshot, or 0 if there is none. */
  get previous(): number {
    return this.#previous;
  }

  get busy(): boolean {
    return this.#saving || this.#saves.length > 0;
  }

  save(snapshot: SnapshotFile, done: SnapshotSaveCallback): void {
    const { length } = snapshot.state;
    if (length > SNAPSHOT_BYTES_MAX) {
      return done(`the Raft snapshot has ${length} bytes, the limit is ${SNAPSHOT_BYTES_MAX}`);
    }
    if (this.#saves.length >= SNAPSHOT_SAVES_MAX) {
      return done(`${SNAPSHOT_SAVES_MAX} Raft snapshots wait to be saved`);
    }
    this.#saves.push({ snapshot, done });
    this.#next();
  }

  read(done: (result: Result<SnapshotFile, StorageError>) => void): void {
    if (this.#newest.index === 0) {
      return done(fail({ code: "no-snapshot", message: "There is no Raft snapshot yet" }));
    }
    readSnapshotFile(this.#options.files, formatSnapshotName(this.#newest).name, done);
  }

  #next(): void {
    if (this.#saving) return;
    const save = this.#saves.shift();
    if (save === undefined) return this.#options.idle();
    this.#saving = true;
    const failure = this.#options.failure();
    if (failure !== undefined) return this.#end(save, failure);
    // The newest snapshot already covers any older snapshot.
    if (save.snapshot.meta.index <= this.#newest.index) return this.#end(save, undefined);
    this.#write(save);
  }

  #write(save: Save): void {
    const { files, clock, metrics, mark } = this.#options;
    const { meta, state } = save.snapshot;
    const began = clock.now();
    writeSnapshotFile(files, save.snapshot, (error) => {
      if (error !== undefined) return this.#end(save, this.#failed(error));
      metrics.observeMs("skein_snapshot_save_seconds", clock.now() - began);
      metrics.gauge("skein_snapshot_bytes", state.length);
      mark(meta, (unmarked) => {
        if (unmarked !== undefined) return this.#end(save, unmarked);
        this.#previous = this.#newest.index;
        this.#newest = meta;
        save.done(undefined);
        this.#prune();
      });
    });
  }

  /** A full disk fails only this snapshot. Any other error fails the storage permanently. */
  #failed(error: DiskError): string {
    const failure = toStorageError("save a Raft snapshot", error);
    if (failure.code !== "no-space") this.#options.poison(failure);
    return failure.message;
  }

  #end(save: Save, error: string | undefined): void {
    this.#saving = false;
    save.done(error);
    this.#next();
  }

  /** Removes all but the newest two snapshots. After a failure, the next save tries again. */
  #prune(): void {
    const { files, log } = this.#options;
    const finish = (error: DiskError | undefined) => {
      if (error !== undefined) {
        log.write("warn", "cannot remove old Raft snapshots", { reason: error.message });
      }
      this.#saving = false;
      this.#next();
    };
    files.list((error, names) => {
      if (error !== undefined) return finish(error);
      const retained = new Set([this.#newest.index, this.#previous]);
      const old = names.filter((name) => !retained.has(parseSnapshotName(name)?.index ?? -1));
      files.removeAll(
        old.filter((name) => parseSnapshotName(name) !== undefined),
        finish,
      );
    });
  }
}
