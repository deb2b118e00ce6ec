/** Compresses the blocks of all responses of a node, in the threads of libuv. */
import { availableParallelism } from "node:os";
import { constants, deflateRaw } from "node:zlib";
import type { Clock } from "@skein/common/io/clock";
import type { Metrics } from "@skein/common/io/metrics";
import {
  CompressionQueue,
  chooseCompressionThreads,
  type QueuedBlock,
} from "../../http/compression-queue.ts";

/** On scripts, level 4 sends 4% more, and level 6 saves less than 1%. */
const LEVEL = 5;

export interface DeflateBlock extends QueuedBlock {
  readonly content: Buffer;
  /** The bytes before the block, to which it may refer. */
  readonly dictionary: Buffer;
  readonly isLast: boolean;
  /** Gets deflate blocks that end on a byte boundary. Undefined if zlib has failed. */
  done(deflated: Buffer | undefined): void;
}

export class Compressor {
  readonly #clock: Pick<Clock, "now">;
  readonly #metrics: Pick<Metrics, "count">;
  readonly #queue = new CompressionQueue<DeflateBlock>(
    chooseCompressionThreads(availableParallelism()),
  );

  constructor(clock: Pick<Clock, "now">, metrics: Pick<Metrics, "count">) {
    this.#clock = clock;
    this.#metrics = metrics;
  }

  /** False if the node is too busy to compress another response. */
  admits(service: string): boolean {
    const hasRoom = this.#queue.hasRoom(this.#clock.now(), service);
    if (!hasRoom) this.#metrics.count("skein_ingress_compression_skipped_total", 1);
    return hasRoom;
  }

  /** False if the node is too busy. Otherwise `done` is called later. */
  maybeDeflate(block: DeflateBlock): boolean {
    const result = this.#queue.add(this.#clock.now(), block);
    if (result === "starts") this.#start(block);
    return result !== "refused";
  }

  #start(block: DeflateBlock): void {
    const { content, dictionary, isLast } = block;
    const options = {
      level: LEVEL,
      dictionary,
      finishFlush: isLast ? constants.Z_FINISH : constants.Z_SYNC_FLUSH,
      // Each full buffer of output costs another trip to the thread.
      chunkSize: Math.max(content.length >> 1, 1024),
    };
    deflateRaw(content, options, (error, deflated) => {
      const next = this.#queue.finish(this.#clock.now(), block);
      if (next !== undefined) this.#start(next);
      block.done(error === null ? deflated : undefined);
    });
  }
}
