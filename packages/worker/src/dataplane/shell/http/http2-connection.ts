/**
 * One client of a TLS port that chose HTTP/2. Each of its streams is a request of its own.
 *
 * A client that has let the socket fill is not read, so its half-close or cancellation takes effect
 * only after it reads again.
 */

import {
  type IncomingHttpHeaders,
  performServerHandshake,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from "node:http2";
import type { TLSSocket } from "node:tls";
import { HTTP_FIELDS_MAX, HTTP_HEAD_BYTES_MAX } from "../../../limits.ts";
import { type ClientLine, ClientPacer } from "../../http/client-pacer.ts";
import { parseRequestHeadText } from "../../http/http-head.ts";
import { translateRequest } from "../../http/http2-headers.ts";
import {
  HTTP_IDLE_MS,
  HTTP2_HEAD_BYTES_MAX,
  HTTP2_STREAM_WINDOW_BYTES,
} from "../../http/limits.ts";
import { getLingerMs } from "../../http/linger.ts";
import type { ProxyAddress, ServerAddress } from "../../proxy-header.ts";
import type { AdmissionTicket } from "../buffer-admission.ts";
import type { IngressClient, IngressContext } from "../ingress-context.ts";
import { toPeer } from "../sockets/conn.ts";
import { getSecureHandle, markHandshakeDone } from "../tls/secure-handle.ts";
import { GrpcCall } from "./grpc-call.ts";
import { HttpConnection } from "./http-connection.ts";
import { Http2StreamConn } from "./http2-stream-conn.ts";
import { OVERLOADED_HEADERS } from "./load-shedder.ts";

/** Requests in progress on one connection. */
const HTTP2_STREAMS_MAX = 128;
const HTTP2_CONNECTION_WINDOW_BYTES = 1024 * 1024;
/** Bytes of one response that may wait for the client. With less, each read needs its own write. */
const HTTP2_STREAM_QUEUE_BYTES_MAX = 128 * 1024;
/** A new stream may queue this much, divided by the number of its connection's open streams. */
const HTTP2_QUEUE_SHARED_BYTES = 1024 * 1024;
/** Megabytes that one connection may buffer before it refuses new requests. */
const HTTP2_SESSION_MEGABYTES_MAX = 32;
/** A smaller response is sent too soon to keep a client's line busy. */
const DOWNLOAD_BYTES_MIN = 64 * 1024;

/** Headers are half the cost of shedding. A 503 needs no date (RFC 9110, 6.6.1). */
const SHED_OPTIONS = { endStream: true, sendDate: false };

export class Http2Connection implements IngressClient {
  readonly #context: IngressContext;
  readonly #socket: TLSSocket;
  readonly #session: ServerHttp2Session;
  readonly server: ServerAddress;
  readonly #peer: ProxyAddress;
  readonly #pacer = new ClientPacer<AdmissionTicket>((next) => this.#readLine(next));
  /** Holds every stream whose response has not been sent in full. */
  #open: ServerHttp2Stream[] = [];
  #activeAt: number;
  /** When the session ended our half of the connection. */
  #endedAt: number | undefined;
  /** What the TCP handle had been given at the last tick. */
  #writtenBytes = 0;
  /** Nothing was sent between the last two ticks. */
  #isQuiet = false;

  constructor(context: IngressContext, socket: TLSSocket, server: ServerAddress) {
    this.#context = context;
    this.#socket = socket;
    this.server = server;
    this.#peer = server.header?.client ?? toPeer(socket.remoteAddress, socket.remotePort);
    this.#activeAt = context.now();
    markHandshakeDone(socket);
    // Extended CONNECT is not offered, so browsers open WebSockets with HTTP/1.1.
    this.#session = performServerHandshake(socket, {
      maxHeaderListPairs: HTTP_FIELDS_MAX,
      maxSendHeaderBlockLength: HTTP_HEAD_BYTES_MAX,
      maxSessionMemory: HTTP2_SESSION_MEGABYTES_MAX,
      settings: {
        maxConcurrentStreams: HTTP2_STREAMS_MAX,
        maxHeaderListSize: HTTP2_HEAD_BYTES_MAX,
        initialWindowSize: HTTP2_STREAM_WINDOW_BYTES,
      },
    });
    this.#session.setLocalWindowSize(HTTP2_CONNECTION_WINDOW_BYTES);
    this.#session.on("error", () => this.shut());
    this.#session.on("stream", (stream, headers, _flags, raw: readonly string[] = []) =>
      this.#begin(stream, headers, raw),
    );
    // The session ignores the client's end. HTTP/2 has no use for a half-closed connection.
    socket.once("end", () => this.shut());
    socket.once("finish", () => this.#linger());
    socket.once("close", () => context.remove(this));
    context.add(this);
  }

  reportBytes(): void {
    // Each stream reports its own bytes, for its own service.
  }

  /** `close` sends GOAWAY: open requests finish, and the client reconnects for new ones. */
  tick(now: number): void {
    this.#isQuiet = this.#readIfQuiet();
    for (const ticket of this.#pacer.tick(now)) ticket.resume();

    this.#open = this.#open.filter(isOpen);
    if (this.#open.length > 0) this.#activeAt = now;
    const overdueMs = now - this.#activeAt - this.#context.policy.idleTimeoutMs;
    const lingerMs = getLingerMs(this.#socket.bytesWritten);
    if (this.#endedAt !== undefined) {
      if (now - this.#endedAt > lingerMs) this.shut();
    } else if (overdueMs > HTTP_IDLE_MS + lingerMs) this.shut();
    else if (overdueMs > 0 || this.#context.isRetired(this.server)) this.#session.close();
  }

  isSending(): boolean {
    return (
      this.#endedAt !== undefined || this.#open.some((it) => isOpen(it) && it.writableLength > 0)
    );
  }

  /** The session then cancels its streams. Destroying it would close them without an error. */
  shut(): void {
    this.#socket.destroy();
  }

  /**
   * Only a read tells that the client has left, and the session can stop reading for good without
   * an event. It does so after an invalid frame. It also ignores a failed write, and waits for the
   * next, which TLS never completes. While writes go on, the pause is backpressure and must stay.
   * Returns true if nothing was sent since the last tick.
   */
  #readIfQuiet(): boolean {
    const handle = getSecureHandle(this.#socket);
    if (handle === null) return false;
    const { bytesWritten, writeQueueSize } = handle._parent;
    const isQuiet = writeQueueSize === 0 && bytesWritten === this.#writtenBytes;
    if (isQuiet) handle.readStart();
    this.#writtenBytes = bytesWritten;
    return isQuiet;
  }

  #readLine({ allowance }: AdmissionTicket): ClientLine {
    // The client may read these only once it has another response.
    const isPaused = (stream: ServerHttp2Stream): boolean =>
      this.#isQuiet && stream.writableLength > 0;
    const queuedBytes = getSecureHandle(this.#socket)?._parent.writeQueueSize ?? 0;
    return {
      isFull: queuedBytes > 0 || this.#session.state.remoteWindowSize === 0,
      downloads: this.#open.filter((it) => isDownload(it) && !isPaused(it)).length,
      allowance,
    };
  }

  /** Waits for the client's end, and discards what comes before it. */
  #linger(): void {
    this.#endedAt = this.#context.now();
    // The session has stopped the handle, and the socket does not know.
    getSecureHandle(this.#socket)?.readStart();
    this.#socket.resume();
  }

  #begin(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, raw: readonly string[]): void {
    const context = this.#context;
    // Every error is followed by "close".
    stream.on("error", ignoreError);
    if (stream.destroyed) return;
    this.#activeAt = context.now();

    const { port } = this.server;
    const to = {
      host: headers[":authority"] ?? headers.host ?? "",
      target: headers[":path"] ?? "",
    };
    const isHealthCheck = context.policy.isHealthCheck(to);
    if (!isHealthCheck && context.shedder.shedsEarly(port, to)) return this.#shed(stream);

    this.#open = this.#open.filter(isOpen);
    this.#open.push(stream);
    const request = translateRequest(raw, !stream.endAfterHeaders);
    if (request === undefined) {
      context.countBadRequest(400);
      return void stream.destroy(new Error("malformed request"));
    }

    const parsed = request.isGrpc ? parseRequestHeadText(request.text) : undefined;
    if (parsed?.kind === "head" && !isHealthCheck) {
      const ends = { server: this.server, peer: this.#peer };
      const call = new GrpcCall(context, stream, { head: parsed.head, ...ends });
      return context.shedder.add(port, parsed.head, call);
    }
    const share = HTTP2_QUEUE_SHARED_BYTES / this.#open.length;
    const queueBytesMax = Math.min(HTTP2_STREAM_QUEUE_BYTES_MAX, share);
    const conn = new Http2StreamConn(stream, request, { peer: this.#peer, queueBytesMax });
    new HttpConnection(context, conn, this.server, this.#pacer).startText(`${request.text}\r\n`);
  }

  /** gRPC clients read this status as UNAVAILABLE. */
  #shed(stream: ServerHttp2Stream): void {
    if (!stream.closed) stream.respond(OVERLOADED_HEADERS, SHED_OPTIONS);
  }
}

function isOpen(stream: ServerHttp2Stream): boolean {
  return !stream.writableFinished && !stream.destroyed;
}

function isDownload(stream: ServerHttp2Stream): boolean {
  const length = stream.headersSent ? Number(stream.sentHeaders["content-length"]) : 0;
  return isOpen(stream) && length >= DOWNLOAD_BYTES_MIN;
}

function ignoreError(): void {}
