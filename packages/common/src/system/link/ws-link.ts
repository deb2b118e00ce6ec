/**
 * One link: a WebSocket over an established TLS socket, on either side.
 *
 * Invariants:
 *   W1. The receiver's `closed` is called exactly once, and nothing is called after it.
 *   W2. The receiver is never called from within `send` or `close`.
 *   W3. Queued bytes stay below LINK_QUEUE_BYTES_MAX; at the bound the link ends, no message is
 *       skipped.
 *   W4. A slow link is not silent. Every byte counts as a sign of life, and a side that only
 *       receives, or has paused, sends heartbeats: the peer's ping may wait behind its data.
 */
import type { TLSSocket } from "node:tls";
import type { RawData, WebSocket } from "ws";
import type { Clock } from "../../io/clock.ts";
import type { Link, LinkCloseInfo, LinkReceiver, PeerIdentity } from "../../io/network.ts";
import { LINK_QUEUE_BYTES_MAX, MESSAGE_BYTES_MAX } from "../../limits.ts";
import type { Instant } from "../../time.ts";
import { DelayQueue } from "../delay-queue.ts";
import { PARTIAL_FRAME_EVENT } from "./frame-reader.ts";

/** A link that has been silent this long is pinged. */
export const LINK_PING_AFTER_MS = 5000;
/** A side that has sent nothing for this long sends an unsolicited pong (RFC 6455, 5.5.3). */
const LINK_HEARTBEAT_MS = 3000;
/** A link that stays silent this long despite a ping is half open and ends with `timeout`. */
export const LINK_SILENCE_MAX_MS = 10_000;
/** After `close`, a slow peer has this long to read the queued data before the socket is cut. */
const LINK_CLOSE_TIMEOUT_MS = 30_000;

export interface LinkTrafficStats {
  messagesSent: number;
  bytesSent: number;
  messagesReceived: number;
  bytesReceived: number;
}

export interface WsLinkOptions {
  readonly peer: PeerIdentity;
  readonly remote: string;
  /** The host part of the peer's own address. Simulated partitions match on it. */
  readonly peerHost: string;
  readonly socket: TLSSocket;
  readonly ws: WebSocket;
  readonly receiver: LinkReceiver;
  readonly traffic: LinkTrafficStats;
  readonly clock: Clock;
  readonly ended: (link: WsLink, end: LinkCloseInfo) => void;
}

/** A simulated partition: "cut" blocks both ways, "deaf" blocks incoming data. */
export type PartitionMode = "none" | "cut" | "deaf";

/** Options of every WebSocket, client and server alike. */
export const WEBSOCKET_OPTIONS = {
  perMessageDeflate: false,
  maxPayload: MESSAGE_BYTES_MAX,
  skipUTF8Validation: true,
  closeTimeout: LINK_CLOSE_TIMEOUT_MS,
} as const;

/** Messages below this are gathered into one TLS record and one system call per turn. */
const CORK_BELOW_BYTES = 16 * 1024;
const CLOSE_NORMAL = 1000;
const CLOSE_UNSUPPORTED = 1003;
const CLOSE_ABNORMAL = 1006;
/** A close frame has 125 bytes, two of them for the code. */
const CLOSE_REASON_BYTES_MAX = 123;
const PROTOCOL_CODES: ReadonlySet<number> = new Set([1002, CLOSE_UNSUPPORTED, 1007, 1009]);

export class WsLink implements Link {
  readonly peer: PeerIdentity;
  readonly remote: string;
  readonly peerHost: string;
  readonly #socket: TLSSocket;
  readonly #ws: WebSocket;
  readonly #receiver: LinkReceiver;
  readonly #traffic: LinkTrafficStats;
  readonly #clock: Clock;
  readonly #ended: (link: WsLink, end: LinkCloseInfo) => void;
  #end: LinkCloseInfo | undefined;
  #corked = false;
  #partition: PartitionMode = "none";
  /** Messages held during a simulated partition, as TCP would hold them for retransmission. */
  #held: Uint8Array[] | undefined;
  #heldBytes = 0;
  /** Outgoing messages on a simulated slow link. They count as queued (W3). */
  readonly #delayed: DelayQueue;
  #delayedBytes = 0;
  #received = false;
  #pinged = false;
  /** What `probe` knows: something has arrived, nothing has, or when it sent its ping. */
  #probe: "heard" | "quiet" | Instant = "heard";
  #paused = false;
  #silentSince: number;
  /** The socket's count of written bytes, and the sweep that first saw it. */
  #written = { bytes: -1, at: 0 };

