/**
 * A byte stream over one link: `/stream` between nodes, `/api` to the leader.
 *
 * The first byte of a frame gives its type: 0 is data, 1 is end (this side stops writing, the other
 * may continue), 2 is credit (four bytes, big endian). An aborted stream closes its link, and the
 * other side sees a reset.
 *
 * Invariants:
 *   S1. A side has at most DUPLEX_WINDOW_BYTES in flight that the other side's reader has not
 *       consumed. Each frame costs its length plus DUPLEX_FRAME_BYTES. So neither side buffers
 *       more, however slow the reader is.
 *   S2. The end is delivered after all data. No byte before it is lost or duplicated.
 *   S3. A stream ends without error only when both sides have ended.
 */
import { Duplex } from "node:stream";
import type { DialTarget, Link, LinkCloseInfo, LinkReceiver, Network } from "../../io/network.ts";

/**
 * Flow-control window of a byte stream between nodes: bytes in flight before the reader must grant
 * more.
 */
export const DUPLEX_WINDOW_BYTES = 1024 * 1024;
/**
 * Longest data frame of a byte stream between nodes: long enough to be cheap, short enough to
 * interleave.
 */
export const DUPLEX_CHUNK_BYTES = 64 * 1024;
/**
 * Bytes added to each data frame's cost in a stream's flow-control window, so a flood of tiny
 * frames is bounded too.
 */
const DUPLEX_FRAME_BYTES = 128;

export interface LinkDuplex {
  /** Writable at once. Data written before the link opens is sent when it opens. */
  readonly stream: Duplex;
  /** To be handed to `dial`, or returned by an `LinkAcceptor`. */
  readonly receiver: LinkReceiver;
}

/** Why a stream over a link failed. `code` matches the codes of Node.js sockets. */
export class LinkStreamError extends Error {
  override readonly name = "LinkStreamError";
  readonly end: LinkCloseInfo;
  readonly code: "ECONNREFUSED" | "ECONNRESET" | "ETIMEDOUT";

  constructor(end: LinkCloseInfo) {
    super(end.reason === "" ? end.kind : `${end.kind}: ${end.reason}`);
    this.end = end;
    this.code =
      end.kind === "refused" ? "ECONNREFUSED" : end.kind === "timeout" ? "ETIMEDOUT" : "ECONNRESET";
  }
}

export interface LinkDuplexOptions {
  readonly opened?: (link: Link) => void;
  /** Called when the stream is destroyed before the link has opened. */
  readonly cancel?: () => void;
}

export function createLinkDuplex(options: LinkDuplexOptions = {}): LinkDuplex {
  const stream = new LinkStream(options);
  return { stream, receiver: stream.receiver };
}

/** Dials and returns the stream at once. A failed dial destroys it with a `LinkStreamError`. */
export function dialLinkStream(
  network: Network,
  target: DialTarget,
  opened?: (link: Link) => void,
): Duplex {
  const { stream, receiver } = createLinkDuplex({
    ...(opened === undefined ? {} : { opened }),
    cancel: () => dial.cancel(),
  });
  const dial = network.dial(target, receiver);
  return stream;
}

const DATA = 0;
const END = 1;
const CREDIT = 2;
const CREDIT_BYTES = 5;
/** Credit is granted in batches of a quarter of the window, to save frames. */
const CREDIT_BATCH_BYTES = DUPLEX_WINDOW_BYTES / 4;

interface PendingWrite {
  readonly chunk: Buffer;
  readonly done: (error?: Error | null) => void;
}

class LinkStream extends Duplex {
  readonly receiver: LinkReceiver = {
    opened: (link) => this.#opened(link),
    message: (bytes) => this.#message(bytes),
    closed: (end) => this.#closed(end),
  };
  readonly #options: LinkDuplexOptions;
  #link: Link | undefined;
  #linkEnded = false;
  /** The remaining send credit, in bytes. */
  #window = 0;
  #pending: PendingWrite | undefined;
  /** Chunks received but not yet requested by the reader. */
  readonly #inbox: Buffer[] = [];
  /** The cost of received data for which no credit has been returned. */
  #uncredited = 0;
  /** The part of `#uncredited` that the reader has consumed. */
  #consumed = 0;
  #wanted = false;
  #sentEnd = false;
  #receivedEnd = false;

  constructor(options: LinkDuplexOptions) {
    super({ readableHighWaterMark: DUPLEX_CHUNK_BYTES, writableHighWaterMark: DUPLEX_CHUNK_BYTES });
    this.#options = options;
  }

  override _write(chunk: Buffer, _encoding: string, done: PendingWrite["done"]): void {
    this.#pending = { chunk, done };
    this.#send();
  }

