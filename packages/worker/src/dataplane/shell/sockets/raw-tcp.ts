/**
 * Node's internal TCP handles, below `net.Socket`. A proxy pays for a socket's stream machinery
 * twice per connection and twice per chunk, and needs none of it. The handles come from the
 * undocumented `process.binding`. If that is missing or has changed, `loadTcpBinding` returns
 * undefined. The proxy then uses `net.Socket`, which passes the same tests. Inner networks have no
 * such fallback, and their tasks are rejected (planes/rootless/probe.ts). `node-probe` tries
 * whether the handles also behave as this file expects.
 */
import { createServer, type Server, Socket, type SocketConstructorOpts } from "node:net";
import { getSystemErrorName } from "node:util";
import { KEEP_ALIVE_AFTER_MS, LISTEN_BACKLOG_MAX, READ_BUFFER_BYTES } from "../../../limits.ts";
import { BufferMeter } from "../../../pools/shell/buffer-budget.ts";
import { BUFFER_POOL, READ_BUFFER } from "./buffers.ts";
import {
  type Conn,
  type ConnEvents,
  deliverRead,
  EMPTY,
  IGNORE_EVENTS,
  isPeerClosed,
  type ListenAddress,
  type ListenEvents,
  type Peer,
  type PendingDial,
  type TcpBackend,
  type TcpListener,
  toPeer,
} from "./conn.ts";
import { DeferredText } from "./deferred-text.ts";
import { socketTcp } from "./socket-tcp.ts";

export interface TcpHandle {
  /** May return another buffer for the next read. */
  onread: (() => Uint8Array | undefined) | undefined;
  onconnection: ((status: number, client: TcpHandle | undefined) => void) | undefined;
  readStart(): number;
  readStop(): number;
  /** Makes reads reuse `buffer` instead of allocating. The caller must keep it alive. */
  useUserBuffer(buffer: Uint8Array): void;
  writeBuffer(request: TcpWriteRequest, bytes: Uint8Array): number;
  writev(request: TcpWriteRequest, parts: readonly Uint8Array[], areBuffers: true): number;
  writeLatin1String(request: TcpWriteRequest, text: string): number;
  shutdown(request: TcpRequest): number;
  close(done?: () => void): void;
  reset(done?: () => void): number;
  connect(request: TcpRequest, host: string, port: number): number;
  connect6(request: TcpRequest, host: string, port: number): number;
  bind(host: string, port: number): number;
  setNoDelay(on: boolean): number;
  setKeepAlive(on: boolean, afterSeconds: number): number;
  getsockname(into: { address?: string; port?: number }): number;
  getpeername(into: { address?: string; port?: number }): number;
}

interface TcpRequest {
  oncomplete: ((status: number) => void) | undefined;
}

export interface TcpWriteRequest extends TcpRequest {
  handle: TcpHandle | undefined;
  buffer: Uint8Array | string | undefined;
}

export interface TcpBinding {
  readonly newSocket: () => TcpHandle;
  readonly newConnect: () => TcpRequest;
  /** The request object for the next write. It is reused until `writeIsTaken` is called. */
  readonly write: () => TcpWriteRequest;
  readonly writeIsTaken: () => void;
  readonly newShutdown: () => TcpRequest;
  /** The result of the latest read or write on any handle. Set just before `onread`. */
  readonly lastRead: () => number;
  readonly lastWriteWasAsync: () => boolean;
}

/** libuv's UV_EOF. */
export const END_OF_FILE = -4095;

/** The binding is untyped, so its members are checked before use. */
type Unknown = Readonly<Record<string, unknown>>;
type Constructor<T> = new (kind?: number) => T;

/** Why `loadTcpBinding` returns undefined. */
export const NO_TCP_BINDING = "process.binding is missing or has changed";

export function loadTcpBinding(): TcpBinding | undefined {
  try {
    const load: unknown = Reflect.get(process, "binding");
    if (typeof load !== "function") return undefined;
    const tcp = load.call(process, "tcp_wrap") as Unknown;
    const stream = load.call(process, "stream_wrap") as Unknown;
    return toBinding(tcp, stream);
  } catch {
    return undefined;
  }
}