  constructor(options: WsLinkOptions) {
    this.peer = options.peer;
    this.remote = options.remote;
    this.peerHost = options.peerHost;
    this.#socket = options.socket;
    this.#ws = options.ws;
    this.#receiver = options.receiver;
    this.#traffic = options.traffic;
    this.#clock = options.clock;
    this.#ended = options.ended;
    this.#silentSince = options.clock.now();
    this.#delayed = new DelayQueue(options.clock);
    this.#socket.setNoDelay(true);
    this.#listen();
  }

  send(bytes: Uint8Array, release?: () => void): boolean {
    if (this.#end !== undefined) return false;
    if (bytes.length > MESSAGE_BYTES_MAX) {
      return this.#fail("protocol", `a message of ${bytes.length} bytes is too long`);
    }
    const queued = this.queuedBytes() + bytes.length;
    if (queued > LINK_QUEUE_BYTES_MAX) {
      return this.#fail("overflow", `the peer does not read: ${queued} bytes queued`);
    }
    if (this.#delayed.isActive) this.#transmitLater(bytes);
    else this.#transmit(bytes, release);
    return true;
  }

  queuedBytes(): number {
    return this.#ws.bufferedAmount + this.#heldBytes + this.#delayedBytes;
  }

  pause(): void {
    this.#paused = true;
    this.#ws.pause();
  }

  resume(): void {
    if (!this.#paused) return;
    this.#paused = false;
    // The paused time does not count as the peer's silence.
    this.#markReceived();
    if (this.#partition === "none") this.#ws.resume();
  }

  probe(): number {
    if (this.#probe === "heard" || this.#paused || this.#end !== undefined) {
      this.#probe = "quiet";
      return 0;
    }
    if (this.#probe !== "quiet") return this.#clock.now() - this.#probe;
    this.#probe = this.#clock.now();
    if (this.#held === undefined) this.#ws.ping();
    return 0;
  }

  close(reason: string): void {
    if (this.#end !== undefined) return;
    if (this.#partition !== "none") return this.abort({ kind: "closed", reason });
    this.#finish({ kind: "closed", reason });
    const clipped = truncateUtf8(reason, CLOSE_REASON_BYTES_MAX);
    this.#delayed.run(() => this.#ws.close(CLOSE_NORMAL, clipped));
  }

  /** Ends the link at once and discards the queued messages. */
  abort(end: LinkCloseInfo): void {
    this.#finish(end);
    this.#delayed.clear();
    this.#ws.terminate();
  }

  /** Sends every message, and the close frame, this much later. */
  setDelay(delayMs: number): void {
    this.#delayed.setDelay(delayMs);
  }

  /** "cut" stops reading and writing, and "deaf" stops reading. No message is lost. */
  setPartition(partition: PartitionMode): void {
    if (this.#end !== undefined || partition === this.#partition) return;
    // Restart the silence timer when the partition heals.
    if (partition === "none") this.#markReceived();
    this.#partition = partition;
    const held = this.#held ?? [];
    this.#held = partition === "cut" ? held : undefined;
    if (partition !== "cut") {
      this.#heldBytes = 0;
      for (const bytes of held) this.#write(bytes);
    }
    if (partition !== "none") this.#ws.pause();
    else if (!this.#paused) this.#ws.resume();
  }

  /**
   * Pings a quiet peer and times out a silent one. Called about every second. `stalledMs` is the
   * time this process was stalled, which does not count as the peer's silence.
   */
  sweep(now: Instant, stalledMs: number): void {
    this.#silentSince += stalledMs;
    const bytes = this.#socket.bytesWritten;
    if (bytes !== this.#written.bytes) this.#written = { bytes, at: now };

    if (this.#received || this.#paused) {
      const isHeartbeatDue = now - this.#written.at >= LINK_HEARTBEAT_MS;
      if (isHeartbeatDue && this.#partition === "none") this.#ws.pong(); // W4
      this.#received = false;
      this.#pinged = false;
      this.#silentSince = now;
      return;
    }
    const silentMs = now - this.#silentSince;
    if (silentMs >= LINK_SILENCE_MAX_MS) {
      this.abort({ kind: "timeout", reason: `${this.remote} was silent for ${silentMs} ms` });
    } else if (silentMs >= LINK_PING_AFTER_MS && !this.#pinged && this.#held === undefined) {
      this.#pinged = true;
      this.#ws.ping();
    }
  }

  #listen(): void {
    this.#ws.on("message", (data, isBinary) => this.#onMessage(data, isBinary));
    this.#socket.on("data", () => this.#markReceived()); // W4
    this.#socket.on(PARTIAL_FRAME_EVENT, () => this.#markReceived());
    // A peer that breaks the protocol is told why. Its close frame may never come, so don't wait.
    this.#ws.on("error", (error) => {
      this.#finish(toLinkEnd(CLOSE_ABNORMAL, Buffer.alloc(0), error));
      this.#socket.destroySoon();
    });
    this.#ws.on("close", (code, reason) => this.#finish(toLinkEnd(code, reason, undefined)));
    this.#socket.on("drain", () => {
      if (this.#end === undefined) this.#receiver.drained?.();
    });
  }

  #markReceived(): void {
    this.#received = true;
    this.#probe = "heard";
  }

  #onMessage(data: RawData, isBinary: boolean): void {
    if (this.#end !== undefined) return;
    if (!isBinary || !(data instanceof Uint8Array)) {
      this.#finish({ kind: "protocol", reason: "a text message" });
      this.#ws.close(CLOSE_UNSUPPORTED);
      return;
    }
    this.#traffic.messagesReceived += 1;
    this.#traffic.bytesReceived += data.length;
    this.#receiver.message(data);
  }

  #transmitLater(bytes: Uint8Array): void {
    this.#delayedBytes += bytes.length;
    this.#delayed.run(() => {
      this.#delayedBytes -= bytes.length;
      this.#transmit(bytes);
      // The socket emits "drain" only if its own buffer was full.
      const isDrained =
        this.#delayedBytes + this.#heldBytes === 0 && !this.#socket.writableNeedDrain;
      if (isDrained && this.#end === undefined) this.#receiver.drained?.();
    });
  }

  #transmit(bytes: Uint8Array, release?: () => void): void {
    if (this.#held === undefined) return this.#write(bytes, release);
    this.#held.push(bytes);
    this.#heldBytes += bytes.length;
  }

  #write(bytes: Uint8Array, release?: () => void): void {
    this.#traffic.messagesSent += 1;
    this.#traffic.bytesSent += bytes.length;
    if (!this.#corked && bytes.length < CORK_BELOW_BYTES) {
      this.#corked = true;
      this.#socket.cork();
      process.nextTick(() => {
        this.#corked = false;
        this.#socket.uncork();
      });
    }
    this.#ws.send(bytes, release);
  }

  #fail(kind: LinkCloseInfo["kind"], reason: string): false {
    this.abort({ kind, reason });
    return false;
  }

  #finish(end: LinkCloseInfo): void {
    if (this.#end !== undefined) return;
    this.#end = end;
    this.#held = undefined;
    this.#heldBytes = 0;
    this.#ended(this, end);
    // W2: deferred, because `send` and `close` call this method.
    setImmediate(() => this.#receiver.closed(end));
  }
}

/** Truncates to at most `max` bytes of UTF-8 without splitting a character. */
export function truncateUtf8(text: string, max: number): string {
  let bytes = Buffer.from(text);
  if (bytes.length <= max) return text;
  bytes = bytes.subarray(0, max);
  return bytes.toString("utf8").replace(/\uFFFD+$/u, "");
}

function toLinkEnd(code: number, reason: Buffer, error: Error | undefined): LinkCloseInfo {
  const text = error?.message ?? reason.toString("utf8");
  const broken = error !== undefined && "code" in error && String(error.code).startsWith("WS_ERR_");
  if (broken || PROTOCOL_CODES.has(code))
    return { kind: "protocol", reason: text || `code ${code}` };
  if (code === CLOSE_NORMAL) return { kind: "closed", reason: text };
  return { kind: "closed", reason: text || "the connection was lost" };
}
