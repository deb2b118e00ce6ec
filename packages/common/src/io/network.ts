import type { ClusterId, NodeId } from "../ids.ts";

/** What the peer's certificate proves. */
export interface PeerIdentity {
  readonly nodeId: NodeId;
  readonly role: "manager" | "worker";
  readonly clusterId: ClusterId;
}

/**
 * How a connection ended, or why it never opened. `refused` means that nothing listens at the
 * address. It is the only kind that proves that a process is gone.
 */
export interface LinkCloseInfo {
  readonly kind:
    | "refused"
    | "unreachable"
    | "timeout"
    | "forbidden"
    | "version"
    | "overflow"
    | "protocol"
    | "closed";
  readonly reason: string;
  /** Set only if a current manager of this cluster refused the dial (trust/refusal-cause.ts). */
  readonly cause?: RefusalCause;
}

/** Why a manager refuses for good. `removed` concerns the node, and the others its Raft member. */
export type RefusalCause = "removed" | "expelled" | "disk-lost" | "too-old";

/**
 * One message-preserving, ordered, mutually authenticated connection (a WebSocket over mutual TLS).
 * Receivers are never called from within a call of `send`, `close`, `dial`, `cancel` or `listen`.
 */
export interface Link {
  readonly peer: PeerIdentity;
  /** "address:port" of the other side, for logs. */
  readonly remote: string;
  /** The manager that relays this link. Absent for a direct link. */
  readonly relay?: NodeId;
  /**
   * Queues one message. False when the link is closed, or when its queue is over the limit, in
   * which case the link is closed with `overflow`: nothing is ever dropped in the middle. The bytes
   * are handed over: the caller does not change them afterwards, unless the link calls `release`.
   */
  send(bytes: Uint8Array, release?: () => void): boolean;
  /** Bytes queued here that the kernel has not taken yet: back-pressure for bulk senders. */
  queuedBytes(): number;
  /**
   * Stops reading until `resume`, so the peer's send queue fills. One or two messages may still
   * arrive.
   */
  pause(): void;
  resume(): void;
  /**
   * Pings the next hop if nothing has arrived since the last call. Returns how long that ping has
   * been unanswered, or 0. A caller that polls this notices silence long before the link closes.
   */
  probe?(): number;
  close(reason: string): void;
}

/** Callbacks of one connection. `closed` is called exactly once, also when it never opened. */
export interface LinkReceiver {
  opened(link: Link): void;
  message(bytes: Uint8Array): void;
  closed(end: LinkCloseInfo): void;
  /** Called when a send queue that had grown large has emptied. */
  drained?(): void;
}

/** Each purpose has its own path and socket, so bulk data never blocks control messages. */
export type LinkPath =
  | "/raft"
  | "/snapshot"
  | "/members"
  | "/split-brain"
  | "/bundles"
  | "/dispatch"
  | "/withdrawals"
  | "/api"
  | "/calls"
  | "/logs"
  | "/log-copies"
  | "/service-ids"
  | "/node"
  | "/stream"
  | "/ping"
  | "/identity"
  | "/standby"
  | "/gossip"
  | "/relay"
  | "/back";

/** Accepts an incoming connection with a receiver, or refuses it with a reason for the peer. */
export type LinkAcceptor = (peer: PeerIdentity, query: URLSearchParams) => LinkReceiver | string;

export interface Listener {
  close(): void;
}

export interface DialTarget {
  readonly address: string;
  readonly path: LinkPath;
  readonly query?: string;
  readonly expect?: NodeId;
  readonly expectRole?: PeerIdentity["role"];
  /** A shorter wait for the host to accept the connection. The handshake has its usual time. */
  readonly connectTimeoutMs?: number;
  /** The wait for TLS, if not the usual one of the path (tls-timeout.ts). */
  readonly handshakeTimeoutMs?: number;
  /** An open link to this address has gone silent, so the direct path may be broken. */
  readonly isSilent?: boolean;
  /** Offers only a cipher that listeners reject at no cost. Their rejection is `protocol`. */
  readonly isProbe?: boolean;
  /** Messages up to this size may be views of one buffer, which last only for their call. */
  readonly lentBytesMax?: number;
}

export interface Dial {
  cancel(): void;
  /** True once the host has accepted a direct connection. The path works then. */
  isConnected?(): boolean;
}

export interface Network {
  /**
   * Listens on "address:port"; `ready` gets undefined or the system's error text (port in use …).
   */
  listen(
    address: string,
    accept: Partial<Record<LinkPath, LinkAcceptor>>,
    ready: (error: string | undefined) => void,
  ): Listener;
  /**
   * Dials "address:port". The link closes with `forbidden` if the peer does not match `expect` or
   * `expectRole`. `cancel` aborts the dial, or closes the link if it is already open.
   */
  dial(target: DialTarget, receiver: LinkReceiver): Dial;
}
