/**
 * One client of a published port whose bytes are relayed unchanged, unless it turns out to speak
 * HTTP. On a port that detects the protocol, the side that speaks first decides. A client that
 * stays silent for a moment is connected to a task, because in some protocols the server speaks
 * first. The protocol stays undecided until one side sends data.
 */

import { restrictsAccess } from "@skein/common/model/access";
import { HTTP_HEAD_FREE_BYTES, SPLICE_QUEUE_BYTES_MAX, WITHDRAWN_IDLE_MS } from "../../limits.ts";
import { findAddressRefusal } from "../allowed-clients.ts";
import { looksLikeHttp } from "../http/http-head.ts";
import type { OwnResponse } from "../http/http-rewrite.ts";
import type { RequestOrigin } from "../http/real-client.ts";
import { encodeProxyHeader, type ProxyAddress, type ServerAddress } from "../proxy-header.ts";
import { AdmissionTicket } from "./buffer-admission.ts";
import { HttpConnection } from "./http/http-connection.ts";
import type { IngressClient, IngressContext } from "./ingress-context.ts";
import { mayReachTask } from "./passwords/request-gate.ts";
import { type Conn, discard, EMPTY, IGNORE_EVENTS } from "./sockets/conn.ts";
import { splice } from "./sockets/splice.ts";
import {
  type BackendRequester,
  ConnectAttempts,
  type ConnectEffect,
  type ConnectedBackend,
  type RejectEffect,
} from "./upstream.ts";

/** How long a new connection is watched for a request before a task is dialled for it. */
const SNIFF_MS = 20;
/** Longest pause within a possible request line. After it the connection counts as plain TCP. */
const SNIFF_PAUSE_MS = 1000;

export class TcpConnection implements BackendRequester, IngressClient {
  readonly #context: IngressContext;
  readonly #conn: Conn;
  /** The address and port that the client connected to. */
  readonly server: ServerAddress;
  readonly #attempts: ConnectAttempts;
  readonly #id: number;
  readonly #isTransparent: boolean;
  /** True while the client might still turn out to speak HTTP. */
  #sniffs: boolean;
  #ticket: AdmissionTicket | undefined;
  #early: Buffer = EMPTY;
  #earlyEnd = false;
  #upstream: ConnectedBackend | undefined;
  #sniffTimer: NodeJS.Timeout | undefined;
  #service = "";
  #reportedIn = 0;
  #reportedOut = 0;

  constructor(
    context: IngressContext,
    conn: Conn,
    to: { server: ServerAddress; sniffs: boolean; early: Buffer },
  ) {
    this.#context = context;
    this.#conn = conn;
    this.server = to.server;
    this.#sniffs = to.sniffs;
    this.#isTransparent = context.isTransparent("tcp", to.server.port);
    const { tcp, dialer, buffers, submit } = context;
    const deps = this.#isTransparent
      ? { tcp, dialer, buffers, client: conn.peer().address }
      : context;
    this.#attempts = new ConnectAttempts(deps, submit);
    this.#id = context.register(this);
    context.add(this);
    conn.listen({
      data: (bytes) => this.#onData(bytes),
      end: () => {
        this.#earlyEnd = true;
        this.#becomeTcp();
      },
      drained: () => undefined,
      closed: () => this.#onClosed(),
    });
    if (to.sniffs) {
      this.#sniffTimer = setTimeout(() => this.#onSilence(), SNIFF_MS);
      conn.resume();
    }
    if (to.early.length > 0) this.#onData(to.early);
    if (!to.sniffs) this.#requestBackend();
  }

  connect(connect: ConnectEffect): void {
    this.#service = connect.service;
    this.#attempts.begin(connect);
  }

  abort(attempt: number): void {
    this.#attempts.abort(attempt);
  }

