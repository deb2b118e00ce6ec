/**
 * Either end of a `/stream` link. It dispatches frames to streams, and pulls data from them in turn
 * while its window is open. All other frames are sent at once.
 */
import { type TaskId, taskId } from "@skein/common/ids";
import type { Clock } from "@skein/common/io/clock";
import type { Link } from "@skein/common/io/network";
import { LinkTurns } from "../../link-turns.ts";
import { LinkWindow } from "../../link-window.ts";
import { decodeStreamMessage, StreamMessageWriter } from "../../stream-batch.ts";
import { STREAM_HEAD_BYTES, type StreamFrame } from "../../stream-frame.ts";
import { BUFFER_POOL } from "../sockets/buffers.ts";

/** One stream of a link. */
export interface StreamReceiver {
  frame(frame: StreamFrame): void;
  linkClosed(reason: string): void;
  /** The turn that `awaitTurn` asked for has come. */
  takeTurn?(): void;
}

export interface MuxEvents {
  /** The other side opens a stream. `asProxy`: it has called `markAsProxy`. */
  open(stream: number, request: Extract<StreamFrame, { kind: "open" }>, asProxy: boolean): void;
  /** The last stream is gone. */
  idle(): void;
  /** A frame arrived, so the peer is alive. */
  alive(): void;
  /** The other end wants new streams to take a new link. */
  retiring?(): void;
  /** The other end has called `askRequests`. Returns the answer. */
  countRequests?(task: TaskId): number;
  /** The answer to `askRequests`. */
  requests?(task: TaskId, count: number): void;
  /** The other end has called `reportError`. */
  serverError?(task: TaskId): void;
}

export class MuxLink {
  /** The other end has called `retire`. */
  isRetiring = false;
  /** A ping has timed out, and no frame has arrived since. Only the end that dialled sets it. */
  isSilent = false;
  /** A ping is unanswered. */
  awaitsPong = false;
  readonly #link: Link;
  readonly #events: MuxEvents;
  readonly #streams = new Map<number, StreamReceiver>();
  readonly #clock: Pick<Clock, "now">;
  readonly #window = new LinkWindow();
  readonly #turns = new LinkTurns<StreamReceiver>();
  #isPulling = false;
  /** Callbacks that wait for the next frame. */
  #aliveWaiters: (() => void)[] = [];
  /** Frames batched in this turn of the event loop, to send in one record and one system call. */
  readonly #unsent = new StreamMessageWriter();
  #isTurnEndScheduled = false;
  #hasReceivedThisTurn = false;
  #isClosed = false;
  /** The stream of the latest `accepted`. */
  #marked: number | undefined;

  constructor(link: Link, clock: Pick<Clock, "now">, events: MuxEvents) {
    this.#clock = clock;
    this.#link = link;
    this.#events = events;
    // This tells the peer that this end runs, so that it sends its first mark.
    this.send(0, { kind: "window", bytes: 0 });
  }

  add(stream: number, receiver: StreamReceiver): void {
    this.#streams.set(stream, receiver);
  }

