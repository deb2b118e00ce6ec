/** One client of a published port that speaks HTTP: its requests, one after the other. */

import { getLabelDefault } from "@skein/common/model/labels/read";
import { HTTP_HEAD_FREE_BYTES, WITHDRAWN_IDLE_MS } from "../../../limits.ts";
import { FULL_ALLOWANCE } from "../../../pools/buffer-allowance.ts";
import { findAddressRefusal } from "../../allowed-clients.ts";
import { GIVING_UP_MS_MIN, isGivingUp } from "../../http/client-end.ts";
import { toErrorPage, wantsErrorPage } from "../../http/error-page.ts";
import { parseRequestHead, parseRequestHeadText, type RequestHead } from "../../http/http-head.ts";
import {
  buildErrorResponse,
  formatOwnResponse,
  isKeepAlive,
  type OwnResponse,
} from "../../http/http-rewrite.ts";
import { selectOwnResponseHeaders, setResponseHeaders } from "../../http/label-rewrite.ts";
import { HeadBuffer, HeadReservation } from "../../http/large-heads.ts";
import { HTTP_BODY_LINGER_MS, HTTP_BODY_PAUSE_MS_MAX } from "../../http/limits.ts";
import { getLingerMs } from "../../http/linger.ts";
import { wantsUpgrade } from "../../http/upgrade.ts";
import type { ProxyAddress, ServerAddress } from "../../proxy-header.ts";
import type { ExchangeOwner, IngressClient, IngressContext } from "../ingress-context.ts";
import { mayReachTask } from "../passwords/request-gate.ts";
import { type Conn, type ConnEvents, EMPTY } from "../sockets/conn.ts";
import { splice } from "../sockets/splice.ts";
import { HttpExchange } from "./http-exchange.ts";
import { OVERLOADED } from "./load-shedder.ts";

/** Time from the first byte of a request's head to its last, which cuts off slow senders. */
const HTTP_HEAD_WITHIN_MS = 10_000;
/**
 * A client that has ended its half has left, unless a write shows otherwise. So its request is
 * cancelled once there was nothing to send to it for this long, unless its service sets a time.
 */
const HTTP_HALF_CLOSED_MS = getLabelDefault("skein.half-close-timeout");

export class HttpConnection implements IngressClient, ExchangeOwner, ConnEvents {
  readonly context: IngressContext;
  readonly conn: Conn;
  readonly server: ServerAddress;
  readonly peer: ProxyAddress;
  /** Held until the client has taken the response, which may repeat the request's head. */
  readonly heads: HeadReservation;
  readonly pacer: ExchangeOwner["pacer"];
  #unread: Buffer = EMPTY;
  /** Holds `#unread` while it is a long part of a head. */
  #partial: HeadBuffer | undefined;
  #exchange: HttpExchange | undefined;
  /** A complete response that is still queued. Its log line and the next request wait for it. */
  #sending: HttpExchange | undefined;
  /** When the current wait began: for a head, for a response, or for the client's close. */
  #since: number;
  /** The request that has had to wait for a task, until its response is complete. */
  #waiting: HttpExchange | undefined;
  /** Pipelined requests were dropped. Their client sends them again (RFC 9112, 9.3.2). */
  #dropsRequests = false;
  #ended = false;
  #closing = false;
  /** Added to the wait for the client's close. */
  #bodyLingerMs = 0;
  #closed = false;
  /** The connection to the task after an upgrade. */
  #tunnel: Conn | undefined;
  #service = "";
  /** Why the request that is logged next was refused. */
  #refused: string | undefined;
  #reportedIn = 0;
  #reportedOut = 0;
  #loggedOut = 0;
  #lastResponseBytes = 0;
  /** `bytesWritten` at the last tick after the client's end. */
  #seenOut = 0;

  constructor(
    context: IngressContext,
    conn: Conn,
    server: ServerAddress,
    pacer?: ExchangeOwner["pacer"],
  ) {
    this.pacer = pacer;
    this.context = context;
    this.conn = conn;
    this.server = server;
    this.peer = server.header?.client ?? conn.peer();
    this.heads = new HeadReservation(context.largeHeads);
    this.#since = context.now();
    context.add(this);
    conn.listen(this);
  }

