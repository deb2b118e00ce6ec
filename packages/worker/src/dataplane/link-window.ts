/**
 * Limits the bytes in flight for all streams of one link together. A stream's credit bounds the
 * backlog of a slow reader, and this window that of a slow network. The peer acknowledges bytes
 * when they arrive, not when they are read, so a slow reader never blocks other streams.
 *
 * The window follows the link's speed (send-window.ts). It is fixed until the first echo.
 */
import { STREAM_WINDOW_BYTES } from "../limits.ts";
import { type MarkKind, SendWindow } from "./send-window.ts";

/** The fixed window, and the most that a measured one grows to. */
export const LINK_WINDOW_BYTES_MAX = 4 * 1024 * 1024;
/** Admits two full frames, so that one travels while the other is confirmed. */
const LINK_WINDOW_BYTES_MIN = 128 * 1024;
/** One stream's window, its last frame, and the bytes that have arrived since the last mark. */
const ONE_STREAM_BYTES = 1.5 * STREAM_WINDOW_BYTES;
/** Acknowledging every sixteenth of the window needs few frames and is early enough. */
const ACK_BYTES = LINK_WINDOW_BYTES_MAX / 16;

export class LinkWindow {
  /** The peer is emptying the link to measure it. */
  isHeld = false;
  readonly #measured = new SendWindow({
    bytesMin: LINK_WINDOW_BYTES_MIN,
    streamBytes: ONE_STREAM_BYTES,
  });
  #inFlight = 0;
  #arrived = 0;

  get isOpen(): boolean {
    return this.#inFlight < LINK_WINDOW_BYTES_MAX && this.#measured.isOpen && !this.isHeld;
  }

  sent(bytes: number): void {
    this.#inFlight += bytes;
    this.#measured.recordFrame(bytes);
  }

  acknowledged(bytes: number): void {
    this.#inFlight = Math.max(0, this.#inFlight - bytes);
  }

  /** Counts received bytes. Returns how many to acknowledge, once a batch is full. */
  arrived(bytes: number): number | undefined {
    this.#measured.recordPeerFrame(bytes);
    this.#arrived += bytes;
    if (this.#arrived < ACK_BYTES) return undefined;

    const total = this.#arrived;
    this.#arrived = 0;
    return total;
  }

  /** Call after each `sent` and `echoed`. */
  nextMark(now: number): MarkKind | undefined {
    return this.#measured.nextMark(now);
  }

  echoed(now: number): void {
    this.#measured.recordEcho(now);
  }
}
