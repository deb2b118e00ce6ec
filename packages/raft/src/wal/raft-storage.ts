/**
 * Raft's durable state: a write-ahead log of batches, and the snapshots that precede it (thesis
 * 3.8, 5.1). docs/internals/consensus.md describes the format.
 *
 * Invariants:
 *   W7. When `persist` calls `done` without an error, everything passed in so far is durable. The
 *       exception is a change of the commit index alone.
 *   W8. Only one batch at a time is written and synced. W1-W6 in replay.ts and open-plan.ts depend
 *       on this. Requests that arrive meanwhile form the next batch.
 *   W9. After a failed write or sync, every later call fails. The kernel may have marked the
 *       unwritten pages clean, so a second sync could falsely report success. A full disk is the
 *       exception: the batch is retried with the same bytes at the same offset until it fits
 *       (segment-log.ts), and later requests wait.
 *   W10. The log keeps all entries after the older of the two snapshots, and more if asked.
 */
import type { LogIndex } from "@skein/common/ids";
import type { Result } from "@skein/common/result";
import type { RaftEffect, SnapshotMeta } from "../protocol.ts";
import type { StorageError } from "./storage-error.ts";

export type { StorageError } from "./storage-error.ts";

export type PersistEffect = Extract<RaftEffect, { readonly kind: "persist" }>;

export interface RaftStorage {
  /** Makes the effects durable, in order, with one sync. `done` may be called synchronously. */
  persist(batch: readonly PersistEffect[], done: (error: string | undefined) => void): void;
  /**
   * Saves a snapshot. A received snapshot must be saved before it is passed to Raft. Saving a
   * snapshot older than the newest changes nothing.
   */
  saveSnapshot(
    meta: SnapshotMeta,
    state: Uint8Array,
    done: (error: string | undefined) => void,
  ): void;
  /** Reads the newest snapshot. Fails with `no-snapshot` if none has been saved yet. */
  readSnapshot(
    done: (
      result: Result<{ readonly meta: SnapshotMeta; readonly state: Uint8Array }, StorageError>,
    ) => void,
  ): void;
  /** Allows entries before `keepFrom` to be removed, in whole segments (W10). */
  compact(keepFrom: LogIndex): void;
  /** Whether the disk has space for further writes. */
  readonly space: WalSpaceLevel;
  /** Calls `changed` whenever `space` changes. Replaces the previous listener. */
  watchSpace(changed: (space: WalSpaceLevel) => void): void;
  /**
   * Calls `failed` once, as soon as the log becomes unusable, even if no write is pending. A member
   * that is waiting for a snapshot writes nothing and would not notice otherwise. Replaces the
   * previous listener.
   */
  watchFailure(failed: (reason: string) => void): void;
  /** Retries the write that hit a full disk. Call periodically while `space` is not `enough`. */
  retrySpace(): void;
  /** Finishes the writes in progress. All later calls fail. */
  close(done: () => void): void;
}

/**
 * `short`: the disk has no space for the next segment and the current segment is nearly full.
 * Callers should write only what keeps the cluster running.
 * `none`: a batch is waiting for disk space.
 */
export type WalSpaceLevel = "enough" | "short" | "none";
