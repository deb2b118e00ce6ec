/**
 * Reads a log directory and cleans up after a crash. replay.ts and open-plan.ts make the decisions.
 */
import type { DiskError, DiskFile } from "@skein/common/io/disk";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import { fail, ok, type Result } from "@skein/common/result";
import type { RaftConfiguration } from "../protocol.ts";
import { planNewWal, planWalOpen, planWalReuse, type WalOpenPlan } from "./open-plan.ts";
import { type ReplayedWal, WalReplay } from "./replay.ts";
import { parseSegmentName, readWalSegment } from "./segment.ts";
import { readSnapshotFile, type SnapshotFile, TEMPORARY_SUFFIX } from "./snapshot-file.ts";
import { parseSnapshotName, type SnapshotName } from "./snapshot-trailer.ts";
import { corruptLogError, type StorageError, toStorageError } from "./storage-error.ts";
import type { WalDirectory } from "./wal-directory.ts";

export interface WalRecoveryOptions {
  readonly files: WalDirectory;
  readonly bootstrap?: RaftConfiguration;
  readonly isOnly?: boolean;
  readonly isDiskFull?: boolean;
  readonly log: Log;
  readonly metrics: Metrics;
}

export interface WalRecovery {
  readonly opening: WalOpenPlan;
  readonly state: Uint8Array | undefined;
  /** The index of the snapshot file before the one that was read, or 0 if there is none. */
  readonly previousSnapshot: number;
}

interface Reading {
  readonly names: readonly string[];
  readonly snapshot: SnapshotFile | undefined;
  readonly previousSnapshot: number;
  readonly replay: WalReplay;
}

type Recovered = (result: Result<WalRecovery, StorageError>) => void;

/** Validates the log before changing any file, then repairs what a crash left half done. */
export function recoverWal(options: WalRecoveryOptions, done: Recovered): void {
  new Recoverer(options, done).run();
}

class Recoverer {
  readonly #options: WalRecoveryOptions;
  readonly #files: WalDirectory;
  readonly #done: Recovered;

  constructor(options: WalRecoveryOptions, done: Recovered) {
    this.#options = options;
    this.#files = options.files;
    this.#done = done;
  }

