/**
 * One HTTP request, from its head to the last byte of its response. It goes to the task that the
 * state machine chose. If that task fails before the client has a byte of the response, a retryable
 * request goes to another task. A safe request also does if the task's node is silent. Any request
 * starts again if the task's node reports that it has written none of it. The request's body
 * is in request-body.ts.
 *
 * The access log gets its line when the kernel has taken the whole response, or the client has
 * left. The byte count is what the kernel took, including what is still in the socket's buffer.
 */

import { must } from "@skein/common/assert";
import type { CompressionMode } from "@skein/common/model/ingress-options";
import { HTTP_REPLAY_BYTES_MAX } from "../../../limits.ts";
import { stickyCookieValue } from "../../balancer.ts";
import {
  chooseCompressionMode,
  isSharedAsset,
  isTinyBody,
  planCompression,
  restoreEntityTags,
} from "../../http/compression.ts";
import { mayGoWithPing } from "../../http/early-send.ts";
import { HttpBodyReader } from "../../http/http-body.ts";
import { bodyBytes } from "../../http/http-fields.ts";
import type { RequestHead, ResponseHead } from "../../http/http-head.ts";
import { parseResponseHeadText } from "../../http/http-head.ts";
import {
  buildErrorResponse,
  describeForwarding,
  findCookie,
  formatClientResponse,
  isIdempotent,
  isKeepAlive,
  isSafe,
  type OwnResponse,
} from "../../http/http-rewrite.ts";
import {
  type HeaderChanges,
  listResponseHeaders,
  setResponseHeaders,
} from "../../http/label-rewrite.ts";
import { HTTP2_STREAM_WINDOW_BYTES } from "../../http/limits.ts";
import { isMissingAsset } from "../../http/missing-asset.ts";
import type { RequestOrigin } from "../../http/real-client.ts";
import { ResponseHeadReader } from "../../http/response-heads.ts";
import { findSwitchError, isUpgradeWithBody, mayHideRequests } from "../../http/upgrade.ts";
import { encodeProxyHeader } from "../../proxy-header.ts";
import { AdmissionTicket } from "../buffer-admission.ts";
import type { ExchangeOwner } from "../ingress-context.ts";
import {
  type Admission,
  type AdmittedRequest,
  mayReachTask,
  NOT_ADMITTED,
} from "../passwords/request-gate.ts";
import {
  type Conn,
  type ConnEvents,
  discard,
  IGNORE_EVENTS,
  type ReusableStream,
  writeHeadAndBody,
} from "../sockets/conn.ts";
import {
  type BackendRequester,
  ConnectAttempts,
  type ConnectEffect,
  type Liveness,
  POOL_RESPONSE_MS_MAX,
  type RejectEffect,
} from "../upstream.ts";
import { GzipBody } from "./gzip-body.ts";
import { OVERLOADED } from "./load-shedder.ts";
import { RequestBody } from "./request-body.ts";
import { RequestWatch } from "./request-watch.ts";

const STALLED_REMEDY = "To wait longer, set the service label skein.http.buffer-body=off.";
/** A finished reader, shared by all responses that arrive in one read. */
const NO_BODY = new HttpBodyReader({ kind: "none" });

