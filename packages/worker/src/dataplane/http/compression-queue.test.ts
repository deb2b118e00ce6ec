import { expect } from "chai";
import {
  BURST_MS,
  CompressionQueue,
  chooseCompressionThreads,
  LOADED_BYTES_MAX,
  type QueuedBlock,
} from "./compression-queue.ts";
import { COMPRESSION_QUEUE_BYTES_MAX } from "./limits.ts";

const BLOCK = { service: "a", bytes: 64 * 1024 };

/** Returns how many blocks the queue takes. */
function fill(queue: CompressionQueue<QueuedBlock>, now: number, block = BLOCK): number {
  let count = 0;
  while (queue.add(now, block) !== "refused") count += 1;
  return count;
}

function drain(queue: CompressionQueue<QueuedBlock>, now: number): void {
  let block: QueuedBlock | undefined = BLOCK;
  while (block !== undefined) block = queue.finish(now, block);
}

describe("the queue of blocks to compress", () => {
  it("uses half of the cores, and a third of libuv's threads at most", () => {
    expect([1, 2, 4, 7, 64].map(chooseCompressionThreads)).to.deep.equal([1, 1, 2, 3, 4]);
  });

  it("runs one block for each thread, in order (Q1)", () => {
    const queue = new CompressionQueue(2);
    const blocks = [1, 2, 3, 4].map((bytes) => ({ service: "a", bytes }));
    const results = blocks.map((block) => queue.add(0, block));
    expect(results).to.deep.equal(["starts", "starts", "waits", "waits"]);
    const next = blocks.map((block) => queue.finish(0, block)?.bytes);
    expect(next).to.deep.equal([3, 4, undefined, undefined]);
    expect(queue.add(0, BLOCK)).to.equal("starts");
  });

  it("is bounded in bytes and in blocks, and keeps room for another service", () => {
    const queue = new CompressionQueue(1);
    expect(fill(queue, 0) * BLOCK.bytes).to.equal(COMPRESSION_QUEUE_BYTES_MAX);
    expect(queue.hasRoom(0, "b")).to.equal(true);
    expect(fill(new CompressionQueue(1), 0, { service: "a", bytes: 1 })).to.equal(512);
  });

  it("stays short under lasting load, and takes a burst again after a rest", () => {
    const queue = new CompressionQueue(1);
    const burst = fill(queue, 0);
    drain(queue, 60_000);
    expect(fill(queue, 60_001) * BLOCK.bytes).to.equal(LOADED_BYTES_MAX);
    expect(queue.hasRoom(60_001, "b")).to.equal(true);
    drain(queue, 60_002);
    expect(fill(queue, 60_002 + BURST_MS)).to.equal(burst);
  });
});
