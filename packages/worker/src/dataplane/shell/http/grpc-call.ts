/**
 * One gRPC call. It goes to a task by cleartext HTTP/2, with its messages streamed both ways and
 * its trailers kept. A call has no timeout here, because clients set their own deadlines. It goes
 * to another task only if the first has certainly not processed it.
 */

import { type ClientHttp2Stream, constants, type ServerHttp2Stream } from "node:http2";
import { HTTP_REPLAY_BYTES_MAX } from "../../../limits.ts";
import { BodyMeter } from "../../../pools/shell/body-meter.ts";
import { BufferMeter } from "../../../pools/shell/buffer-budget.ts";
import { findAddressRefusal } from "../../allowed-clients.ts";
import type { RequestHead } from "../../http/http-head.ts";
import {
  buildErrorResponse,
  describeForwarding,
  type OwnResponse,
} from "../../http/http-rewrite.ts";
import {
  buildGrpcError,
  buildGrpcRequest,
  classifyGrpcStatus,
  copyHeaders,
} from "../../http/http2-headers.ts";
import { selectOwnResponseHeaders, setHttp2Headers } from "../../http/label-rewrite.ts";
import { HTTP2_STREAM_WINDOW_BYTES } from "../../http/limits.ts";
import type { RequestOrigin } from "../../http/real-client.ts";
import type { ConnectionEnds } from "../../ingress-policy.ts";
import { encodeProxyHeader } from "../../proxy-header.ts";
import { AdmissionTicket } from "../buffer-admission.ts";
import type { IngressContext } from "../ingress-context.ts";
import {
  type Admission,
  type AdmittedRequest,
  mayReachTask,
  NOT_ADMITTED,
} from "../passwords/request-gate.ts";
import { IGNORE_EVENTS } from "../sockets/conn.ts";
import {
  type BackendRequester,
  ConnectAttempts,
  type ConnectEffect,
  type RejectEffect,
} from "../upstream.ts";
import { NO_ROOM_TO_WAIT } from "./body-buffer.ts";
import { isSentInFull } from "./http2-stream-conn.ts";
import { OVERLOADED } from "./load-shedder.ts";
import { RequestWatch } from "./request-watch.ts";
import { TaskSession } from "./task-session.ts";

/** Further tasks that are tried for one call. */
const GRPC_RETRIES_MAX = 3;
/** What a task may send for a client that does not read: the default window of HTTP/2. */
const TASK_WINDOW_BYTES = 64 * 1024;
const LOST = "the task closed the connection before responding";

interface GrpcRequest extends ConnectionEnds {
  readonly head: RequestHead;
}

export class GrpcCall implements BackendRequester {
  readonly #context: IngressContext;
  readonly #client: ServerHttp2Stream;
  readonly #request: GrpcRequest;
  readonly #origin: RequestOrigin;
  readonly #attempts: ConnectAttempts<TaskSession>;
  readonly #id: number;
  readonly #startedAt = performance.now();
  readonly #meter = new BufferMeter();
  /** Counts the request's messages while the call waits for a task. */
  #waiting: BodyMeter | undefined;
  #ticket: AdmissionTicket | undefined;
  #service = "";
  #admitted: AdmittedRequest | undefined;
  #connect: ConnectEffect | undefined;
  #task: TaskSession | undefined;
  #upstream: ClientHttp2Stream | undefined;
  /** A stream may rightly wait, so a call never counts as stalled. */
  readonly #watch: RequestWatch;
  /** The request's messages so far, kept for a retry. Undefined once a retry is impossible. */
  #replay: Buffer[] | undefined = [];
  #isRequestComplete = false;
  #trailers: readonly string[] | undefined;
  #status = 0;
  #refused: string | undefined;
  #retries = 0;
  #bytesIn = 0;
  #bytesOut = 0;
  /** The part of `#bytesOut` that the client's stream has not sent. */
  #queuedBytes = 0;
  #isOver = false;
  #isLogged = false;

