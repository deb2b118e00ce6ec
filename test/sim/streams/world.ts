/**
 * Two data planes with one link between them, on a virtual clock. Links, streams, splices and
 * budgets are the real ones. Only the sockets and the wire are models.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { taskId } from "@skein/common/ids";
import type { Link } from "@skein/common/io/network";
import { type Conn, IGNORE_EVENTS } from "@skein/worker/dataplane/shell/sockets/conn";
import { splice } from "@skein/worker/dataplane/shell/sockets/splice";
import { type MuxEvents, MuxLink } from "@skein/worker/dataplane/shell/streams/mux-link";
import { StreamConn } from "@skein/worker/dataplane/shell/streams/stream-conn";
import { decodeStreamMessage } from "@skein/worker/dataplane/stream-batch";
import { encodeStreamFrame } from "@skein/worker/dataplane/stream-frame";
import { PoolMonitor } from "@skein/worker/pools/pool-monitor";
import { BufferBudget, BufferMeter } from "@skein/worker/pools/shell/buffer-budget";
import { expect } from "chai";
import { VirtualClock } from "../virtual-clock.ts";

const STEP_MS = 2;
/** Byte N of every stream is N modulo this prime, so a lost or repeated part shows. */
const PERIOD = 251;
const PATTERN = Buffer.from(Array.from({ length: 65_536 + PERIOD }, (_, at) => at % PERIOD));
/** Like the data plane's, it is overwritten by the next read. */
const READ_BUFFER = Buffer.alloc(65_536);
/** Linux starts with ten segments, and again after this much more than a round trip of silence. */
const INITIAL_WINDOW_BYTES = 14_480;
const RESTART_MS = 200;
const ignore = () => undefined;

/** The program at one end of a connection. */
export interface Program {
  readonly sends: number;
  readonly sendsFrom?: number;
  readonly readsFrom?: number;
  readonly bytesPerMs?: number;
  /** It resets the connection after its last byte. */
  readonly resets?: boolean;
}

export class ModelSocket implements Conn {
  readonly meter = new BufferMeter();
  readonly program: Program;
  bytesRead = 0;
  bytesWritten = 0;
  queuedBytes = 0;
  closed: { at: number; error: string | undefined } | undefined;
  readonly #clock: VirtualClock;
  #events = IGNORE_EVENTS;
  #readBytes: number | undefined;
  #isReading = false;
  #isReadDue = false;
  #hasEnded = false;
  #gotEnd = false;
  #freeAt = 0;

  constructor(clock: VirtualClock, program: Program) {
    this.#clock = clock;
    this.program = program;
  }

  listen(events: typeof IGNORE_EVENTS) {
    this.#events = events;
  }

  pause() {
    this.#isReading = false;
  }