  /** Starts reading. `bytes` are those already read while detecting the protocol. */
  start(bytes: Buffer): void {
    this.conn.resume();
    if (bytes.length > 0) this.data(bytes);
  }

  /** Like `start`, for a head as latin1 text. */
  startText(text: string): void {
    this.conn.resume();
    const isTaken = text.length <= HTTP_HEAD_FREE_BYTES && this.text(text);
    if (!isTaken) this.data(Buffer.from(text, "latin1"));
  }

  setService(service: string): void {
    if (service === this.#service) return;
    this.reportBytes();
    this.#service = service;
  }

  restartTimeout(): void {
    this.#since = this.context.now();
  }

  watchClient(): void {
    this.#waiting = this.#exchange;
    this.#hold(this.#unread);
  }

  isLastRequest(): boolean {
    return this.#dropsRequests || this.context.isRetired(this.server);
  }

  done(keep: boolean): void {
    const exchange = this.#exchange;
    this.#exchange = undefined;
    this.#waiting = undefined;
    this.restartTimeout();
    if (this.#isQueued()) this.#sending = exchange;
    else this.#log(exchange);
    if (exchange?.wantsBody() === true) this.#bodyLingerMs = HTTP_BODY_LINGER_MS;
    if (!keep) this.#closeGracefully();
    else if (this.#sending === undefined) this.#resume();
  }

  respond(response: OwnResponse): void {
    const { status } = response;
    const exchange = this.#exchange;
    const method = exchange?.head.method ?? "GET";
    // The connection must close if body bytes remain: they would be parsed as the next request.
    const keep = exchange !== undefined && status !== 400 && !exchange.wantsBody() && !this.#ended;
    const close = !keep || !isKeepAlive(exchange.head) || this.isLastRequest();
    const explained = this.context.policy.explain(response, exchange?.service ?? "");
    const isPage = exchange !== undefined && wantsErrorPage(response, exchange.head);
    const shown = isPage ? toErrorPage(explained, this.#findPage(exchange, response)) : explained;
    const { head: own, body } = formatOwnResponse(shown, { close, method });
    const headers = this.context.options(exchange?.service ?? "").http?.responseHeaders;
    const head = headers ? setResponseHeaders(own, selectOwnResponseHeaders(headers)) : own;
    if (exchange !== undefined) exchange.headBytes += head.length;
    this.#refused = response.refused;
    this.conn.writeText(head + body);
    this.done(!close);
  }

  /** The service's own error page, if this client may see it and the node can afford to send it. */
  #findPage(exchange: HttpExchange, response: OwnResponse): string | undefined {
    const { service } = exchange;
    const { buffers, errorPages } = this.context;
    const options = this.context.options(service);
    if (options.errorPage === undefined || !mayReachTask(options, exchange)) return undefined;
    if (response === OVERLOADED) return undefined;
    // What clients are slow to take counts against the service's buffers. Its pages stop long
    // before those are used up, so they make no request wait.
    this.conn.meter?.open(buffers, service);
    const hasRoom = buffers.getAllowance(service) === FULL_ALLOWANCE;
    return hasRoom ? errorPages.get(options.errorPage) : undefined;
  }

  tunnel(upstream: Conn, early: Buffer): void {
    if (this.#closed) return upstream.reset();
    this.#tunnel = upstream;
    const fromA = { bytes: this.#unread, ended: this.#ended };
    const fromB = { bytes: early, ended: false };
    this.#unread = EMPTY;
    splice(this.conn, upstream, { fromA, fromB, onClosed: () => this.closed() });
  }

  /** No timeout runs while bytes wait for the client: a slow reader looks like a stalled one. */
  tick(now: number): void {
    this.conn.closeIfBroken?.();
    if (this.#closed || this.#tunnel !== undefined) return;
    if (this.#isQueued()) this.#since = now;
    const waited = now - this.#since;
    if (this.#exchange !== undefined) this.#tickRequest(this.#exchange, now);
    else if (this.#closing) {
      if (waited > getLingerMs(this.#lastResponseBytes) + this.#bodyLingerMs) this.conn.destroy();
    } else if (this.#unread.length === 0) {
      const isLeftOver =
        Math.min(waited, now - (this.server.withdrawn?.at ?? now)) > WITHDRAWN_IDLE_MS;
      if (isLeftOver || waited > this.context.policy.idleTimeoutMs) this.#closeGracefully();
    } else if (waited > HTTP_HEAD_WITHIN_MS) this.#reject(408, "timed out reading the request");
  }

  #tickRequest(exchange: HttpExchange, now: number): void {
    if (this.#ended && this.#hasClientLeft(exchange, now)) return this.conn.reset();
    const { answerWithinMs, bufferBodyBytes } = this.context.options(exchange.service);
    const waited = now - this.#since;
    // This finds the requests that wait for the node's CPU or for a password's check.
    if (waited >= GIVING_UP_MS_MIN && !exchange.hasTask()) this.watchClient();
    const isStalled = exchange.awaitsBody() && waited > HTTP_BODY_PAUSE_MS_MAX;
    if (isStalled && bufferBodyBytes !== 0) return exchange.timedOut();
    if (exchange.wantsBody() || !exchange.awaitsResponse()) return;
    if (answerWithinMs > 0 && waited > answerWithinMs) exchange.timedOut();
    else exchange.hedgeIfSilent();
  }

  #hasClientLeft({ service }: HttpExchange, now: number): boolean {
    if (this.conn.bytesWritten > this.#seenOut) this.#since = now;
    this.#seenOut = this.conn.bytesWritten;
    const timeoutMs = this.context.options(service).halfCloseTimeoutMs ?? HTTP_HALF_CLOSED_MS;
    return timeoutMs > 0 && now - this.#since > timeoutMs;
  }

  isSending(): boolean {
    const exchange = this.#exchange;
    return (
      this.#isQueued() || this.#closing || (exchange?.hasLength || exchange?.isBuffered()) === true
    );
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
    // A reset would discard the end of a complete response that the kernel still holds.
    if (this.#exchange === undefined && !this.#isQueued()) this.conn.destroy();
    else this.conn.reset();
    this.#tunnel?.reset();
  }

  isUnchecked(): boolean {
    const exchange = this.#exchange;
    if (exchange === undefined) return false;
    const options = this.context.options(exchange.service);
    if (this.#tunnel !== undefined) return !mayReachTask(options, exchange);
    // A response may never end, as an event stream does.
    return findAddressRefusal(options.http, exchange.origin, exchange.head.target) !== undefined;
  }

  drained(): void {
    this.#exchange?.clientDrained();
  }

  flushed(): void {
    const sent = this.#sending;
    if (sent === undefined) return;
    this.#sending = undefined;
    this.restartTimeout();
    this.#log(sent);
    if (!this.#closing) this.#resume();
  }

  data(bytes: Buffer): void {
    if (this.#closing || this.#dropsRequests) return;
    const exchange = this.#exchange;
    if (this.#isBetweenRequests()) {
      if (this.#unread.length === 0) this.restartTimeout();
      const unread = this.#unread;
      this.#unread =
        unread.length === 0
          ? bytes
          : (this.#partial?.append(bytes) ?? Buffer.concat([unread, bytes]));
      return this.#next();
    }
    this.restartTimeout();
    const consumed = this.#unread.length > 0 ? 0 : (exchange?.body(bytes) ?? 0);
    if (consumed === bytes.length || this.#closing) return;
    this.#hold(Buffer.concat([this.#unread, bytes.subarray(consumed)]));
  }

  /** Fast path for the common read that holds exactly one complete head. */
  text(text: string): boolean {
    if (!this.#isBetweenRequests() || this.#unread.length > 0) return false;
    const end = text.indexOf("\r\n\r\n");
    if (end < 0 || end + 4 < text.length) return false;
    const parsed = parseRequestHeadText(text.slice(0, end + 2));
    if (parsed.kind !== "head") return false;
    this.#begin(parsed.head, EMPTY);
    return true;
  }

  #isQueued(): boolean {
    return (this.conn.queuedBytes ?? 0) > 0;
  }

  #isBetweenRequests(): boolean {
    return this.#exchange === undefined && this.#sending === undefined && !this.#closing;
  }

  /** Holds pipelined requests. Reading goes on behind short ones, to notice the client's end. */
  #hold(unread: Buffer): void {
    this.#unread = unread;
    if (unread.length <= HTTP_HEAD_FREE_BYTES) return;
    if (!this.#mayDropRequests()) return this.conn.pause();

    this.#dropsRequests = true;
    this.#unread = EMPTY;
    this.conn.resume();
  }

  /** The bytes behind an upgrade are no requests, and nobody would send them again. */
  #mayDropRequests(): boolean {
    const exchange = this.#waiting;
    return exchange !== undefined && !exchange.hasTask() && !wantsUpgrade(exchange.head);
  }

  #resume(): void {
    this.heads.release();
    this.conn.resume();
    this.#next();
    if (this.#ended && this.#isBetweenRequests()) this.#closeGracefully();
  }

  /** Starts the next buffered request. Any later ones wait for its response. */
  #next(): void {
    if (!this.#isBetweenRequests() || this.#unread.length === 0) return;
    const bytes = skipEmptyLines(this.#unread);
    const parsed = parseRequestHead(bytes, this.#partial?.checkedBytes);
    if (parsed.kind === "bad") return this.#reject(parsed.status, parsed.reason);
    if (!this.heads.reserve("request", parsed.kind === "more" ? bytes.length : parsed.length)) {
      const cause = "too many requests with large headers are in progress";
      return this.#reject(503, cause, "Try again later.");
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
    this.restartTimeout();
    const consumed = rest.length === 0 ? 0 : exchange.body(rest);
    this.#hold(bytesFrom(rest, consumed));
    if (exchange.isOver()) return;

    // A failed health check would move all of this node's load to the next one.
    const { policy, shedder } = this.context;
    if (policy.isHealthCheck(head)) exchange.begin();
    else shedder.add(this.server.port, head, exchange);
  }

  #reject(status: number, message: string, remedy?: string): void {
    this.context.countBadRequest(status);
    this.#unread = EMPTY;
    this.respond(buildErrorResponse(status, message, remedy));
  }

  /** Half-closes and discards further input, so that the client can read the last response. */
  #closeGracefully(): void {
    this.#closing = true;
    this.#unread = EMPTY;
    this.#partial = undefined;
    this.restartTimeout();
    this.conn.resume();
    this.conn.end();
  }

  end(): void {
    this.#ended = true;
    const exchange = this.#exchange;
    if (this.#isBetweenRequests()) return this.#closeGracefully();
    if (exchange?.wantsBody() === true && !exchange.hasResponseBegun()) return this.conn.reset();
    if (exchange !== undefined && this.#hasGivenUp(exchange)) return this.conn.reset();
    exchange?.watch.clientLeft();
    this.restartTimeout();
    this.#seenOut = this.conn.bytesWritten;
  }

  /** A service that sets `skein.half-close-timeout` expects half-closes, and gets that time. */
  #hasGivenUp(exchange: HttpExchange): boolean {
    const { context, server } = this;
    const quietMs = context.now() - this.#since;
    const end = { hasTask: exchange.hasTask(), quietMs, wasUnread: exchange.wasUnread() };
    if (!isGivingUp(end)) return false;
    const service = context.shedder.findService(server.port, exchange.head);
    return context.options(service).halfCloseTimeoutMs === undefined;
  }

  closed(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#closing = true;
    this.#exchange?.abandon();
    this.#log(this.#exchange ?? this.#sending);
    this.#exchange = undefined;
    this.#sending = undefined;
    this.heads.release();
    this.reportBytes();
    this.context.remove(this);
  }

  #log(exchange: HttpExchange | undefined): void {
    if (exchange === undefined) return;
    const sentBytes = this.conn.bytesWritten - (this.conn.queuedBytes ?? 0);
    this.#lastResponseBytes = sentBytes - this.#loggedOut;
    this.#loggedOut = sentBytes;
    const { head, status, service, task, retries } = exchange;
    const durationMs = performance.now() - exchange.startedAt;
    this.context.finished({
      at: Math.floor(Date.now() - durationMs),
      client: exchange.origin.client.address,
      user: exchange.admitted?.user,
      method: head.method,
      target: head.target,
      minor: head.minor,
      isHttp2: this.conn.isHttp2 === true,
      host: head.host,
      fields: head.fields.list,
      status,
      bytes: Math.max(0, this.#lastResponseBytes - exchange.headBytes),
      service,
      task,
      durationMs,
      retries,
      refused: this.#refused,
    });
    this.#refused = undefined;
  }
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
