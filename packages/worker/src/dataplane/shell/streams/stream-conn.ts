/**
 * An accepted stream as a `Conn`. It performs the effects that `StreamFlow` decides. Written bytes
 * wait here until the stream has credit and the link gives it a turn.
 *
 * Written bytes are copied once, into the pooled buffer of their frame. The link releases it.
 * Received bytes are borrowed from the link, so those that must wait are copied too.
 */
import { unreachable } from "@skein/common/assert";
import { BufferMeter } from "../../../pools/shell/buffer-budget.ts";
import { PayloadQueue } from "../../payload-queue.ts";
import { StreamFlow, type StreamFlowEffect } from "../../stream-flow.ts";
import { STREAM_HEAD_BYTES, type StreamFrame, type StreamPayload } from "../../stream-frame.ts";
import { BUFFER_POOL } from "../sockets/buffers.ts";
import {
  type Conn,
  type ConnEvents,
  IGNORE_EVENTS,
  type Peer,
  type ReusableStream,
} from "../sockets/conn.ts";
import type { MuxLink, StreamReceiver } from "./mux-link.ts";

/** Bytes that may wait for the link before the source is paused. Short writes need no pause. */
const UNSENT_BYTES_MAX = 32 * 1024;

export class StreamConn implements Conn, ReusableStream, StreamReceiver {
  readonly copiesWrites = true;
  readonly meter = new BufferMeter(() => this.#limitWindow());
  bytesRead = 0;
  bytesWritten = 0;
  /** Called when the peer wants to reuse the stream. It must lead to a call of `answerReuse`. */
  onReuse = (): void => this.answerReuse(false);
  readonly #mux: MuxLink;
  readonly #stream: number;
  readonly #isToTask: boolean;
  readonly #flow = new StreamFlow();
  #events: ConnEvents = IGNORE_EVENTS;
  readonly #unsent = new PayloadQueue();
  /** An end or a reset follows the unsent bytes. */
  #isEndDue = false;
  #dueReset: string | undefined;
  #reportedFull = false;
  /** While reading is paused, `#unread` buffers at most one window. */
  #reading = false;
  readonly #unread = new PayloadQueue();
  #endUnread = false;
  #over: { readonly error: string | undefined } | undefined;
  #closeEmitted = false;

  /** `peer` is who the stream leads to. */
  constructor(mux: MuxLink, stream: number, peer: "task" | "client") {
    this.#isToTask = peer === "task";
    this.#mux = mux;
    this.#stream = stream;
    mux.add(stream, this);
  }

  listen(events: ConnEvents): void {
    this.#events = events;
  }

  get reusable(): ReusableStream | undefined {
    return !this.#mux.isRetiring && this.#unsent.bytes === 0 ? this : undefined;
  }

  get queuedBytes(): number {
    return this.#unsent.bytes;
  }

  reuse(): void {
    this.#perform(this.#flow.reuse());
  }

  answerReuse(isAllowed: boolean): void {
    // Unsent bytes of the previous connection would pass for the response.
    this.#perform(this.#flow.answerReuse(isAllowed && this.#unsent.bytes === 0));
  }

  isUnsent(): boolean {
    return this.#flow.isUnsent;
  }

  isRetiring(): boolean {
    return this.#mux.isRetiring;
  }

  /** True while the peer or the link takes no more bytes. */
  isFull(): boolean {
    return this.#unsent.bytes > 0 || this.#flow.sendableBytes() === 0;
  }

  isSilent(): boolean {
    return this.#mux.isSilent;
  }

  pause(): void {
    this.#reading = false;
  }

  resume(): void {
    if (this.#reading) return;
    this.#reading = true;
    while (this.#reading) {
      const bytes = this.#unread.shift();
      if (bytes === undefined) break;
      this.#deliver(bytes);
      if (typeof bytes !== "string") BUFFER_POOL.release(bytes);
    }
    this.#charge();
    if (!this.#reading) return;
    if (this.#endUnread) {
      this.#endUnread = false;
      this.#events.end();
    }
    this.#emitClosed();
  }

  write(bytes: StreamPayload): boolean {
    if (this.#over !== undefined || this.#isEndDue || bytes.length === 0) return true;
    this.bytesWritten += bytes.length;

    const fits = this.#unsent.bytes === 0 && bytes.length <= this.#flow.sendableBytes();
    const payload = copyPayload(bytes);
    if (fits && this.#mux.isFree()) this.#perform(this.#flow.read(payload));
    else {
      this.#unsent.push(payload);
      this.#advance();
    }

    const unsentMax = Math.min(UNSENT_BYTES_MAX, this.meter.allowance.queueBytes);
    const isFull = this.#unsent.bytes > unsentMax || this.#flow.sendableBytes() === 0;
    this.#reportedFull ||= isFull;
    return !isFull;
  }

  writeText(text: string): boolean {
    return this.write(text);
  }

  end(): void {
    this.#isEndDue = true;
    this.#advance();
  }

  destroy(): void {
    this.#break("closed");
  }

  reset(): void {
    this.#break("reset");
  }

  checkAlive(onAlive: () => void): void {
    this.#mux.checkAlive(onAlive);
  }

  awaitsPong(): boolean {
    return this.#mux.awaitsPong;
  }

  peer(): Peer {
    return { address: "", port: 0 };
  }

  frame(frame: StreamFrame): void {
    this.#perform(this.#flow.received(frame));
  }

  linkClosed(reason: string): void {
    this.#perform(this.#flow.linkClosed(reason));
  }

  takeTurn(): void {
    for (let left = this.#sendableBytes(); left > 0 && this.#sendableBytes() > 0; ) {
      const payload = this.#unsent.shift(this.#sendableBytes());
      if (payload === undefined) break;
      left -= payload.length;
      this.#perform(this.#flow.read(payload));
    }

    this.#advance();
    this.#emitDrained();
  }

  #sendableBytes(): number {
    return this.#flow.sendableBytes(this.#dueReset !== undefined);
  }

  /** Asks for a turn, or sends what follows the last byte. A reset never waits for the reader. */
  #advance(): void {
    this.#charge();
    const bytes = Math.min(this.#unsent.bytes, this.#sendableBytes());
    if (bytes > 0) return this.#mux.awaitTurn(this, this.meter.service, bytes);

    if (this.#isEndDue && this.#unsent.bytes === 0) this.#perform(this.#flow.ended());
    if (this.#dueReset !== undefined) this.#perform(this.#flow.broken(this.#dueReset));
  }

  #charge(): void {
    const bytes = this.#unsent.bytes + this.#unread.bytes;
    if (bytes === 0 && this.#over !== undefined) this.meter.close();
    else this.meter.set(bytes);
  }

  #limitWindow(): void {
    this.#perform(this.#flow.limit(this.meter.allowance.windowBytes));
  }

  /** The stream stays on its link until the reset is sent. */
  #break(reason: string): void {
    this.#unread.clear();
    this.#reading = true;
    this.#over ??= { error: reason };
    this.#dueReset = reason;
    this.#advance();
    this.#emitClosed();
  }

  /**
   * What a task has sent may be its whole response, so a slow client still gets it, as from a
   * socket. A client's failure must reach the task at once, and a blocked writer must be woken.
   */
  #broken(reason: string): void {
    if (!this.#isToTask || this.#reportedFull) {
      this.#unread.clear();
      this.#reading = true;
    }
    this.#end(reason);
  }

  #emitDrained(): void {
    if (!this.#reportedFull || this.isFull() || this.#over !== undefined) return;
    this.#reportedFull = false;
    this.#events.drained();
  }

  #perform(effects: readonly StreamFlowEffect[]): void {
    for (const effect of effects) this.#performOne(effect);
  }

  #performOne(effect: StreamFlowEffect): void {
    switch (effect.kind) {
      case "send":
        return this.#mux.send(this.#stream, effect.frame);
      case "write":
        return this.#received(effect.payload);
      case "end-socket":
        return this.#ended();
      case "reconnect":
        return this.#over === undefined ? this.onReuse() : this.answerReuse(false);
      case "resume":
        this.#advance();
        return this.#emitDrained();
      case "finish":
        return this.#end(undefined);
      case "break":
        return this.#broken(effect.reason);
      default:
        unreachable(effect);
    }
  }

  #received(payload: StreamPayload): void {
    if (this.#over !== undefined) return;
    this.bytesRead += payload.length;
    if (this.#reading && this.#unread.bytes === 0) return this.#deliver(payload);

    this.#unread.push(typeof payload === "string" ? payload : BUFFER_POOL.copy(payload));
    this.#charge();
  }

  /** Delivered bytes count as consumed. A receiver that cannot take more calls `pause`. */
  #deliver(payload: StreamPayload): void {
    if (typeof payload !== "string") {
      const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.length);
      this.#events.data(this.#events.borrowsData === true ? bytes : Buffer.from(bytes));
    } else if (this.#events.text?.(payload) !== true) {
      this.#events.data(Buffer.from(payload, "latin1"));
    }
    this.#limitWindow();
    this.#perform(this.#flow.flushed(payload.length));
  }

  #ended(): void {
    if (this.#over !== undefined) return;
    if (this.#reading && this.#unread.bytes === 0) this.#events.end();
    else this.#endUnread = true;
  }

  #end(error: string | undefined): void {
    this.#over ??= { error };
    this.#unsent.clear();
    this.#charge();
    this.#mux.remove(this.#stream);
    this.#emitClosed();
  }

  /** Reports `closed` only after the last byte was delivered. */
  #emitClosed(): void {
    if (this.#over === undefined || this.#closeEmitted) return;
    if (!this.#reading || this.#unread.bytes > 0) return;
    this.#closeEmitted = true;
    this.#events.closed(this.#over.error);
  }
}

function copyPayload(payload: StreamPayload): StreamPayload {
  if (typeof payload === "string") return payload;

  const framed = BUFFER_POOL.copy(payload, STREAM_HEAD_BYTES);
  return Object.assign(framed.subarray(STREAM_HEAD_BYTES), { framed });
}
