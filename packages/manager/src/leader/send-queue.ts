/**
 * Writes the leader's messages to its workers in slices. One broadcast to a thousand nodes would
 * otherwise block the event loop for longer than an election timeout. There is one queue for all
 * links, so the routes of every node leave before the assignment that stops a task.
 */
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Link } from "@skein/common/io/network";

/** A slice is measured in bytes and not in time, because a link encrypts after `send` returns. */
const SEND_SLICE_BYTES = 4 * 1024 * 1024;
/** A message costs a system call, which takes about as long as encrypting this much. */
const SEND_OVERHEAD_BYTES = 16 * 1024;
/** After this long without a message, a new slice begins. */
const SEND_IDLE_MS = 10;
/** Most queued messages. Beyond it, the oldest is written at once. */
export const SEND_QUEUE_MAX = 50_000;

type QueuedLink = Pick<Link, "send" | "close">;
type QueuedWrite =
  | { readonly link: QueuedLink; readonly bytes: Uint8Array }
  | { readonly link: QueuedLink; readonly closeReason: string };

export class WorkerSendQueue {
  readonly #clock: Pick<Clock, "now" | "after">;
  readonly #queue: QueuedWrite[] = [];
  #sliceBytes = 0;
  #wroteAt = Number.NEGATIVE_INFINITY;
  #timer: Timer | undefined;

  constructor(clock: Pick<Clock, "now" | "after">) {
    this.#clock = clock;
  }

  /** Writes at once while the slice has room, as it nearly always has in a small cluster. */
  add(write: QueuedWrite): void {
    const isIdle = this.#timer === undefined && this.#clock.now() - this.#wroteAt >= SEND_IDLE_MS;
    if (isIdle) this.#sliceBytes = 0;
    this.#queue.push(write);
    this.#drain();
  }

  /** Drops what is queued. */
  close(): void {
    this.#timer?.cancel();
    this.#queue.length = 0;
  }

  #drain(): void {
    while (this.#sliceBytes < SEND_SLICE_BYTES || this.#queue.length > SEND_QUEUE_MAX) {
      const write = this.#queue.shift();
      if (write === undefined) return;
      if ("closeReason" in write) write.link.close(write.closeReason);
      else if (write.link.send(write.bytes)) {
        this.#sliceBytes += SEND_OVERHEAD_BYTES + write.bytes.length;
      }
      this.#wroteAt = this.#clock.now();
    }
    this.#timer ??= this.#clock.after(0, () => {
      this.#timer = undefined;
      this.#sliceBytes = 0;
      this.#drain();
    });
  }
}
