import v8 from "node:v8";
import vm from "node:vm";
import { expect } from "chai";
import * as fc from "fast-check";
import {
  decodeStreamMessage,
  STREAM_BATCH_BYTES_MAX,
  StreamMessageWriter,
} from "./stream-batch.ts";
import {
  encodeStreamFrame,
  STREAM_FRAME_KINDS,
  type StreamFrame,
  type StreamFrameWithId,
} from "./stream-frame.ts";

const payloads = fc
  .tuple(fc.nat(5000), fc.uint8Array({ minLength: 1 }))
  .map(([size, fill]) => Buffer.alloc(size, fill));
const frames: fc.Arbitrary<StreamFrame> = fc.oneof(
  payloads.map((payload) => ({ kind: "data", payload }) as const),
  payloads.map((bytes) => ({ kind: "data", payload: bytes.toString("latin1") }) as const),
  fc.nat().map((bytes) => ({ kind: "window", bytes }) as const),
  fc.constant({ kind: "end" } as const),
);
const toHex = ({ stream, frame }: StreamFrameWithId) =>
  encodeStreamFrame(stream, frame).toString("hex");
const batch = (bytes: Iterable<number>) => Uint8Array.of(STREAM_FRAME_KINDS.batch, ...bytes);

describe("batches of stream frames", () => {
  it("keep the bytes and the order of frames of any size", () => {
    const entries = fc.record({ stream: fc.nat(2 ** 32 - 1), frame: frames });
    fc.assert(
      fc.property(fc.array(entries, { minLength: 20 }), (sent) => {
        const writer = new StreamMessageWriter();
        for (const { stream, frame } of sent) writer.add(stream, frame);
        const received = writer
          .take()
          .map(decodeStreamMessage)
          .flatMap((decoded) => (decoded.ok ? decoded.value : expect.fail(decoded.error)));
        expect(received.map(toHex)).to.deep.equal(sent.map(toHex));
      }),
    );
  });

  it("are not kept in memory by a payload that waits for a slow reader", () => {
    v8.setFlagsFromString("--expose-gc");
    const collect: () => void = vm.runInNewContext("gc");
    const heapBytes = (): number => {
      collect();
      return process.memoryUsage().heapUsed;
    };
    const writer = new StreamMessageWriter();
    for (const [stream, size] of [20, 4000, 4000, 4000, 4000].entries()) {
      writer.add(stream, { kind: "data", payload: "x".repeat(size) });
    }
    const [message = Uint8Array.of()] = writer.take();
    const before = heapBytes();
    const waiting = Array.from({ length: 1000 }, () => {
      const decoded = decodeStreamMessage(message);
      return decoded.ok ? decoded.value[0] : expect.fail(decoded.error);
    });
    expect((heapBytes() - before) / waiting.length).to.be.below(message.length / 8);
  });

  for (const [name, bytes, error] of [
    ["half a length", [0], /truncated/],
    ["a frame shorter than its head", [0, 4, 3, 0, 0, 0, 1], /length/],
    ["a frame beyond the end", [0, 6, 3, 0, 0, 0, 1], /length/],
    ["another batch", [0, 5, STREAM_FRAME_KINDS.batch, 0, 0, 0, 0], /unknown/],
    ["too many bytes", new Uint8Array(STREAM_BATCH_BYTES_MAX), /batch of/],
  ] as const) {
    it(`are rejected with ${name}`, () => {
      expect(decodeStreamMessage(batch(bytes)))
        .to.have.property("error")
        .that.matches(error);
    });
  }

  it("never make the decoder throw", () => {
    const bytes = fc.array(fc.oneof(fc.constant(0), fc.nat(12)), { maxLength: 40, size: "max" });
    fc.assert(fc.property(bytes, (body) => void decodeStreamMessage(batch(body))));
  });
});
