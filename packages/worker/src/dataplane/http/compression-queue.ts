/**
 * Decides when a block of a response gets a thread to compress it. A block that is refused is sent
 * uncompressed, so nothing waits for long. The queue absorbs a burst, such as a page's files.
 * Under lasting load it stays short, because it would only add delay.
 *
 * Invariants:
 * Q1. At most `threads` blocks are compressed at once.
 * Q2. A block holds its place until it is compressed, and never waits for a client or a task.
 */
import { SharedPool } from "../../pools/shared-pool.ts";
import { COMPRESSION_QUEUE_BYTES_MAX, COMPRESSION_THREADS_MAX } from "./limits.ts";

/** A smaller block takes about as long, so it counts as this much. */
const BLOCK_BYTES_MIN = 8 * 1024;
/** The load is lasting once the threads have been busy this much longer than idle. */
export const BURST_MS = 1000;
/** What a service may have queued under lasting load: a few milliseconds of work. */
export const LOADED_BYTES_MAX = 256 * 1024;

export interface QueuedBlock {
  readonly service: string;
  readonly bytes: number;
}

/** Half of the cores stay free for the proxy and the tasks. */
export function chooseCompressionThreads(cores: number): number {
  return Math.min(Math.max(Math.floor(cores / 2), 1), COMPRESSION_THREADS_MAX);
}

export class CompressionQueue<Block extends QueuedBlock> {
  readonly #threads: number;
  readonly #pool = new SharedPool(COMPRESSION_QUEUE_BYTES_MAX);
  readonly #waiting: Block[] = [];
  #running = 0;
  /** Grows while all threads are busy, and shrinks otherwise. */
  #busyMs = 0;
  #countedAt = 0;

  constructor(threads: number) {
    this.#threads = threads;
  }

  hasRoom(now: number, service: string): boolean {
    this.#count(now);
    const isLoaded = this.#busyMs > BURST_MS;
    if (isLoaded && this.#pool.held(service) >= LOADED_BYTES_MAX) return false;
    return this.#pool.hasRoom(service);
  }

  add(now: number, block: Block): "starts" | "waits" | "refused" {
    if (!this.hasRoom(now, block.service)) return "refused";
    this.#pool.take(block.service, Math.max(block.bytes, BLOCK_BYTES_MIN));
    if (this.#running < this.#threads) {
      this.#running += 1; // Q1
      return "starts";
    }
    this.#waiting.push(block);
    return "waits";
  }

  /** The block is compressed. Returns the one that starts in its place. */
  finish(now: number, block: Block): Block | undefined {
    this.#count(now);
    this.#pool.release(block.service, Math.max(block.bytes, BLOCK_BYTES_MIN)); // Q2
    const next = this.#waiting.shift();
    if (next === undefined) this.#running -= 1;
    return next;
  }

  #count(now: number): void {
    const elapsedMs = now - this.#countedAt;
    const busyMs = this.#busyMs + (this.#running === this.#threads ? elapsedMs : -elapsedMs);
    this.#busyMs = Math.min(Math.max(busyMs, 0), 2 * BURST_MS);
    this.#countedAt = now;
  }
}
