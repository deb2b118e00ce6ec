/**
 * The body of one request, on its way from the client to a task. A small body is kept, so that the
 * request can go to another task. A body may be buffered before the task is chosen
 * (body-buffer.ts). The client is paused while the task or the disk has no room.
 */

import { HTTP_REPLAY_BYTES_MAX } from "../../../limits.ts";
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
import { BODY_TOO_LARGE, BodyBuffer, hasRoomForBody } from "./body-buffer.ts";

const CONTINUE = "HTTP/1.1 100 Continue\r\n\r\n";

/** The request, as its body sees it. */
interface BodyRequest {
  readonly head: RequestHead;
  readonly service: string;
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
    return this.#buffer?.isSent ?? this.isComplete();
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

  /** False if the request goes to a task now. It has passed the gate, which protects the disk. */
  maybeBuffer(): boolean {
    const request = this.#request;
    const { head } = request;
    if (head.framing.kind === "none" || this.#buffer !== undefined) return false;

    const { context, server } = this.#owner;
    const service = context.admission.deps.findRoute(server.port, head)?.serviceName ?? "";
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
    else this.#startBuffer(bytesMax, isExpecting).meter.open(context.buffers, service);
    return true;
  }

  #startBuffer(bytesMax: number, isExpecting: boolean): BodyBuffer {
    const { context, conn } = this.#owner;
    const request = this.#request;
    const buffer = new BodyBuffer(context.bodies, request.head.framing, bytesMax, {
      pause: () => this.#pauseClient(),
      progress: () => this.#resumeClient(),
      // An upload can last hours, so its route and its password are checked again.
      complete: () => request.begin(),
      fail: (status, cause, remedy) => request.fail(status, cause, remedy),
    });
    this.#buffer = buffer;
    if (isExpecting) {
      request.headBytes += CONTINUE.length;
      conn.writeText(CONTINUE);
    }
    this.#resumeClient();
    buffer.add(Buffer.concat(this.#replay?.splice(0) ?? []));
    return buffer;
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
    this.#replay?.push(part);
    // A body over the limit cannot be retried, but it is kept until it has been sent once.
    if (this.#replayBytes > HTTP_REPLAY_BYTES_MAX && upstream) this.#replay = undefined;
    const hasRoom = upstream?.write(part) ?? this.#replayBytes < HTTP_REPLAY_BYTES_MAX;
    if (!hasRoom) this.#pauseClient();
  }

  /** Sends `head` and the body so far to a task, and starts to read its response. */
  send(upstream: Conn, head: RequestHead, forwarding: ForwardingInfo): void {
    const request = this.#buffer ? setBodyLength(head, this.#buffer.bytes) : head;
    const text = formatUpstreamRequest(request, forwarding);
    const body = this.#replay ?? [];
    if (body.length === 0) upstream.writeText(text);
    else upstream.write(Buffer.concat([Buffer.from(text, "latin1"), ...body]));
    this.#buffer?.send(upstream);
    upstream.resume();
    if (!this.isComplete()) this.#resumeClient();
  }

  /** The task took what was queued for it. */
  drained(): void {
    this.#buffer?.resume?.();
    this.#resumeClient();
  }

  close(): void {
    this.#buffer?.close();
  }

  #pauseClient(): void {
    this.#isPaused = true;
    this.#owner.conn.pause();
  }

  /** A pause of the connection's own, behind pipelined requests, must stay. */
  #resumeClient(): void {
    this.#owner.restartTimeout();
    if (this.#isPaused) this.#owner.conn.resume();
    this.#isPaused = false;
  }
}
