/**
 * A byte connection of the data plane: a TCP socket, or a stream through another node. Both TCP
 * implementations (`raw-tcp.ts`, `socket-tcp.ts`) pass the same contract tests.
 */
import type { Socket } from "node:net";
import type { BufferMeter } from "../../../pools/shell/buffer-budget.ts";
import type { ProxyAddress } from "../../proxy-header.ts";
import { READ_BUFFER } from "./buffers.ts";

/** Reads up to this size may be decoded as text. Most HTTP heads fit; more is cheaper as bytes. */
const READ_TEXT_BYTES_MAX = 2 * 1024;

export const EMPTY = Buffer.alloc(0);

export type Peer = ProxyAddress;

export interface ConnEvents {
  /** The bytes belong to the receiver from here on, unless it `borrowsData`. */
  data(bytes: Buffer): void;
  /** The receiver uses the bytes of `data` only during that call, so it needs no copy. */
  readonly borrowsData?: boolean;
  /**
   * Offers a short read as latin1 text. A receiver that returns false has not consumed it, and gets
   * the same bytes through `data`.
   */
  text?(text: string): boolean;
  /** The other side ended its half. */
  end(): void;
  /** The write queue has room again, after a `write` that returned false. */
  drained(): void;
  /** `queuedBytes` has returned to zero. */
  flushed?(): void;
  /** The last event, called once whichever side closed. `error` is set if the connection broke. */
  closed(error: string | undefined): void;
}

export interface Conn {
  /** Sets the receiver of all events from here on. Until `resume` nothing is read. */
  listen(events: ConnEvents): void;
  pause(): void;
  resume(): void;
  /**
   * Always accepts the bytes. False means that the queue is full: wait for `drained`. If the peer
   * has closed, a connection that is being read drops them, and closes only after it has delivered
   * what the peer sent before. That may be a response to the first part of an upload.
   */
  write(bytes: Uint8Array): boolean;
  /** `write` copies the bytes, so the caller may change them afterwards. */
  readonly copiesWrites?: boolean;
  /** Like `write`, for latin1 text. */
  writeText(text: string): boolean;
  /** Ends our half once all is written. When both halves ended the connection closes. */
  end(): void;
  /** Closes at once, gracefully if the kernel allows. */
  destroy(): void;
  /** Resets the connection, so that the peer does not mistake partial data for complete data. */
  reset(): void;
  /** The peer's address and port. The address is empty if it is unknown. */
  peer(): Peer;
  /**
   * Calls back when anything arrives on the underlying link, and pings it if needed. Never calls
   * back if the link ends first. Absent for local connections, which need no such check.
   */
  checkAlive?(onAlive: () => void): void;
  /** True from a ping on the underlying link until its answer. */
  awaitsPong?(): boolean;
  /** True if the process at the link's other end is about to exit. Do not pool the connection. */
  isRetiring?(): boolean;
  /** Present on a stream whose other node can replace the task's connection before a request. */
  readonly reusable?: ReusableStream | undefined;
  /** True while the node at the link's other end does not respond to pings, or the link is lost. */
  isSilent?(): boolean;
  /**
   * Closes the connection with an error if the kernel has lost it. A socket that is not being read
   * reports neither a reset nor a failed keep-alive probe. Costs nothing while it is being read.
   */
  closeIfBroken?(): void;
  /** Converts an accepted, unread TCP connection to a `net.Socket`, and invalidates the `Conn`. */
  release?(): Socket;
  /** The client uses TLS. Reads and writes on this `Conn` are plaintext. */
  readonly isSecure?: boolean;
  /** This is a stream of an HTTP/2 connection, presented as HTTP/1.1. */
  readonly isHttp2?: boolean;
  readonly bytesRead: number;
  readonly bytesWritten: number;
  /** Written bytes that the kernel has not taken yet. After `closed`, those that it never took. */
  readonly queuedBytes?: number;
  /** Open it once the service is known. It closes with the connection. */
  readonly meter?: BufferMeter | undefined;
}

/** What it takes to reuse a stream for a request that cannot be retried (stream-flow.ts, S4). */
export interface ReusableStream extends Conn {
  /** Call before the request's first byte. */
  reuse(): void;
  /** After `closed`: true if no byte that followed `reuse` was written to the task. */
  isUnsent(): boolean;
}

/** A connection attempt in progress. */
export interface PendingDial {
  cancel(): void;
}

export interface TcpListener {
  close(): void;
}

export interface ListenEvents {
  listening(): void;
  failed(error: string): void;
  accepted(conn: Conn): void;
}

/** Where to listen: an address of this node, or a socket that is bound already. */
export type ListenAddress =
  | { readonly host: string; readonly port: number }
  | { readonly fd: number };

export interface TcpBackend {
  /**
   * `done` is called once, unless the dial was cancelled. A task in an inner network sees `client`
   * as the source address.
   */
  connect(
    host: string,
    port: number,
    done: (result: Conn | { readonly error: string }) => void,
    client?: string,
  ): PendingDial;
  listen(at: ListenAddress, events: ListenEvents): TcpListener;
}

/**
 * True for the errors of a write after which reads return what has arrived, and then end. Linux
 * reports EPIPE if the peer ended its half before its reset, so that its bytes are complete.
 */
export function isPeerClosed(code: string | undefined): boolean {
  return code === "EPIPE" || code === "ECONNRESET";
}

/** Ignores all events. For a connection without a receiver. */
export const IGNORE_EVENTS: ConnEvents = {
  data: () => undefined,
  end: () => undefined,
  drained: () => undefined,
  closed: () => undefined,
};

/** Closes a connection without telling its receiver. */
export function discard(conn: Pick<Conn, "listen" | "destroy"> | undefined): void {
  conn?.listen(IGNORE_EVENTS);
  conn?.destroy();
}

/** A dual-stack socket shows an IPv4 peer as an IPv6 address. */
export function toPeer(address = "", port = 0): Peer {
  return { address: address.startsWith("::ffff:") ? address.slice(7) : address, port };
}

/** Delivers the start of the read buffer. */
export function deliverRead(events: ConnEvents, count: number): void {
  const isShort = count <= READ_TEXT_BYTES_MAX;
  if (isShort && events.text?.(READ_BUFFER.toString("latin1", 0, count)) === true) return;
  const bytes = READ_BUFFER.subarray(0, count);
  events.data(events.borrowsData === true ? bytes : Buffer.from(bytes));
}

/** Either may be empty. Returns what the last write returned. */
export function writeHeadAndBody(conn: Conn, head: string, body: Buffer): boolean {
  const hasRoom = head === "" || conn.writeText(head);
  return body.length === 0 ? hasRoom : conn.write(body);
}
