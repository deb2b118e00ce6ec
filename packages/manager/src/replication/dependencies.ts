/** A manager's dependencies, and the status that it reports. */
import type { LogIndex, RaftId } from "@skein/common/ids";
import type { Clock } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { LinkAcceptor, LinkPath, Network, RefusalCause } from "@skein/common/io/network";
import type { Random } from "@skein/common/io/random";
import type { NodeConfig } from "@skein/common/model/node-config";
import type { RepositoryAccess, VolumeJobOf } from "@skein/common/model/volume-job";
import type { Recorder } from "@skein/common/recording/recorder";
import type { Result } from "@skein/common/result";
import type { MessageToWorker } from "@skein/common/wire/dispatch-messages";
import type { RecoveredRaftState } from "@skein/raft/protocol";
import type { CreateRaftOptions, Raft } from "@skein/raft/raft";
import type { RaftStatus } from "@skein/raft/status";
import type { RaftStorage } from "@skein/raft/wal/raft-storage";
import type { StoreRecorder } from "../recording/store-recorder.ts";
import type { SecretDecryptor } from "../store/open-secret.ts";
import type { Suspect } from "./suspects.ts";

export type OffsiteJob = VolumeJobOf<"backup" | "restore">;

/** Prepares a job's repository. An error must not contain a credential. */
export type AccessResolver = (
  job: OffsiteJob,
  done: (access: Result<RepositoryAccess, string>) => void,
) => void;

export interface ManagerDeps {
  readonly config: NodeConfig;
  readonly raftId: RaftId;
  /** A random id created and stored with the log. A different id means that the log was lost. */
  readonly incarnation?: string;
  /** Addresses ("127.0.1.1:2377") to announce this manager to while it is not a member. */
  readonly announceTo?: () => readonly string[];
  /** The members that this manager dropped when it forced a new cluster. */
  readonly dropped?: readonly Suspect[];
  /** Adds this manager's signature to the route and member tables that are sent to workers. */
  readonly signTables?: (message: MessageToWorker) => MessageToWorker;
  /** Called when this node or its Raft id is rejected permanently. The process must exit. */
  expelled?(expulsion: RefusalCause): void;
  readonly clock: Clock;
  readonly random: Random;
  readonly network: Network;
  readonly storage: RaftStorage;
  readonly recovered: RecoveredRaftState;
  /** The newest snapshot's bytes, when there is one. */
  readonly state: Uint8Array | undefined;
  readonly log: Log;
  readonly metrics: Metrics;
  /** A broken disk or a broken invariant: the process must stop. */
  fatal(reason: string): void;
  /** Called on every change of role, term or leader. */
  roleChanged?(status: ManagerStatus): void;
  /**
   * Runs the callback in this event loop turn, after pending socket input, so that writes that
   * arrive together are proposed together. A write is proposed immediately if no other is pending,
   * or if this is absent.
   */
  soon?(what: () => void): void;
  /** How often the log is compacted. Defaults to this package's limits. */
  readonly compaction?: LogCompactionOptions;
  /** Entries between two state digests. Defaults to `DIGEST_EVERY_ENTRIES`. */
  readonly digestEvery?: number;
  /** Bytes per chunk of a snapshot transfer. Defaults to `SNAPSHOT_CHUNK_BYTES`. */
  readonly snapshotChunkBytes?: number;
  /** Creates the Raft machine. The simulator's version checks invariants after every step. */
  createRaft?(options: CreateRaftOptions): Raft;
  /** Both are absent if nothing is recorded. */
  readonly recorder?: Recorder | undefined;
  readonly tape?: StoreRecorder | undefined;
  /** A snapshot of this size was made or read, which leaves much garbage. */
  readonly onGarbage?: ((bytes: number) => void) | undefined;
  /** Decrypts secrets for the nodes that need them. Absent in simulations, which have none. */
  readonly openSecret?: SecretDecryptor;
  /** Gives backup and restore jobs their credentials. Absent: those jobs fail. */
  readonly resolveAccess?: AccessResolver;
  /** Paths that only the real process serves, such as `/api`. */
  readonly extraPaths?: Partial<Record<LinkPath, LinkAcceptor>>;
}

export interface LogCompactionOptions {
  /** Entries applied between two snapshots, unless they are large (snapshot-policy.ts). */
  readonly everyEntries: number;
  /**
   * A snapshot also waits until the new entries are as large as the last snapshot, or reach this
   * many bytes (thesis 5.1.3). If absent, size is ignored.
   */
  readonly logBytesMax?: number;
  /** Entries kept before a snapshot for followers that lag. */
  readonly keepEntries: number;
}

export interface ManagerStatus {
  readonly raft: RaftStatus;
  readonly applied: LogIndex;
  /**
   * True on a leader that has applied its term's first entry. It serves reads and runs controllers.
   */
  readonly ready: boolean;
  readonly leader: { readonly nodeId: string; readonly address: string } | undefined;
  readonly linked: readonly RaftId[];
  /** Members that cannot write their log because their disk is full. */
  readonly full: readonly RaftId[];
  /** Milliseconds since the link was lost, for each member without a link. */
  readonly awayMs: ReadonlyMap<RaftId, number>;
}
