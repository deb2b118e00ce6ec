/**
 * An accepted stream as a `Conn`. It performs the effects that `StreamFlow` decides. Credit
 * replaces a socket's write queue: the connection is full while the stream has no credit or the
 * link's budget is used up.
 *
 * A socket that feeds a stream is read into the thread's shared buffer, and copied once, into its
 * frame. V8 counts new buffers towards its next full collection, so one for each read is costly.
 */
import { unreachable } from "@skein/common/assert";
import { StreamFlow, type StreamFlowEffect } from "../../stream-flow.ts";
import type { StreamFrame, StreamPayload } from "../../stream-frame.ts";
import {
  type Conn,
  type ConnEvents,
  IGNORE_EVENTS,
  type Peer,
  type ReusableStream,
} from "../sockets/conn.ts";
import type { MuxLink, StreamReceiver } from "./mux-link.ts";

export class StreamConn implements Conn, ReusableStream, StreamReceiver {
  readonly copiesWrites = true;
  bytesRead = 0;
  bytesWritten = 0;
  /** Called when the peer wants to reuse the stream. It must lead to a call of `answerReuse`. */
  onReuse = (): void => this.answerReuse(false);
  readonly #mux: MuxLink;
  readonly #stream: number;
  readonly #isToTask: boolean;
  readonly #flow = new StreamFlow();
  #events: ConnEvents = IGNORE_EVENTS;
  /** Writing waits for the other side's reader, or for the link. */
  #noCredit = false;
  #isLinkFull = false;
  #reportedFull = false;
  /** While reading is paused, `#unread` buffers at most one window. */
  #reading = false;
  #unread: StreamPayload[] = [];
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
    return this.#mux.supportsReuse && !this.#mux.isRetiring ? this : undefined;
  }

  reuse(): void {
    this.#perform(this.#flow.reuse());
  }

  answerReuse(isAllowed: boolean): void {
    this.#perform(this.#flow.answerReuse(isAllowed));
  }

  isUnsent(): boolean {
    return this.#flow.isUnsent;
  }

  isRetiring(): boolean {
    return this.#mux.isRetiring;
  }

  /** True while the peer or the link takes no more bytes. */
  isFull(): boolean {
    return this.#noCredit || this.#isLinkFull;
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
    }
    if (!this.#reading) return;
    if (this.#endUnread) {
      this.#endUnread = false;
      this.#events.end();
    }
    this.#emitClosed();
  }

  write(bytes: StreamPayload): boolean {
    if (this.#over !== undefined) return true;
    this.bytesWritten += bytes.length;
    this.#perform(this.#flow.read(bytes));
    this.#reportedFull = this.isFull();
    return !this.#reportedFull;
  }

  writeText(text: string): boolean {
    return this.write(text);
  }

  end(): void {
    this.#perform(this.#flow.ended());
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

  peer(): Peer {
    return { address: "", port: 0 };
  }

  frame(frame: StreamFrame): void {
    this.#perform(this.#flow.received(frame));
  }

  linkClosed(reason: string): void {
    this.#perform(this.#flow.linkClosed(reason));
  }

  pauseSending(): void {
    this.#isLinkFull = true;
  }

  resumeSending(): void {
    this.#isLinkFull = false;
    this.#emitDrained();
  }

  #break(reason: string): void {
    this.#unread = [];
    this.#reading = true;
    this.#perform(this.#flow.broken(reason));
    this.#emitClosed();
  }

  /**
   * What a task has sent may be its whole response, so a slow client still gets it, as from a
   * socket. A client's failure must reach the task at once, and a blocked writer must be woken.
   */
  #broken(reason: string): void {
    if (!this.#isToTask || this.#reportedFull) {
      this.#unread = [];
      this.#reading = true;
    }
    this.#end(reason);
  }

  #emitDrained(): void {
    if (!this.#reportedFull || this.isFull()) return;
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
        return this.onReuse();
      case "pause":
        this.#noCredit = true;
        return;
      case "resume":
        this.#noCredit = false;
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
    this.bytesRead += payload.length;
    if (this.#reading && this.#unread.length === 0) this.#deliver(payload);
    else this.#unread.push(payload);
  }

  /** Delivered bytes count as consumed. A receiver that cannot take more calls `pause`. */
  #deliver(payload: StreamPayload): void {
    if (typeof payload !== "string") {
      this.#events.data(Buffer.from(payload.buffer, payload.byteOffset, payload.length));
    } else if (this.#events.text?.(payload) !== true) {
      this.#events.data(Buffer.from(payload, "latin1"));
    }
    this.#perform(this.#flow.flushed(payload.length));
  }

  #ended(): void {
    if (this.#reading && this.#unread.length === 0) this.#events.end();
    else this.#endUnread = true;
  }

  #end(error: string | undefined): void {
    if (this.#over !== undefined) return;
    this.#over = { error };
    this.#mux.remove(this.#stream);
    this.#emitClosed();
  }

  /** Reports `closed` only after the last byte was delivered. */
  #emitClosed(): void {
    if (this.#over === undefined || this.#closeEmitted) return;
    if (!this.#reading || this.#unread.length > 0) return;
    this.#closeEmitted = true;
    this.#events.closed(this.#over.error);
  }
}
