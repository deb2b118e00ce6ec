/**
 * Presents an HTTP/2 stream as an HTTP/1.1 connection with one request. So routing, retries,
 * timeouts and logs are the same for both versions, and tasks need not speak HTTP/2.
 */
import { constants, type ServerHttp2Stream } from "node:http2";
import { HttpBodyReader } from "../http/http-body.ts";
import { parseResponseHead, type ResponseHead } from "../http/http-head.ts";
import { type TranslatedRequest, translateResponse } from "../http/http2-headers.ts";
import type { ProxyAddress } from "../proxy-header.ts";
import { type Conn, type ConnEvents, IGNORE_EVENTS } from "./conn.ts";

const CRLF = Buffer.from("\r\n");
const LAST_CHUNK = Buffer.from("0\r\n\r\n");

/** For a stream that has closed. That can happen before the callback of its last write. */
export function isSentInFull(stream: ServerHttp2Stream): boolean {
  return !stream.aborted && stream.rstCode === constants.NGHTTP2_NO_ERROR;
}

export class Http2StreamConn implements Conn {
  readonly isSecure = true;
  readonly isHttp2 = true;
  bytesRead: number;
  /** Without the framing of chunks, which the client does not get. */
  bytesWritten = 0;
  queuedBytes = 0;
  readonly #stream: ServerHttp2Stream;
  readonly #method: string;
  readonly #peer: ProxyAddress;
  #events: ConnEvents = IGNORE_EVENTS;
  /** Set once the response's head is sent. */
  #body: HttpBodyReader | undefined;
  #isOver = false;

  constructor(stream: ServerHttp2Stream, request: TranslatedRequest, peer: ProxyAddress) {
    this.#stream = stream;
    this.#method = request.method;
    this.#peer = peer;
    this.bytesRead = request.text.length;
    stream.pause();
    stream.on("data", (bytes: Buffer) => {
      if (bytes.length === 0) return;
      this.bytesRead += bytes.length;
      const size = Buffer.from(`${bytes.length.toString(16)}\r\n`);
      this.#events.data(request.isChunked ? Buffer.concat([size, bytes, CRLF]) : bytes);
    });
    // Node.js also ends a stream that was reset. The task must not take that body for complete.
    stream.on("end", () => {
      if (request.isChunked && !stream.aborted) this.#events.data(LAST_CHUNK);
    });
    stream.once("aborted", () => this.reset());
    stream.once("close", () => {
      if (!this.#isOver && isSentInFull(stream)) this.queuedBytes = 0;
      this.#close("closed");
    });
  }

  listen(events: ConnEvents): void {
    this.#events = events;
  }

  pause(): void {
    if (!this.#isOver) this.#stream.pause();
  }

  resume(): void {
    this.#stream.resume();
  }

  /** A head always arrives in one piece, at the start of a write. */
  write(data: Uint8Array): boolean {
    if (this.#isOver || this.#stream.destroyed) return true;
    let bytes = Buffer.from(data.buffer, data.byteOffset, data.length);
    if (this.#body === undefined) {
      const parsed = parseResponseHead(bytes, this.#method);
      if (parsed.kind !== "head" || !this.#sendHead(parsed.head)) this.reset();
      else {
        this.bytesWritten += parsed.length;
        bytes = bytes.subarray(parsed.length);
      }
    }
    this.#body?.feed(bytes, (part) => {
      if (this.#stream.writableEnded || part.length === 0) return;
      this.bytesWritten += part.length;
      this.queuedBytes += part.length;
      this.#stream.write(part, this.#written);
    });
    return !this.#stream.writableNeedDrain;
  }

  writeText(text: string): boolean {
    return this.write(Buffer.from(text, "latin1"));
  }

  /** The stream sends what is queued by itself, and discards the rest of the request. */
  end(): void {
    if (this.#isOver) return;
    if (this.#body?.ended() !== true) return this.reset();
    this.#stream.end();
    this.#stream.resume();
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

  /** Node.js also calls back for the writes that a closed stream has dropped. */
  readonly #written = (): void => {
    if (this.#isOver || this.#stream.closed) return;
    this.queuedBytes = this.#stream.writableLength;
    if (this.queuedBytes > 0) return;
    if (this.#stream.writableEnded) this.#close(undefined);
    else this.#events.drained();
  };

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
    if (this.#isOver) return;
    this.#isOver = true;
    const events = this.#events;
    this.#events = IGNORE_EVENTS;
    process.nextTick(() => events.closed(error));
  }
}
