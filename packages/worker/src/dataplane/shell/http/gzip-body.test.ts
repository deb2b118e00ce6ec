import { setImmediate as nextTurn, setTimeout as pause } from "node:timers/promises";
import { constants, gunzipSync, gzipSync } from "node:zlib";
import { must } from "@skein/common/assert";
import { systemClock } from "@skein/common/system/system-clock";
import { expect } from "chai";
import fc from "fast-check";
import { PoolMonitor } from "../../../pools/pool-monitor.ts";
import { BufferBudget } from "../../../pools/shell/buffer-budget.ts";
import { HttpBodyReader } from "../../http/http-body.ts";
import { Compressor, type DeflateBlock } from "./compressor.ts";
import { GzipBody } from "./gzip-body.ts";

const CLOCK = systemClock();
const TEXT = Buffer.from(Array.from({ length: 60_000 }, (_, at) => `line ${at % 977}\n`).join(""));

const createCompressor = () => new Compressor(CLOCK, { count: () => undefined });

/** A body between a task and a client, with the real compressor. */
class Rig {
  isBusy = false;
  isClientFull = false;
  isTaskPaused = false;
  isDone = false;
  readonly buffers = new BufferBudget({
    limit: 2 ** 25,
    clock: CLOCK,
    monitor: new PoolMonitor(),
  });
  readonly sent = new HttpBodyReader({ kind: "chunked" });
  readonly parts: Buffer[] = [];
  readonly #compressor: Compressor;
  readonly #reader = new HttpBodyReader({ kind: "until-close" });
  #blocks = 0;
  /** The blocks that have gone to a thread. */
  deflations = 0;
  readonly body: GzipBody;

  constructor({ isShared = false, service = "a", compressor = createCompressor() } = {}) {
    this.#compressor = compressor;
    this.body = new GzipBody({
      service,
      isShared,
      buffers: this.buffers,
      compressor: { deflate: (block) => (this.isBusy ? "busy" : this.#deflate(block)) },
      task: { pause: () => (this.isTaskPaused = true), resume: () => (this.isTaskPaused = false) },
      client: {
        write: (bytes) => {
          const fed = this.sent.feed(Buffer.from(bytes), (part) => this.parts.push(part));
          expect(fed).to.deep.equal({ consumed: bytes.length });
          return !this.isClientFull;
        },
      },
    });
  }

  #deflate(block: DeflateBlock) {
    const done = (deflated: Buffer | undefined): void => {
      this.#blocks -= 1;
      block.done(must(deflated, "a compressed block"));
    };
    const result = this.#compressor.deflate({ ...block, done });
    if (result === "later") this.#blocks += 1;
    if (result === "later") this.deflations += 1;
    return result;
  }

  /** Overwrites the bytes afterwards, as the next read does. */
  feed(bytes: Buffer): void {
    const borrowed = Buffer.from(bytes);
    this.body.feed(this.#reader, borrowed);
    borrowed.fill(0);
  }

  async settle(): Promise<void> {
    while (this.#blocks > 0) await nextTurn();
  }

  async end(trailers: readonly string[] = []): Promise<Buffer> {
    this.body.end(trailers, () => (this.isDone = true));
    await this.settle();
    expect([this.isDone, this.sent.isComplete()]).to.deep.equal([true, true]);
    return Buffer.concat(this.parts);
  }

  /** What a client can decode so far. */
  read(): Buffer {
    return gunzipSync(Buffer.concat(this.parts), { finishFlush: constants.Z_SYNC_FLUSH });
  }
}

describe("a body that is sent as gzip", () => {
  it("arrives up to each pause, however it is cut and whenever the node is busy", async () => {
    const bytes = fc.oneof(fc.nat(300), fc.nat(70_000), fc.constantFrom(32_768, 65_535, 65_536));
    const read = fc.record({ bytes, isBusy: fc.boolean(), pauses: fc.boolean() });
    const compressor = createCompressor();
    const allReads = fc.array(read, { maxLength: 7 });
    const property = fc.asyncProperty(allReads, fc.boolean(), async (reads, isShared) => {
      const rig = new Rig({ isShared, compressor });
      let at = 0;
      for (const { bytes, isBusy, pauses } of reads) {
        rig.isBusy = isBusy;
        rig.feed(TEXT.subarray(at, at + bytes));
        at += bytes;
        if (!pauses || at === 0) continue;
        await rig.settle();
        if (isShared) await pause(10).then(() => rig.settle());
        expect(rig.read().equals(TEXT.subarray(0, at))).to.equal(true);
        expect(rig.isTaskPaused).to.equal(false);
      }
      expect(gunzipSync(await rig.end()).equals(TEXT.subarray(0, at))).to.equal(true);
    });
    await fc.assert(property, { seed: 1, numRuns: 100 });
  });

  it("compresses an asset once for each service, however its reads are cut", async () => {
    const compressor = createCompressor();
    const send = async (text: Buffer, readBytes: number, service = "a") => {
      const rig = new Rig({ isShared: true, compressor, service });
      for (let at = 0; at < text.length; at += readBytes)
        rig.feed(text.subarray(at, at + readBytes));
      expect(gunzipSync(await rig.end()).equals(text)).to.equal(true);
      return rig.deflations;
    };
    const text = TEXT.subarray(0, 200_000);
    expect([await send(text, 65_536), await send(text, 7001)]).to.deep.equal([4, 0]);
    expect(await send(text, 7001, "b")).to.equal(4);

    // The end of the first block is also the dictionary of the second.
    const edited = Buffer.from(text).fill("x", 65_000, 65_010);
    expect(await send(edited, 30_000)).to.equal(2);
    expect(await send(text.subarray(0, 131_072), 131_072)).to.be.at.most(1);
  });

  it("is about as small in blocks as in one piece", async () => {
    const rig = new Rig();
    for (let at = 0; at < TEXT.length; at += 65_536) {
      rig.feed(TEXT.subarray(at, at + 65_536));
      await rig.settle();
    }
    expect((await rig.end()).length).to.be.below(1.2 * gzipSync(TEXT, { level: 5 }).length);
  });

  it("pauses the task for the compressor or the client, and holds only a dictionary", async () => {
    const rig = new Rig();
    rig.isClientFull = true;
    let at = 0;
    for (; !rig.isTaskPaused; at += 65_536) rig.feed(TEXT.subarray(at, at + 65_536));
    expect(at).to.equal(3 * 65_536);
    await rig.settle();
    expect([rig.isTaskPaused, rig.buffers.gate.pool.used]).to.deep.equal([true, 32_768]);

    rig.body.clientDrained();
    expect(rig.isTaskPaused).to.equal(false);
    rig.body.close();
    expect(rig.buffers.gate.pool.used).to.equal(0);
  });

  it("writes nothing after it is closed", async () => {
    const rig = new Rig();
    rig.feed(TEXT.subarray(0, 1000));
    rig.body.end([], () => expect.fail("the body was closed"));
    rig.body.close();
    await rig.settle();
    expect(rig.parts).to.deep.equal([]);
  });

  it("keeps the trailers, except for digests", async () => {
    const rig = new Rig();
    await rig.end(["Server-Timing: db", "Content-Digest: sha-256=:a:"]);
    expect(rig.sent.listTrailers()).to.deep.equal(["Server-Timing: db"]);
  });
});
