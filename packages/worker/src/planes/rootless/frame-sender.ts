/** Sends frames on an open link as its window allows, and queues the others by flow. */
import type { Link } from "@skein/common/io/network";
import { SendWindow } from "../../dataplane/send-window.ts";
import { FlowQueue } from "./flow-queue.ts";
import { hashFlow } from "./packet.ts";

/** Bytes queued in a link that has no window. More frames are dropped, which slows senders. */
export const FRAMES_QUEUE_BYTES_MAX = 2 * 1024 * 1024;

/** Messages of one byte. */
const CODES = { mark: 1, hold: 2, echo: 3 } as const;

type Output = Pick<Link, "send" | "queuedBytes">;

export class FrameSender {
  readonly #link: Output;
  readonly #dropped: () => void;
  readonly #queue: FlowQueue;
  readonly #window = new SendWindow();
  /** The peer is emptying the link to measure it. */
  #isHeld = false;

  constructor(link: Output, dropped: () => void, now: number) {
    this.#link = link;
    this.#dropped = dropped;
    this.#queue = new FlowQueue(dropped);
    this.#mark(now);
  }

  send(frame: Uint8Array, now: number): void {
    const { isOpen, isEnforced } = this.#window;
    // The queue is empty whenever a frame may be sent.
    if (!isOpen || this.#isHeld) this.#queue.push(hashFlow(frame), frame);
    else if (!isEnforced && this.#link.queuedBytes() >= FRAMES_QUEUE_BYTES_MAX) this.#dropped();
    else this.#transmit(frame, now);
  }

  /** Handles a message of the peer, unless it is a frame. */
  maybeReceive(message: Uint8Array, now: number): boolean {
    if (message.length !== 1) {
      this.#window.recordPeerFrame(message.length);
      return false;
    }

    if (message[0] === CODES.echo) {
      this.#window.recordEcho(now);
      this.#queue.advance(now);
      this.#mark(now);
    } else {
      this.#isHeld = message[0] === CODES.hold;
      this.#link.send(Uint8Array.of(CODES.echo));
    }
    this.#flush(now);
    return true;
  }

  #flush(now: number): void {
    while (this.#window.isOpen && !this.#isHeld) {
      const frame = this.#queue.shift();
      if (frame === undefined) return;
      this.#transmit(frame, now);
    }
  }

  #transmit(frame: Uint8Array, now: number): void {
    if (!this.#link.send(frame)) return this.#dropped();
    this.#window.recordFrame(frame.length);
    this.#mark(now);
  }

  #mark(now: number): void {
    const kind = this.#window.nextMark(now);
    if (kind !== undefined) this.#link.send(Uint8Array.of(CODES[kind]));
  }
}
