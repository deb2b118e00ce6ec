/** What the parts that run a node's volume jobs need of each other. */
import type {
  VolumeJob,
  VolumeJobOf,
  VolumeJobProgress,
  VolumeJobResult,
} from "@skein/common/model/volume-job";
import type { Snapshot } from "@skein/common/model/volume-set";
import type { Result } from "@skein/common/result";

export interface JobContext {
  /** Aborted when the leader no longer lists the job. */
  readonly signal: AbortSignal;
  onProgress(progress: VolumeJobProgress): void;
}

/** A rejection becomes the result's `error`. `lock` and `receive` are states, and have none. */
export type JobHandlers = {
  readonly [Kind in Exclude<VolumeJob["kind"], "lock" | "receive">]: (
    job: VolumeJobOf<Kind>,
    context: JobContext,
  ) => Promise<VolumeJobResult>;
};

export interface Pause {
  /** Inode numbers of files on which a write may still be in flight. Their ctime proves nothing. */
  readonly unsettled?: ReadonlySet<bigint>;
  /** Fails if anything may have written meanwhile, as after the guard's thaw. Returns its ms. */
  thaw(): Promise<Result<number, string>>;
}

/** Controls who writes to the volumes of this node: tasks, containers, execs and `docker cp`. */
export interface VolumeWriters {
  /** Resolves when all writers are frozen and new ones wait. A guard thaws after `limitMs`. */
  freeze(volumes: readonly string[], limitMs: number): Promise<Result<Pause, string>>;
  /** Names the writers, for messages. Read-only mounts do not count. */
  list(volumes: readonly string[]): readonly string[];
  /** `end` returns a writer that existed at any time in between, and ends the watch. */
  watch(volumes: readonly string[]): { end(): string | undefined };
  /** Replaces all locks. Resolves when that is durable. */
  setLocks(jobs: readonly VolumeJobOf<"lock">[]): Promise<void>;
  /** Resolves when no process has the locked volumes mounted, or says what will not go away. */
  waitUntilUnused(job: VolumeJobOf<"lock">, signal: AbortSignal): Promise<Result<void, string>>;
}

/** A standby's directory has `NAME/_data` and `NAME/volume.json` for each volume. */
export interface Standbys {
  /** Replaces the list of what this node accepts. */
  setSources(jobs: readonly VolumeJobOf<"receive">[]): void;
  /** The files do not change until `use` settles. Fails without a complete snapshot. */
  read<T>(standbyId: string, use: (directory: string, held: Snapshot) => Promise<T>): Promise<T>;
  /** `write` fills an empty directory. The standby then has that snapshot, durably. */
  fill(standbyId: string, write: (directory: string) => Promise<Snapshot>): Promise<Snapshot>;
}
