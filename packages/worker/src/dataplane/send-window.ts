/**
 * Limits a link's bytes in flight to what it delivers in little more than a round trip, as BBR
 * does. Otherwise frames would wait in the buffers of the kernel and of relays, where none can pass
 * another. The sender puts marks between its frames, and the peer echoes each.
 *
 * Invariants:
 *   S1. A closed window awaits an echo, provided that `nextMark` follows each frame and echo.
 *   S2. Until its first echo, a peer gets one mark and no limit.
 *   S3. The base round trip rises only when both directions are empty. If it included a queue, the
 *       two windows would drive each other up.
 *   S4. One stream on a long path is not held back until the link proves slow. A rate measured
 *       during TCP's slow start is far too low, so an initial window applies until then.
 */

/** Admits two full frames of the overlay, so that one travels while the other is confirmed. */
const WINDOW_BYTES_MIN = 48 * 1024;
/** Stays below the queue at which a link ends. */
const WINDOW_BYTES_MAX = 8 * 1024 * 1024;
/** The window in round trips. The excess lets the rate grow, and bridges a retransmission. */
const WINDOW_GAIN = 2;
/** A slow link gets less, because the last frame exceeds its window by a large part. */
const SLOW_GAIN = 1.1;
const SLOW_ROUND_TRIP_BYTES = 96 * 1024;
/** Added to the round trip, because a busy process echoes late. */
const SLACK_MS = 10;
/** A mark also waits for the frame before it, which is no sign of a queue. */
const HEADROOM_BYTES = 16 * 1024;
const MARKS_PER_WINDOW = 8;
/** The rate is the highest of this many round trips, so one loss or stall does not lower it. */
const RATE_ROUNDS = 3;
/** A path may get longer, so a busy link is emptied and measured after this many round trips. */
const BASE_ROUND_TRIPS = 100;
const BASE_AGE_MS_MAX = 15_000;
/** The initial window assumes 100 Mbit/s, so that a short path gets only the least window. */
const INITIAL_BYTES_PER_MS = 12_500;
/** A queue that lasts this many round trips is not that of TCP's slow start, which takes six. */
const INITIAL_QUEUE_ROUND_TRIPS = 10;

export interface SendWindowOptions {
  readonly bytesMin?: number;
  /** The most that one stream has in flight, if streams have windows of their own (S4). */
  readonly streamBytes?: number;
}

/** `hold` is a mark after which the peer sends no frames until the next mark. */
export type MarkKind = "mark" | "hold";

interface Mark {
  readonly at: number;
  readonly sent: number;
  /** The unconfirmed bytes before the mark, and the time over which they were sent. */
  readonly bytesAhead: number;
  readonly sendingMs: number;
}

export class SendWindow {
  readonly #marks: Mark[] = [];
  #sent = 0;
  #marked = 0;
  #confirmed: Pick<Mark, "at" | "sent"> = { at: 0, sent: 0 };
  readonly #bytesMin: number;
  #bytes: number;
  readonly #streamBytes: number;
  #hasInitialWindow = true;
  /** Since when the bytes in flight have exceeded the measured window. */
  #queuedSince: number | undefined;
  /** The shortest round trip since the link was last emptied. */
  #base: { ms: number; readonly at: number } | undefined;
  #phase: "draining" | "measuring" | "sending" = "draining";
  /** The highest rate of each recent round in bytes per millisecond, newest first. */
  #rates = [0];
  #roundEnd = 0;
  #wasFull = false;
  #receivedInRound = 0;
  #isPeerBusy = false;

  constructor({ bytesMin = WINDOW_BYTES_MIN, streamBytes = 0 }: SendWindowOptions = {}) {
    this.#bytesMin = bytesMin;
    this.#bytes = bytesMin;
    this.#streamBytes = streamBytes;
  }

  get isEnforced(): boolean {
    return this.#base !== undefined;
  }

