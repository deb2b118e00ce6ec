import { Readable } from "node:stream";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect } from "chai";
import fc from "fast-check";
import { FrameReader, PARTIAL_FRAME_EVENT } from "./frame-reader.ts";

const MESSAGE_BYTES_MAX = 66_000;
const UPGRADE = Buffer.from("HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n\r\n");
const [BINARY, PING] = [0x82, 0x89];

function buildFrame(kind: number, length: number): Buffer {
  const payload = Buffer.alloc(length, `${length} `);
  if (length < 126) return Buffer.concat([Buffer.of(kind, length), payload]);
  const head = length < 65_536 ? Buffer.of(kind, 126, 0, 0) : Buffer.of(kind, 127, ...Array(8));
  if (length < 65_536) head.writeUInt16BE(length, 2);
  else head.writeUInt32BE(length, 6);
  return Buffer.concat([head, payload]);
}

/** `chunks` has what the socket delivered, and whether it was a view of the reader's buffer. */
async function open() {
  const reader = new FrameReader(MESSAGE_BYTES_MAX);
  const socket = new Readable({ read: () => undefined });
  const chunks: { bytes: Buffer; isLent: boolean }[] = [];
  socket.on("data", (bytes: Buffer) => {
    chunks.push({ bytes: Buffer.from(bytes), isLent: bytes.buffer === reader.getSpace().buffer });
  });
  await nextTurn();
  const feed = (bytes: Buffer): void => {
    for (let at = 0; at < bytes.length; ) {
      const count = bytes.copy(reader.getSpace(), 0, at);
      expect(count).to.be.above(0);
      reader.read(socket, count);
      at += count;
    }
  };
  const all = () => Buffer.concat(chunks.map(({ bytes }) => bytes));
  return { socket, chunks, feed, all };
}

describe("FrameReader", () => {
  it("passes on whole frames in order, however they are read or paused", async () => {
    const length = fc.oneof(fc.nat(130), fc.constantFrom(65_535, 65_536, MESSAGE_BYTES_MAX));
    const frames = fc.array(fc.tuple(fc.constantFrom(BINARY, BINARY, PING), length));
    const size = fc.oneof(fc.integer({ min: 1, max: 12 }), fc.integer({ min: 1, max: 70_000 }));
    const reads = fc.array(fc.tuple(size, fc.boolean()), { maxLength: 30 });
    const property = fc.asyncProperty(frames, reads, async (drawn, steps) => {
      const parts = [UPGRADE, ...drawn.map(([kind, bytes]) => buildFrame(kind, bytes))];
      const sent = Buffer.concat(parts);
      const { socket, chunks, feed, all } = await open();
      let at = 0;
      for (const [bytes, isPaused] of steps) {
        socket[isPaused ? "pause" : "resume"]();
        feed(sent.subarray(at, (at += bytes)));
      }
      feed(sent.subarray(at));
      socket.resume();
      await nextTurn();

      expect(all().equals(sent)).to.equal(true);
      let [frameEnd, chunkEnd] = [0, 0];
      const ends = parts.map((part) => (frameEnd += part.length));
      for (const { bytes } of chunks) expect(ends).to.include((chunkEnd += bytes.length));
    });
    await fc.assert(property, { numRuns: 60 });
  });

  it("lends whole binary messages, and copies the response and other frames", async () => {
    const { chunks, feed } = await open();
    for (const part of [UPGRADE, buildFrame(BINARY, 65_541), buildFrame(PING, 3)]) feed(part);
    await nextTurn();
    expect(chunks.map(({ isLent }) => isLent)).to.deep.equal([false, true, false]);
  });

  it("reports a part of a frame, which shows that a slow link is alive", async () => {
    const { socket, chunks, feed } = await open();
    let parts = 0;
    socket.on(PARTIAL_FRAME_EVENT, () => (parts += 1));
    feed(UPGRADE);
    feed(buildFrame(BINARY, 1000).subarray(0, 500));
    expect([parts, chunks.length]).to.deep.equal([1, 1]);
  });

  for (const [what, sent] of [
    ["a refusal with its body", Buffer.from("HTTP/1.1 403 Forbidden\r\n\r\nremoved")],
    ["a response without an end", Buffer.alloc(100_000, "x")],
    ["a frame that is too long", Buffer.concat([UPGRADE, buildFrame(BINARY, 200_000)])],
  ] as const) {
    it(`copies ${what}`, async () => {
      const { chunks, feed, all } = await open();
      feed(sent);
      await nextTurn();
      expect(all().equals(sent)).to.equal(true);
      expect(chunks.some(({ isLent }) => isLent)).to.equal(false);
    });
  }
});
