import { expect } from "chai";
import type { LogBlockBatch, TaskLogBlock } from "./log-blocks.ts";
import { type MergeOptions, mergeLogs } from "./merge-logs.ts";

describe("merging logs", () => {
  /** A block is its time and a letter. A watermark is its time and "^". */
  async function* stream(texts: string, end?: () => Promise<void>): AsyncGenerator<LogBlockBatch> {
    for (const text of texts.split(" ")) {
      const block = { stream: "stdout", time: text.slice(0, -1), taskId: "", nodeId: "" } as const;
      if (text.endsWith("^")) yield { blocks: [], watermark: block.time };
      else yield { blocks: [{ ...block, line: Buffer.from(text) }] };
    }
    await end?.();
  }
  const never = (): Promise<void> => new Promise(() => undefined);
  const join = (blocks: readonly TaskLogBlock[]) => blocks.map(({ line }) => line).join(" ");
  async function merge(streams: AsyncIterable<LogBlockBatch>[], options: MergeOptions) {
    const batches: string[] = [];
    try {
      for await (const blocks of mergeLogs(streams, options)) batches.push(join(blocks));
    } catch (error) {
      batches.push(String(error));
    }
    return batches.filter((text) => text !== "");
  }
  async function takeFirst(streams: AsyncIterable<LogBlockBatch>[], options: MergeOptions) {
    for await (const blocks of mergeLogs(streams, options)) if (blocks[0]) return join(blocks);
    return undefined;
  }

  it("sorts by time, and keeps the order of lines with the same time", async () => {
    const streams = [stream("3b 3a ! 1a"), stream("2a 4a")];
    expect(await merge(streams, { follow: false })).to.deep.equal(["1a 2a 3b 3a 4a !"]);
  });

  it("passes on what all watermarks have passed, before the end", async () => {
    const streams = [stream("5a 1a 3a 3^", never), stream("2b 4b 4^", never)];
    expect(await takeFirst(streams, { follow: false })).to.equal("1a 2b 3a");
  });

  it("loses no line when little may be held", async () => {
    const streams = [stream("1a 3a 5a"), stream("2a 4a")];
    const batches = await merge(streams, { follow: false, heldBytesMax: 1 });
    expect(batches.length).to.be.above(2);
    expect(batches.join(" ").split(" ")).to.have.members(["1a", "2a", "3a", "4a", "5a"]);
  });

  it("shows the lines before an error", async () => {
    const failing = stream("2a 1a", () => Promise.reject(new Error("cut")));
    expect(await merge([failing], { follow: false })).to.deep.equal(["1a 2a", "Error: cut"]);
  });

  it("does not wait for the end while following", async () => {
    expect(await takeFirst([stream("2a 1a", never)], { follow: true })).to.equal("1a 2a");
  });
});