  pipe(attempt: number): void {
    const upstream = this.#attempts.take(attempt);
    if (upstream === undefined) return this.#conn.reset();
    this.#service = upstream.connect.service;
    this.#upstream = upstream;
    if (this.isUnchecked()) return this.shut();
    if (!this.#isTransparent && this.#context.options(this.#service).proxyProtocol) {
      upstream.conn.write(encodeProxyHeader(this.#peer(), this.server));
    }
    if (!this.#sniffs) return this.#splice(EMPTY);
    upstream.conn.listen({
      data: (bytes) => this.#splice(bytes),
      end: () => this.#splice(EMPTY, true),
      drained: () => undefined,
      closed: () => this.#lost(),
    });
    upstream.conn.resume();
  }

  reject(_reject: RejectEffect): void {
    this.#conn.reset();
  }

  reportBytes(): void {
    const bytesIn = this.#conn.bytesRead - this.#reportedIn;
    const bytesOut = this.#conn.bytesWritten - this.#reportedOut;
    if (this.#service === "" || (bytesIn === 0 && bytesOut === 0)) return;
    this.#reportedIn += bytesIn;
    this.#reportedOut += bytesOut;
    this.#context.submit({ kind: "carried", service: this.#service, bytesIn, bytesOut });
  }

  /** Plain TCP has no idle timeout. But an unused connection may be an HTTP client's spare. */
  tick(now: number): void {
    this.#conn.closeIfBroken?.();
    const withdrawnMs = now - (this.server.withdrawn?.at ?? now);
    if (this.#sniffs && withdrawnMs > WITHDRAWN_IDLE_MS) this.#conn.destroy();
  }

  isSending(): boolean {
    return (this.#conn.queuedBytes ?? 0) > 0;
  }

  isUnchecked(): boolean {
    const options = this.#context.options(this.#service);
    return restrictsAccess(options.http) && !mayReachTask(options, { origin: this.#findOrigin() });
  }

  shut(): void {
    this.#attempts.abortAll();
    this.#conn.reset();
    this.#upstream?.conn.reset();
  }

  #peer(): ProxyAddress {
    return this.server.header?.client ?? this.#conn.peer();
  }

  #findOrigin(): RequestOrigin {
    return this.#context.policy.findOrigin({ server: this.server, peer: this.#peer() }, false);
  }

  /** Undefined if the port's allow list lets the connection pass unread. */
  #findRefusal(): { service: string; refusal: OwnResponse } | undefined {
    const { gate, admission } = this.#context;
    if (!gate.covers(this.server.port)) return undefined;
    const route = admission.deps.findRoute(this.server.port, undefined);
    if (route === undefined) return undefined;
    const refusal = findAddressRefusal(route.options.http, this.#findOrigin(), undefined);
    return refusal && { service: route.serviceName, refusal };
  }

  /** A client that may not pass unread can still send HTTP, for the health path or for a 403. */
  #onSilence(): void {
    if (this.#findRefusal() === undefined) return this.#requestBackend();
    // A proxy opens connections ahead of its requests, and names the client in each request.
    if (this.#context.policy.isTrusted(this.#peer().address, this.server))
      return this.#becomeHttp();
    this.#sniffTimer = setTimeout(() => this.#becomeTcp(), SNIFF_PAUSE_MS);
  }

  #refuse(service: string, refusal: OwnResponse): void {
    this.#context.policy.logAdvice(refusal, service);
    this.#context.finished({
      at: Date.now(),
      client: this.#peer().address,
      method: "",
      target: `:${this.server.port}`,
      minor: 0,
      host: "",
      fields: [],
      status: refusal.status,
      bytes: 0,
      service,
      task: "",
      durationMs: 0,
      retries: 0,
      refused: refusal.refused,
    });
    this.#conn.listen(IGNORE_EVENTS);
    this.#release();
    this.#conn.reset();
  }

  #requestBackend(): void {
    if (this.#ticket !== undefined) return;
    clearTimeout(this.#sniffTimer);
    const refused = this.#findRefusal();
    if (refused !== undefined) return this.#refuse(refused.service, refused.refusal);

    const { port: publishedPort, pinnedTo } = this.server;
    const request = { kind: "asked", id: this.#id, publishedPort, pinnedTo } as const;
    const { admission, choosesBySource } = this.#context;
    this.#ticket = new AdmissionTicket(admission, {
      input: choosesBySource() ? { ...request, source: this.#peer().address } : request,
      applicant: this,
      meter: this.#conn.meter,
      earlyBytes: this.#early.length,
    });
    this.#ticket.apply();
  }

  #onData(bytes: Buffer): void {
    this.#early = this.#early.length === 0 ? bytes : Buffer.concat([this.#early, bytes]);
    const earlyMax = this.#sniffs ? SPLICE_QUEUE_BYTES_MAX : HTTP_HEAD_FREE_BYTES;
    if (this.#early.length > earlyMax) this.#conn.pause();
    if (!this.#sniffs) return;
    const isHttp = looksLikeHttp(this.#early);
    if (isHttp === true) return this.#becomeHttp();
    if (isHttp === false) return this.#becomeTcp();
    clearTimeout(this.#sniffTimer);
    this.#sniffTimer = setTimeout(() => this.#becomeTcp(), SNIFF_PAUSE_MS);
  }

  /** The task closed before either side sent data, so another task can take over. */
  #lost(): void {
    this.#upstream = undefined;
    this.#context.submit({ kind: "lost", id: this.#id });
  }

  #becomeTcp(): void {
    this.#sniffs = false;
    this.#requestBackend();
    if (this.#upstream !== undefined) this.#splice(EMPTY);
  }

  #splice(fromTask: Buffer, hasTaskEnded = false): void {
    const upstream = this.#upstream;
    if (upstream === undefined) return;
    clearTimeout(this.#sniffTimer);
    this.#sniffs = false;
    const fromA = { bytes: this.#early, ended: this.#earlyEnd };
    this.#early = EMPTY;
    splice(this.#conn, upstream.conn, {
      fromA,
      fromB: { bytes: fromTask, ended: hasTaskEnded },
      onClosed: () => this.#onClosed(),
    });
  }

  #becomeHttp(): void {
    const early = this.#early;
    const upstream = this.#upstream;
    this.#conn.listen(IGNORE_EVENTS);
    this.#release();
    if (upstream !== undefined) {
      // With either option no request could use the connection, which would hold a task's worker.
      const { proxyProtocol, usesProxyAddress } = this.#context.options(this.#service);
      if (proxyProtocol || usesProxyAddress) discard(upstream.conn);
      else this.#context.pool.put(upstream.connect, upstream.conn);
    }
    new HttpConnection(this.#context, this.#conn, this.server).start(early);
  }

  #onClosed(): void {
    this.reportBytes();
    this.#release();
    this.#upstream?.conn.reset();
  }

  #release(): void {
    clearTimeout(this.#sniffTimer);
    this.#attempts.abortAll();
    this.#context.remove(this);
    this.#context.forget(this.#id);
    this.#ticket?.close();
    if (this.#ticket !== undefined) this.#context.submit({ kind: "closed", id: this.#id });
  }
}