export class HttpExchange implements BackendRequester, ConnEvents {
  readonly head: RequestHead;
  readonly origin: RequestOrigin;
  readonly startedAt = performance.now();
  status = 0;
  task = "";
  service = "";
  retries = 0;
  /** How many of the bytes sent to the client were heads. */
  headBytes = 0;
  /** The response has begun, and states its length. */
  hasLength = false;
  /** Set if the port's gate has let the request pass. */
  admitted: AdmittedRequest | undefined;
  readonly watch: RequestWatch;
  /** The response's bytes go straight to the client. Only the start of a head is held. */
  readonly borrowsData: boolean;
  readonly #owner: ExchangeOwner;
  readonly #id: number;
  readonly #attempts: ConnectAttempts;
  readonly #body: RequestBody;
  #ticket: AdmissionTicket | undefined;
  #connect: ConnectEffect | undefined;
  #upstream: Conn | undefined;
  #liveness: Liveness | undefined;
  #heads = new ResponseHeadReader();
  #responseBody: HttpBodyReader | undefined;
  #compression: CompressionMode = "off";
  /** Set if the response's body is compressed. It may outlast the connection to the task. */
  #gzip: GzipBody | undefined;
  #isHedged = false;
  #hasMissed = false;
  /** The pooled stream that was taken for a request that cannot be retried. At most one is. */
  #reused: ReusableStream | undefined;
  #closes = false;
  #reusable = true;
  #respondedAt = 0;
  #over = false;

  constructor(owner: ExchangeOwner, head: RequestHead) {
    this.head = head;
    this.origin = owner.context.policy.findOrigin(owner, owner.conn.isSecure === true, head);
    this.#owner = owner;
    this.borrowsData = owner.conn.copiesWrites === true;
    this.#body = new RequestBody(owner, this);
    this.watch = new RequestWatch(owner.context, head, this.origin.client.address);
    if (!this.wantsBody()) this.watch.arrived();
    this.#attempts = new ConnectAttempts(owner.context, owner.context.submit);
    this.#id = owner.context.register(this);
  }

