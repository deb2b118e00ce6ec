/**
 * Decides how to open the log, once segments and snapshot have been read. Pure.
 *
 * Invariants:
 *   W4. Raft gets contiguous entries that start right after the snapshot. The commit index lies
 *       between the snapshot and the last entry.
 *   W5. Raft gets no data that is only in the page cache. An earlier process may have died before
 *       its last sync, or because that sync failed. So recovery rewrites the last batch in place
 *       and syncs it (earlier batches are already synced), and syncs the directory. The log then
 *       continues in a new segment, or on a full disk in the last one if that has no debris.
 *   W6. A snapshot that is ahead of the log replaces the log. Such a snapshot came from a leader,
 *       and the process died before Raft recorded it. This never discards a committed entry.
 */
import { assert } from "@skein/common/assert";
import { type LogIndex, logIndex, term } from "@skein/common/ids";
import { fail, ok, type Result } from "@skein/common/result";
import type {
  HardState,
  RaftConfiguration,
  RecoveredRaftState,
  SnapshotMeta,
} from "../protocol.ts";
import { walBatchBytes } from "./batch.ts";
import { alignUp, SECTOR_BYTES } from "./layout.ts";
import type { RaftLogBuilder } from "./log-builder.ts";
import { type LogPosition, toWalHardStateRecord, toWalRestartRecord } from "./record.ts";
import type { ReplayedWal } from "./replay.ts";
import { SegmentRetention } from "./retention.ts";
import type { LatestWalSegment, WalBatch } from "./segment-log.ts";
import { corruptLogError, type StorageError } from "./storage-error.ts";
import type { FilePart } from "./wal-directory.ts";

export interface WalOpenPlan {
  readonly recovered: RecoveredRaftState;
  /** The first batch of the new segment, and the end of the log after that batch. */
  readonly first: WalBatch;
  readonly end: LogPosition;
  readonly tail: LatestWalSegment;
  readonly retention: SegmentRetention;
  /**
   * The last batch of the last segment, to be written again (W5). The file is truncated after the
   * batch, which frees its preallocated space.
   */
  readonly rewrite: FilePart | undefined;
}

/** The log of a new cluster, or of a new member that has not received anything yet. */
export function planNewWal(configuration: RaftConfiguration): WalOpenPlan {
  const start: LogPosition = { index: logIndex(0), term: term(0) };
  const snapshot: SnapshotMeta = { ...start, configuration };
  const hardState: HardState = { term: term(0), commit: logIndex(0) };
  const records = [toWalRestartRecord(snapshot), toWalHardStateRecord(hardState)];
  return {
    recovered: { hardState, snapshot, entries: [] },
    first: { records, before: start },
    end: start,
    tail: { sequence: 0, salt: 0, nextBatch: 1 },
    retention: new SegmentRetention(),
    rewrite: undefined,
  };
}

/** Combines the log with the newest readable snapshot. */
export function planWalOpen(
  log: ReplayedWal,
  saved: SnapshotMeta | undefined,
): Result<WalOpenPlan, StorageError> {
  const { fold, tail } = log;
  const { file, content, lastBatch } = tail;
  const reject = (reason: string) => fail(corruptLogError(file.path, reason));
  const snapshot = saved ?? findInitialSnapshot(fold);
  if (snapshot === undefined) return reject("it has no readable Raft snapshot to start from");
  if (fold.base > snapshot.index) {
    return reject(`the log starts after ${fold.base}, the Raft snapshot ends at ${snapshot.index}`);
  }
  const { commit } = fold.hardState;
  const continues = reaches(fold, snapshot);
  if (!continues && commit >= snapshot.index) {
    return reject(`its committed entry ${snapshot.index} is not the Raft snapshot's`);
  }
  const entries = continues ? fold.entriesAfter(snapshot.index) : [];
  const last = snapshot.index + entries.length;
  if (commit > last) return reject(`entry ${commit} was committed, the log ends at ${last}`);
  const hardState = raised(fold.hardState, snapshot);
  assert(hardState.commit <= last, () => `commit ${hardState.commit} > last ${last}`);
  const restart = continues ? [] : [toWalRestartRecord(snapshot)];
  const records = [...restart, toWalHardStateRecord(hardState)];
  return ok({
    recovered: { hardState, snapshot, entries },
    first: { records, before: fold.end },
    end: entries.at(-1) ?? snapshot,
    tail: { sequence: file.sequence, salt: content.header.salt, nextBatch: lastBatch + 1 },
    retention: fold.retention,
    rewrite: log.lastPart,
  });
}

/**
 * Changes a plan so that the log continues in the space that it has. On a full disk, another writer
 * would take any block or inode that the log gave up.
 */
export function planWalReuse(plan: WalOpenPlan, log: ReplayedWal): WalOpenPlan {
  const { tail, torn, spareBytes, lastPart } = log;
  const { size } = tail.file;
  const end = alignUp(tail.content.end, SECTOR_BYTES);
  const hasRoom = spareBytes > 0 || end + walBatchBytes(plan.first.records) <= size;
  if (torn !== undefined || !hasRoom) return plan;

  return {
    ...plan,
    tail: { ...plan.tail, reuse: { prepared: size, end, spareBytes } },
    rewrite: { ...lastPart, fileBytes: size },
  };
}

/** The empty snapshot at index 0 with the initial configuration, if the log still has it. */
function findInitialSnapshot(fold: RaftLogBuilder): SnapshotMeta | undefined {
  return fold.restart?.index === 0 ? fold.restart : undefined;
}

function reaches(fold: RaftLogBuilder, snapshot: SnapshotMeta): boolean {
  if (fold.last < snapshot.index) return false;
  const known = fold.termAt(snapshot.index);
  return known === undefined || known === snapshot.term;
}

/** Raises the hard state to match the snapshot, whose term was seen and entries committed. */
function raised(state: HardState, snapshot: SnapshotMeta): HardState {
  const commit: LogIndex = snapshot.index > state.commit ? snapshot.index : state.commit;
  if (snapshot.term > state.term) return { term: snapshot.term, commit };
  return { ...state, commit };
}
