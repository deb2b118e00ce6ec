/** Opens a manager's `RaftStorage` on a disk. */
import type { ClusterId, RaftId } from "@skein/common/ids";
import type { Clock } from "@skein/common/io/clock";
import type { Disk } from "@skein/common/io/disk";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { Random } from "@skein/common/io/random";
import { fail, ok, type Result } from "@skein/common/result";
import { type Crc32, crc32 } from "@skein/common/wire/crc32";
import type { RaftConfiguration, RecoveredRaftState } from "../protocol.ts";
import { WalStorage } from "./log-storage.ts";
import type { RaftStorage } from "./raft-storage.ts";
import { recoverWal, type WalRecovery } from "./recovery.ts";
import { type StorageError, toStorageError } from "./storage-error.ts";
import { WalDirectory } from "./wal-directory.ts";

/**
 * Size of a log segment, which is zero-filled before use: small enough to fill unnoticed, and large
 * enough to rotate rarely.
 */
const WAL_SEGMENT_BYTES = 8 * 1024 * 1024;

export interface RaftStorageOptions {
  readonly disk: Disk;
  /** Relative to the disk's root. The directory is created if missing; its parent must exist. */
  readonly directory: string;
  readonly clusterId: ClusterId;
  readonly raftId: RaftId;
  /** The initial configuration for an empty directory. Ignored if a log exists. */
  readonly bootstrap?: RaftConfiguration;
  /**
   * True if this is the only manager: a last batch damaged by bit rot is then dropped. With other
   * managers, opening fails with `corrupt`, and this manager can rejoin and get the data from them.
   */
  readonly isOnly?: boolean;
  /** The log then opens without a new file, if it can. */
  readonly isDiskFull?: boolean;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly clock: Clock;
  /** A timer finer than `clock`: a sync on a fast disk takes a fraction of a millisecond. */
  readonly stopwatch?: () => number;
  /** A faster CRC-32 implementation with the same results, such as zlib's. */
  readonly crc32?: Crc32;
  readonly segmentBytes?: number;
}

export interface OpenedRaftStorage {
  readonly storage: RaftStorage;
  readonly recovered: RecoveredRaftState;
  /** The content of `recovered.snapshot`; absent at index 0. */
  readonly state?: Uint8Array;
}

/** Recovers the stored state, rejects untrustworthy files, and prepares the log for appending. */
export function openRaftStorage(
  options: RaftStorageOptions,
  done: (result: Result<OpenedRaftStorage, StorageError>) => void,
): void {
  const { disk, directory, clusterId, raftId, bootstrap, isOnly, log, metrics } = options;
  const owner = { clusterId, raftId };
  const files = new WalDirectory({ disk, directory, owner, crc32: options.crc32 ?? crc32 });
  const optional = { ...(bootstrap && { bootstrap }), ...(isOnly && { isOnly }) };
  recoverWal(
    { files, log, metrics, isDiskFull: options.isDiskFull === true, ...optional },
    (result) => {
      if (!result.ok) return done(result);
      start(options, files, result.value, done);
    },
  );
}

function start(
  options: RaftStorageOptions,
  files: WalDirectory,
  recovery: WalRecovery,
  done: (result: Result<OpenedRaftStorage, StorageError>) => void,
): void {
  const { random, clock, metrics, log, stopwatch } = options;
  const segmentBytes = options.segmentBytes ?? WAL_SEGMENT_BYTES;
  const rest = stopwatch === undefined ? {} : { stopwatch };
  const storage = new WalStorage(
    { files, segmentBytes, random, clock, metrics, log, ...rest },
    recovery,
  );
  storage.start(recovery.opening.first, (error) => {
    if (error !== undefined) return done(fail(toStorageError("create a log segment", error)));
    const { recovered } = recovery.opening;
    const { state } = recovery;
    done(ok({ storage, recovered, ...(state && { state }) }));
  });
}