  /** Requests a backend; the result may come before this returns. */
  begin(): void {
    if (this.#over) return;
    this.#owner.restartTimeout(); // The wait for the node's CPU does not count against the task.
    const { context, server } = this.#owner;
    const own = context.answer(server.port, this.head, this.origin);
    if (own !== undefined) return this.#admit({ service: own.service, refusal: own });
    if (!context.gate.covers(server.port)) return this.#requestBackend();
    const request = { port: server.port, head: this.head, origin: this.origin };
    context.gate.admit(request, (admission) => this.#admit(admission));
  }

  shed(): void {
    const { context, server } = this.#owner;
    this.service = context.shedder.findService(server.port, this.head);
    this.#respond(OVERLOADED);
  }

  #admit(admission: Admission): void {
    if (this.#over) return;
    this.service = admission.service;
    this.#owner.setService(admission.service);
    if ("refusal" in admission) return this.#respond(admission.refusal);
    this.admitted = admission;
    this.#requestBackend();
  }

  #requestBackend(): void {
    const { context, server, conn, pacer } = this.#owner;
    const { host, target, fields, framing } = this.head;
    if (this.#body.maybeDelay()) return;

    const input = {
      kind: "asked",
      id: this.#id,
      publishedPort: server.port,
      request: { host, target },
      source: this.origin.client.address,
      cookies: fields.cookies,
      isChecked: !mayHideRequests(this.head),
      pinnedTo: server.pinnedTo,
    } as const;
    this.#ticket = new AdmissionTicket(context.admission, {
      input,
      applicant: this,
      watch: this.watch,
      timer: this.#owner,
      meter: conn.meter,
      earlyBytes: Math.min(bodyBytes(framing) ?? Infinity, HTTP2_STREAM_WINDOW_BYTES),
      pacer: framing.kind === "none" ? pacer : undefined,
    });
    // The request belongs to its service's log and metrics, even if it never gets a task.
    this.service ||= this.#ticket.service;
    if (this.#ticket.route) this.#compression = chooseCompressionMode(this.#ticket.route);
    this.#ticket.apply();
  }

  isOver(): boolean {
    return this.#over;
  }

  /** True while the client waits for the first byte of the response, and a task has the request. */
  awaitsResponse(): boolean {
    return this.#upstream !== undefined && this.#responseBody === undefined;
  }

  findAwaitedService(since: number): string | undefined {
    const waits = this.startedAt <= since && !this.hasResponseBegun() && !this.awaitsBody();
    return waits ? this.service : undefined;
  }

  hasResponseBegun(): boolean {
    return this.#responseBody !== undefined;
  }

  wantsBody(): boolean {
    return !this.#body.isComplete();
  }

  /** True while nothing but the client's body can move the request on. */
  awaitsBody(): boolean {
    return this.wantsBody() && !this.#body.isPaused() && !this.hasResponseBegun();
  }

  /** True from the start of buffering to the start of the response. */
  isBuffered(): boolean {
    return this.#body.isBuffered() && !this.hasResponseBegun();
  }

  hasTask(): boolean {
    return this.#upstream !== undefined || this.hasResponseBegun();
  }

  wasUnread(): boolean {
    return this.#body.wasUnread();
  }

  hold(): void {
    if (this.#over || this.hasTask()) return;
    this.#owner.watchClient();
    this.#body.hold(this.service);
  }

  connect(connect: ConnectEffect): void {
    this.service = connect.service;
    this.#owner.setService(connect.service);
    const { context } = this.#owner;
    const isOnce = !isIdempotent(this.head.method);
    const needsNew = isOnce && connect.target.kind === "remote" && !this.#mayReuseStream();
    const pooled = this.#mayPool() && !needsNew ? context.pool.take(connect, isOnce) : undefined;
    if (isOnce) this.#reused ??= pooled?.reusable;
    const { answerWithinMs } = context.options(this.service);
    this.#attempts.begin(connect, pooled, mayGoWithPing(this.head, answerWithinMs));
  }

  abort(attempt: number): void {
    this.#attempts.abort(attempt);
  }

  pipe(attempt: number): void {
    const upstream = this.#attempts.take(attempt);
    if (upstream === undefined) return this.closed();
    if (this.#upstream !== undefined) this.#leaveTask();
    this.#connect = upstream.connect;
    this.#upstream = upstream.conn;
    this.#liveness = upstream.liveness;
    this.task = upstream.connect.taskId;
    upstream.conn.listen(this);
    const { peer, context, server } = this.#owner;
    const options = context.options(this.service);
    if (!mayReachTask(options, this)) return this.fail(503, NOT_ADMITTED);

    this.#owner.restartTimeout(); // The wait for a task does not count against it.
    this.watch.accepted(upstream.conn, upstream.connect);
    if (upstream.conn === this.#reused) this.#reused.reuse();
    if (options.proxyProtocol) upstream.conn.write(encodeProxyHeader(this.origin.client, server));
    const forwarding = describeForwarding(this.origin, peer, options.trustForwarded);
    const admitted = this.admitted?.head ?? this.head;
    const head = this.#compression === "off" ? admitted : restoreEntityTags(admitted);
    this.#body.send(upstream.conn, head, forwarding);
  }

  reject({ code, reason }: RejectEffect): void {
    if (code === "unknown") return this.fail(404, "no service matches this host and path");
    if (code === "down") this.watch.unanswered();
    const lost = this.task !== "";
    this.fail(lost ? 502 : 503, lost ? "the task closed the connection before responding" : reason);
  }

  /** Feeds bytes from the client. Returns how many of them belong to this request. */
  body(bytes: Buffer): number {
    return this.#body.feed(bytes, this.#upstream);
  }

  /** The client took what was queued for it. */
  clientDrained(): void {
    if (this.#gzip === undefined) this.#upstream?.resume();
    else this.#gzip.clientDrained();
  }

  drained(): void {
    this.#body.drained();
  }

  /** The client took too long to send more of its body, or the task to begin its response. */
  timedOut(): void {
    if (this.wantsBody()) this.fail(408, "the request's body has stalled", STALLED_REMEDY);
    else this.#failByTask(504, "the task did not respond in time");
  }

  /** Asks for another task if this one's node is silent. `pipe` follows if one accepts. */
  hedgeIfSilent(): void {
    if (this.#upstream?.isSilent?.() !== true) return;
    this.watch.checkLink();
    if (!this.#body.canReplay() || !isSafe(this.head.method)) return;
    this.#isHedged = true;
    this.#owner.context.submit({ kind: "hedge", id: this.#id, isFree: this.#isStranded() });
  }

  /** The request went out with a ping, and the node has answered neither. */
  #isStranded(): boolean {
    return this.#liveness?.isConfirmed === false && this.#upstream?.isSilent?.() === true;
  }

  /** The client is gone. */
  abandon(): void {
    if (this.#over) return;
    if (this.status === 0) this.status = 499;
    this.watch.clientLeft();
    // A close would wait behind the part of the body that the task has not read.
    if (this.head.framing.kind !== "none") {
      this.#upstream?.listen(IGNORE_EVENTS);
      this.#upstream?.reset();
    }
    this.#finish();
  }

  #mayPool(): boolean {
    if (isUpgradeWithBody(this.head)) return false;
    return this.head.minor === 1 && !this.#owner.context.options(this.service).proxyProtocol;
  }

  /** A reused stream may be refused, and then the whole body must still be there. */
  #mayReuseStream(): boolean {
    const bytes = bodyBytes(this.head.framing) ?? Infinity;
    return this.#reused === undefined && bytes <= HTTP_REPLAY_BYTES_MAX;
  }

  data(bytes: Buffer): void {
    if (this.#responseBody !== undefined) return this.#forwardBody(bytes, "");
    const heads = this.#heads;
    heads.add(bytes);
    while (this.#responseBody === undefined && !this.#over) {
      const parsed = heads.next(this.head.method);
      if (parsed.kind === "bad")
        return this.#failByTask(502, `invalid response from the task: ${parsed.reason}`);
      const headBytes = parsed.kind === "more" ? heads.unread.length : parsed.length;
      if (!this.#owner.heads.reserve("response", headBytes)) {
        return this.fail(502, "too many responses with large headers are in progress");
      }
      if (parsed.kind === "more" || this.#maybeAskOtherVersion(parsed.head)) return;
      this.#handleHead(parsed.head, heads.unread);
    }
  }

  /** Fast path: forwards a response that arrived in one read with a single write. */
  text(text: string): boolean {
    if (this.#responseBody !== undefined || this.#heads.unread.length > 0 || this.#over)
      return false;
    const end = text.indexOf("\r\n\r\n");
    if (end < 0) return false;
    const parsed = parseResponseHeadText(text.slice(0, end + 2), this.head.method);
    if (parsed.kind !== "head" || parsed.head.status < 200) return false;
    if (this.#maybeAskOtherVersion(parsed.head)) return true;
    const body = text.slice(end + 4);
    if (bodyBytes(parsed.head.framing) !== body.length) return false;
    const head = this.#beginResponse(parsed.head, NO_BODY, false);
    this.#owner.conn.writeText(this.#gzip === undefined ? head + body : head);
    this.#gzip?.feed(new HttpBodyReader(parsed.head.framing), Buffer.from(body, "latin1"));
    this.#complete(true);
    return true;
  }

  /** A page of one version names files that the other lacks. The request keeps its route. */
  #maybeAskOtherVersion(response: ResponseHead): boolean {
    const { context, server } = this.#owner;
    if (this.#hasMissed || !context.hasTwoVersions(this.service)) return false;
    if (server.pinnedTo !== undefined || !isMissingAsset(this.head, response)) return false;

    this.#hasMissed = true;
    this.#leaveTask();
    context.submit({ kind: "missed", id: this.#id });
    return true;
  }

  #handleHead(head: ResponseHead, rest: Buffer): void {
    const { conn } = this.#owner;
    if (head.status === 101) return this.#upgrade(head, rest);
    if (head.status < 200) {
      this.#reusable &&= !head.fields.connection.includes("close");
      if (this.head.minor === 1) conn.writeText(this.#headFor(head, undefined));
      return;
    }
    const reader = new HttpBodyReader(head.framing);
    const isTiny = this.#compression !== "off" && isTinyBody(head, rest);
    this.#forwardBody(rest, this.#beginResponse(head, reader, isTiny));
  }

  /** Returns the response head for the client. The request cannot be retried after this. */
  #beginResponse(head: ResponseHead, body: HttpBodyReader, isTiny: boolean): string {
    this.#acceptStatus(head.status);
    this.#respondedAt = this.#owner.context.now();
    this.hasLength = head.framing.kind === "length";
    this.#body.dropReplay();
    const isLast = !isKeepAlive(this.head) || this.#owner.isLastRequest();
    // The rest of a refused body is not forwarded, so no request can follow it.
    const isRefused = head.status >= 300 && this.wantsBody();
    this.#closes = isLast || isRefused || head.framing.kind === "until-close";
    this.#responseBody = body;
    this.#reusable &&= head.minor === 1 && !head.fields.connection.includes("close");
    const changes = this.#compression === "off" ? undefined : this.#negotiate(head, isTiny);
    return this.#headFor(head, this.#cookie(), changes);
  }

  /** Starts to compress the body, if it should be. Returns the changes to the head. */
  #negotiate(head: ResponseHead, isTiny: boolean): HeaderChanges | undefined {
    const { context, conn: client } = this.#owner;
    const { compressor, buffers } = context;
    const { service } = this;
    const headers = this.admitted?.responseHeaders;
    const response = headers === undefined ? head : listResponseHeaders(head, headers);
    const mayEncode = (): boolean => !isTiny && compressor.admits(service);
    const plan = planCompression(this.#compression, this.head, response, mayEncode);
    if (plan?.encodesBody === true) {
      const task = must(this.#upstream, "the task of a response");
      const isShared = isSharedAsset(response);
      this.#gzip = new GzipBody({ service, isShared, client, task, compressor, buffers });
    }
    return plan?.changes;
  }

  #headFor(head: ResponseHead, cookie: string | undefined, changes?: HeaderChanges): string {
    let text = formatClientResponse(head, { close: this.#closes, cookie });
    const headers = this.admitted?.responseHeaders;
    if (headers !== undefined) text = setResponseHeaders(text, headers);
    if (changes !== undefined) text = setResponseHeaders(text, changes);
    this.headBytes += text.length;
    return text;
  }

  /** Forwards bytes of the response body, preceded by `head`. */
  #forwardBody(bytes: Buffer, head: string): void {
    const reader = this.#responseBody;
    if (reader === undefined || this.#over) return;
    if (this.#gzip !== undefined) return this.#compressBody(this.#gzip, reader, bytes, head);
    const fed = reader.feed(bytes);
    // The client already has part of the response. Only a reset shows that it is incomplete.
    if ("bad" in fed) return this.#abortResponse();
    const part = fed.consumed === bytes.length ? bytes : bytes.subarray(0, fed.consumed);
    if (!writeHeadAndBody(this.#owner.conn, head, part)) this.#upstream?.pause();
    if (reader.isComplete()) this.#complete(bytes.length === fed.consumed);
  }

  #compressBody(gzip: GzipBody, reader: HttpBodyReader, bytes: Buffer, head: string): void {
    if (head !== "") this.#owner.conn.writeText(head);
    const fed = gzip.feed(reader, bytes);
    if ("bad" in fed) this.#abortResponse();
    else if (reader.isComplete()) this.#complete(bytes.length === fed.consumed);
  }

  end(): void {
    if (this.#responseBody?.ended() === true) this.#complete(false);
    else this.closed();
  }

  #complete(clean: boolean): void {
    if (this.#over) return;
    const upstream = this.#upstream;
    const connect = this.#connect;
    this.#upstream = undefined;
    const isRequestComplete = this.#body.isComplete();
    const isSent = this.#body.isSent();
    const sendingMs = this.#owner.context.now() - this.#respondedAt;
    const isFresh = sendingMs < POOL_RESPONSE_MS_MAX;
    const reuse = clean && isSent && isFresh && this.#reusable && this.#mayPool();
    if (reuse && upstream && connect) this.#owner.context.pool.put(connect, upstream);
    else discard(upstream);

    const keep = isRequestComplete && !this.#closes;
    if (this.#gzip === undefined) return this.#done(keep, sendingMs);
    this.#gzip.end(this.#responseBody?.listTrailers() ?? [], () => this.#done(keep, sendingMs));
  }

  #done(keep: boolean, sendingMs: number): void {
    this.#finish(sendingMs);
    this.#owner.done(keep);
  }

  /** The connection to the task closed before the response was complete. */
  closed(): void {
    if (this.#over) return;
    if (this.#responseBody !== undefined) return this.#abortResponse();
    const reused = this.#reused;
    if (reused === this.#upstream && reused?.isUnsent() === true) return this.#startAgain();
    if (!this.#body.canReplay() || !isIdempotent(this.head.method)) {
      return this.#failByTask(502, "the task closed the connection before responding");
    }
    const isFree = this.#isStranded();
    this.watch.taskFailed();
    this.#leaveTask();
    this.#owner.context.submit({ kind: "lost", id: this.#id, isFree });
  }

  #startAgain(): void {
    this.#dropUpstream();
    this.task = "";
    this.#owner.context.submit({ kind: "unsent", id: this.#id });
  }

  /** Drops the connection to the task and what it has sent, before the request goes to another. */
  #leaveTask(): void {
    this.#dropUpstream();
    this.#heads = new ResponseHeadReader();
    this.retries += 1;
  }

  #acceptStatus(status: number): void {
    this.status = status;
    this.watch.responded(status);
    if (this.#isHedged) this.#owner.context.submit({ kind: "cancel-hedge", id: this.#id });
  }

  #dropUpstream(): void {
    discard(this.#upstream);
    this.#upstream = undefined;
    this.watch.leaveTask();
  }

  #failByTask(status: number, message: string): void {
    this.watch.taskFailed();
    this.watch.unanswered();
    this.fail(status, message);
  }

  #abortResponse(): void {
    this.watch.broken();
    this.#finish();
    this.#owner.conn.reset();
  }

  fail(status: number, message: string, remedy?: string): void {
    if (this.#over) return;
    if (this.#responseBody !== undefined) return this.#abortResponse();
    this.#respond(buildErrorResponse(status, message, remedy));
  }

  #respond(response: OwnResponse): void {
    this.status = response.status;
    this.#finish();
    this.#owner.respond(response);
  }

  #upgrade(head: ResponseHead, early: Buffer): void {
    const upstream = this.#upstream;
    if (upstream === undefined) return;
    const error = findSwitchError(this.head, head);
    if (error !== undefined) return this.#failByTask(502, error);
    this.#acceptStatus(101);
    this.#upstream = undefined;
    this.#responseBody = new HttpBodyReader({ kind: "until-close" });
    this.#owner.conn.writeText(this.#headFor(head, this.#cookie()));
    this.#owner.context.submit({ kind: "upgraded", id: this.#id });
    this.#owner.tunnel(upstream, early);
  }

  #cookie(): string | undefined {
    const name = this.#owner.context.options(this.service).stickyCookie;
    if (name === undefined || this.#connect === undefined || this.#hasMissed) return undefined;
    const key = stickyCookieValue(this.#connect.taskId);
    if (findCookie(this.head.fields.cookies, name) === key) return undefined;
    return `${name}=${key}; Path=/; HttpOnly; SameSite=Lax`;
  }

  #finish(sendingMs?: number): void {
    this.#over = true;
    this.#dropUpstream();
    this.watch.close(this.status);
    this.#attempts.abortAll();
    this.#body.close();
    this.#gzip?.close();
    this.#ticket?.close(sendingMs);
    const { context } = this.#owner;
    context.forget(this.#id);
    context.submit({ kind: "closed", id: this.#id });
  }
}
