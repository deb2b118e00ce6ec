/**
 * Compresses the blocks of all responses of a node, in the threads of libuv. It keeps the results
 * for assets by the hash of their input, so a kept block is never stale.
 */
import { createHash } from "node:crypto";
import { availableParallelism } from "node:os";
import { constants, deflateRaw } from "node:zlib";
import type { Clock } from "@skein/common/io/clock";
import type { Metrics } from "@skein/common/io/metrics";
import { BoundedCache } from "@skein/common/system/image/bounded-cache";
import {
  CompressionQueue,
  chooseCompressionThreads,
  type QueuedBlock,
} from "../../http/compression-queue.ts";
import { COMPRESSION_CACHE_BLOCKS_MAX } from "../../http/limits.ts";

/** On scripts, level 4 sends 4% more, and level 6 saves less than 1%. */
const LEVEL = 5;
/** A block that stays larger is not kept, which bounds the cache's memory. */
const KEPT_BYTES_MAX = 32 * 1024;

export interface DeflateBlock extends QueuedBlock {
  readonly content: Buffer;
  /** The bytes before the block, to which it may refer. */
  readonly dictionary: Buffer;
  readonly isLast: boolean;
  /** Other responses of the service will probably have the same block. */
  readonly isShared: boolean;
  /** Gets deflate blocks that end on a byte boundary. Undefined if zlib has failed. */
  done(deflated: Buffer | undefined): void;
}

export class Compressor {
  readonly #clock: Pick<Clock, "now">;
  readonly #metrics: Pick<Metrics, "count">;
  readonly #queue = new CompressionQueue<DeflateBlock>(
    chooseCompressionThreads(availableParallelism()),
  );

  readonly #kept = new BoundedCache<Buffer>(COMPRESSION_CACHE_BLOCKS_MAX);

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

  /** Returns the result if it is known. Only after `later` is the block's `done` called. */
  deflate(block: DeflateBlock): Buffer | "later" | "busy" {
    if (!block.isShared) return this.#enqueue(block);

    const key = hashBlock(block);
    const known = this.#kept.get(key);
    if (known !== undefined) {
      this.#kept.set(key, known);
      return known;
    }
    const done: DeflateBlock["done"] = (deflated) => {
      // A copy, because the result may be a view of a larger buffer.
      if (deflated && deflated.length <= KEPT_BYTES_MAX) this.#kept.set(key, Buffer.from(deflated));
      block.done(deflated);
    };
    return this.#enqueue({ ...block, done });
  }

  #enqueue(block: DeflateBlock): "later" | "busy" {
    const result = this.#queue.add(this.#clock.now(), block);
    if (result === "starts") this.#start(block);
    return result === "refused" ? "busy" : "later";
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

/** Services share no block, so the time of a response says nothing about another service. */
function hashBlock({ service, isLast, dictionary, content }: DeflateBlock): string {
  const hash = createHash("sha256").update(dictionary).update(content).digest("base64");
  return `${service} ${isLast} ${dictionary.length} ${hash}`;
}
