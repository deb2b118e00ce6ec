/**
 * Merges log streams by time. A stream itself may be unsorted, since it has several nodes. So a
 * block is held until the watermarks of all streams have passed it.
 */
import { Heap } from "@skein/common/heap";
import type { LogBlockBatch, TaskLogBlock } from "./log-blocks.ts";

/** Above this, the oldest blocks are passed on without a watermark, which bounds the memory. */
const HELD_BYTES_MAX = 64 * 1024 * 1024;
/** What a block costs in memory besides its lines. */
const BLOCK_OVERHEAD_BYTES = 256;
/** While following, held blocks are passed on after this pause, or at this age. */
const FOLLOW_PAUSE_MS = 100;
const FOLLOW_AGE_MS = 1000;
/** Sorts after every time. */
const LAST = "~";

export interface MergeOptions {
  readonly follow: boolean;
  readonly heldBytesMax?: number;
}

/** Yields sorted batches. If a stream fails, the lines received so far come before the error. */
export async function* mergeLogs(
  streams: readonly AsyncIterable<LogBlockBatch>[],
  { follow, heldBytesMax = HELD_BYTES_MAX }: MergeOptions,
): AsyncGenerator<readonly TaskLogBlock[]> {
  const held = new HeldBlocks();
  const watermarks = streams.map(() => "");
  const errors: unknown[] = [];
  let [changed, taken] = [createSignal(), createSignal()];
  const timer = follow ? new FollowTimer(() => changed.resolve()) : undefined;
  const read = async (stream: AsyncIterable<LogBlockBatch>, index: number): Promise<void> => {
    try {
      for await (const { blocks, watermark } of stream) {
        for (const block of blocks) held.add(block);
        if (blocks.length > 0) timer?.touch();
        if (watermark !== undefined) watermarks[index] = watermark;
        const isFull = held.bytes >= heldBytesMax;
        if (watermark === undefined && !isFull) continue;
        changed.resolve();
        // A slow reader must slow the streams down.
        await taken.promise;
      }
    } catch (error) {
      errors.push(error);
    }
    watermarks[index] = LAST;
    changed.resolve();
  };
  for (const [index, stream] of streams.entries()) void read(stream, index);
  for (let isLast = streams.length === 0; !isLast; ) {
    await changed.promise;
    const { resolve: release } = taken;
    [changed, taken] = [createSignal(), createSignal()];
    const lowest = watermarks.reduce((a, b) => (a < b ? a : b));
    isLast = lowest === LAST || errors.length > 0;
    const isAllDue = isLast || timer?.takeDue() === true;
    const keptBytes = held.bytes >= heldBytesMax ? heldBytesMax / 2 : heldBytesMax;
    const blocks = held.take(isAllDue ? LAST : lowest, keptBytes);
    release();
    yield blocks;
  }
  if (errors.length > 0) throw errors[0];
}

interface HeldBlock {
  readonly block: TaskLogBlock;
  readonly time: string;
  /** Blocks of the same time keep the order of their arrival. */
  readonly index: number;
}

class HeldBlocks {
  bytes = 0;
  #added = 0;
  readonly #heap = new Heap<HeldBlock>([], (a, b) =>
    a.time === b.time ? a.index < b.index : a.time < b.time,
  );

  add(block: TaskLogBlock): void {
    // A line without a time reports missing output, and comes last.
    this.#heap.add({ block, time: block.time || LAST, index: this.#added });
    this.#added += 1;
    this.bytes += block.line.length + BLOCK_OVERHEAD_BYTES;
  }

  /** Takes the blocks up to `time`, and later ones while more than `keptBytes` are held. */
  take(time: string, keptBytes: number): readonly TaskLogBlock[] {
    const blocks: TaskLogBlock[] = [];
    for (let top = this.#heap.top(); top !== undefined; top = this.#heap.top()) {
      if (top.time > time && this.bytes <= keptBytes) break;
      this.#heap.removeTop();
      this.bytes -= top.block.line.length + BLOCK_OVERHEAD_BYTES;
      blocks.push(top.block);
    }
    return blocks;
  }
}

/** A followed stream has no watermarks, so its blocks are due when it pauses. */
class FollowTimer {
  readonly #onDue: () => void;
  #isDue = false;
  #pause: NodeJS.Timeout | undefined;
  #age: NodeJS.Timeout | undefined;

  constructor(onDue: () => void) {
    this.#onDue = () => {
      this.#isDue = true;
      onDue();
    };
  }

  touch(): void {
    this.#age ??= setTimeout(this.#onDue, FOLLOW_AGE_MS).unref();
    this.#pause = this.#pause?.refresh() ?? setTimeout(this.#onDue, FOLLOW_PAUSE_MS).unref();
  }

  takeDue(): boolean {
    if (!this.#isDue) return false;
    clearTimeout(this.#pause);
    clearTimeout(this.#age);
    [this.#isDue, this.#pause, this.#age] = [false, undefined, undefined];
    return true;
  }
}

function createSignal(): { readonly promise: Promise<void>; readonly resolve: () => void } {
  let resolve = (): void => undefined;
  const promise = new Promise<void>((done) => {
    resolve = done;
  });
  return { promise, resolve };
}