function toBinding(tcp: Unknown, stream: Unknown): TcpBinding | undefined {
  const state = stream["streamBaseState"];
  const kind = (tcp["constants"] as Unknown | undefined)?.["SOCKET"];
  const read = stream["kReadBytesOrError"];
  const async = stream["kLastWriteWasAsync"];
  const constructors = [
    tcp["TCP"],
    tcp["TCPConnectWrap"],
    stream["WriteWrap"],
    stream["ShutdownWrap"],
  ];
  if (!(state instanceof Int32Array) || typeof kind !== "number") return undefined;
  if (typeof read !== "number" || typeof async !== "number") return undefined;
  if (!constructors.every((candidate) => typeof candidate === "function")) return undefined;
  const [Tcp, Connect, Write, Shutdown] = constructors as [
    Constructor<TcpHandle>,
    Constructor<TcpRequest>,
    Constructor<TcpWriteRequest>,
    Constructor<TcpRequest>,
  ];
  if (!("useUserBuffer" in Tcp.prototype && "writeLatin1String" in Tcp.prototype)) return undefined;
  let spare = new Write();
  return {
    newSocket: () => new Tcp(kind),
    newConnect: () => new Connect(),
    write: () => spare,
    writeIsTaken: () => {
      spare = new Write();
    },
    newShutdown: () => new Shutdown(),
    lastRead: () => state[read] ?? 0,
    lastWriteWasAsync: () => state[async] !== 0,
  };
}

/** Picks the TCP implementation: raw handles if available, otherwise `net.Socket`. */
export function chooseTcpBackend(): TcpBackend {
  const binding = loadTcpBinding();
  return binding === undefined ? socketTcp : createRawTcp(binding);
}

export function createRawTcp(binding: TcpBinding): TcpBackend {
  return {
    connect: (host, port, done) => connectRaw(binding, binding.newSocket(), { host, port }, done),
    listen: (at, events) => listen(binding, at, events),
  };
}

/** Connects an existing, unconnected handle. */
export function connectRaw(
  binding: TcpBinding,
  handle: TcpHandle,
  to: { readonly host: string; readonly port: number },
  done: (result: Conn | { readonly error: string }) => void,
): PendingDial {
  const request = binding.newConnect();
  let open = true;
  const finish = (status: number): void => {
    if (!open) return;
    open = false;
    if (status === 0) {
      handle.setNoDelay(true);
      return done(new RawConn(binding, handle));
    }
    handle.close();
    const name = getSystemErrorName(status);
    done({ error: `connect ${name} ${to.host}:${to.port}` });
  };
  request.oncomplete = finish;
  const status = handle[to.host.includes(":") ? "connect6" : "connect"](request, to.host, to.port);
  // Deferred, because the caller does not have the returned `PendingDial` yet.
  if (status !== 0) setImmediate(() => finish(status));
  return {
    cancel: () => {
      if (!open) return;
      open = false;
      handle.close();
    },
  };
}

/** A `net` server binds. Accepted handles are intercepted before it wraps them in sockets. */
function listen(binding: TcpBinding, at: ListenAddress, events: ListenEvents): TcpListener {
  const server = createServer({ pauseOnConnect: true }, (socket) => socket.destroy());
  server.once("listening", () => {
    interceptConnections(binding, server, { accepted: (conn) => events.accepted(conn) });
    events.listening();
  });
  server.on("error", (error) => events.failed(error.message));
  server.listen({ ...at, backlog: LISTEN_BACKLOG_MAX, exclusive: true });
  return { close: () => void server.close() };
}

export function interceptConnections(
  binding: TcpBinding,
  server: Server,
  events: { accepted(conn: Conn, handle: TcpHandle): void },
): void {
  // Cast: `_handle` is untyped. This file is used only where Node provides such handles.
  const handle = Reflect.get(server, "_handle") as TcpHandle;
  // Accepted sockets inherit these two options, which saves system calls per connection.
  handle.setNoDelay(true);
  handle.setKeepAlive(true, KEEP_ALIVE_AFTER_MS / 1000);
  handle.onconnection = (status, client) => {
    if (status === 0 && client !== undefined) events.accepted(new RawConn(binding, client), client);
  };
}

