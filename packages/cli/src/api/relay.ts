/**
 * Carries many connections to the API over the standard input and output of one command,
 * `skein system dial-stdio`. After a preface and a greeting, both sides send frames: a byte for the
 * type, and four each for the connection's id and a length. Only data frames have a payload.
 *
 * The input is always read, and credit limits each connection. `node:http2` stops reading while it
 * writes, so two of its sessions block each other once both pipes are full.
 */
import type { Socket } from "node:net";
import type { Readable, Writable } from "node:stream";

/** A valid request, so that a command that only copies bytes shows itself by the API's response. */
export const RELAY_PREFACE =
  "GET /_ping HTTP/1.1\r\nHost: skein\r\nSkein-Relay: 1\r\nConnection: close\r\n\r\n";
export const RELAY_GREETING = "skein-relay 1\n";
/** Starts the command's own errors, which tells them from those of ssh and of the shell. */
export const RELAY_ERROR_PREFIX = "Cannot relay the API: ";

/** Unread bytes of one connection. It is ssh's own window, so a far server is no slower. */
const WINDOW_BYTES = 2 * 2 ** 20;
const HEADER_BYTES = 9;
/** `end` closes one direction, and `close` both. The length of `credit` is the bytes written. */
const FRAME = { open: 1, data: 2, end: 3, close: 4, credit: 5, ping: 6, pong: 7 } as const;

interface Channel {
  readonly socket: Socket;
  credit: number;
}

export class Relay {
  /** Resolves when the input has ended or is invalid. */
  readonly closed: Promise<void>;
  readonly #input: Readable;
  readonly #output: Writable;
  readonly #dial: (() => Socket) | undefined;
  readonly #channels = new Map<number, Channel>();
  #lastId = 0;
  #isClosed = false;
  #header: Buffer = Buffer.alloc(0);
  /** The data frame that is being read. */
  #payload = { id: 0, bytesLeft: 0 };

  /** The server's side has `dial`. All sockets must allow half-open connections. */
  constructor(input: Readable, output: Writable, dial?: () => Socket) {
    this.#input = input;
    this.#output = output;
    this.#dial = dial;
    this.closed = new Promise((resolve) => {
      const close = (): void => {
        this.#isClosed = true;
        for (const id of [...this.#channels.keys()]) this.#drop(id);
        resolve();
      };
      input.on("end", close).on("close", close).on("error", close);
    });
    input.on("data", (chunk: Buffer) => this.#read(chunk)).resume();
  }

  /** Carries `client` to the API. */
  accept(client: Socket): void {
    if (this.#isClosed) return void client.destroy();
    this.#lastId += 1;
    this.#send(FRAME.open, this.#lastId);
    this.#attach(this.#lastId, client);
  }

  /** Makes the other side send something. */
  ping(): void {
    this.#send(FRAME.ping, 0);
  }

  #attach(id: number, socket: Socket): void {
    const channel = { socket, credit: WINDOW_BYTES };
    this.#channels.set(id, channel);
    socket.on("data", (chunk: Buffer) => {
      if (!this.#channels.has(id)) return;
      this.#send(FRAME.data, id, chunk.length, chunk);
      channel.credit -= chunk.length;
      if (channel.credit <= 0) socket.pause();
    });
    socket.on("end", () => this.#send(FRAME.end, id)).on("error", () => undefined);
    socket.on("close", () => this.#channels.delete(id) && this.#send(FRAME.close, id));
  }

  /** The socket still gets what has arrived for it. */
  #drop(id: number): void {
    this.#channels.get(id)?.socket.resume().destroySoon();
    this.#channels.delete(id);
  }

  #send(type: number, id: number, length = 0, payload?: Buffer): void {
    if (this.#isClosed || !this.#output.writable) return;
    const header = Buffer.alloc(HEADER_BYTES, type);
    header.writeUInt32BE(id, 1);
    header.writeUInt32BE(length, 5);
    this.#output.write(payload === undefined ? header : Buffer.concat([header, payload]));
  }

  #read(chunk: Buffer): void {
    for (let rest = chunk; rest.length > 0 && !this.#input.destroyed; ) {
      const { id, bytesLeft } = this.#payload;
      const part = rest.subarray(0, bytesLeft || HEADER_BYTES - this.#header.length);
      rest = rest.subarray(part.length);
      if (bytesLeft > 0) {
        this.#payload.bytesLeft -= part.length;
        this.#deliver(id, part);
        continue;
      }
      const header = Buffer.concat([this.#header, part]);
      this.#header = header.length < HEADER_BYTES ? header : Buffer.alloc(0);
      if (header.length < HEADER_BYTES) return;
      this.#receive(header.readUInt8(0), header.readUInt32BE(1), header.readUInt32BE(5));
    }
  }

  #deliver(id: number, bytes: Buffer): void {
    const socket = this.#channels.get(id)?.socket;
    // A sender exceeds its credit by one read at most.
    if (socket !== undefined && socket.writableLength > 2 * WINDOW_BYTES) this.#input.destroy();
    else socket?.write(bytes, () => this.#send(FRAME.credit, id, bytes.length));
  }

  #receive(type: number, id: number, length: number): void {
    const channel = this.#channels.get(id);
    if (type === FRAME.data) this.#payload = { id, bytesLeft: length };
    else if (type === FRAME.open && this.#dial && !channel) this.#attach(id, this.#dial());
    else if (type === FRAME.end) channel?.socket.end();
    else if (type === FRAME.close) this.#drop(id);
    else if (type === FRAME.credit) addCredit(channel, length);
    else if (type === FRAME.ping) this.#send(FRAME.pong, 0);
    else if (type !== FRAME.pong) this.#input.destroy();
  }
}

function addCredit(channel: Channel | undefined, bytes: number): void {
  if (channel === undefined) return;
  channel.credit += bytes;
  if (channel.credit > 0) channel.socket.resume();
}

/**
 * Reads until `find` returns a length, and leaves what follows that length in the paused stream.
 * `find` gets the last `charactersMax` bytes, as Latin-1. Resolves with undefined at the end.
 */
export function readUntil(
  stream: Readable,
  find: (text: string) => number | undefined,
  charactersMax: number,
): Promise<string | undefined> {
  let text = "";
  return new Promise((resolve) => {
    const onData = (chunk: Buffer): void => {
      text = text.slice(-charactersMax) + chunk.toString("latin1");
      const length = find(text);
      if (length === undefined) return;
      stream.off("data", onData).pause();
      stream.unshift(Buffer.from(text.slice(length), "latin1"));
      resolve(text.slice(0, length));
    };
    stream.on("data", onData).once("end", () => resolve(undefined));
  });
}
