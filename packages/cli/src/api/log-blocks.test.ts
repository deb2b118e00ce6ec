import type { IncomingMessage } from "node:http";
import { Readable } from "node:stream";
import { encodeLogBlockFrame } from "@skein/common/api/log-block-frame";
import { encodeStreamFrame } from "@skein/common/api/log-frame";
import { needsFilter } from "@skein/common/wire/log-blocks";
import { expect } from "chai";
import * as fc from "fast-check";
import { CUT_TAIL_LINES, markCutTails } from "./cut-tails.ts";
import {
  listLineTexts,
  listRangedLines,
  readLogBlocks,
  type TaskLogBlock,
  toLogBlock,
  toLogLine,
} from "./log-blocks.ts";

const ORIGIN = { stream: "stderr", time: "1", taskId: "t1", nodeId: "n1" } as const;
const frame = (text: string, rest: object = {}): Uint8Array =>
  encodeLogBlockFrame({ kind: "block", ...ORIGIN, ...rest }, Buffer.from(text));

async function read(chunks: readonly Uint8Array[]) {
  // The reader only iterates over the chunks, so any stream will do.
  const batches = readLogBlocks(Readable.from(chunks) as IncomingMessage);
  const blocks: TaskLogBlock[] = [];
  for (;;) {
    const next = await batches.next();
    if (next.done) return { blocks, error: next.value.ok ? undefined : next.value.error };
    blocks.push(...next.value.blocks);
  }
}

describe("blocks of logs", () => {
  it("keep their bytes however the stream is split", async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(fc.string({ unit: "binary" })), fc.nat(), async (texts, cut) => {
        const whole = Buffer.concat(texts.map((text) => frame(text)));
        const at = cut % (whole.length + 1);
        const { blocks } = await read([whole.subarray(0, at), whole.subarray(at)]);
        expect(blocks.map(({ line }) => `${line}`)).to.deep.equal(texts);
      }),
    );
  });

  it("fail at a frame of another format", async () => {
    await fc.assert(
      fc.asyncProperty(fc.uint8Array(), async (bytes) => {
        const { blocks, error } = await read([frame("a\n"), encodeStreamFrame("stdout", bytes)]);
        expect([blocks.length, error]).to.deep.equal([
          1,
          "invalid log stream (a frame without a valid header)",
        ]);
      }),
    );
  });

  it("end with the reason why a node gave up, and a remedy", async () => {
    const { error } = await read([encodeLogBlockFrame({ kind: "failed", message: "too slow" })]);
    expect(error).to.match(/^too slow\nSimplify the pattern/);
  });

  it("need no filter if they tell of missing output", async () => {
    const gap = "skein: incomplete log stream: about 5 bytes\n";
    const { blocks } = await read([
      frame(gap, { notice: "lost" }),
      encodeLogBlockFrame({ kind: "incomplete", message: "a node is missing" }),
      frame(gap, { offset: 0 }),
    ]);
    expect(blocks.map(needsFilter)).to.deep.equal([false, false, true]);
  });

  it("get a notice where a node may have cut the tail of an access log", async () => {
    const block = { ...ORIGIN, line: Buffer.from("a\n") };
    const countNotices = async (count: number, each: TaskLogBlock) => {
      const batches = markCutTails(Readable.from([{ blocks: Array(count).fill(each) }]));
      return (await batches.next()).value.blocks.length - count;
    };
    expect(await countNotices(CUT_TAIL_LINES, block)).to.equal(1);
    expect(await countNotices(CUT_TAIL_LINES - 1, block)).to.equal(0);
    expect(await countNotices(CUT_TAIL_LINES, { ...block, notice: "lost" })).to.equal(0);
  });

  it("give the ranges of their lines, and of what a filter left out", () => {
    const block = { ...ORIGIN, line: Buffer.from("a\r\nb\nc"), offset: 10, skipped: [5, 0, 2, 7] };
    const lines = [...listRangedLines(block)];
    expect(lines.map(({ range, text, isSkipped }) => `${range} ${isSkipped ?? text}`)).to.eql([
      "10,15 true",
      "15,18 a",
      "18,20 b",
      "20,22 true",
      "22,23 c",
      "23,30 true",
    ]);
  });

  it("hold a line of Docker's format unchanged", () => {
    for (const text of ["", "a", "a\r"]) {
      const block = toLogBlock({ ...ORIGIN, text });
      const lines = listLineTexts(block, "utf8").map((each) => toLogLine(block, each));
      expect(lines).to.deep.equal([{ ...ORIGIN, text }]);
    }
  });
});