  run(): void {
    this.#files.prepare((error) => {
      if (error !== undefined) return this.#failed("create the log directory", error);
      this.#files.list((unlisted, names) => {
        if (unlisted !== undefined) return this.#failed("list the log directory", unlisted);
        this.#readSnapshots(names, snapshotsIn(names).toReversed());
      });
    });
  }

  /**
   * Tries the snapshots, newest first, until one is intact. The snapshot is read before the log, so
   * that the entries it covers need not be kept.
   */
  #readSnapshots(names: readonly string[], candidates: readonly SnapshotName[]): void {
    const [candidate, ...older] = candidates;
    const readLog = (snapshot: SnapshotFile | undefined): void => {
      const replay = new WalReplay(snapshot?.meta.index ?? 0);
      this.#readSegments({ names, snapshot, previousSnapshot: older[0]?.index ?? 0, replay }, 0);
    };
    if (candidate === undefined) return readLog(undefined);
    readSnapshotFile(this.#files, candidate.name, (result) => {
      if (result.ok) return readLog(result.value);
      if (result.error.code !== "corrupt") return this.#done(result);
      this.#options.log.write("error", "Raft snapshot is damaged, trying the previous one", {
        reason: result.error.message,
      });
      this.#options.metrics.count("skein_snapshots_damaged_total");
      this.#readSnapshots(names, older);
    });
  }

  #readSegments(reading: Reading, from: number): void {
    const { names, replay } = reading;
    // The names are sorted and their numbers have a fixed width, so segments are read in order.
    const position = names.findIndex(
      (name, at) => at >= from && parseSegmentName(name) !== undefined,
    );
    const name = names[position];
    if (name === undefined) return this.#replayed(reading);
    this.#readFile(name, (bytes) => {
      const { owner, crc32 } = this.#files;
      const path = this.#files.path(name);
      const content = readWalSegment({ file: path, bytes, owner, crc32 });
      if (!content.ok) return this.#done(content);
      const sequence = parseSegmentName(name) ?? 0;
      replay.add({ name, path, sequence, bytes, content: content.value });
      this.#readSegments(reading, position + 1);
    });
  }

  #replayed(reading: Reading): void {
    const replayed = reading.replay.end(this.#options.isOnly);
    if (!replayed.ok) return this.#done(replayed);
    const log = replayed.value;
    if (log === undefined) return this.#begin(reading.names);
    if (log.torn !== undefined) {
      // The batch was never acknowledged, or this is the only manager and the disk damaged it.
      this.#options.log.write("warn", "dropping the log's incomplete last batch", {
        file: log.tail.file.path,
        reason: log.torn,
      });
      this.#options.metrics.count("skein_wal_torn_tails_total");
    }
    this.#open(log, reading);
  }

  #begin(names: readonly string[]): void {
    const { bootstrap } = this.#options;
    const [snapshot] = snapshotsIn(names);
    if (snapshot !== undefined) {
      return this.#done(
        fail(corruptLogError(this.#files.path(snapshot.name), "its log is missing")),
      );
    }
    if (bootstrap === undefined) {
      const where = this.#files.path("");
      const message = `Cannot open the Raft log in ${where}: there is none`;
      return this.#done(fail({ code: "no-log", message }));
    }
    const opening = planNewWal(bootstrap);
    this.#clean(names, { opening, state: undefined, previousSnapshot: 0 });
  }

  #open(log: ReplayedWal, { names, snapshot, previousSnapshot }: Reading): void {
    const opening = planWalOpen(log, snapshot?.meta);
    if (!opening.ok) return this.#done(opening);
    const plan = this.#options.isDiskFull ? planWalReuse(opening.value, log) : opening.value;
    this.#clean(names, { opening: plan, state: snapshot?.state, previousSnapshot });
  }

  #clean(names: readonly string[], recovery: WalRecovery): void {
    const temporary = names.filter((name) => name.endsWith(TEMPORARY_SUFFIX));
    this.#files.removeAll(temporary, (error) => {
      if (error !== undefined) return this.#failed("remove an unfinished Raft snapshot", error);
      this.#settle(recovery);
    });
  }

  /** Syncs the last batch and the directory, which may be only in the page cache (W5). */
  #settle(recovery: WalRecovery): void {
    const { rewrite } = recovery.opening;
    const syncDirectory = () =>
      this.#files.syncDirectory((error) => {
        if (error !== undefined) return this.#failed("sync the log directory", error);
        this.#done(ok(recovery));
      });
    if (rewrite === undefined) return syncDirectory();
    const what = `rewrite the last batch of ${this.#files.path(rewrite.name)}`;
    this.#files.rewrite(rewrite, (error) => {
      if (error !== undefined) return this.#failed(what, error);
      syncDirectory();
    });
  }

  #readFile(name: string, done: (bytes: Uint8Array) => void): void {
    const what = `read ${this.#files.path(name)}`;
    this.#files.open(name, "read", (error, file) => {
      if (error !== undefined) return this.#failed(what, error);
      readAll(file, (failed, bytes) => {
        file.close(() => {
          if (failed !== undefined) this.#failed(what, failed);
          else done(bytes);
        });
      });
    });
  }

  #failed(what: string, error: DiskError): void {
    this.#done(fail(toStorageError(what, error)));
  }
}

function snapshotsIn(names: readonly string[]): readonly SnapshotName[] {
  return names.map(parseSnapshotName).filter((name) => name !== undefined);
}

function readAll(
  file: DiskFile,
  done: (error: DiskError | undefined, bytes: Uint8Array) => void,
): void {
  file.size((error, size) => {
    if (error !== undefined) done(error, new Uint8Array(0));
    else file.read(0, size, done);
  });
}
