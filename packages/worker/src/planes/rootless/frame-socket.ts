/** The UDP socket through which the data plane and the kernel exchange frames. */
import type { Socket } from "node:dgram";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import { batchPerTurn } from "../../dataplane/shell/sockets/turn-batch.ts";
import { FRAME_RELAY_PORT } from "../kernel/rules.ts";
import type { FrameDropReason } from "./frame-links.ts";
import type { BindAddress } from "./socket-broker.ts";

/** Socket buffer for frames that arrive while the thread is busy. The kernel may grant less. */
const FRAMES_SOCKET_BYTES = 4 * 1024 * 1024;
/** Frames reach the metrics this much later, because an update in each turn slows a query. */
const COUNT_DELAY_MS = 100;
/** Loopback address inside the tasks' network. */
const INNER_LOOPBACK = "127.0.0.1";

export interface FrameSocketOptions {
  /** Opens a bound socket in the tasks' network. */
  readonly open: (at: BindAddress) => Promise<Socket>;
  /** The UDP port at which the kernel accepts frames. */
  readonly port: number;
  readonly onFrame: (frame: Uint8Array) => void;
  readonly log: Log;
  readonly metrics: Metrics;
}

export class FrameSocket {
  readonly #options: FrameSocketOptions;
  #socket: Socket | undefined;
  #isClosed = false;
  readonly #uncounted = { in: 0, out: 0 };

  constructor(options: FrameSocketOptions) {
    this.#options = options;
    const { open, log } = options;
    const warn = ({ message: error }: Error): void =>
      log.write("warn", "cannot tunnel packets to other hosts", { error });
    open({ address: INNER_LOOPBACK, port: FRAME_RELAY_PORT }).then((socket) => {
      if (this.#isClosed) return void socket.close();
      this.#socket = socket;
      socket.setRecvBufferSize(FRAMES_SOCKET_BYTES);
      socket.on("error", warn);
      socket.on("message", this.#receive);
    }, warn);
  }

  readonly deliver = batchPerTurn<Uint8Array>((frames) => {
    this.#count("in", frames.length);
    for (const frame of frames) this.#socket?.send(frame, this.#options.port, INNER_LOOPBACK);
  });

  readonly #receive = batchPerTurn<Uint8Array>((frames) => {
    if (this.#isClosed) return;
    this.#count("out", frames.length);
    for (const frame of frames) this.#options.onFrame(frame);
  });

  #count(direction: "in" | "out", frames: number): void {
    const isScheduled = this.#uncounted[direction] > 0;
    this.#uncounted[direction] += frames;
    if (isScheduled) return;

    setTimeout(() => {
      this.#options.metrics.count("skein_frames_total", this.#uncounted[direction], { direction });
      this.#uncounted[direction] = 0;
    }, COUNT_DELAY_MS).unref();
  }

  close(): void {
    this.#isClosed = true;
    this.#socket?.close();
    this.#socket = undefined;
  }
}

export function countDroppedFrame(metrics: Metrics, reason: FrameDropReason): void {
  metrics.count("skein_frames_dropped_total", 1, { reason });
}
