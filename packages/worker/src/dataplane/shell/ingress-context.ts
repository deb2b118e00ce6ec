/** The interfaces between the ingress and the connections of its clients. */
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { IngressOptions } from "@skein/common/model/ingress-options";
import type { Transport } from "@skein/common/model/routes";
import type { BufferBudget } from "../../pools/shell/buffer-budget.ts";
import type { ArraySetMember } from "../array-set.ts";
import type { ClusterClients } from "../cluster-clients.ts";
import type { DataPlane, DataPlaneInput } from "../dataplane.ts";
import type { AccessLogRecord } from "../http/access-log.ts";
import type { ClientPacer } from "../http/client-pacer.ts";
import { answerDomainRequest } from "../http/domain-response.ts";
import type { EntryEvidence } from "../http/entry-evidence.ts";
import type { RequestHead } from "../http/http-head.ts";
import type { OwnResponse } from "../http/http-rewrite.ts";
import type { HeadReservation, LargeHeadBudget } from "../http/large-heads.ts";
import type { RequestOrigin } from "../http/real-client.ts";
import type { RequestEvidence } from "../http/request-evidence.ts";
import { IngressPolicy } from "../ingress-policy.ts";
import type { ProxyAddress, ServerAddress } from "../proxy-header.ts";
import type { AdmissionTicket, BufferAdmission } from "./buffer-admission.ts";
import type { AccessLogs } from "./http/access-logs.ts";
import type { BodyBuffers } from "./http/body-buffer.ts";
import type { Compressor } from "./http/compressor.ts";
import type { ErrorPages } from "./http/error-pages.ts";
import type { LoadShedder, LoadShedderDeps } from "./http/load-shedder.ts";
import type { TaskSession } from "./http/task-session.ts";
import type { PasswordChecker } from "./passwords/password-thread.ts";
import { RequestGate } from "./passwords/request-gate.ts";
import type { Conn, TcpBackend } from "./sockets/conn.ts";
import type { StreamDialer } from "./streams/stream-dialer.ts";
import { type BackendRequester, HttpConnectionPool } from "./upstream.ts";

export interface IngressDeps extends LoadShedderDeps {
  /** The node's own address. It stands for the sockets that the launcher hands over. */
  readonly address: string;
  readonly tcp: TcpBackend;
  /** Opens a UDP connection to a task of this node. */
  readonly connectUdp: TcpBackend["connect"];
  readonly dialer: StreamDialer;
  readonly buffers: BufferBudget;
  readonly findRoute: DataPlane["findRoute"];
  readonly acceptsRequests: DataPlane["acceptsRequests"];
  readonly clients: ClusterClients;
  readonly passwords: PasswordChecker;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly accessLogs: AccessLogs;
  /** Where the bodies of requests are buffered, and error pages are kept. */
  readonly stateDirectory: string;
  /**
   * Path prefix of the `SharedRoundRobinCounter` files. Absent if this is the host's only node.
   */
  readonly roundRobinPath?: string;
  /** Returns a new id, from a counter that the stream server shares. */
  readonly nextId: () => number;
  readonly reportFailing: (services: readonly string[]) => void;
  readonly submit: (input: DataPlaneInput) => void;
}

/** One client's connection. */
export interface IngressClient extends ArraySetMember {
  readonly server?: ServerAddress;
  /** Reports the bytes forwarded since the last call, for metrics. */
  reportBytes(): void;
  /** Called once a second to enforce timeouts. */
  tick(now: number): void;
  /** True while bytes wait for the client, or a buffered request or sized response is open. */
  isSending?(): boolean;
  /** True if its bytes still pass to or from a service that would now refuse them. */
  isUnchecked?(): boolean;
  shut(): void;
}

/** The client's connection, as its current request sees it. */
export interface ExchangeOwner {
  readonly context: IngressContext;
  readonly conn: Conn;
  /** The address and port that the client connected to. */
  readonly server: ServerAddress;
  readonly peer: ProxyAddress;
  readonly heads: HeadReservation;
  /** Shared by the streams of an HTTP/2 connection. */
  readonly pacer: ClientPacer<AdmissionTicket> | undefined;
  /** Sets the service that the connection's bytes are counted for. */
  setService(service: string): void;
  /** The request's body has moved on, so the current timeout starts again. */
  restartTimeout(): void;
  /** The request waits for a task, so no pipelined request may hide the client's close. */
  watchClient(): void;
  /** True if the connection closes after the response, whatever the request says. */
  isLastRequest(): boolean;
  /** The response is complete. */
  done(keep: boolean): void;
  /** Sends a response that the ingress generates itself. */
  respond(response: OwnResponse): void;
  /** After an upgrade, relays raw bytes in both directions. */
  tunnel(upstream: Conn, early: Buffer): void;
}

type SharedDeps = "tcp" | "connectUdp" | "dialer" | "buffers";

/** What a client needs of the ingress. */
export interface IngressContext extends Pick<IngressDeps, SharedDeps> {
  readonly submit: (input: DataPlaneInput) => void;
  /** Assigns an id. `requester` receives the state machine's effects for it until `forget`. */
  register(requester: BackendRequester): number;
  forget(id: number): void;
  add(client: IngressClient): void;
  remove(client: IngressClient): void;
  options(service: string): IngressOptions;
  hasTwoVersions(service: string): boolean;
  readonly policy: IngressPolicy;
  /** The ingress's own response to a request. Undefined if a task should get it. */
  answer(
    port: number,
    head: RequestHead,
    origin: RequestOrigin,
  ): ReturnType<typeof answerDomainRequest>;
  /** True if the port passes bytes untouched, under the client's address. */
  isTransparent(transport: Transport, port: number): boolean;
  /** True if any service uses source-hash. Otherwise the peer lookup, a system call, is skipped. */
  choosesBySource(): boolean;
  /** True once another process owns the port. Connections close after their next response. */
  isRetired(server: ServerAddress): boolean;
  readonly evidence: RequestEvidence;
  readonly entries: EntryEvidence;
  readonly shedder: LoadShedder;
  readonly admission: BufferAdmission;
  readonly gate: RequestGate;
  readonly errorPages: ErrorPages;
  readonly pool: HttpConnectionPool;
  /** Idle HTTP/2 connections to tasks, for gRPC. */
  readonly sessions: HttpConnectionPool<TaskSession>;
  readonly largeHeads: LargeHeadBudget;
  readonly bodies: BodyBuffers;
  readonly compressor: Compressor;
  readonly now: () => number;
  /** A request is complete. */
  finished(record: AccessLogRecord): void;
  /** Counts a request that was malformed or timed out before it could be forwarded. */
  countBadRequest(status: number): void;
}
