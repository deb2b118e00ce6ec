/** One client of a published port that speaks HTTP: its requests, one after the other. */

import { parseRequestHead, parseRequestHeadText, type RequestHead } from "../http/http-head.ts";
import {
  buildErrorResponse,
  formatOwnResponse,
  isKeepAlive,
  type OwnResponse,
} from "../http/http-rewrite.ts";
import { HeadBuffer, HeadReservation } from "../http/large-heads.ts";
import type { ProxyAddress } from "../proxy-header.ts";
import type { Conn } from "./conn.ts";
import { type ExchangeOwner, HttpExchange } from "./http-exchange.ts";
import type { IngressClient, IngressContext } from "./ingress.ts";
import { splice } from "./splice.ts";

/** Time from the first byte of a request's head to its last, which cuts off slow senders. */
const HTTP_HEAD_WITHIN_MS = 10_000;
/** Longest pause in a request's body. */
const HTTP_BODY_PAUSE_MS = 30_000;
/** A client's connection without a request is closed after this long. */
export const HTTP_IDLE_MS = 60_000;
/** A client that does not read its last response is disconnected after this long. */
const HTTP_LINGER_MS = 2000;
const EMPTY = Buffer.alloc(0);

export class HttpConnection implements IngressClient, ExchangeOwner {
  readonly context: IngressContext;
  readonly conn: Conn;
  readonly server: ProxyAddress;
  readonly peer: ProxyAddress;
  /** Held until the client has taken the response, which may repeat the request's head. */
  readonly heads: HeadReservation;
  #unread: Buffer = EMPTY;
  /** Holds `#unread` while it is a long part of a head. */
  #partial: HeadBuffer | undefined;
  #exchange: HttpExchange | undefined;
  /** The client is not reading its responses, so its next request waits until it does. */
  #full = false;
  /** When the current wait began: for a head, for more of a body, or for a response. */
  #since: number;
  #ended = false;
  #closing = false;
  #closed = false;
  #tunnelled = false;
  #service = "";
  #reportedIn = 0;
  #reportedOut = 0;

  constructor(context: IngressContext, conn: Conn, server: ProxyAddress) {
    this.context = context;
    this.conn = conn;
    this.server = server;
    this.peer = conn.peer();
    this.heads = new HeadReservation(context.largeHeads);
    this.#since = context.now();
    context.add(this);
    conn.listen({
      data: (bytes) => this.#data(bytes),
      text: (text) => this.#text(text),
      end: () => this.#end(),
      drained: () => this.#drained(),
      closed: () => this.#close(),
    });
  }

  /** Starts reading. `bytes` are those already read while detecting the protocol. */
  start(bytes: Buffer): void {
    this.conn.resume();
    if (bytes.length > 0) this.#data(bytes);
  }

