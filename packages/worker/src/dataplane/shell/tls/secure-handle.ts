/** The private parts of a `TLSSocket` that HTTP/2 needs. */
import type { TLSSocket } from "node:tls";
import type { TcpHandle } from "../sockets/raw-tcp.ts";

export interface SecureHandle extends TcpHandle {
  /** The TCP handle below it. */
  readonly _parent: { readonly bytesWritten: number; readonly writeQueueSize: number };
}

/** Null once the socket is destroyed. */
export function getSecureHandle(socket: TLSSocket): SecureHandle | null {
  return Reflect.get(socket, "_handle");
}

/** Only `tls.Server` clears this flag. An HTTP/2 session would wait for the handshake forever. */
export function markHandshakeDone(socket: TLSSocket): void {
  Reflect.set(socket, "secureConnecting", false);
}
