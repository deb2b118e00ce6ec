/**
 * The hooks through which a network mode (loopback, kernel or rootless plane) extends the data
 * plane. The data plane imports none of them.
 */
import type { LinkAcceptor } from "@skein/common/io/network";
import type { ServiceRoute } from "@skein/common/model/routes";
import type { ContainerSources } from "../cluster-clients.ts";
import type { DnsClientMessage, MessageToDataPlane, OverlayOptionsMessage } from "../protocol.ts";
import type { Conn, TcpBackend } from "./sockets/conn.ts";
import type { StreamDialer } from "./streams/stream-dialer.ts";

/** Connects to tasks that run in a different network namespace from the node. */
export interface TaskConnector {
  /** `nsenterArgs` is the command prefix that runs a program in the tasks' network namespace. */
  enter(nsenterArgs: readonly string[]): void;
  readonly connect: TcpBackend["connect"];
  readonly connectUdp: TcpBackend["connect"];
  close(): void;
}

/** Charges what a connection buffers to the service of a task, given by its id or its address. */
export type ChargeToTask = (conn: Conn, task: string) => void;

/** Names and virtual addresses of overlay networks. */
export interface OverlayExtension {
  /** See `StreamServerOptions`. */
  findDirectTarget(address: string): string | undefined;
  handle(message: MessageToDataPlane): void;
  shut(): void;
}

/** Links that carry the tasks' packets to other hosts. */
export interface TunnelExtension {
  /** Returns undefined if the link does not carry frames. */
  accept(...link: Parameters<LinkAcceptor>): ReturnType<LinkAcceptor> | undefined;
  routes(routes: readonly ServiceRoute[]): void;
  shut(): void;
}

export interface DataPlaneExtension {
  /** Frees every port for a successor. Open connections continue. */
  retire?(): void;
  connections?(): number;
  readonly connector?: TaskConnector | undefined;
  readonly containers?: ContainerSources;
  readonly configure?: (message: DnsClientMessage | OverlayOptionsMessage) => void;
  /** Reads the faults of links again. Only a local cluster has any. */
  reloadFaults?(): void;
  readonly frames?: TunnelExtension | undefined;
  readonly overlay?: ((dialer: StreamDialer, charge: ChargeToTask) => OverlayExtension) | undefined;
}