  setService(service: string): void {
    if (service === this.#service) return;
    this.reportBytes();
    this.#service = service;
  }

  done(keep: boolean): void {
    this.#log();
    this.#full = this.#exchange?.clientIsFull === true;
    this.#exchange = undefined;
    this.#since = this.context.now();
    if (!keep || this.#ended) return this.#closeGracefully();
    if (this.#full) return this.conn.pause();
    this.heads.release();
    this.conn.resume();
    this.#next();
  }

  respond(response: OwnResponse): void {
    const { status } = response;
    const exchange = this.#exchange;
    const method = exchange?.head.method ?? "GET";
    // The connection must close if body bytes remain: they would be parsed as the next request.
    const keep = exchange !== undefined && status !== 400 && !exchange.wantsBody() && !this.#ended;
    const close = !keep || !isKeepAlive(exchange.head);
    const { head, body } = formatOwnResponse(response, { close, method });
    const hasRoom = this.conn.writeText(head + body);
    if (exchange === undefined) return this.#closeGracefully();
    exchange.headBytes += head.length;
    exchange.clientIsFull = !hasRoom;
    this.done(!close);
  }

  tunnel(upstream: Conn, early: Buffer): void {
    this.#tunnelled = true;
    if (early.length > 0) this.conn.write(early);
    if (this.#unread.length > 0) upstream.write(this.#unread);
    this.#unread = EMPTY;
    splice(this.conn, upstream, { onClosed: () => this.#close() });
  }

  tick(now: number): void {
    const waited = now - this.#since;
    const exchange = this.#exchange;
    if (this.#tunnelled) return;
    if (this.#closing) {
      if (waited > HTTP_LINGER_MS) this.conn.destroy();
    } else if (exchange === undefined) {
      if (this.#full) return;
      if (this.#unread.length === 0) {
        if (waited > HTTP_IDLE_MS) this.#closeGracefully();
      } else if (waited > HTTP_HEAD_WITHIN_MS) this.#reject(408, "timed out reading the request");
    } else if (exchange.wantsBody()) {
      if (waited > HTTP_BODY_PAUSE_MS && !exchange.awaitsResponse()) this.conn.reset();
    } else if (exchange.awaitsResponse()) {
      const timeoutMs = this.context.options(exchange.service).answerWithinMs;
      if (timeoutMs > 0 && waited > timeoutMs) exchange.timedOut();
      else exchange.hedgeIfSilent();
    }
  }

  reportBytes(): void {
    const bytesIn = this.conn.bytesRead - this.#reportedIn;
    const bytesOut = this.conn.bytesWritten - this.#reportedOut;
    if (this.#service === "" || (bytesIn === 0 && bytesOut === 0)) return;
    this.#reportedIn += bytesIn;
    this.#reportedOut += bytesOut;
    this.context.submit({ kind: "carried", service: this.#service, bytesIn, bytesOut });
  }

  shut(): void {
    this.conn.reset();
  }

  #drained(): void {
    if (this.#exchange !== undefined) return this.#exchange.clientDrained();
    if (this.#full) this.heads.release();
    this.#full = false;
    this.#since = this.context.now();
    this.conn.resume();
    this.#next();
  }

  #data(bytes: Buffer): void {
    if (this.#closing) return;
    const exchange = this.#exchange;
    if (exchange === undefined) {
      if (this.#unread.length === 0) this.#since = this.context.now();
      const unread = this.#unread;
      this.#unread =
        unread.length === 0
          ? bytes
          : (this.#partial?.append(bytes) ?? Buffer.concat([unread, bytes]));
      return this.#next();
    }
    this.#since = this.context.now();
    const consumed = this.#unread.length > 0 ? 0 : exchange.body(bytes);
    if (consumed === bytes.length || this.#closing) return;
    // A pipelined request waits until the current one is answered. Reading pauses until then.
    this.#unread = Buffer.concat([this.#unread, bytes.subarray(consumed)]);
    this.conn.pause();
  }

  /** Fast path for the common read that holds exactly one complete head. */
  #text(text: string): boolean {
    if (this.#exchange !== undefined || this.#closing || this.#unread.length > 0) return false;
    const end = text.indexOf("\r\n\r\n");
    if (end < 0 || end + 4 < text.length) return false;
    const parsed = parseRequestHeadText(text.slice(0, end + 2));
    if (parsed.kind !== "head") return false;
    this.#begin(parsed.head, EMPTY);
    return true;
  }

  /** Starts the next buffered request. Any later ones wait for its response. */
  #next(): void {
    if (this.#exchange !== undefined || this.#closing || this.#unread.length === 0) return;
    const bytes = skipEmptyLines(this.#unread);
    const parsed = parseRequestHead(bytes, this.#partial?.checkedBytes);
    if (parsed.kind === "bad") return this.#reject(parsed.status, parsed.reason);
    if (!this.heads.reserve("request", parsed.kind === "more" ? bytes.length : parsed.length)) {
      return this.#reject(503, "too many requests with large headers are in progress");
    }
    if (parsed.kind === "more") {
      this.#unread = bytes;
      this.#partial ??= HeadBuffer.begin(bytes);
      return;
    }
    const rest = bytesFrom(bytes, parsed.length);
    // A view would keep the head's large buffer in memory after its reservation has ended.
    const own = this.#partial === undefined ? rest : Buffer.from(rest);
    this.#partial = undefined;
    this.#begin(parsed.head, own);
  }

  #begin(head: RequestHead, rest: Buffer): void {
    const exchange = new HttpExchange(this, head);
    this.#exchange = exchange;
    this.#since = this.context.now();
    const consumed = rest.length === 0 ? 0 : exchange.body(rest);
    this.#unread = bytesFrom(rest, consumed);
    if (this.#unread.length > 0) this.conn.pause();
    if (!exchange.isOver()) exchange.begin();
  }

  #reject(status: number, message: string): void {
    this.context.countBadRequest(status);
    this.#unread = EMPTY;
    this.respond(buildErrorResponse(status, message));
  }

  /** Half-closes and discards further input, so that the client can read the last response. */
  #closeGracefully(): void {
    this.#closing = true;
    this.#unread = EMPTY;
    this.#partial = undefined;
    this.#since = this.context.now();
    this.conn.resume();
    this.conn.end();
  }

  #end(): void {
    this.#ended = true;
    if (this.#exchange === undefined) return this.#closeGracefully();
    if (!this.#exchange.wantsBody()) return;
    this.conn.reset();
  }

  #close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#exchange?.abandon();
    if (this.#exchange !== undefined) this.#log();
    this.#exchange = undefined;
    this.heads.release();
    this.reportBytes();
    this.context.remove(this);
  }

  #log(): void {
    const exchange = this.#exchange;
    if (exchange === undefined) return;
    const { head, status, service, task, retries } = exchange;
    const durationMs = performance.now() - exchange.startedAt;
    this.context.finished({
      at: Math.floor(Date.now() - durationMs),
      client: this.peer.address,
      method: head.method,
      target: head.target,
      minor: head.minor,
      isHttp2: this.conn.isHttp2 === true,
      host: head.host,
      fields: head.fields.list,
      status,
      bytes: this.conn.bytesWritten - this.#loggedOut - exchange.headBytes,
      service,
      task,
      durationMs,
      retries,
    });
    this.#loggedOut = this.conn.bytesWritten;
  }
  #loggedOut = 0;
}

/** Shares one empty buffer: usually no bytes remain, and even an empty view is an allocation. */
function bytesFrom(bytes: Buffer, at: number): Buffer {
  return at === bytes.length ? EMPTY : bytes.subarray(at);
}

/** Skips the empty lines that some clients send after a body (RFC 9112, 2.2). */
function skipEmptyLines(bytes: Buffer): Buffer {
  let at = 0;
  while (at < 4 && bytes[at] === 13 && bytes[at + 1] === 10) at += 2;
  return at === 0 ? bytes : bytes.subarray(at);
}