  /** Later frames for the stream are ignored. That is safe because numbers are never reused. */
  remove(stream: number): void {
    const receiver = this.#streams.get(stream);
    if (receiver === undefined) return;

    this.#streams.delete(stream);
    this.#turns.delete(receiver);
    if (this.#streams.size === 0) this.#events.idle();
  }

  has(stream: number): boolean {
    return this.#streams.has(stream);
  }

  streamCount(): number {
    return this.#streams.size;
  }

  /** True if a stream may send one frame of data without waiting for a turn. */
  isFree(): boolean {
    return this.#window.isOpen && this.#turns.isEmpty();
  }

  /** May call `takeTurn` before it returns. */
  awaitTurn(receiver: StreamReceiver, service: string, bytes: number): void {
    this.#turns.add(receiver, service, bytes);
    this.#pull();
  }

  send(stream: number, frame: StreamFrame): void {
    this.#scheduleTurnEnd();
    this.#unsent.add(stream, frame);
    if (frame.kind !== "data") return;

    this.#window.sent(STREAM_HEAD_BYTES + frame.payload.length);
    this.#mark();
  }

  message(bytes: Uint8Array): void {
    const decoded = decodeStreamMessage(bytes);
    if (!decoded.ok) return this.#link.close(`protocol: ${decoded.error}`);
    this.isSilent = false;
    this.#events.alive();
    this.#hasReceivedThisTurn = true;
    for (const { stream, frame } of decoded.value) {
      if (!this.#isClosed) this.#dispatch(stream, frame);
    }
    // Last, so that a request is written to its task before the pong for its ping is sent.
    this.#scheduleTurnEnd();
  }

  /**
   * Calls back once a frame has arrived in this turn of the event loop or a later one, and pings if
   * there is none. Never calls back if the link ends first.
   */
  checkAlive(onAlive: () => void): void {
    this.#aliveWaiters.push(onAlive);
    this.#scheduleTurnEnd();
  }

  ping(): void {
    this.awaitsPong = true;
    this.send(0, { kind: "ping" });
  }

  /** Asks for no more streams on this link. No stream has number 0. */
  retire(): void {
    this.send(0, { kind: "end" });
  }

  /** Asks for the peer's open requests to a task. */
  askRequests(task: TaskId): void {
    this.send(0, { kind: "refused", code: "draining", reason: task });
  }

  /** Says that the peer's task has answered with 5xx. */
  reportError(task: TaskId): void {
    this.send(0, { kind: "refused", code: "unreachable", reason: task });
  }

  /** Asks that the task of the stream, which opens next, sees the proxy address. */
  markAsProxy(stream: number): void {
    this.send(stream, { kind: "accepted" });
  }

  close(reason: string): void {
    this.#isClosed = true;
    this.#flush();
    this.#link.close(reason);
  }

  /** The link ended, and all its streams with it. */
  closed(reason: string): void {
    this.#isClosed = true;
    this.isSilent = true;
    const streams = [...this.#streams.values()];
    this.#streams.clear();
    for (const receiver of streams) receiver.linkClosed(reason);
  }

  #retiring(): void {
    this.isRetiring = true;
    this.#events.retiring?.();
  }

  #answerRequests(task: TaskId): void {
    const count = this.#events.countRequests?.(task);
    if (count !== undefined) this.send(0, { kind: "requests", taskId: task, count });
  }

  #dispatch(stream: number, frame: StreamFrame): void {
    if (frame.kind === "data") this.#acknowledge(STREAM_HEAD_BYTES + frame.payload.length);
    else if (frame.kind === "accepted") this.#marked = stream;
    if (frame.kind === "open") this.#events.open(stream, frame, stream === this.#marked);
    else if (stream === 0) this.#dispatchToLink(frame);
    else this.#streams.get(stream)?.frame(frame);
  }

  #dispatchToLink(frame: StreamFrame): void {
    switch (frame.kind) {
      case "got":
        this.#window.acknowledged(frame.bytes);
        return this.#pull();
      case "mark":
      case "hold":
        this.#window.isHeld = frame.kind === "hold";
        this.send(0, { kind: "echo" });
        return this.#pull();
      case "echo":
        this.#window.echoed(this.#clock.now());
        this.#mark();
        return this.#pull();
      case "window":
        // The first mark measures the round trip, so it waits until the peer is running.
        return this.#mark();
      case "ping":
        return this.send(0, { kind: "pong" });
      case "pong":
        this.awaitsPong = false;
        return;
      case "requests":
        return this.#events.requests?.(frame.taskId, frame.count);
      case "end":
        return this.#retiring();
      case "refused":
        if (frame.code === "unreachable") return this.#events.serverError?.(taskId(frame.reason));
        return frame.code === "draining" ? this.#answerRequests(taskId(frame.reason)) : undefined;
      default:
        return;
    }
  }

  #scheduleTurnEnd(): void {
    if (this.#isTurnEndScheduled) return;
    this.#isTurnEndScheduled = true;
    setImmediate(() => this.#endTurn());
  }

  #endTurn(): void {
    if (this.#hasReceivedThisTurn && !this.#isClosed) this.#notifyAlive();
    if (this.#aliveWaiters.length > 0 && !this.awaitsPong) this.ping();
    this.#hasReceivedThisTurn = false;
    this.#isTurnEndScheduled = false;
    this.#flush();
  }

  #flush(): void {
    for (const bytes of this.#unsent.take()) {
      this.#link.send(bytes, () => BUFFER_POOL.release(bytes));
    }
  }

  #notifyAlive(): void {
    const waiters = this.#aliveWaiters;
    this.#aliveWaiters = [];
    for (const onAlive of waiters) onAlive();
  }

  #acknowledge(bytes: number): void {
    const arrived = this.#window.arrived(bytes);
    if (arrived !== undefined) this.send(0, { kind: "got", bytes: arrived });
  }

  #mark(): void {
    const kind = this.#window.nextMark(this.#clock.now());
    if (kind !== undefined) this.send(0, { kind });
  }

  #pull(): void {
    if (this.#isPulling || this.#isClosed) return;

    this.#isPulling = true;
    while (this.#window.isOpen && !this.#turns.isEmpty()) this.#turns.take()?.takeTurn?.();
    this.#isPulling = false;
  }
}
