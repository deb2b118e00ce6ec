/**
 * The body of one request, on its way from the client to a task. A small body is kept, so that the
 * request can go to another task. A body may be buffered before the task is chosen
 * (body-buffer.ts). The client is paused while the task or the disk has no room.
 *
 * A client's close lies behind its unread bytes. So while a request waits for a task, its body is
 * read on, into the *spool*. The task gets the spool first, and then the rest as it arrives.
 */

import { HTTP_REPLAY_BYTES_MAX } from "../../../limits.ts";
import { BodyMeter } from "../../../pools/shell/body-meter.ts";
import { GIVING_UP_MS_MIN } from "../../http/client-end.ts";
import { HttpBodyReader } from "../../http/http-body.ts";
import { bodyBytes } from "../../http/http-fields.ts";
import type { RequestHead } from "../../http/http-head.ts";
import {
  expectsContinue,
  type ForwardingInfo,
  formatUpstreamRequest,
} from "../../http/http-rewrite.ts";
import { setBodyLength } from "../../http/label-rewrite.ts";
import type { ExchangeOwner } from "../ingress-context.ts";
import type { Conn } from "../sockets/conn.ts";
import { BODY_TOO_LARGE, BodyBuffer, hasRoomForBody, NO_ROOM_TO_WAIT } from "./body-buffer.ts";
import { BodyStore, type BodyStoreEvents } from "./body-store.ts";

const CONTINUE = "HTTP/1.1 100 Continue\r\n\r\n";
/** A client that was not read has sent what it had, once nothing has arrived for this long. */
const CAUGHT_UP_MS = 100;

/** The request, as its body sees it. */
interface BodyRequest {
  readonly head: RequestHead;
  readonly service: string;
  /** By `performance.now`. */
  readonly startedAt: number;
  readonly watch: { arrived(): void };
  headBytes: number;
  begin(): void;
  fail(status: number, message: string, remedy?: string): void;
}

export class RequestBody {
  readonly #owner: ExchangeOwner;
  readonly #request: BodyRequest;
  readonly #reader: HttpBodyReader;
  /** The body so far, kept for a retry. Undefined once a retry is impossible. */
  #replay: Buffer[] | undefined = [];
  #replayBytes = 0;
  /** Holds the body in place of `#replay`, if the request has waited for it. */
  #buffer: BodyBuffer | undefined;
  /** Set while the request waits for a task. */
  #meter: BodyMeter | undefined;
  /** Holds the bytes as the client has sent them, once they are too many for `#replay`. */
  #spool: BodyStore | undefined;
  #isSendingSpool = false;
  /** Set if the client was paused for long before the request could ask for a task. */
  #unread: "due" | "caught-up" | undefined;
  #catchUpTimer: NodeJS.Timeout | undefined;
  #isPaused = false;

  constructor(owner: ExchangeOwner, request: BodyRequest) {
    this.#owner = owner;
    this.#request = request;
    this.#reader = new HttpBodyReader(request.head.framing);
  }

  /** The client has sent all of it. */
  isComplete(): boolean {
    return this.#reader.isComplete();
  }

