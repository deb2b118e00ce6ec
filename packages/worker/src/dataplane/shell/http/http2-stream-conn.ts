/**
 * Presents an HTTP/2 stream as an HTTP/1.1 connection with one request. So routing, retries,
 * timeouts and logs are the same for both versions, and tasks need not speak HTTP/2.
 *
 * The stream is paused before the end of a request whose length is known. Node.js destroys a stream
 * that was read to its end before it completes the last write, and builds an error with a stack
 * trace for that write. This took a tenth of the time of a request.
 */
import { constants, type ServerHttp2Stream } from "node:http2";
import { BufferMeter } from "../../../pools/shell/buffer-budget.ts";
import { HttpBodyReader } from "../../http/http-body.ts";
import { parseResponseHeadText, type ResponseHead } from "../../http/http-head.ts";
import { type TranslatedRequest, translateResponse } from "../../http/http2-headers.ts";
import { HTTP2_STREAM_WINDOW_BYTES } from "../../http/limits.ts";
import type { ProxyAddress } from "../../proxy-header.ts";
import { BUFFER_POOL } from "../sockets/buffers.ts";
import { type Conn, type ConnEvents, IGNORE_EVENTS } from "../sockets/conn.ts";

const CRLF = Buffer.from("\r\n");
const LAST_CHUNK = Buffer.from("0\r\n\r\n");

/** For a stream that has closed. That can happen before the callback of its last write. */
export function isSentInFull(stream: ServerHttp2Stream): boolean {
  return !stream.aborted && stream.rstCode === constants.NGHTTP2_NO_ERROR;
}

interface StreamOptions {
  readonly peer: ProxyAddress;
  /** `write` returns false above this. */
  readonly queueBytesMax: number;
}

export class Http2StreamConn implements Conn {
  readonly isSecure = true;
  readonly isHttp2 = true;
  readonly copiesWrites = true;
  readonly meter = new BufferMeter();
  bytesRead: number;
  /** Without the framing of chunks, which the client does not get. */
  bytesWritten = 0;
  queuedBytes = 0;
  readonly #stream: ServerHttp2Stream;
  readonly #method: string;
  readonly #peer: ProxyAddress;
  readonly #queueBytesMax: number;
  #events: ConnEvents = IGNORE_EVENTS;
  /** Set once the response's head is sent. */
  #body: HttpBodyReader | undefined;
  /** Bytes of the request's body that are still to come. */
  #unreadBytes: number;
  /** What the client may send into the stream while it is paused. */
  #pausedBytes = 0;
  #isOver = false;

