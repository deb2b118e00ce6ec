/** A TCP connection that misbehaves on request, below whatever protocol runs over it. */
import { readFileSync } from "node:fs";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { pause } from "../../support/wait.ts";

/** A slow wire waits this long after each read, and after each piece of a write. */
const SLOW_PAUSE_MS = 15;
const SLOW_PIECE_BYTES = 16 * 1024;

export class Wire extends Duplex {
  readonly socket: Socket;
  isSlow = false;
  /** Resolves when the peer has closed, ended or reset the connection. */
  readonly peerLeft: Promise<void>;
  #frozen: Promise<void> | undefined;
  #interruption: { bytes: number; readonly act: () => void } | undefined;

  constructor(socket: Socket) {
    super({ allowHalfOpen: true });
    this.socket = socket;
    this.on("error", () => undefined);
    this.peerLeft = new Promise((resolve) => socket.once("end", resolve).once("close", resolve));
    socket.setNoDelay(true).on("error", (error) => this.destroy(error));
    socket.on("data", (bytes: Buffer) => {
      socket.pause();
      void this.#wait().then(() => this.push(bytes) && socket.resume());
    });
    socket.once("end", () => void this.#ended());
  }

  /** Neither reads nor writes until `until` resolves. */
  freeze(until: Promise<void>): void {
    this.#frozen = until;
  }

  /** Calls `act` when this many further bytes have been written. */
  interruptAfter(bytes: number, act: () => void): void {
    this.#interruption = { bytes, act };
  }

  reset(): void {
    // During a shutdown, Node.js can neither reset nor close a socket.
    if (!this.socket.writableEnded || this.socket.writableFinished) this.socket.resetAndDestroy();
    this.destroy();
  }

  override _read(): void {
    this.socket.resume();
  }

  override _write(bytes: Buffer, _encoding: string, done: () => void): void {
    void this.#send(bytes).then(done);
  }

  override _final(done: () => void): void {
    this.socket.end(done);
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.socket.destroy();
    done(error);
  }

  async #wait(): Promise<void> {
    await this.#frozen;
    if (this.isSlow) await pause(SLOW_PAUSE_MS);
  }

  async #send(bytes: Buffer): Promise<void> {
    for (let at = 0; at < bytes.length; ) {
      await this.#wait();
      if (!this.socket.writable) return;
      const next = this.#interruption;
      const most = Math.min(next?.bytes ?? Infinity, this.isSlow ? SLOW_PIECE_BYTES : Infinity);
      const piece = bytes.subarray(at, at + most);
      at += piece.length;
      await new Promise((resolve) => this.socket.write(piece, resolve));
      if (next === undefined) continue;
      next.bytes -= piece.length;
      if (next.bytes > 0) continue;
      this.#interruption = undefined;
      next.act();
    }
  }

  /** libuv reports a reset that arrives together with data as an end. An empty write tells. */
  async #ended(): Promise<void> {
    const { socket } = this;
    if (socket.writable && socket.writableLength === 0) {
      await new Promise((resolve) => socket.write("", resolve));
    }
    await this.#wait();
    if (socket.errored === null) this.push(null);
  }
}

export interface KernelSocket {
  readonly localPort: number;
  readonly remotePort: number;
  /** A retransmission, a window probe or a keep-alive probe is due. */
  readonly hasTimer: boolean;
}

/** The connections from or to `network`.x that a process still holds. Linux only. */
export function listOpenSockets(network: string): readonly KernelSocket[] {
  const hex = Buffer.from(network.split(".").map(Number).reverse()).toString("hex").toUpperCase();
  const rows = readFileSync("/proc/net/tcp", "latin1").trim().split("\n").slice(1);
  return rows.flatMap((row) => {
    const [, local = "", remote = "", state, , timer = "", , , , inode] = row.trim().split(/\s+/);
    if (state === "0A" || inode === "0" || !`${local} ${remote}`.includes(`${hex}:`)) return [];
    const [localPort, remotePort] = [readPort(local), readPort(remote)];
    return { localPort, remotePort, hasTimer: !timer.startsWith("00") };
  });
}

function readPort(address: string): number {
  return Number.parseInt(address.slice(-4), 16);
}