  constructor(context: IngressContext, client: ServerHttp2Stream, request: GrpcRequest) {
    this.#context = context;
    this.#client = client;
    this.#request = request;
    this.#origin = context.policy.findOrigin(request, true, request.head);
    this.#watch = new RequestWatch(context, request.head, this.#origin.client.address);
    this.#attempts = new ConnectAttempts(context, context.submit);
    this.#id = context.register(this);
    client.pause();
    client.on("data", (bytes: Buffer) => this.#forwardRequest(bytes));
    client.on("end", () => {
      // Node.js also ends a stream that was reset.
      this.#isRequestComplete = !client.aborted;
      if (this.#isRequestComplete) this.#upstream?.end();
    });
    client.once("aborted", () => this.#finish());
    client.once("close", () => {
      if (isSentInFull(client)) this.#queuedBytes = 0;
      this.#finish();
      this.#log();
    });
  }

  begin(): void {
    if (this.#isOver) return;
    const { head, server } = this.#request;
    const { location } = this.#context.answer(server.port, head, this.#origin) ?? {};
    // gRPC clients do not follow redirects.
    if (location !== undefined) return this.#fail(404, `this host redirects to ${location}`);
    const { gate } = this.#context;
    if (!gate.covers(server.port)) return this.#requestBackend();
    const request = { port: server.port, head, origin: this.#origin };
    gate.admit(request, (admission) => this.#admit(admission));
  }

  isOver(): boolean {
    return this.#isOver;
  }

  /** A stream that has a task may rightly be silent. */
  findAwaitedService(since: number): string | undefined {
    return this.#startedAt <= since && this.#task === undefined ? this.#service : undefined;
  }

  endIfRefused(): void {
    const { http } = this.#context.options(this.#service);
    const refusal = findAddressRefusal(http, this.#origin, this.#request.head.target);
    if (refusal !== undefined) this.#respond(refusal);
  }

  shed(): void {
    const { head, server } = this.#request;
    this.#service = this.#context.shedder.findService(server.port, head);
    this.#respond(OVERLOADED);
  }

  #admit(admission: Admission): void {
    if (this.#isOver) return;
    this.#service = admission.service;
    if ("refusal" in admission) return this.#respond(admission.refusal);
    this.#admitted = admission;
    this.#requestBackend();
  }

  #requestBackend(): void {
    const { head, server } = this.#request;
    const source = this.#origin.client.address;
    const client = { request: head, source, cookies: head.fields.cookies, isChecked: true };
    const { port: publishedPort, pinnedTo } = server;
    this.#ticket = new AdmissionTicket(this.#context.admission, {
      input: { kind: "asked", id: this.#id, publishedPort, pinnedTo, ...client },
      applicant: this,
      watch: this.#watch,
      meter: this.#meter,
      earlyBytes: HTTP2_STREAM_WINDOW_BYTES,
    });
    this.#service ||= this.#ticket.service;
    this.#ticket.apply();
  }

  hold(): void {
    if (this.#isOver || this.#waiting !== undefined) return;
    this.#waiting = new BodyMeter(this.#context.buffers, this.#service);
    this.#countWaiting(this.#waiting);
  }

  /** Short messages are read, so that they count by their size. A paused client has its window. */
  #countWaiting(meter: BodyMeter): void {
    const isFull = this.#bytesIn > HTTP_REPLAY_BYTES_MAX;
    if (isFull) this.#client.pause();
    else this.#client.resume();
    if (meter.maybeSet(this.#bytesIn + (isFull ? HTTP2_STREAM_WINDOW_BYTES : 0))) return;
    this.#respond(buildErrorResponse(503, NO_ROOM_TO_WAIT.cause, NO_ROOM_TO_WAIT.remedy));
  }

  connect(connect: ConnectEffect): void {
    this.#connect = connect;
    this.#service = connect.service;
    const pooled = this.#mayPool() ? this.#context.sessions.take(connect, false) : undefined;
    this.#attempts.begin(connect, pooled);
  }

  abort(attempt: number): void {
    this.#attempts.abort(attempt);
  }

  pipe(attempt: number): void {
    const taken = this.#attempts.take(attempt);
    if (taken === undefined) return this.#retry();
    const { conn, connect } = taken;
    this.#connect = connect;
    if (!(conn instanceof TaskSession) && !this.#mayPool()) {
      conn.write(encodeProxyHeader(this.#origin.client, this.#request.server));
    }
    const task = conn instanceof TaskSession ? conn : new TaskSession(conn);
    this.#task = task;
    this.#watch.accepted(task, connect);
    task.listen({ ...IGNORE_EVENTS, closed: () => this.#sessionClosed(task) });
    if (task === conn) this.#send(task);
    // Nothing is sent before the task shows that it speaks HTTP/2. Until then a retry is safe.
    else task.session.once("remoteSettings", () => this.#send(task));
  }

  reject({ code, reason }: RejectEffect): void {
    if (code === "down") this.#watch.unanswered();
    if (code === "unknown") this.#fail(404, "no service matches this host and path");
    else this.#fail(503, reason);
  }

  #mayPool(): boolean {
    return !this.#context.options(this.#service).proxyProtocol;
  }

  #sessionClosed(task: TaskSession): void {
    if (this.#upstream !== undefined) return;
    this.#watch.taskFailed();
    if (task.hasReceived()) this.#fail(502, "the task does not speak cleartext HTTP/2");
    else this.#retry();
  }

  #send(task: TaskSession): void {
    if (this.#task !== task) return;
    if (task.session.closed || task.session.destroyed) return this.#retry();
    const { head, peer } = this.#request;
    const options = this.#context.options(this.#service);
    const visit = { origin: this.#origin, head, admitted: this.#admitted };
    if (!mayReachTask(options, visit)) return this.#fail(503, NOT_ADMITTED);
    const forwarding = describeForwarding(this.#origin, peer, options.trustForwarded);
    const headers = buildGrpcRequest(this.#admitted?.head ?? head, forwarding);
    let upstream: ClientHttp2Stream;
    try {
      upstream = task.session.request(headers, { endStream: false });
    } catch {
      return this.#fail(400, "a header is repeated that must have one value");
    }
    this.#waiting?.close();
    this.#waiting = undefined;
    this.#upstream = upstream;
    this.#listen(upstream);
    for (const bytes of this.#replay ?? []) upstream.write(bytes);
    if (this.#isRequestComplete) upstream.end();
    else this.#client.resume();
  }

  #listen(upstream: ClientHttp2Stream): void {
    // The stream of an earlier attempt still has events.
    const isCurrent = (): boolean => this.#upstream === upstream;
    upstream.on("error", () => undefined);
    upstream.on("drain", () => this.#client.resume());
    const ended = (): void => (isCurrent() ? this.#responseEnded(upstream) : undefined);
    upstream.once("close", ended);
    upstream.once("response", (headers, flags, raw: readonly string[] = []) => {
      if (!isCurrent()) return;
      this.#status = Number(headers[":status"]);
      const code = headers["grpc-status"];
      if (code !== undefined) this.#watch.responded(classifyGrpcStatus(code));
      else if (this.#status !== 200) this.#watch.responded(this.#status);
      this.#beginResponse(raw, (flags & constants.NGHTTP2_FLAG_END_STREAM) !== 0);
      // A listener that is added earlier gets data that came with the headers before this event.
      upstream.on("data", (bytes: Buffer) => this.#forwardResponse(upstream, bytes));
      upstream.once("end", ended);
    });
    upstream.once("trailers", (trailers, _flags, raw: readonly string[] = []) => {
      if (!isCurrent()) return;
      this.#trailers = raw;
      this.#watch.responded(classifyGrpcStatus(trailers["grpc-status"]));
      // The rest is in memory already, and would be lost if the task exited now.
      upstream.resume();
    });
  }

  #forwardResponse(upstream: ClientHttp2Stream, bytes: Buffer): void {
    if (this.#upstream !== upstream || !this.#client.writable) return;
    this.#bytesOut += bytes.length;
    this.#queuedBytes += bytes.length;
    if (this.#client.write(bytes, this.#written)) return;

    this.#meter.set(this.#queuedBytes + TASK_WINDOW_BYTES);
    if (this.#trailers === undefined) upstream.pause();
  }

  /** Node.js also calls back for the writes that a closed stream has dropped. */
  readonly #written = (): void => {
    if (this.#client.closed) return;
    this.#queuedBytes = this.#client.writableLength;
    if (this.#queuedBytes > 0) return;
    this.#meter.set(0);
    if (this.#isOver) this.#log();
    else this.#upstream?.resume();
  };

  #forwardRequest(bytes: Buffer): void {
    if (this.#isOver) return;
    this.#bytesIn += bytes.length;
    this.#replay?.push(bytes);
    if (this.#waiting !== undefined) return this.#countWaiting(this.#waiting);
    if (this.#upstream === undefined) return void this.#client.pause();
    if (this.#bytesIn > HTTP_REPLAY_BYTES_MAX) this.#replay = undefined;
    if (this.#upstream.writable && !this.#upstream.write(bytes)) this.#client.pause();
  }

  #beginResponse(raw: readonly string[], endStream: boolean): void {
    const client = this.#client;
    this.#replay = undefined;
    const [sent, set] = [copyHeaders(raw), this.#admitted?.responseHeaders];
    try {
      client.respond(set ? setHttp2Headers(sent, set) : sent, {
        endStream,
        waitForTrailers: !endStream,
      });
    } catch {
      return this.#fail(502, "invalid response from the task");
    }
    client.once("wantTrailers", () => {
      try {
        client.sendTrailers(copyHeaders(this.#trailers ?? []));
      } catch {
        client.destroy(new Error("invalid trailers"));
      }
    });
  }

  #responseEnded(upstream: ClientHttp2Stream): void {
    const { rstCode = constants.NGHTTP2_NO_ERROR, readableEnded } = upstream;
    const isWhole = this.#trailers !== undefined || rstCode === constants.NGHTTP2_NO_ERROR;
    if (this.#client.headersSent && isWhole && readableEnded) {
      this.#client.end();
      this.#finish(this.#isRequestComplete && upstream.writableFinished);
    } else if (rstCode === constants.NGHTTP2_REFUSED_STREAM) this.#retry();
    else {
      this.#watch.taskFailed();
      this.#fail(502, LOST);
    }
  }

  #retry(): void {
    if (this.#replay === undefined || this.#retries >= GRPC_RETRIES_MAX) {
      return this.#fail(502, LOST);
    }
    this.#releaseTask(false);
    this.#retries += 1;
    this.#context.submit({ kind: "lost", id: this.#id });
  }

  #fail(status: number, message: string): void {
    if (status === 502) this.#watch.unanswered();
    this.#respond(buildErrorResponse(status, message));
  }

  #respond(response: OwnResponse): void {
    if (this.#isOver) return;
    const { status, advice } = response;
    const message = advice?.cause ?? response.body.trim();
    const client = this.#client;
    if (client.headersSent) {
      // Each message states its size, so the client cannot take a partial one for a whole one.
      const { "grpc-status": code, "grpc-message": text } = buildGrpcError(status, message);
      this.#trailers = ["grpc-status", String(code), "grpc-message", String(text)];
      client.end();
    } else if (!client.closed && !client.destroyed) {
      const { responseHeaders = [] } = this.#context.options(this.#service).http ?? {};
      const set = selectOwnResponseHeaders(responseHeaders);
      client.respond(setHttp2Headers(buildGrpcError(status, message), set), { endStream: true });
    }
    this.#context.policy.logAdvice(response, this.#service);
    this.#status = status;
    this.#refused = response.refused;
    this.#finish();
  }

  #releaseTask(isReusable: boolean): void {
    const [task, connect] = [this.#task, this.#connect];
    this.#task = undefined;
    this.#upstream = undefined;
    task?.listen(IGNORE_EVENTS);
    if (task && connect && isReusable && this.#mayPool()) this.#context.sessions.put(connect, task);
    else task?.destroy();
  }

  #finish(isReusable = false): void {
    if (this.#isOver) return;
    this.#isOver = true;
    const context = this.#context;
    this.#client.resume();
    this.#releaseTask(isReusable);
    this.#watch.close(this.#status);
    this.#attempts.abortAll();
    this.#ticket?.close();
    this.#waiting?.close();
    context.forget(this.#id);
    context.submit({ kind: "closed", id: this.#id });
    if (this.#queuedBytes === 0) this.#log();
  }

  #log(): void {
    if (this.#isLogged) return;
    this.#isLogged = true;
    this.#meter.close();
    const context = this.#context;
    const [service, task] = [this.#service, this.#connect?.taskId ?? ""];
    const [bytesIn, bytesOut] = [this.#bytesIn, this.#bytesOut - this.#queuedBytes];
    if (service !== "") context.submit({ kind: "carried", service, bytesIn, bytesOut });
    const { head } = this.#request;
    const durationMs = performance.now() - this.#startedAt;
    context.finished({
      at: Math.floor(Date.now() - durationMs),
      client: this.#origin.client.address,
      user: this.#admitted?.user,
      method: head.method,
      target: head.target,
      minor: 1,
      isHttp2: true,
      host: head.host,
      fields: head.fields.list,
      status: this.#status === 0 ? 499 : this.#status,
      bytes: bytesOut,
      service,
      task,
      durationMs,
      retries: this.#retries,
      refused: this.#refused,
    });
  }
}
