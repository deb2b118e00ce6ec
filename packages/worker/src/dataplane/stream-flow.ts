/**
 * Flow control and lifecycle of one end of a stream, between a socket's bytes and the frames of a
 * shared link. A link gives its sender no back-pressure, so credit limits the bytes in flight. A
 * sender may have STREAM_WINDOW_BYTES unconfirmed, and the receiver confirms what its socket has
 * taken. A receiver that is short of memory narrows the window with `limit`.
 *
 * Invariants:
 * S1. At most the window plus one read is unconfirmed, counting each frame's memory overhead. A
 *     peer that sends more is reset.
 * S2. The last effect is `finish` if both halves ended, or `break` if anything failed. Exactly one
 *     of them comes, once.
 * S3. Order is kept: an end comes after all bytes of its half.
 * S4. The bytes that follow `reuse` are written only if `accepted` is the next frame back, other
 *     than `window` or `limit`. After any other, the sender knows that none of them was written.
 */
import { assert } from "@skein/common/assert";
import { STREAM_WINDOW_BYTES } from "../limits.ts";
import type { StreamFrame, StreamPayload } from "./stream-frame.ts";

/** Payload of one stream frame: short enough that no frame holds up another socket for long. */
export const STREAM_CHUNK_BYTES_MAX = 64 * 1024;
/** Window bytes charged per frame besides its payload, so that tiny frames cannot pile up. */
export const STREAM_FRAME_COST_BYTES = 256;

export type StreamFlowEffect =
  | { readonly kind: "send"; readonly frame: StreamFrame }
  /** Write to the socket, then call `flushed` once it has taken the bytes. */
  | { readonly kind: "write"; readonly payload: StreamPayload }
  | { readonly kind: "end-socket" }
  /** The peer wants a new socket for a request. Its bytes are held until `answerReuse`. */
  | { readonly kind: "reconnect" }
  /** `sendableBytes` may have grown. */
  | { readonly kind: "resume" }
  /** Both halves are done: forget the stream, let the socket flush. */
  | { readonly kind: "finish" }
  /** Reset the socket and forget the stream. */
  | { readonly kind: "break"; readonly reason: string };

/** Confirming every quarter of a window needs few frames, and comes before credit runs out. */
const CONFIRMS_PER_WINDOW = 4;
const NO_EFFECTS: readonly StreamFlowEffect[] = [];
const ACCEPTED: StreamFlowEffect = { kind: "send", frame: { kind: "accepted" } };

export class StreamFlow {
  /** Set with the `break` of a stream whose bytes after `reuse` were certainly not written (S4). */
  isUnsent = false;
  /** Sent bytes that the peer has not confirmed. One frame may exceed the window. */
  #inFlight = 0;
  #sendWindow = STREAM_WINDOW_BYTES;
  #receiveWindow = STREAM_WINDOW_BYTES;
  /** Bytes received but not confirmed, and how many of them the socket has taken. */
  #unconfirmed = 0;
  #flushed = 0;
  #sentEnd = false;
  #gotEnd = false;
  #over = false;
  /** Payload bytes, modulo 2^32. */
  #sentBytes = 0;
  #receivedBytes = 0;
  #awaitsAccepted = false;
  /** `accepted` travels with the next frame, because only its order matters. */
  #owesAccepted = false;
  /** The peer's `reuse` that has no answer yet, and the bytes that have followed it. */
  #held: { readonly bytes: number; readonly payloads: StreamPayload[] } | undefined;

  /**
   * The largest payload that `read` takes now. The last bytes before a reset cannot wait for the
   * reader, so they ignore a narrow window.
   */
  sendableBytes(isLast = false): number {
    const window = isLast ? STREAM_WINDOW_BYTES : this.#sendWindow;
    return this.#inFlight < window ? Math.min(Math.ceil(window / 2), STREAM_CHUNK_BYTES_MAX) : 0;
  }

