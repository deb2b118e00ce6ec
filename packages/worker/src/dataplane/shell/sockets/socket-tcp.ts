/** TCP over `net.Socket`: the fallback when raw handles are unavailable. */
import { connect, createServer, Socket } from "node:net";
import { KEEP_ALIVE_AFTER_MS, LISTEN_BACKLOG_MAX } from "../../../limits.ts";
import { BufferMeter } from "../../../pools/shell/buffer-budget.ts";
import {
  type Conn,
  type ConnEvents,
  IGNORE_EVENTS,
  isPeerClosed,
  type Peer,
  type TcpBackend,
  toPeer,
} from "./conn.ts";

export const socketTcp: TcpBackend = {
  connect: (host, port, done) => {
    let open = true;
    const socket = connect({ host, port, allowHalfOpen: true, noDelay: true });
    const failed = (error: Error): void => {
      if (open) done({ error: error.message });
      open = false;
    };
    socket.on("error", failed);
    socket.once("connect", () => {
      if (!open) return;
      open = false;
      done(new SocketConn(socket));
    });
    return {
      cancel: () => {
        open = false;
        socket.destroy();
      },
    };
  },
  listen: (at, events) => {
    // Paused: not a byte is read until there is a receiver.
    const options = { pauseOnConnect: true, allowHalfOpen: true, noDelay: true };
    const keep = { keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_AFTER_MS };
    const server = createServer({ ...options, ...keep }, (socket) =>
      events.accepted(new SocketConn(socket)),
    );
    server.once("listening", () => events.listening());
    server.on("error", (error) => events.failed(error.message));
    server.listen({ ...at, backlog: LISTEN_BACKLOG_MAX, exclusive: true });
    return { close: () => void server.close() };
  },
};

/** Takes the descriptor of a connection that another process has accepted, and has not read. */
export function openAcceptedSocket(fd: number): Conn {
  // The types omit `pauseOnCreate`, although `net` creates its own sockets with it.
  const options = { fd, allowHalfOpen: true, pauseOnCreate: true };
  const socket = new Socket(options).setNoDelay(true).setKeepAlive(true, KEEP_ALIVE_AFTER_MS);
  return new SocketConn(socket);
}

export class SocketConn implements Conn {
  readonly meter = new BufferMeter();
  bytesWritten = 0;
  queuedBytes = 0;
  readonly #socket: Socket;
  #events: ConnEvents = IGNORE_EVENTS;
  /** The underlying TCP socket. It is needed for resets, which TLS lacks. */
  readonly #tcpSocket: Socket;
  #error: string | undefined;
  readonly #onData = (chunk: Buffer): void => this.#events.data(chunk);

  constructor(socket: Socket, tcpSocket = socket) {
    this.#socket = socket;
    this.#tcpSocket = tcpSocket;
    this.#deferWriteErrors();
    socket.on("end", () => {
      if (this.#error !== "ECONNRESET") this.#events.end();
      if (this.#error) socket.destroy();
    });
    socket.on("drain", () => this.#events.drained());
    socket.on("error", (error) => {
      this.#error = error.message;
    });
    socket.once("close", () => {
      this.meter.close();
      const unread = socket.readableEnded ? undefined : "closed";
      const events = this.#events;
      this.#events = IGNORE_EVENTS;
      events.closed(this.#error ?? unread);
    });
  }

  /** A socket destroys itself when a write fails, and loses what it has not read. */
  #deferWriteErrors(): void {
    const socket = this.#socket;
    const write = socket._write.bind(socket);
    // Every write must pass `_write`.
    Reflect.set(socket, "_writev", undefined);
    socket._write = (bytes, encoding, done) =>
      write(bytes, encoding, (error?: NodeJS.ErrnoException | null) => {
        if (!isPeerClosed(error?.code) || this.#isUnread()) return done(error);
        this.#error ??= error?.code;
        done();
      });
  }

  #isUnread(): boolean {
    return this.#socket.isPaused() || this.#socket.readableEnded;
  }

  release(): Socket {
    this.#events = IGNORE_EVENTS;
    // Without `off`, the socket would flow again and discard what it has buffered.
    this.#socket.off("data", this.#onData).removeAllListeners();
    return this.#socket;
  }

  get isSecure(): boolean {
    return this.#socket !== this.#tcpSocket;
  }

  get bytesRead(): number {
    return this.#socket.bytesRead;
  }

  listen(events: ConnEvents): void {
    if (this.#events === IGNORE_EVENTS) {
      this.#socket.off("data", this.#onData).on("data", this.#onData);
      this.#socket.pause();
    }
    this.#events = events;
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  write(bytes: Uint8Array): boolean {
    if (this.#socket.destroyed || this.#socket.writableEnded) return true;
    this.bytesWritten += bytes.length;
    this.queuedBytes += bytes.length;
    this.meter.set(this.queuedBytes);
    const hasRoom = this.#socket.write(bytes, (error) => {
      if (error || this.#error || this.#socket.destroyed) return;
      this.queuedBytes -= bytes.length;
      this.meter.set(this.queuedBytes);
      if (this.queuedBytes === 0) this.#events.flushed?.();
    });
    // The socket emits "drain" only if it has reported that it is full.
    return hasRoom || this.#socket.writableLength <= this.meter.allowance.queueBytes;
  }

  writeText(text: string): boolean {
    return this.write(Buffer.from(text, "latin1"));
  }

  end(): void {
    this.#socket.end();
  }

  destroy(): void {
    this.#socket.destroy();
  }

  reset(): void {
    const { writableEnded, writableLength, writableFinished } = this.#socket;
    // A reset during a shutdown would leak the handle (raw-tcp.ts).
    const isShutdownPending = writableEnded && writableLength === 0 && !writableFinished;
    if (!isShutdownPending) this.#tcpSocket.resetAndDestroy();
    this.#socket.destroy();
  }

  /** An empty write fails on a connection that the kernel has lost. */
  closeIfBroken(): void {
    const socket = this.#socket;
    if (this.#isUnread() && socket.writable && socket.writableLength === 0) socket.write("");
  }

  peer(): Peer {
    return toPeer(this.#socket.remoteAddress, this.#socket.remotePort);
  }
}
