/**
 * Carries datagrams in a byte stream to another node, each with a two-byte length prefix. Datagrams
 * are dropped while the stream is full, as on any network, so senders never block.
 */
import { type Conn, type ConnEvents, EMPTY, IGNORE_EVENTS, type Peer } from "./conn.ts";

const LENGTH_BYTES = 2;

/** Wraps a stream so that each write and each `data` event is one datagram. */
export function wrapDatagramStream(stream: Conn): Conn {
  return new PacketConn(stream);
}

class PacketConn implements Conn, ConnEvents {
  readonly #stream: Conn;
  #events: ConnEvents = IGNORE_EVENTS;
  #rest: Buffer = EMPTY;
  #full = false;

  constructor(stream: Conn) {
    this.#stream = stream;
    stream.listen(this);
  }

  get meter(): Conn["meter"] {
    return this.#stream.meter;
  }

  get bytesRead(): number {
    return this.#stream.bytesRead;
  }

  get bytesWritten(): number {
    return this.#stream.bytesWritten;
  }

  listen(events: ConnEvents): void {
    this.#events = events;
  }

  pause(): void {
    this.#stream.pause();
  }

  resume(): void {
    this.#stream.resume();
  }

  write(bytes: Uint8Array): boolean {
    const { queuedBytes = 0, meter } = this.#stream;
    if (this.#full && queuedBytes >= (meter?.allowance.queueBytes ?? 0)) return true;

    const packet = Buffer.allocUnsafe(LENGTH_BYTES + bytes.length);
    packet.writeUInt16BE(bytes.length);
    packet.set(bytes, LENGTH_BYTES);
    this.#full = !this.#stream.write(packet);
    return true;
  }

  writeText(text: string): boolean {
    return this.write(Buffer.from(text, "latin1"));
  }

  end(): void {
    this.#stream.end();
  }

  destroy(): void {
    this.#stream.destroy();
  }

  reset(): void {
    this.#stream.reset();
  }

  peer(): Peer {
    return this.#stream.peer();
  }

  data(bytes: Buffer): void {
    let rest = this.#rest.length === 0 ? bytes : Buffer.concat([this.#rest, bytes]);
    while (rest.length >= LENGTH_BYTES) {
      const end = LENGTH_BYTES + rest.readUInt16BE();
      if (rest.length < end) break;
      this.#events.data(rest.subarray(LENGTH_BYTES, end));
      rest = rest.subarray(end);
    }
    this.#rest = rest;
  }

  drained(): void {
    this.#full = false;
  }

  closed(error: string | undefined): void {
    this.#events.closed(error);
  }
}
