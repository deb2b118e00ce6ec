/**
 * The plaintext side of a TLS client, read and written through the raw handle of its `TLSSocket`
 * (raw-tcp.ts explains why). The `TLSSocket` still does the closing.
 *
 * Unlike a TCP handle, this one takes one write at a time, and has encrypted or copied its bytes
 * when the call returns. After `readStop` it still delivers data that it had already read, and the
 * end. Both are buffered until reading resumes.
 */
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { getSystemErrorName } from "node:util";
import { BufferMeter } from "../../../pools/shell/buffer-budget.ts";
import { BUFFER_POOL, READ_BUFFER } from "../sockets/buffers.ts";
import {
  type Conn,
  type ConnEvents,
  deliverRead,
  EMPTY,
  IGNORE_EVENTS,
  type Peer,
  toPeer,
} from "../sockets/conn.ts";
import { DeferredText } from "../sockets/deferred-text.ts";
import {
  END_OF_FILE,
  type TcpBinding,
  type TcpHandle,
  type TcpWriteRequest,
} from "../sockets/raw-tcp.ts";
import { SocketConn } from "../sockets/socket-tcp.ts";

/** Bytes buffered from a TLS client before it has a reader: one read brings 80 KiB or so. */
export const TLS_EARLY_BYTES_MAX = 128 * 1024;

export interface TlsHandle extends TcpHandle {
  onerror: (error: Error) => void;
}

/** Must be called in the "secure" event, because the client's first bytes may follow at once. */
export function createTlsConn(
  binding: TcpBinding | undefined,
  secured: TLSSocket,
  tcpSocket: Socket,
): Conn {
  // The cast: `_handle` has no type, and is checked before it is used.
  const handle = Reflect.get(secured, "_handle") as TlsHandle | null;
  if (binding === undefined || typeof handle?.useUserBuffer !== "function") {
    return new SocketConn(secured, tcpSocket);
  }
  return new TlsConn(binding, handle, { secured, tcpSocket });
}

export class TlsConn implements Conn {
  readonly isSecure = true;
  readonly copiesWrites = true;
  readonly meter = new BufferMeter();
  bytesRead = 0;
  bytesWritten = 0;
  readonly #binding: TcpBinding;
  readonly #handle: TlsHandle;
  readonly #secured: Socket;
  readonly #tcpSocket: Socket;
  readonly #deferred = new DeferredText((text) => this.#send(text));
  #events: ConnEvents = IGNORE_EVENTS;
  #reading = false;
  /** Bytes that arrived while reading was paused. */
  #early: Buffer = EMPTY;
  #gotEnd = false;
  #endEmitted = false;
  /** Bytes of the write in progress. Later writes are merged into the next one. */
  #writing = 0;
  #waiting: Buffer[] = [];
  #waitingBytes = 0;
  #full = false;
  #endRequested = false;
  #endSent = false;
  #isShutdownPending = false;
  #closed = false;