  /** The task's connection has been given all of it. */
  isSent(): boolean {
    return (this.#buffer?.store ?? this.#spool)?.isSent ?? this.isComplete();
  }

  isBuffered(): boolean {
    return this.#buffer !== undefined;
  }

  /** The client waits for the task or the disk. */
  isPaused(): boolean {
    return this.#isPaused;
  }

  canReplay(): boolean {
    return this.#replay !== undefined;
  }

  dropReplay(): void {
    this.#replay = undefined;
  }

  /** True while bytes are read that have lain unread for long. */
  wasUnread(): boolean {
    return this.#unread === "due";
  }

  /**
   * False if the request asks for a task now. Otherwise it fails, or begins again later. It has
   * passed the gate, which protects the disk.
   */
  maybeDelay(): boolean {
    const waitedMs = this.#isPaused ? performance.now() - this.#request.startedAt : 0;
    if (waitedMs >= GIVING_UP_MS_MIN) this.#unread ??= "due";
    if (this.#maybeBuffer()) return true;
    if (this.#unread !== "due") return false;
    this.#catchUp(performance.now() + Math.max(waitedMs, GIVING_UP_MS_MIN));
    this.hold(this.#findService());
    return true;
  }

  /**
   * Nothing is stored while a request waits for the node's CPU or for its password's check. So what
   * the client has sent meanwhile is read now, but for no longer than that wait.
   */
  #catchUp(until: number): void {
    const [bytes, wasPaused] = [this.#replayBytes, this.#isPaused];
    this.#catchUpTimer = setTimeout(() => {
      const isQuiet = bytes === this.#replayBytes && !wasPaused;
      if (!isQuiet && performance.now() < until) return this.#catchUp(until);
      this.#unread = "caught-up";
      this.#request.begin();
    }, CAUGHT_UP_MS);
  }

  /** The request waits for a task. It fails if the node has no memory for its body. */
  hold(service: string): void {
    const { framing } = this.#request.head;
    if (framing.kind === "none" || this.#meter !== undefined) return;

    const arrivedBytes = this.#buffer?.store.bytes ?? this.#replayBytes;
    const bytes = this.isComplete() ? arrivedBytes : (bodyBytes(framing) ?? Infinity);
    this.#meter = new BodyMeter(this.#owner.context.buffers, service);
    if (!this.#meter.maybeSet(Math.min(bytes, HTTP_REPLAY_BYTES_MAX))) {
      return this.#request.fail(503, NO_ROOM_TO_WAIT.cause, NO_ROOM_TO_WAIT.remedy);
    }
    this.#resumeClient();
    if (this.#buffer === undefined) this.#maybeSpool();
  }

  #maybeSpool(): void {
    if (this.#replayBytes <= HTTP_REPLAY_BYTES_MAX) return;
    this.#spool = new BodyStore(this.#owner.context.bodies, Infinity, this.#createStoreEvents());
    this.#spool.add(Buffer.concat(this.#replay?.splice(0) ?? []));
  }

  #createStoreEvents(): BodyStoreEvents {
    return {
      pause: () => this.#pauseClient(),
      progress: () => this.#resumeClient(),
      fail: (status, cause, remedy) => this.#request.fail(status, cause, remedy),
    };
  }

  #findService(): string {
    const { context, server } = this.#owner;
    return context.admission.deps.findRoute(server.port, this.#request.head)?.serviceName ?? "";
  }

  #maybeBuffer(): boolean {
    const request = this.#request;
    const { head } = request;
    if (head.framing.kind === "none" || this.#buffer !== undefined) return false;
    if (this.#meter !== undefined) return false;

    const { context } = this.#owner;
    const service = this.#findService();
    const limit = context.options(request.service).bufferBodyBytes;
    const length = bodyBytes(head.framing);
    const isExpecting = expectsContinue(head);
    const isSmall = (length ?? Infinity) <= HTTP_REPLAY_BYTES_MAX && !isExpecting;
    const isFull = !hasRoomForBody(context, service);
    const bytesMax = length ?? limit;
    if (!bytesMax || limit === 0 || (limit === undefined && !isSmall)) return false;
    if (bytesMax > (limit ?? Infinity)) request.fail(413, BODY_TOO_LARGE);
    else if (isSmall && (isFull || this.isComplete())) return false;
    else if (isFull) request.fail(503, "too many uploads are in progress", "Try again later.");
    else this.#startBuffer(service, bytesMax, isExpecting);
    return true;
  }

  #startBuffer(service: string, bytesMax: number, isExpecting: boolean): void {
    const { context, conn } = this.#owner;
    const request = this.#request;
    // An upload can last hours, so its route and its password are checked again.
    const events = { complete: () => request.begin(), ...this.#createStoreEvents() };
    const body = { service, framing: request.head.framing, bytesMax };
    const buffer = new BodyBuffer(context, body, events);
    this.#buffer = buffer;
    if (isExpecting) {
      request.headBytes += CONTINUE.length;
      conn.writeText(CONTINUE);
    }
    this.#resumeClient();
    buffer.add(Buffer.concat(this.#replay?.splice(0) ?? []));
  }

  /** Feeds bytes from the client. Returns how many of them belong to the body. */
  feed(bytes: Buffer, upstream: Conn | undefined): number {
    const fed = this.#reader.feed(bytes);
    if ("bad" in fed) {
      this.#request.fail(400, fed.bad);
      return bytes.length;
    }
    if (fed.consumed === 0) return 0;
    const part = fed.consumed === bytes.length ? bytes : bytes.subarray(0, fed.consumed);
    if (this.#buffer === undefined) this.#stream(part, upstream);
    else this.#buffer.add(part);
    if (this.isComplete()) this.#request.watch.arrived();
    return fed.consumed;
  }

  #stream(part: Buffer, upstream: Conn | undefined): void {
    this.#replayBytes += part.length;
    if (this.#spool !== undefined) return this.#spool.add(part);
    this.#replay?.push(part);
    if (this.#meter !== undefined) return this.#maybeSpool();
    // A body over the limit cannot be retried, but it is kept until it has been sent once.
    if (this.#replayBytes > HTTP_REPLAY_BYTES_MAX && upstream) this.#replay = undefined;
    const hasRoom = upstream?.write(part) ?? this.#replayBytes < HTTP_REPLAY_BYTES_MAX;
    if (!hasRoom) this.#pauseClient();
  }

  /** Sends `head` and the body so far to a task, and starts to read its response. */
  send(upstream: Conn, head: RequestHead, forwarding: ForwardingInfo): void {
    const request = this.#buffer ? setBodyLength(head, this.#buffer.store.bytes) : head;
    const text = formatUpstreamRequest(request, forwarding);
    const body = this.#replay ?? [];
    if (body.length === 0) upstream.writeText(text);
    else upstream.write(Buffer.concat([Buffer.from(text, "latin1"), ...body]));
    this.#buffer?.store.send(upstream);
    upstream.resume();
    this.#meter?.close();
    this.#meter = undefined;
    if (this.#spool !== undefined) this.#sendSpool(this.#spool, upstream);
    else if (!this.isComplete()) this.#resumeClient();
  }

  /** The client's further bytes wait, because they must follow those of the spool. */
  #sendSpool(spool: BodyStore, upstream: Conn): void {
    this.#replay = undefined;
    this.#isSendingSpool = !this.isComplete();
    if (this.#isSendingSpool) this.#pauseClient();
    const onSent = (): void => {
      spool.close();
      this.#spool = undefined;
      this.#isSendingSpool = false;
      this.#resumeClient();
    };
    spool.afterWrites(() => spool.send(upstream, onSent));
  }

  /** The task took what was queued for it. */
  drained(): void {
    (this.#buffer?.store ?? this.#spool)?.resume?.();
    this.#resumeClient();
  }

  close(): void {
    this.#buffer?.close();
    this.#spool?.close();
    this.#meter?.close();
    if (this.#catchUpTimer !== undefined) clearTimeout(this.#catchUpTimer);
  }

  #pauseClient(): void {
    this.#isPaused = true;
    this.#owner.conn.pause();
  }

  /** A pause of the connection's own, behind pipelined requests, must stay. */
  #resumeClient(): void {
    this.#owner.restartTimeout();
    if (this.#isSendingSpool) return;
    if (this.#isPaused) this.#owner.conn.resume();
    this.#isPaused = false;
  }
}
