/**
 * One simulated link: two pipes and the two ends that processes see. A pipe keeps order, has
 * latency, and stalls while the network is cut. Like TCP, it loses data only when it closes.
 */
import { must } from "@skein/common/assert";
import type { Link, LinkCloseInfo, LinkReceiver, PeerIdentity } from "@skein/common/io/network";
import { LINK_QUEUE_BYTES_MAX, MESSAGE_BYTES_MAX } from "@skein/common/limits";
import { LINK_PING_AFTER_MS, LINK_SILENCE_MAX_MS } from "@skein/common/system/link/ws-link";
import type { SimProcessClock } from "./sim-clock.ts";

/** The network's behaviour, as a link sees it. */
export interface Wire {
  /** A random travel time for a message of this size. */
  travelMs(bytes: number): number;
  isCut(from: string, to: string): boolean;
  /** Extra time after a cut was healed: senders back off before they try again. */
  retryMs(): number;
  /** True when this message breaks the connection. */
  loses(): boolean;
  /** True when a killed process's last messages die with it. */
  resets(): boolean;
}

type Item =
  | { readonly kind: "open" }
  | { readonly kind: "message"; readonly bytes: Uint8Array }
  | { readonly kind: "end"; readonly end: LinkCloseInfo };

const LOST: LinkCloseInfo = { kind: "closed", reason: "the connection was lost" };
/** As with Node.js sockets, a sender gets `drained` only if it had queued at least this much. */
const DRAIN_BYTES = 16 * 1024;
/** A liveness check this late means that this process was paused, so the peer is not blamed. */
const STALL_MS = 2000;

/** One direction of a link. */
export class Pipe {
  readonly #wire: Wire;
  readonly from: string;
  readonly to: string;
  readonly #clock: SimProcessClock;
  readonly #arrived: (item: Item) => void;
  readonly #drained: () => void;
  readonly #exactNow: () => number;
  /** The items that were sent but have not arrived yet, in order. */
  #items: Item[] = [];
  /** How many of `#items` have an arrival scheduled. */
  #moving = 0;
  #lastAt = 0;
  /** Incremented to invalidate all scheduled arrivals. */
  #flight = 0;
  undeliveredBytes = 0;
  /** The most bytes queued since the sender was last told `drained`. */
  #most = 0;

  constructor(options: {
    readonly wire: Wire;
    readonly from: string;
    readonly to: string;
    /** The receiving process's clock. */
    readonly clock: SimProcessClock;
    readonly exactNow: () => number;
    readonly arrived: (item: Item) => void;
    readonly drained: () => void;
  }) {
    this.#wire = options.wire;
    this.from = options.from;
    this.to = options.to;
    this.#clock = options.clock;
    this.#exactNow = options.exactNow;
    this.#arrived = options.arrived;
    this.#drained = options.drained;
  }

