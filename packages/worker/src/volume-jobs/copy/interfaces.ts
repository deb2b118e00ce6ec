/**
 * Copies a set's files by patches (docs/internals/volumes.md). A *directory* holds `NAME/_data`
 * and `NAME/volume.json` for each volume. An *index* is a file that describes such a directory.
 * A *digest* names a directory's state, and is the same on every node.
 */
import type { Readable, Writable } from "node:stream";
import type { Snapshot } from "@skein/common/model/volume-set";
import type { Result } from "@skein/common/result";
import type { Pause } from "../interfaces.ts";

export interface CopyOptions {
  /** Ends the process. The call then fails, after it has thawed the writers. */
  readonly signal?: AbortSignal;
  /** The service is down meanwhile, so the process keeps the agent's share of the CPU. */
  readonly isUrgent?: boolean;
  /** The bytes that were read or written so far. */
  readonly onProgress?: (bytes: number) => void;
}

export interface CaptureRequest extends CopyOptions {
  /** The node's directory of volumes. */
  readonly root: string;
  readonly volumes: readonly string[];
  /** With `final`, the caller ensures that nothing writes. */
  readonly mode: "snapshot" | "prepare" | "final";
  /** The index of what the receiver has. Without one, it must have an empty directory. */
  readonly index?: string | undefined;
  /** Where the index of the result is written. It is valid once the receiver has the patch. */
  readonly nextIndex?: string | undefined;
  /** Reads every file, also those that the index says are unchanged. */
  readonly readsAll?: boolean;
  /** Receives the patch, and is left open. */
  readonly output: Writable;
  /** A directory on the volumes' file system, for this capture alone. It is created and removed. */
  readonly workDirectory: string;
  /** What is read during a pause must leave this much of that file system free. */
  readonly reserveBytes: number;
  readonly maxPauseMs: number;
  /** `prepare` thaws at once, and also works if this fails. `final` never calls it. */
  readonly freeze: (limitMs: number) => Promise<Result<Pause, string>>;
}

export interface DirectoryState {
  readonly digest: string;
  /** The size of the files. */
  readonly bytes: number;
}

export interface PatchSummary extends DirectoryState {
  /** The digest of the only directory to which the patch may be applied. */
  readonly baseDigest: string;
  /** The most that applying it can add to the disk, apart from inodes. */
  readonly dataBytes: number;
}

export interface AppliedPatch extends PatchSummary {
  /** What this node cannot store, such as owners on a node that has one user id. */
  readonly warning?: string;
}

/** Each call runs a process of its own. An error has the cause and the remedy. */
export interface VolumeCopier {
  /** The digest of a directory without volumes. */
  readonly emptyDigest: string;
  capture(request: CaptureRequest): Promise<Result<PatchSummary & Snapshot, string>>;
  /** Succeeds if the file is one whole, well-formed patch. */
  verifyPatch(patch: string, options?: CopyOptions): Promise<Result<PatchSummary, string>>;
  /**
   * Verifies the file and applies it durably. The caller compares `baseDigest` first. After a crash
   * or a failure, applying the same file again completes the work.
   */
  applyPatch(
    patch: string,
    directory: string,
    options?: CopyOptions,
  ): Promise<Result<AppliedPatch, string>>;
  /**
   * Fills an empty directory, durably, from a patch that was captured without an index. The stream
   * must end with the patch. After a failure the directory is of no use.
   */
  applyStream(
    patch: Readable,
    directory: string,
    options?: CopyOptions & { readonly reserveBytes?: number },
  ): Promise<Result<AppliedPatch, string>>;
  /** Reads all files of a directory that nothing writes to. Another node may capture against it. */
  buildIndex(
    directory: string,
    index: string,
    options?: CopyOptions,
  ): Promise<Result<DirectoryState, string>>;
  /** Fails if the index is missing or damaged. */
  verifyIndex(index: string, options?: CopyOptions): Promise<Result<DirectoryState, string>>;
}
