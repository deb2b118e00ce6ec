/**
 * A UDP socket to a task as a `Conn`: each write and each `data` event is one datagram. The socket
 * is connected, so the kernel reports a closed port and filters out other senders.
 */

import { createSocket, type Socket } from "node:dgram";
import { isIPv6 } from "node:net";
import {
  type Conn,
  type ConnEvents,
  IGNORE_EVENTS,
  type Peer,
  type PendingDial,
  type TcpBackend,
} from "./conn.ts";

/** Success does not mean that the port is open. Only sending a datagram shows that. */
export const dialUdp: TcpBackend["connect"] = (host, port, done) => {
  return connectUdp(createSocket(isIPv6(host) ? "udp6" : "udp4"), { host, port }, done);
};

/** Connects an existing, unconnected socket. */
export function connectUdp(
  socket: Socket,
  { host, port }: { readonly host: string; readonly port: number },
  done: Parameters<TcpBackend["connect"]>[2],
): PendingDial {
  let open = true;
  const finish = (error: Error | undefined): void => {
    if (!open) return;
    open = false;
    if (error === undefined) return done(new UdpConn(socket));
    socket.close();
    done({ error: error.message });
  };
  socket.once("error", finish);
  socket.once("connect", () => finish(undefined));
  socket.connect(port, host);
  return {
    cancel: () => {
      if (!open) return;
      open = false;
      socket.close();
    },
  };
}

class UdpConn implements Conn {
  bytesRead = 0;
  bytesWritten = 0;
  readonly #socket: Socket;
  #events: ConnEvents = IGNORE_EVENTS;
  #reading = false;
  #closed = false;

  constructor(socket: Socket) {
    this.#socket = socket;
    socket.removeAllListeners("error");
    socket.on("error", (error) => this.#finish(error.message));
    socket.on("message", (bytes) => {
      this.bytesRead += bytes.length;
      // A paused receiver loses datagrams, as a full socket would lose them.
      if (this.#reading) this.#events.data(bytes);
    });
  }

  listen(events: ConnEvents): void {
    this.#events = events;
  }

  pause(): void {
    this.#reading = false;
  }

  resume(): void {
    this.#reading = true;
  }

  write(bytes: Uint8Array): boolean {
    if (this.#closed) return true;
    this.bytesWritten += bytes.length;
    this.#socket.send(bytes);
    return true;
  }

  writeText(text: string): boolean {
    return this.write(Buffer.from(text, "latin1"));
  }

  /** UDP has no half-close, so ending closes the socket. */
  end(): void {
    this.#finish(undefined);
  }

  destroy(): void {
    this.#finish(undefined);
  }

  reset(): void {
    this.#finish("reset");
  }

  peer(): Peer {
    return this.#closed ? { address: "", port: 0 } : this.#socket.remoteAddress();
  }

  #finish(error: string | undefined): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#socket.close();
    const events = this.#events;
    this.#events = IGNORE_EVENTS;
    events.closed(error);
  }
}