  constructor(
    stream: ServerHttp2Stream,
    request: TranslatedRequest,
    { peer, queueBytesMax }: StreamOptions,
  ) {
    this.#queueBytesMax = queueBytesMax;
    this.#stream = stream;
    this.#method = request.method;
    this.#peer = peer;
    this.bytesRead = request.text.length;
    this.#unreadBytes = request.bodyBytes;
    stream.pause();
    if (request.isChunked) {
      stream.on("data", (bytes: Buffer) => this.#readChunk(bytes));
      // Node.js also ends a stream that was reset. The task must not take that body for complete.
      stream.on("end", () => {
        if (!stream.aborted) this.#events.data(LAST_CHUNK);
      });
    } else if (request.bodyBytes > 0) stream.on("data", (bytes: Buffer) => this.#read(bytes));
    stream.on("aborted", () => this.reset());
    stream.on("close", () => {
      if (!this.#isOver && isSentInFull(stream)) this.queuedBytes = 0;
      this.#detach()?.closed("closed");
    });
  }

  listen(events: ConnEvents): void {
    this.#events = events;
  }

  pause(): void {
    if (this.#isOver) return;
    this.#stream.pause();
    this.#pausedBytes = Math.min(this.#unreadBytes, HTTP2_STREAM_WINDOW_BYTES);
    this.#charge();
  }

  resume(): void {
    this.#pausedBytes = 0;
    this.#charge();
    if (this.#unreadBytes > 0) this.#stream.resume();
  }

  write(data: Uint8Array): boolean {
    const bytes = Buffer.isBuffer(data)
      ? data
      : Buffer.from(data.buffer, data.byteOffset, data.length);
    if (this.#isOver || this.#stream.destroyed) return true;
    this.#body?.feed(bytes, (part) => {
      if (this.#stream.writableEnded || part.length === 0) return;
      this.bytesWritten += part.length;
      this.queuedBytes += part.length;
      const copy = BUFFER_POOL.copy(part);
      this.#stream.write(copy, () => {
        BUFFER_POOL.release(copy);
        this.#written();
      });
    });
    this.#charge();
    return this.queuedBytes <= Math.min(this.#queueBytesMax, this.meter.allowance.queueBytes);
  }

  /** A head always arrives here, in one piece, at the start of the text. */
  writeText(text: string): boolean {
    if (this.#isOver || this.#stream.destroyed) return true;
    const headBytes = this.#body === undefined ? this.#takeHead(text) : 0;
    return headBytes === text.length || this.write(Buffer.from(text.slice(headBytes), "latin1"));
  }

  /** The stream sends what is queued by itself, and discards the rest of the request. */
  end(): void {
    if (this.#isOver) return;
    if (this.#body?.ended() !== true) return this.reset();
    this.#stream.end();
    this.resume();
    if (this.queuedBytes === 0) this.#close(undefined);
  }

  destroy(): void {
    this.reset();
  }

  /** `close` would end the response first, and it could look complete. */
  reset(): void {
    if (this.#isOver) return;
    this.#close("reset");
    if (!this.#stream.closed) this.#stream.destroy(new Error("reset"));
  }

  peer(): ProxyAddress {
    return this.#peer;
  }

  /** Node.js waits forever for the writes of a stream that the client has reset with code 0. */
  closeIfBroken(): void {
    if (this.#stream.closed) this.#stream.destroy();
  }

  #charge(): void {
    this.meter.set(this.queuedBytes + this.#pausedBytes);
  }

  #read(bytes: Buffer): void {
    if (bytes.length === 0 || this.#unreadBytes <= 0) return;
    this.bytesRead += bytes.length;
    this.#unreadBytes -= bytes.length;
    // A pause alone does not hold back the end of a stream whose buffer is empty.
    if (this.#unreadBytes <= 0 && !this.#isOver) this.#stream.pause().unshift(CRLF);
    this.#events.data(bytes);
  }

  #readChunk(bytes: Buffer): void {
    if (bytes.length === 0) return;
    this.bytesRead += bytes.length;
    const size = Buffer.from(`${bytes.length.toString(16)}\r\n`);
    this.#events.data(Buffer.concat([size, bytes, CRLF]));
  }

  /** Returns the length of the head at the start of `text`. */
  #takeHead(text: string): number {
    const head = text.slice(0, text.indexOf("\r\n\r\n") + CRLF.length);
    const parsed = parseResponseHeadText(head, this.#method);
    if (parsed.kind !== "head" || !this.#sendHead(parsed.head)) {
      this.reset();
      return text.length;
    }
    this.bytesWritten += parsed.length;
    return parsed.length;
  }

  /** Node.js also calls back for the writes that a closed stream has dropped. */
  #written(): void {
    if (this.#stream.closed) return this.#releaseEnd();
    if (this.#isOver) return;
    this.queuedBytes = this.#stream.writableLength;
    this.#charge();
    if (this.queuedBytes > 0) return;
    if (this.#stream.writableEnded) this.#close(undefined);
    else this.#events.drained();
  }

  /** False if HTTP/2 cannot express the head, such as one with status 700. */
  #sendHead(head: ResponseHead): boolean {
    const headers = translateResponse(head);
    try {
      if (head.status < 200) this.#stream.additionalHeaders(headers);
      else {
        this.#stream.respond(headers, { endStream: head.framing.kind === "none" });
        this.#body = new HttpBodyReader(head.framing);
      }
      return true;
    } catch {
      return false;
    }
  }

  /** Deferred, because the receiver may be in the middle of a write. */
  #close(error: string | undefined): void {
    const events = this.#detach();
    if (events === undefined) return;
    this.#releaseEnd();
    process.nextTick(() => {
      this.closeIfBroken();
      events.closed(error);
    });
  }

  /** Returns the receiver, which gets no further events. Undefined after the first call. */
  #detach(): ConnEvents | undefined {
    if (this.#isOver) return undefined;
    this.#isOver = true;
    this.meter.close();
    const events = this.#events;
    this.#events = IGNORE_EVENTS;
    return events;
  }

  #releaseEnd(): void {
    if (this.#stream.readableLength > 0) this.#stream.resume();
  }
}