  get isOpen(): boolean {
    if (this.#base === undefined) return true; // S2
    if (this.#phase === "draining") return false;

    const assumedBytes = WINDOW_GAIN * INITIAL_BYTES_PER_MS * this.#base.ms;
    const initialBytes = this.#hasInitialWindow ? Math.min(assumedBytes, this.#streamBytes) : 0;
    return this.#inFlight < Math.max(this.#bytes, initialBytes); // S4
  }

  get #inFlight(): number {
    return this.#sent - this.#confirmed.sent;
  }

  recordFrame(bytes: number): void {
    this.#sent += bytes;
    this.#wasFull ||= !this.isOpen;
  }

  recordPeerFrame(bytes: number): void {
    this.#receivedInRound += bytes;
  }

  /** Returns the mark that the caller must send now, if any. */
  nextMark(now: number): MarkKind | undefined {
    const isDrained = this.#phase === "draining" && this.#marks.length === 0;
    if (isDrained) {
      this.#phase = "measuring";
      return this.#addMark("mark", now);
    }
    if (this.#phase === "draining" || this.#base === undefined) return undefined; // S2

    const ageMsMax = Math.min(BASE_ROUND_TRIPS * (this.#base.ms + SLACK_MS), BASE_AGE_MS_MAX);
    const isLight = this.isOpen && this.#inFlight < Math.max(WINDOW_BYTES_MIN, this.#streamBytes);
    const isBusy = this.#marks.length > 0 && !isLight; // S4
    if (this.#phase === "sending" && isBusy && now - this.#base.at > ageMsMax) {
      this.#phase = "draining";
      return this.#addMark("hold", now); // S3
    }

    const isDue = this.#sent - this.#marked >= this.#bytes / MARKS_PER_WINDOW; // S1
    return isDue ? this.#addMark("mark", now) : undefined;
  }

  recordEcho(now: number): void {
    const mark = this.#marks.shift();
    if (mark === undefined) return;
    this.#confirmed = mark;

    const ms = Math.max(1, now - mark.at);
    if (this.#base === undefined || this.#phase === "measuring") {
      this.#base = { ms, at: now };
      this.#phase = "sending";
    }
    this.#base.ms = Math.min(this.#base.ms, ms);

    // A round in which the senders left room does not show what the link can carry.
    if (mark.sent > this.#roundEnd && this.#wasFull) {
      this.#rates = [0, ...this.#rates].slice(0, RATE_ROUNDS);
      this.#roundEnd = this.#sent;
      this.#wasFull = false;
      this.#isPeerBusy = this.#receivedInRound >= WINDOW_BYTES_MIN;
      this.#receivedInRound = 0;
    }

    // Delayed echoes arrive together, but no link delivers faster than it was fed.
    const rate = mark.bytesAhead / Math.max(ms, mark.sendingMs);
    this.#rates[0] = Math.max(this.#rates[0] ?? 0, rate);
    const roundTripBytes = Math.max(...this.#rates) * (this.#base.ms + SLACK_MS);
    this.#bytes = Math.max(chooseWindowBytes(roundTripBytes, this.#isPeerBusy), this.#bytesMin);

    this.#reviewInitialWindow(now, this.#base.ms);
  }

  #reviewInitialWindow(now: number, baseMs: number): void {
    const isQueued = this.#inFlight >= this.#bytes;
    this.#queuedSince = isQueued ? (this.#queuedSince ?? now) : undefined;

    const queuedMs = now - (this.#queuedSince ?? now);
    if (queuedMs > INITIAL_QUEUE_ROUND_TRIPS * (baseMs + SLACK_MS)) this.#hasInitialWindow = false;
  }

  #addMark(kind: MarkKind, now: number): MarkKind {
    const { at, sent } = this.#confirmed;
    this.#marks.push({
      at: now,
      sent: this.#sent,
      bytesAhead: this.#sent - sent,
      sendingMs: now - at,
    });
    this.#marked = this.#sent;
    return kind;
  }
}

function chooseWindowBytes(roundTripBytes: number, isPeerBusy: boolean): number {
  // Echoes wait behind the frames of a busy peer, so the lower gain would starve this direction.
  const slow = isPeerBusy ? 0 : Math.min(roundTripBytes, SLOW_ROUND_TRIP_BYTES);
  const bytes = HEADROOM_BYTES + SLOW_GAIN * slow + WINDOW_GAIN * (roundTripBytes - slow);
  return Math.min(bytes, WINDOW_BYTES_MAX);
}
