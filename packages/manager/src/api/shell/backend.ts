/** What the Engine API needs from its manager. The composition root implements it. */
import type { Duplex } from "node:stream";
import type { RequestId } from "@skein/common/ids";
import type { Metrics } from "@skein/common/io/metrics";
import type { LinkReceiver } from "@skein/common/io/network";
import type { Result } from "@skein/common/result";
import type { AuditTrail } from "@skein/common/system/http/audit-trail";
import type { ImageStore } from "@skein/common/system/image/image-store";
import type { ProcessRecording } from "@skein/common/system/telemetry/node-recording";
import type { StoreTime } from "@skein/common/time";
import type { OffsiteLoader } from "../../backups/shell/offsite-loader.ts";
import type { BundleBackend } from "../../bundles/bundle-store.ts";
import type { RunningJob } from "../../leader/volumes/job-server.ts";
import type { LogCopyStore } from "../../log-copies/log-copies.ts";
import type { StoreRecorder } from "../../recording/store-recorder.ts";
import type { ReplicationError } from "../../replication/errors.ts";
import type { ReplicationAccess } from "../../replication/shell/access.ts";
import type { UnavailablePort } from "../../replication/shell/port-check.ts";
import type { CommandError, CommandResult } from "../../store/command.ts";
import type { Store } from "../../store/store.ts";
import type { RowChange } from "../../store/view.ts";
import type { CaServer } from "../../trust/ca-server.ts";
import type { OwnIdentity } from "../../trust/own-identity.ts";
import type { Webhook } from "../alerts/webhooks.ts";
import type { RaftObserver } from "../live/raft-watch.ts";

export interface ApiBackend extends ReplicationAccess {
  readonly metrics: Metrics;
  /** Resolves when the view is at least as new as every write acknowledged before the call. */
  linearize(): Promise<Result<void, ReplicationError>>;
  /** Opens a raw stream to a node's container API, or resolves to the reason why it cannot. */
  dialNode(nodeId: string): Promise<Result<Duplex, string>>;
  /** A link to the leader's `/calls`; undefined when there is no leader. */
  dialCalls(receiver: LinkReceiver): { cancel(): void } | undefined;
  /** The leader's node id, if known. Cheaper than `status().leader`. */
  leaderId(): string | undefined;
  /** A link to a node's `/logs`; undefined if the node is not in the cluster. */
  dialLogs(nodeId: string, receiver: LinkReceiver): { cancel(): void } | undefined;
  /** The copies of task output that nodes have sent to the managers. Absent in a simulation. */
  readonly logCopies?: Pick<LogCopyStore, "read" | "listDeleted">;
  /** The certificate authority. Absent in a simulation. */
  readonly trust?: CaServer;
  /** This node's own certificate. Absent in a simulation. */
  readonly identity?: OwnIdentity;
  /** Records the writes of this node's clients. Absent in a simulation. */
  readonly audit?: AuditTrail;
  /** Sends a test message. Resolves to the reason if that fails. Absent in a simulation. */
  readonly alerts?: { test(webhook: Webhook): Promise<string | undefined> };
  /** The destination of off-site backups. Absent in a simulation. */
  readonly offsite?: Pick<OffsiteLoader, "load">;
  /** The archives of bundles. Absent in a simulation. */
  readonly bundles?: BundleBackend;
  /** The cluster's images. Absent in a simulation. */
  readonly images?: ImageStore;
  /** Asks the worker process to take this node out of its cluster. False if it cannot be asked. */
  leave?(): Promise<boolean>;
  /** Restarts as the only manager. False if no process would start this manager again. */
  forceNewCluster?(): Promise<boolean>;
  /** How far the jobs of a volume set are. Only the leader knows. */
  listJobProgress?(setId: string): readonly RunningJob[];
  newId(): string;
  /** The store's current time (replication/store-clock.ts). */
  storeNow(): StoreTime;
  metricsText(): string | Promise<string>;
  /** Resolves to why a port is not free on this node's addresses, or to undefined if it is free. */
  checkPort(port: number, hostAddress?: string): Promise<UnavailablePort | undefined>;
  /** The store's earlier result for this request, if it is still remembered (`Store.requests`). */
  findResult(request: RequestId): Result<CommandResult, CommandError> | undefined;
  readonly rehearse: Store["rehearse"];
  /** The store's state as of this call, serialized lazily (`Store.snapshotSlices`). */
  snapshot(): Iterable<Uint8Array>;
  /** The changes this manager remembers, oldest first. */
  changes(): readonly RowChange[];
  /** Raft's status and events, for the live stream. Absent in a simulation. */
  readonly raft?: RaftObserver;
  /** Absent if nothing is recorded. */
  readonly recording?: (ProcessRecording & { readonly tape: StoreRecorder }) | undefined;
  /** Every change of the store from now on (`Store.onChange`): the source of `/events`. */
  watch(onChange: (changes: readonly RowChange[]) => void): { cancel(): void };
}