  constructor(
    binding: TcpBinding,
    handle: TlsHandle,
    { secured, tcpSocket }: { readonly secured: Socket; readonly tcpSocket: Socket },
  ) {
    this.#binding = binding;
    this.#handle = handle;
    this.#secured = secured;
    this.#tcpSocket = tcpSocket;
    handle.onread = () => void this.#read();
    handle.onerror = ({ message }) => this.#finish(message);
    // The handle is already reading, and would put the first bytes into a buffer of its own.
    handle.useUserBuffer(READ_BUFFER);
    handle.readStop();
    secured.once("close", () => this.#finish("closed"));
  }

  get queuedBytes(): number {
    return this.#writing + this.#waitingBytes;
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
    if (this.#reading || this.#closed || this.#endEmitted) return;
    this.#reading = true;
    if (this.#early.length === 0 && !this.#gotEnd) this.#handle.readStart();
    // Deferred, because the caller may not be ready yet.
    else process.nextTick(() => this.#deliverEarly());
  }

  write(bytes: Uint8Array): boolean {
    return this.#write(bytes);
  }

  writeText(text: string): boolean {
    return this.#write(text);
  }

  end(): void {
    this.#deferred.flush();
    if (this.#closed || this.#endRequested) return;
    this.#endRequested = true;
    if (this.#writing === 0) this.#sendEnd();
  }

  destroy(): void {
    this.#deferred.flush();
    this.#finish(undefined);
  }

  reset(): void {
    this.#deferred.flush();
    if (this.#closed) return;
    // TLS has no reset of its own. A reset during a shutdown would leak the handle (raw-tcp.ts).
    if (!this.#isShutdownPending) this.#tcpSocket.resetAndDestroy();
    this.#finish("reset");
  }

  peer(): Peer {
    return toPeer(this.#secured.remoteAddress, this.#secured.remotePort);
  }

  closeIfBroken(): void {
    if ((this.#reading && !this.#gotEnd) || this.#closed || this.#endRequested) return;
    if (this.#handle.getpeername({}) !== 0) this.#finish("ENOTCONN");
  }

  #read(): void {
    if (this.#closed) return;
    const count = this.#binding.lastRead();
    if (count > 0) return this.#deliver(count);
    if (count === END_OF_FILE) {
      // EOF arrives twice: once from TLS and once from TCP.
      this.#gotEnd = true;
      if (this.#reading && this.#early.length === 0) this.#emitEnd();
    } else if (count < 0) this.#finish(getSystemErrorName(count));
  }

  #deliver(count: number): void {
    this.bytesRead += count;
    if (this.#reading && this.#early.length === 0) return deliverRead(this.#events, count);
    this.#early = Buffer.concat([this.#early, READ_BUFFER.subarray(0, count)]);
    this.#charge();
    if (this.#early.length > TLS_EARLY_BYTES_MAX) this.#finish("more bytes than one read brings");
  }

  #deliverEarly(): void {
    if (!this.#reading || this.#closed) return;
    const early = this.#early;
    this.#early = EMPTY;
    this.#charge();
    if (early.length > 0) this.#events.data(early);
    // The receiver may have paused or closed meanwhile.
    if (!this.#reading || this.#closed) return;
    if (this.#gotEnd) this.#emitEnd();
    else this.#handle.readStart();
  }

  #charge(): void {
    this.meter.set(this.queuedBytes + this.#early.length);
  }

  #emitEnd(): void {
    if (this.#endEmitted) return;
    this.#endEmitted = true;
    this.#events.end();
    if (this.#endSent) this.#finish(undefined);
  }

  #write(data: Uint8Array | string): boolean {
    // Empty writes are skipped, because `#writing` counts bytes and would show no write.
    if (this.#closed || this.#endRequested || data.length === 0) return true;
    this.bytesWritten += data.length;
    if (this.#writing === 0 && this.#deferred.add(data)) return true;
    this.#deferred.flush();
    if (this.#writing === 0) this.#send(data);
    else this.#hold(data);
    this.#charge();
    this.#full ||= this.queuedBytes > this.meter.allowance.queueBytes;
    return !this.#full;
  }

  #hold(data: Uint8Array | string): void {
    const copy = typeof data === "string" ? Buffer.from(data, "latin1") : BUFFER_POOL.copy(data);
    this.#waiting.push(copy);
    this.#waitingBytes += data.length;
  }

  #beginWrite(bytes: number): TcpWriteRequest {
    const request = this.#binding.write();
    this.#binding.writeIsTaken();
    this.#writing = bytes;
    request.oncomplete = (status) => this.#sent(status);
    return request;
  }

  #sendWaiting(): void {
    const status = this.#handle.writev(this.#beginWrite(this.#waitingBytes), this.#waiting, true);
    for (const copy of this.#waiting) BUFFER_POOL.release(copy);
    this.#waiting = [];
    this.#waitingBytes = 0;
    if (status !== 0) this.#finish(getSystemErrorName(status));
  }

  #send(data: Uint8Array | string): void {
    if (this.#closed) return;
    const request = this.#beginWrite(data.length);
    const status =
      typeof data === "string"
        ? this.#handle.writeLatin1String(request, data)
        : this.#handle.writeBuffer(request, data);
    if (status !== 0) this.#finish(getSystemErrorName(status));
  }

  #sent(status: number): void {
    if (this.#closed) return;
    if (status !== 0) return this.#finish(getSystemErrorName(status));
    this.#writing = 0;
    if (this.#waiting.length > 0) this.#sendWaiting();
    else if (this.#endRequested) this.#sendEnd();
    this.#charge();
    if (this.#full && this.#writing <= this.meter.allowance.queueBytes / 2) {
      this.#full = false;
      this.#events.drained();
    }
    if (this.#writing === 0) this.#events.flushed?.();
  }

  /** Call only after the last write completed, or the shutdown would overtake part of it. */
  #sendEnd(): void {
    const request = this.#binding.newShutdown();
    this.#isShutdownPending = true;
    request.oncomplete = () => {
      this.#isShutdownPending = false;
      this.#endSent = true;
      if (this.#endEmitted) this.#finish(undefined);
    };
    if (this.#handle.shutdown(request) !== 0) this.#finish("ENOTCONN");
  }

  #finish(error: string | undefined): void {
    if (this.#closed) return;
    this.#closed = true;
    this.meter.close();
    this.#secured.destroy();
    const events = this.#events;
    this.#events = IGNORE_EVENTS;
    this.#waiting = [];
    events.closed(error);
  }
}
