/** Either end of a `/stream` link. Dispatches frames to streams and enforces the link's budget. */
import { type TaskId, taskId } from "@skein/common/ids";
import type { Link } from "@skein/common/io/network";
import { LinkFlowWindow } from "../../link-budget.ts";
import { decodeStreamMessage, StreamMessageWriter } from "../../stream-batch.ts";
import { STREAM_HEAD_BYTES, type StreamFrame } from "../../stream-frame.ts";

/** One stream of a link. */
export interface StreamReceiver {
  frame(frame: StreamFrame): void;
  linkClosed(reason: string): void;
  /** The link's budget is used up: stop reading from the socket until `resumeSending` is called. */
  pauseSending(): void;
  resumeSending(): void;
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
}

/** What this end understands. 1: the frame `reuse`. */
const STREAM_FEATURE_LEVEL = 1;

export class MuxLink {
  /** The other end has announced that it knows the frame `reuse`. */
  supportsReuse = false;
  /** The other end has called `retire`. */
  isRetiring = false;
  /** A ping has timed out, and no frame has arrived since. Only the end that dialled sets it. */
  isSilent = false;
  readonly #link: Link;
  readonly #events: MuxEvents;
  readonly #streams = new Map<number, StreamReceiver>();
  readonly #budget = new LinkFlowWindow();
  /** Callbacks that wait for the next frame, and whether a ping is outstanding. */
  #aliveWaiters: (() => void)[] = [];
  #isPingPending = false;
  /** Frames batched in this turn of the event loop, to send in one record and one system call. */
  readonly #unsent = new StreamMessageWriter();
  #isTurnEndScheduled = false;
  #hasReceivedThisTurn = false;
  #isClosed = false;
  /** The stream of the latest `accepted`. */
  #marked: number | undefined;

  constructor(link: Link, events: MuxEvents) {
    this.#link = link;
    this.#events = events;
    // Announces that this end reads batches, and its level. Older nodes ignore both: no stream has
    // number 0.
    this.send(0, { kind: "accepted" });
    this.send(0, { kind: "window", bytes: STREAM_FEATURE_LEVEL });
  }

  add(stream: number, receiver: StreamReceiver): void {
    this.#streams.set(stream, receiver);
    if (this.#budget.isFull()) receiver.pauseSending();
  }

  /** Later frames for the stream are ignored. That is safe because numbers are never reused. */
  remove(stream: number): void {
    if (this.#streams.delete(stream) && this.#streams.size === 0) this.#events.idle();
  }

  has(stream: number): boolean {
    return this.#streams.has(stream);
  }

  streamCount(): number {
    return this.#streams.size;
  }

  send(stream: number, frame: StreamFrame): void {
    this.#scheduleTurnEnd();
    this.#unsent.add(stream, frame);
    if (frame.kind !== "data" || !this.#budget.sent(STREAM_HEAD_BYTES + frame.payload.length))
      return;
    for (const receiver of this.#streams.values()) receiver.pauseSending();
  }

  message(bytes: Uint8Array): void {
    const decoded = decodeStreamMessage(bytes);
    if (!decoded.ok) return this.#link.close(`protocol: ${decoded.error}`);
    this.isSilent = false;
    this.#events.alive();
    this.#hasReceivedThisTurn = true;
    this.#scheduleTurnEnd();
    for (const { stream, frame } of decoded.value) {
      if (!this.#isClosed) this.#dispatch(stream, frame);
    }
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
    this.send(0, { kind: "ping" });
  }

  /** Asks for no more streams on this link. Older nodes ignore it: no stream has number 0. */
  retire(): void {
    this.send(0, { kind: "end" });
  }

  /** Asks for the peer's open requests to a task. Older nodes ignore it, as they do `retire`. */
  askRequests(task: TaskId): void {
    this.send(0, { kind: "refused", code: "draining", reason: task });
  }

  /**
   * Asks that the task of the stream, which opens next, sees the proxy address. Older nodes ignore
   * a frame of an unknown stream. A new frame would have to wait for the peer's level.
   */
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
    else if (frame.kind === "got") this.#onAck(frame.bytes);
    else if (frame.kind === "ping") this.send(0, { kind: "pong" });
    else if (frame.kind === "pong") this.#isPingPending = false;
    else if (frame.kind === "requests") this.#events.requests?.(frame.taskId, frame.count);
    else if (stream === 0) this.#dispatchToLink(frame);
    else this.#streams.get(stream)?.frame(frame);
  }

  #dispatchToLink(frame: StreamFrame): void {
    if (frame.kind === "end") this.#retiring();
    else if (frame.kind === "accepted") this.#unsent.usesBatches = true;
    else if (frame.kind === "window") this.supportsReuse = frame.bytes >= 1;
    else if (frame.kind === "refused" && frame.code === "draining") {
      this.#answerRequests(taskId(frame.reason));
    }
  }

  #scheduleTurnEnd(): void {
    if (this.#isTurnEndScheduled) return;
    this.#isTurnEndScheduled = true;
    setImmediate(() => this.#endTurn());
  }

  #endTurn(): void {
    if (this.#hasReceivedThisTurn && !this.#isClosed) this.#notifyAlive();
    if (this.#aliveWaiters.length > 0 && !this.#isPingPending) {
      this.#isPingPending = true;
      this.ping();
    }
    this.#hasReceivedThisTurn = false;
    this.#isTurnEndScheduled = false;
    this.#flush();
  }

  #flush(): void {
    for (const bytes of this.#unsent.take()) this.#link.send(bytes);
  }

  #notifyAlive(): void {
    const waiters = this.#aliveWaiters;
    this.#aliveWaiters = [];
    for (const onAlive of waiters) onAlive();
  }

  #acknowledge(bytes: number): void {
    const arrived = this.#budget.arrived(bytes);
    if (arrived !== undefined) this.send(0, { kind: "got", bytes: arrived });
  }

  #onAck(bytes: number): void {
    if (!this.#budget.acknowledged(bytes)) return;
    for (const receiver of this.#streams.values()) {
      // A resumed stream may use up the budget again.
      if (!this.#budget.isFull()) receiver.resumeSending();
    }
  }
}