  /** Sets the window for the peer's bytes. The peer must know the frame `limit`. */
  limit(bytes: number): readonly StreamFlowEffect[] {
    if (this.#over || this.#gotEnd || bytes === this.#receiveWindow) return NO_EFFECTS;
    this.#receiveWindow = bytes;
    return [{ kind: "send", frame: { kind: "limit", bytes } }, ...this.#confirmIfDue()];
  }

  /** The socket gave bytes. */
  read(payload: StreamPayload): readonly StreamFlowEffect[] {
    if (this.#over) return NO_EFFECTS;
    assert(!this.#sentEnd, "bytes after the end of the socket");
    this.#sentBytes = (this.#sentBytes + payload.length) >>> 0;
    this.#inFlight += frameCost(payload.length);
    const effects = this.#beginSending();
    effects.push({ kind: "send", frame: { kind: "data", payload } });
    return effects;
  }

  /** The socket ended its half. */
  ended(): readonly StreamFlowEffect[] {
    if (this.#over || this.#sentEnd) return NO_EFFECTS;
    this.#sentEnd = true;
    const end: StreamFlowEffect = { kind: "send", frame: { kind: "end" } };
    return [...this.#beginSending(), end, ...this.#finishIfDone()];
  }

  /** Makes the peer replace its socket before it writes the bytes that follow. */
  reuse(): readonly StreamFlowEffect[] {
    if (this.#over) return NO_EFFECTS;
    this.#awaitsAccepted = true;
    return [{ kind: "send", frame: { kind: "reuse", bytes: this.#receivedBytes } }];
  }

  /** Answers `reconnect`. */
  answerReuse(isAllowed: boolean): readonly StreamFlowEffect[] {
    const held = this.#held;
    this.#held = undefined;
    if (this.#over || held === undefined) return NO_EFFECTS;
    // S4: the peer takes an end or bytes that crossed its `reuse` for a refusal.
    const isCrossed = this.#sentEnd || held.bytes !== this.#sentBytes;
    if (!isAllowed || isCrossed) return this.broken("not reusable");
    this.#owesAccepted = true;
    return held.payloads.map((payload) => ({ kind: "write", payload }));
  }

  /** The socket took the `bytes` of one `write`. */
  flushed(bytes: number): readonly StreamFlowEffect[] {
    if (this.#over) return NO_EFFECTS;
    this.#flushed += frameCost(bytes);
    assert(this.#flushed <= this.#unconfirmed, `flushed ${this.#flushed} > ${this.#unconfirmed}`);
    return this.#gotEnd ? NO_EFFECTS : this.#confirmIfDue();
  }

  #confirmIfDue(): readonly StreamFlowEffect[] {
    if (this.#flushed < this.#receiveWindow / CONFIRMS_PER_WINDOW) return NO_EFFECTS;
    const frame: StreamFrame = { kind: "window", bytes: this.#flushed };
    this.#unconfirmed -= this.#flushed;
    this.#flushed = 0;
    return [{ kind: "send", frame }];
  }

  /** The socket broke. */
  broken(reason: string): readonly StreamFlowEffect[] {
    if (this.#over) return NO_EFFECTS;
    const reset: StreamFlowEffect = { kind: "send", frame: { kind: "reset" } };
    return [...this.#beginSending(), reset, ...this.#break(reason)];
  }

  /** The link ended. */
  linkClosed(reason: string): readonly StreamFlowEffect[] {
    return this.#over ? NO_EFFECTS : this.#break(reason);
  }

  received(frame: StreamFrame): readonly StreamFlowEffect[] {
    if (this.#over) return NO_EFFECTS;
    const isCredit = frame.kind === "window" || frame.kind === "limit";
    if (this.#awaitsAccepted && !isCredit) return this.#reuseAnswered(frame);
    switch (frame.kind) {
      case "data":
        return this.#data(frame.payload);
      case "end":
        return this.#end();
      case "window":
        return this.#confirmed(frame.bytes);
      case "limit":
        return this.#limited(frame.bytes);
      case "reset":
        return this.#break("reset by peer");
      case "reuse":
        return this.#hold(frame.bytes);
      default:
        return this.#violation(`unexpected ${frame.kind}`);
    }
  }

  #beginSending(): StreamFlowEffect[] {
    if (!this.#owesAccepted) return [];
    this.#owesAccepted = false;
    return [ACCEPTED];
  }

  #hold(bytes: number): readonly StreamFlowEffect[] {
    if (this.#held !== undefined || this.#owesAccepted) return this.#violation("duplicate reuse");
    this.#held = { bytes, payloads: [] };
    return NO_EFFECTS;
  }

  #reuseAnswered({ kind }: StreamFrame): readonly StreamFlowEffect[] {
    this.#awaitsAccepted = false;
    if (kind === "accepted") return NO_EFFECTS;
    this.isUnsent = true;
    return this.broken("not reusable");
  }

  #data(payload: StreamPayload): readonly StreamFlowEffect[] {
    if (this.#gotEnd) return this.#violation("data after end of stream");
    this.#unconfirmed += frameCost(payload.length);
    // S1
    if (this.#unconfirmed >= STREAM_WINDOW_BYTES + 2 * STREAM_CHUNK_BYTES_MAX) {
      return this.#violation(`${this.#unconfirmed} bytes unconfirmed`);
    }
    this.#receivedBytes = (this.#receivedBytes + payload.length) >>> 0;
    if (this.#held === undefined) return [{ kind: "write", payload }];
    // Waits for the first bytes, so that an accepted request is one that is written.
    // Only a dialled link lends its bytes, and the dialler refuses every `reuse` at once.
    return this.#held.payloads.push(payload) === 1 ? [{ kind: "reconnect" }] : NO_EFFECTS;
  }

  #end(): readonly StreamFlowEffect[] {
    if (this.#gotEnd) return this.#violation("duplicate end of stream");
    if (this.#held !== undefined) return this.answerReuse(false); // S3
    this.#gotEnd = true;
    return [{ kind: "end-socket" }, ...this.#finishIfDone()];
  }

  #confirmed(bytes: number): readonly StreamFlowEffect[] {
    this.#inFlight -= bytes;
    if (this.#inFlight < 0) return this.#violation("acknowledged more bytes than were sent");
    return [{ kind: "resume" }];
  }

  #limited(bytes: number): readonly StreamFlowEffect[] {
    this.#sendWindow = Math.min(bytes, STREAM_WINDOW_BYTES);
    return [{ kind: "resume" }];
  }

  #finishIfDone(): readonly StreamFlowEffect[] {
    if (!this.#sentEnd || !this.#gotEnd) return NO_EFFECTS;
    this.#over = true;
    return [{ kind: "finish" }];
  }

  #violation(reason: string): readonly StreamFlowEffect[] {
    return this.broken(`protocol: ${reason}`);
  }

  #break(reason: string): readonly StreamFlowEffect[] {
    this.#over = true;
    return [{ kind: "break", reason }];
  }
}

export function slicePayload(payload: StreamPayload, start: number, end: number): StreamPayload {
  return typeof payload === "string" ? payload.slice(start, end) : payload.subarray(start, end);
}

function frameCost(payloadBytes: number): number {
  return payloadBytes + STREAM_FRAME_COST_BYTES;
}