/** The handle that delivered data last, on this thread. */
let lastReadHandle: TcpHandle | undefined;

export class RawConn implements Conn {
  readonly copiesWrites = true;
  readonly meter = new BufferMeter();
  bytesRead = 0;
  bytesWritten = 0;
  queuedBytes = 0;
  readonly #binding: TcpBinding;
  readonly #handle: TcpHandle;
  readonly #deferred = new DeferredText((text) => this.#send(text));
  #readBytes = READ_BUFFER_BYTES;
  #events: ConnEvents = IGNORE_EVENTS;
  #full = false;
  #begun = false;
  #reading = false;
  #endRequested = false;
  #endSent = false;
  #isShutdownPending = false;
  #gotEnd = false;
  /** The first error of a write. It is reported after the last read. */
  #writeError: string | undefined;
  #closed = false;

  constructor(binding: TcpBinding, handle: TcpHandle) {
    this.#binding = binding;
    this.#handle = handle;
    handle.onread = () => this.#read();
  }

  listen(events: ConnEvents): void {
    this.#events = events;
  }

  pause(): void {
    if (!this.#reading || this.#closed) return;
    this.#reading = false;
    this.#handle.readStop();
  }

  resume(): void {
    if (this.#reading || this.#closed || this.#gotEnd) return;
    this.#reading = true;
    if (!this.#begun) {
      this.#readBytes = this.meter.chooseReadBytes(false);
      this.#handle.useUserBuffer(this.#readBuffer());
    }
    this.#begun = true;
    this.#handle.readStart();
  }

  write(data: Uint8Array | string): boolean {
    if (this.#closed || this.#endRequested) return true;
    this.bytesWritten += data.length;
    if (this.queuedBytes === 0 && this.#deferred.add(data)) return true;
    this.#deferred.flush();
    return this.#send(data);
  }

  writeText(text: string): boolean {
    return this.write(text);
  }

  end(): void {
    this.#deferred.flush();
    if (this.#closed || this.#endRequested) return;
    this.#endRequested = true;
    if (this.queuedBytes === 0) this.#sendEnd();
  }

  destroy(): void {
    this.#deferred.flush();
    this.#finish(undefined);
  }

  reset(): void {
    this.#deferred.flush();
    if (this.#closed) return;
    this.#closed = true;
    // During a shutdown the reset fails, and Node.js can never close the handle afterwards.
    if (this.#isShutdownPending) this.#handle.close();
    else this.#handle.reset();
    this.#emitClosed("reset");
  }

  peer(): Peer {
    const into: { address?: string; port?: number } = {};
    if (!this.#closed) this.#handle.getpeername(into);
    return toPeer(into.address, into.port);
  }

  closeIfBroken(): void {
    // After our own end, the kernel also forgets a sound connection whose bytes are still unread.
    if (this.#reading || this.#closed || this.#endSent) return;
    if (this.#handle.getpeername({}) !== 0) this.#finish("ENOTCONN");
  }

  /** Invalidates the `Conn`, which must not be reading. */
  takeHandle(): TcpHandle {
    this.#closed = true;
    return this.#handle;
  }

  release(): Socket {
    // The types omit the `handle` option, although `net` creates its own sockets with it.
    const options = { handle: this.takeHandle(), allowHalfOpen: true, pauseOnCreate: true };
    return new Socket(options as SocketConstructorOpts);
  }

  /** Call only with an empty queue. Until then, `reset` must be able to abort the stream. */
  #sendEnd(): void {
    // If the peer has already ended its half, a close replaces the shutdown and saves a call.
    if (this.#gotEnd) return this.#finish(undefined);
    const request = this.#binding.newShutdown();
    this.#endSent = true;
    this.#isShutdownPending = true;
    request.oncomplete = () => {
      this.#isShutdownPending = false;
    };
    if (this.#handle.shutdown(request) !== 0) this.#finish("ENOTCONN");
  }

  /** Returns the buffer for the next read if it changes. */
  #read(): Buffer | undefined {
    const count = this.#binding.lastRead();
    if (count > 0) return this.#deliver(count);
    if (count === END_OF_FILE && this.#wasReset()) this.#finish("ECONNRESET");
    else if (count === END_OF_FILE) {
      // The handle has stopped reading by itself.
      this.#reading = false;
      this.#gotEnd = true;
      this.#events.end();
      if (this.#endSent || this.#writeError) this.#finish(this.#writeError);
    } else if (count < 0) {
      this.#finish(getSystemErrorName(count));
    }
    return undefined;
  }

  /**
   * libuv reports a reset that arrives together with data as an end, right after that data. A
   * truncated stream would look complete. An empty write returns the error that is pending.
   */
  #wasReset(): boolean {
    if (this.#writeError) return this.#writeError === "ECONNRESET";
    if (lastReadHandle !== this.#handle || this.#endSent || this.queuedBytes > 0) return false;
    const status = this.#handle.writeBuffer(this.#binding.write(), EMPTY);
    if (status === 0 && !this.#binding.lastWriteWasAsync()) return false;
    this.#binding.writeIsTaken();
    return status !== 0 && getSystemErrorName(status) === "ECONNRESET";
  }

  #deliver(count: number): Buffer | undefined {
    lastReadHandle = this.#handle;
    this.bytesRead += count;
    deliverRead(this.#events, count);

    const before = this.#readBytes;
    this.#readBytes = this.meter.chooseReadBytes(count === before);
    return this.#readBytes === before ? undefined : this.#readBuffer();
  }

  /** The handle does not keep this view alive. It needs only the memory, which is never freed. */
  #readBuffer(): Buffer {
    return READ_BUFFER.subarray(0, this.#readBytes);
  }

  #send(data: Uint8Array | string): boolean {
    if (this.#closed) return true;
    const request = this.#binding.write();
    // libuv keeps a pointer to whatever the kernel does not take at once.
    const copy = typeof data === "string" ? data : BUFFER_POOL.copy(data);
    const status =
      typeof copy === "string"
        ? this.#handle.writeLatin1String(request, copy)
        : this.#handle.writeBuffer(request, copy);
    if (status !== 0) {
      this.#binding.writeIsTaken();
      this.queuedBytes += data.length;
      this.#writeFailed(status);
      return true;
    }
    if (!this.#binding.lastWriteWasAsync()) {
      if (typeof copy !== "string") BUFFER_POOL.release(copy);
      return true;
    }
    this.#binding.writeIsTaken();
    this.#await(request, copy);
    return !this.#full;
  }

  #await(request: TcpWriteRequest, bytes: Uint8Array | string): void {
    request.handle = this.#handle;
    request.buffer = bytes;
    this.queuedBytes += bytes.length;
    this.meter.set(this.queuedBytes);
    this.#full ||= this.queuedBytes > this.meter.allowance.queueBytes;
    request.oncomplete = (status) => {
      if (this.#closed) return;
      if (status !== 0) {
        this.#writeFailed(status);
        // If reading pauses now, only a further write can close the connection.
        return this.#events.drained();
      }
      if (typeof bytes !== "string") BUFFER_POOL.release(bytes);
      this.queuedBytes -= bytes.length;
      this.meter.set(this.queuedBytes);
      if (this.#endRequested && this.queuedBytes === 0) this.#sendEnd();
      if (this.#full && this.queuedBytes <= this.meter.allowance.queueBytes / 2) {
        this.#full = false;
        this.#events.drained();
      }
      if (this.queuedBytes === 0) this.#events.flushed?.();
    };
  }

  #writeFailed(status: number): void {
    this.#writeError ??= getSystemErrorName(status);
    if (!this.#reading || !isPeerClosed(this.#writeError)) this.#finish(this.#writeError);
  }

  #finish(error: string | undefined): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#handle.close();
    this.#emitClosed(error);
  }

  #emitClosed(error: string | undefined): void {
    this.meter.close();
    const events = this.#events;
    this.#events = IGNORE_EVENTS;
    events.closed(error);
  }
}