  put(item: Item): void {
    this.#items.push(item);
    if (item.kind === "message") this.undeliveredBytes += item.bytes.length;
    if (!this.#wire.isCut(this.from, this.to)) this.#move(0);
  }

  /** Discards everything in flight. Only an `end` item may follow. */
  drop(): void {
    this.#items = [];
    this.#moving = 0;
    this.#flight += 1;
    this.undeliveredBytes = 0;
  }

  /** Resumes delivery after the cut between the hosts was healed. */
  resume(): void {
    if (this.#wire.isCut(this.from, this.to) || this.#items.length === this.#moving) return;
    this.#move(this.#wire.retryMs());
  }

  #move(extraMs: number): void {
    const now = this.#exactNow();
    const flight = this.#flight;
    for (const item of this.#items.slice(this.#moving)) {
      const bytes = item.kind === "message" ? item.bytes.length : 0;
      // An item never arrives before an earlier item.
      this.#lastAt = Math.max(this.#lastAt, now + extraMs + this.#wire.travelMs(bytes));
      this.#moving += 1;
      this.#clock.deliver(this.#lastAt - now, () => this.#arrive(flight));
    }
  }

  #arrive(flight: number): void {
    if (flight !== this.#flight) return;
    if (this.#wire.isCut(this.from, this.to)) {
      // This item and all later items wait for `resume`.
      this.#moving = 0;
      this.#flight += 1;
      return;
    }
    const item = must(this.#items.shift(), "the item that arrived");
    this.#moving -= 1;
    this.#arrived(item);
  }

  /** Records that the receiver read the item, which frees its space in the sender's queue. */
  taken(item: Item): void {
    if (item.kind !== "message") return;
    this.undeliveredBytes = Math.max(0, this.undeliveredBytes - item.bytes.length);
    this.#most = Math.max(this.#most, this.undeliveredBytes + item.bytes.length);
    if (this.undeliveredBytes > 0 || this.#most < DRAIN_BYTES) return;
    this.#most = 0;
    this.#drained();
  }
}

export class SimLink implements Link {
  readonly peer: PeerIdentity;
  readonly remote: string;
  readonly #clock: SimProcessClock;
  readonly #wire: Wire;
  readonly #receiver: LinkReceiver;
  readonly #out: () => Pipe;
  readonly #in: () => Pipe;
  readonly #responsive: () => boolean;
  readonly #released: () => void;
  #opened = false;
  #end: LinkCloseInfo | undefined;
  #receivedAt: number;
  /** When `probe` first found that a ping would not be answered. */
  #probedAt: number | undefined;
  /** Items that arrived while this end was paused. They still count in the peer's queue. */
  #unread: Item[] | undefined;

  constructor(options: {
    readonly peer: PeerIdentity;
    readonly remote: string;
    readonly clock: SimProcessClock;
    readonly wire: Wire;
    readonly receiver: LinkReceiver;
    readonly out: () => Pipe;
    readonly in: () => Pipe;
    /** True when a ping would be answered now. */
    readonly responsive: () => boolean;
    readonly released: () => void;
  }) {
    this.peer = options.peer;
    this.remote = options.remote;
    this.#clock = options.clock;
    this.#wire = options.wire;
    this.#receiver = options.receiver;
    this.#out = options.out;
    this.#in = options.in;
    this.#responsive = options.responsive;
    this.#released = options.released;
    this.#receivedAt = options.clock.now();
  }

  send(bytes: Uint8Array): boolean {
    if (this.#end !== undefined) return false;
    if (bytes.length > MESSAGE_BYTES_MAX) {
      return this.#refuse("protocol", `a message of ${bytes.length} bytes is too long`);
    }
    const queued = this.queuedBytes() + bytes.length;
    if (queued > LINK_QUEUE_BYTES_MAX) {
      return this.#refuse("overflow", `the peer does not read: ${queued} bytes queued`);
    }
    if (this.#wire.loses()) this.break();
    else this.#out().put({ kind: "message", bytes });
    return true;
  }

  queuedBytes(): number {
    return this.#out().undeliveredBytes;
  }

  pause(): void {
    this.#unread ??= [];
  }

  resume(): void {
    const unread = this.#unread ?? [];
    this.#unread = undefined;
    for (const [at, item] of unread.entries()) {
      if (this.#unread !== undefined) {
        // The receiver paused again. The cast undoes the compiler's stale narrowing.
        (this.#unread as Item[]).push(...unread.slice(at));
        return;
      }
      this.#in().taken(item);
      this.#handle(item);
    }
  }

  probe(): number {
    const now = this.#clock.now();
    this.#probedAt = this.#responsive() || !this.isOpen() ? undefined : (this.#probedAt ?? now);
    return now - (this.#probedAt ?? now);
  }

  /** Called when the peer has read everything that this end had queued. */
  drained(): void {
    if (this.#end === undefined) this.#receiver.drained?.();
  }

  close(reason: string): void {
    const end: LinkCloseInfo = { kind: "closed", reason };
    if (this.#finish(end)) this.#out().put({ kind: "end", end });
  }

  /** Called by the network when the link is up at this end. */
  open(): void {
    if (this.#end !== undefined || this.#opened) return;
    this.#opened = true;
    this.#receivedAt = this.#clock.now();
    this.#watch();
    this.#receiver.opened(this);
  }

  isOpen(): boolean {
    return this.#opened && this.#end === undefined;
  }

  take(item: Item): void {
    this.#receivedAt = this.#clock.now();
    if (this.#unread !== undefined) {
      this.#unread.push(item);
      return;
    }
    this.#in().taken(item);
    this.#handle(item);
  }

  #handle(item: Item): void {
    if (item.kind === "message") {
      if (this.#end === undefined) this.#receiver.message(item.bytes);
    } else if (item.kind === "end") {
      this.#finish(item.end);
    } else {
      this.open();
    }
  }

  /** Breaks the connection. Data in flight is lost, and both ends learn that the link closed. */
  break(): void {
    this.#out().drop();
    this.#out().put({ kind: "end", end: LOST });
    this.#clock.deliver(this.#wire.travelMs(0), () => this.#finish(LOST));
  }

  /** This end's process was killed, so the operating system closes the connection. */
  die(): void {
    if (this.#end !== undefined) return;
    this.#end = LOST;
    if (this.#wire.resets()) this.#out().drop();
    this.#out().put({ kind: "end", end: LOST });
    this.#released();
  }

  /** Fails this end. The peer loses the data in flight and then sees the connection close. */
  fail(end: LinkCloseInfo): void {
    if (!this.#finish(end)) return;
    this.#out().drop();
    this.#out().put({ kind: "end", end: LOST });
  }

  #watch(): void {
    const expected = this.#clock.now() + LINK_PING_AFTER_MS;
    this.#clock.after(LINK_PING_AFTER_MS, () => {
      if (this.#end !== undefined) return;
      const now = this.#clock.now();
      if (this.#responsive() || now - expected > STALL_MS) this.#receivedAt = now;
      const silentMs = now - this.#receivedAt;
      if (silentMs < LINK_SILENCE_MAX_MS) return this.#watch();
      this.fail({ kind: "timeout", reason: `${this.remote} was silent for ${silentMs} ms` });
    });
  }

  #refuse(kind: LinkCloseInfo["kind"], reason: string): false {
    this.fail({ kind, reason });
    return false;
  }

  #finish(end: LinkCloseInfo): boolean {
    if (this.#end !== undefined) return false;
    this.#end = end;
    this.#released();
    this.#clock.deliver(0, () => this.#receiver.closed(end));
    return true;
  }
}