  resume() {
    this.#isReading = true;
    this.#readBytes ??= this.meter.chooseReadBytes(false);
    if (this.#isReadDue) return;
    this.#isReadDue = true;
    const delayMs = Math.max(0, (this.program.sendsFrom ?? 0) - this.#clock.now());
    this.#clock.after(delayMs, () => this.#read());
  }

  write(bytes: Uint8Array) {
    const { length } = bytes;
    const at = this.bytesWritten % PERIOD;
    if (!PATTERN.subarray(at, at + length).equals(bytes)) expect.fail("wrong bytes");
    this.bytesWritten += length;

    const now = this.#clock.now();
    const { readsFrom = 0, bytesPerMs = Infinity } = this.program;
    this.#freeAt = Math.max(this.#freeAt, now, readsFrom) + length / bytesPerMs;
    if (this.#freeAt === now) return true;

    this.#queue(length);
    this.#clock.after(this.#freeAt - now, () => this.#queue(-length));
    return this.queuedBytes <= this.meter.allowance.queueBytes;
  }

  writeText = (text: string) => this.write(Buffer.from(text, "latin1"));
  destroy = () => this.#close("closed");
  reset = () => this.#close("reset");
  peer = () => ({ address: "", port: 0 });

  end() {
    this.#gotEnd = true;
    this.#closeIfDone();
  }

  #read() {
    this.#isReadDue = false;
    if (!this.#isReading || this.#hasEnded || this.closed) return;

    const count = Math.min(this.#readBytes ?? 0, this.program.sends - this.bytesRead);
    if (count === 0 && this.program.resets) return this.reset();
    if (count === 0) {
      this.#hasEnded = true;
      this.#events.end();
      return this.#closeIfDone();
    }

    const at = this.bytesRead % PERIOD;
    this.bytesRead += PATTERN.copy(READ_BUFFER, 0, at, at + count);
    this.#events.data(READ_BUFFER.subarray(0, count));
    this.#readBytes = this.meter.chooseReadBytes(count === this.#readBytes);
    if (this.#isReading) this.resume();
  }

  #queue(bytes: number) {
    this.queuedBytes += bytes;
    this.meter.set(this.queuedBytes);
    if (this.queuedBytes === 0 && !this.closed) this.#events.drained();
    this.#closeIfDone();
  }

  #closeIfDone() {
    if (this.#hasEnded && this.#gotEnd && this.queuedBytes === 0) this.#close(undefined);
  }

  #close(error: string | undefined) {
    if (this.closed) return;
    this.closed = { at: this.#clock.now(), error };
    this.meter.close();
    this.#events.closed(error);
  }
}

/** TCP's congestion window on a path without loss. It doubles after each round that filled it. */
class SlowStart {
  readonly #roundTripMs: number;
  #window = INITIAL_WINDOW_BYTES;
  #round = { at: 0, bytes: 0 };

  constructor(roundTripMs: number) {
    this.#roundTripMs = roundTripMs;
  }

  /** Returns when the last of the bytes may leave. */
  send(bytes: number, now: number): number {
    const ageMs = now - this.#round.at;
    if (ageMs > RESTART_MS + this.#roundTripMs) this.#window = INITIAL_WINDOW_BYTES;
    if (ageMs >= this.#roundTripMs) this.#round = { at: now, bytes: 0 };

    this.#round.bytes += bytes;
    while (this.#round.bytes > this.#window) {
      const { at, bytes: waiting } = this.#round;
      this.#round = { at: at + this.#roundTripMs, bytes: waiting - this.#window };
      this.#window *= 2;
    }
    return Math.max(now, this.#round.at);
  }
}

export interface Transfer {
  readonly service: string;
  readonly at: number;
  readonly client: ModelSocket;
  readonly task: ModelSocket;
  isRefused: boolean;
}

export interface WorldOptions {
  readonly budgetBytes: number;
  readonly bytesPerMs: number;
  readonly delayMs: number;
  /** No echo arrives, so neither end measures the link. */
  readonly hasFixedWindow?: boolean;
  /** The link runs over TCP, which starts slowly when it is new or was idle. */
  readonly hasSlowStart?: boolean;
}

export class StreamWorld {
  readonly clock = new VirtualClock();
  readonly transfers: Transfer[] = [];
  readonly entry: { mux: MuxLink; buffers: BufferBudget };
  readonly relay: StreamWorld["entry"];
  readonly peak = { buffered: 0, onWire: 0 };
  readonly #options: WorldOptions;

  constructor(options: WorldOptions) {
    this.#options = options;
    this.entry = this.#createNode(() => this.relay.mux, ignore);
    this.relay = this.#createNode(
      () => this.entry.mux,
      (stream) => {
        this.relay.mux.send(stream, { kind: "accepted" });
        this.#splice(stream, "client");
      },
    );
  }

  add(service: string, at: number, client: Program, task: Program): Transfer {
    const { clock, entry } = this;
    const sockets = { client: new ModelSocket(clock, client), task: new ModelSocket(clock, task) };
    const transfer = { service, at, isRefused: false, ...sockets };
    const stream = this.transfers.push(transfer);

    const admitted = () => {
      entry.mux.add(stream, { frame: () => this.#splice(stream, "task"), linkClosed: ignore });
      entry.mux.send(stream, { kind: "open", taskId: taskId("t"), port: 80, transport: "tcp" });
    };
    const refused = () => {
      transfer.isRefused = true;
    };
    clock.after(at, () => {
      if (entry.buffers.gate.admits(service)) admitted();
      else entry.buffers.wait(service, { admitted, refused });
    });
    return transfer;
  }

  /** Runs until nothing more can happen. */
  async run() {
    for (let at = this.clock.nextAt(); at !== undefined; at = this.clock.nextAt()) {
      this.clock.runFor(Math.max(STEP_MS, Math.ceil(at - this.clock.now())));
      await nextTurn();
      await nextTurn();
      const used = [this.entry, this.relay].map(({ buffers }) => buffers.gate.pool.used);
      this.peak.buffered = Math.max(this.peak.buffered, ...used);
    }
  }

  #splice(stream: number, peer: "client" | "task") {
    const { service, client, task } = this.transfers[stream - 1] ?? expect.fail("no such stream");
    const [{ mux, buffers }, socket] = peer === "task" ? [this.entry, client] : [this.relay, task];
    const conn = new StreamConn(mux, stream, peer);
    for (const { meter } of [conn, socket]) meter.open(buffers, service);
    splice(socket, conn, { onClosed: ignore });
  }

  #createNode(peer: () => MuxLink, open: MuxEvents["open"]) {
    const { clock } = this;
    const { budgetBytes: limit, bytesPerMs, delayMs, hasSlowStart } = this.#options;
    const tcp = hasSlowStart ? new SlowStart(2 * delayMs) : undefined;
    let [freeAt, onWire] = [0, 0];

    const send = (bytes: Uint8Array) => {
      onWire += bytes.length;
      this.peak.onWire = Math.max(this.peak.onWire, onWire);
      const sentAt = tcp?.send(bytes.length, clock.now()) ?? clock.now();
      freeAt = Math.max(freeAt, sentAt) + bytes.length / bytesPerMs;
      clock.post(freeAt + delayMs, () => {
        onWire -= bytes.length;
        const messages = this.#options.hasFixedWindow ? dropEchoes(bytes) : [bytes];
        for (const message of messages) peer().message(message);
      });
    };
    const link = { send, close: expect.fail } as unknown as Link;
    return {
      mux: new MuxLink(link, clock, { open, idle: ignore, alive: ignore }),
      buffers: new BufferBudget({ limit, clock, monitor: new PoolMonitor() }),
    };
  }
}

function dropEchoes(bytes: Uint8Array): readonly Uint8Array[] {
  const decoded = decodeStreamMessage(bytes);
  if (!decoded.ok) return expect.fail(decoded.error);
  return decoded.value
    .filter(({ frame }) => frame.kind !== "echo")
    .map(({ stream, frame }) => encodeStreamFrame(stream, frame));
}