  /** Small writes share a frame. HTTP makes four for each chunk of a body. */
  override _writev(
    writes: readonly { readonly chunk: Buffer }[],
    done: PendingWrite["done"],
  ): void {
    this._write(Buffer.concat(writes.map(({ chunk }) => chunk)), "buffer", done);
  }

  override _final(done: (error?: Error | null) => void): void {
    this.#sentEnd = true;
    this.#link?.send(Uint8Array.of(END));
    done();
  }

  override _read(): void {
    this.#wanted = true;
    this.#deliver();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#inbox.length = 0;
    this.#pending = undefined;
    if (this.#link === undefined && !this.#linkEnded) this.#options.cancel?.();
    this.#link?.close(error?.message ?? (this.#bothEnded() ? "done" : "destroyed"));
    done(error);
  }

  #bothEnded(): boolean {
    return this.#sentEnd && this.#receivedEnd;
  }

  #opened(link: Link): void {
    if (this.destroyed) {
      link.close("destroyed");
      return;
    }
    this.#link = link;
    this.#window = DUPLEX_WINDOW_BYTES;
    this.#options.opened?.(link);
    // If the stream was ended before the link opened, send END now. No data can still be waiting
    // (S2), because `_final` runs only after all writes are done.
    if (this.#sentEnd) link.send(Uint8Array.of(END));
    else this.#send();
  }

  #closed(end: LinkCloseInfo): void {
    this.#link = undefined;
    this.#linkEnded = true;
    // S3. If both sides have ended, unread data stays readable.
    if (!this.#bothEnded()) this.destroy(new LinkStreamError(end));
  }

  #message(bytes: Uint8Array): void {
    if (this.destroyed) return;
    const kind = bytes[0];
    if (kind === DATA && !this.#receivedEnd) this.#data(bytes);
    else if (kind === CREDIT && bytes.length === CREDIT_BYTES) this.#credit(bytes);
    else if (kind === END && bytes.length === 1 && !this.#receivedEnd) this.#end();
    else this.#violation(`frame ${String(kind)} of ${bytes.length} bytes`);
  }

  #data(bytes: Uint8Array): void {
    const chunk = Buffer.from(bytes.buffer, bytes.byteOffset + 1, bytes.length - 1);
    this.#uncredited += frameCost(chunk);
    if (this.#uncredited > DUPLEX_WINDOW_BYTES) {
      this.#violation(`${this.#uncredited} bytes in flight`); // The peer violates S1.
      return;
    }
    this.#inbox.push(chunk);
    this.#deliver();
  }

  #end(): void {
    this.#receivedEnd = true;
    this.#deliver();
  }

  #credit(bytes: Uint8Array): void {
    const amount = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).readUInt32BE(1);
    this.#window += amount;
    if (this.#window > DUPLEX_WINDOW_BYTES) this.#violation(`credit of ${this.#window} bytes`);
    else this.#send();
  }

  #deliver(): void {
    while (this.#wanted && this.#inbox.length > 0) {
      const chunk = this.#inbox.shift();
      if (chunk === undefined) break;
      this.#consumed += frameCost(chunk);
      // `push` may call `_read`, which sets `#options` again.
      this.#wanted = false;
      if (this.push(chunk)) this.#wanted = true;
    }
    if (this.#consumed >= CREDIT_BATCH_BYTES) this.#grant();
    // A reader may re-enter from `push`. Clear `#options` first, so the end is pushed only once.
    if (this.#receivedEnd && this.#inbox.length === 0 && this.#wanted) {
      this.#wanted = false;
      this.push(null);
    }
  }

  #grant(): void {
    const frame = Buffer.alloc(CREDIT_BYTES);
    frame[0] = CREDIT;
    frame.writeUInt32BE(this.#consumed, 1);
    this.#uncredited -= this.#consumed;
    this.#consumed = 0;
    this.#link?.send(frame);
  }

  #send(): void {
    const link = this.#link;
    while (link !== undefined && this.#pending !== undefined) {
      const { chunk, done } = this.#pending;
      const part = chunk.subarray(0, Math.min(DUPLEX_CHUNK_BYTES, chunk.length));
      const cost = frameCost(part);
      if (cost > this.#window) return;
      this.#window -= cost;
      const frame = Buffer.allocUnsafe(part.length + 1);
      frame[0] = DATA;
      frame.set(part, 1);
      // A refused send closes the link, which then destroys this stream.
      if (!link.send(frame)) return;
      const rest = chunk.subarray(part.length);
      this.#pending = rest.length === 0 ? undefined : { chunk: rest, done };
      if (rest.length === 0) done();
    }
  }

  #violation(what: string): void {
    this.destroy(new LinkStreamError({ kind: "protocol", reason: what }));
  }
}

function frameCost(chunk: Uint8Array): number {
  return chunk.length + DUPLEX_FRAME_BYTES;
}
