import { taskId } from "@skein/common/ids";
import { expect } from "chai";
import * as fc from "fast-check";
import { decodeStreamFrame, encodeStreamFrame, type StreamFrame } from "./stream-frame.ts";

describe("stream frames", () => {
  const frames: readonly StreamFrame[] = [
    { kind: "open", taskId: taskId("n3x5"), port: 3000, transport: "tcp" },
    { kind: "open", taskId: taskId("n3x5"), port: 53, transport: "udp" },
    { kind: "accepted" },
    { kind: "refused", code: "draining", reason: "web.1 is about to stop" },
    { kind: "data", payload: Uint8Array.of(1, 2, 3) },
    { kind: "data", payload: new Uint8Array() },
    { kind: "end" },
    { kind: "reset" },
    { kind: "window", bytes: 4_000_000_000 },
    { kind: "got", bytes: 1 },
    { kind: "reuse", bytes: 4_000_000_000 },
    { kind: "limit", bytes: 16_384 },
    { kind: "mark" },
    { kind: "hold" },
    { kind: "echo" },
    { kind: "requests", taskId: taskId("n3x5"), count: 0 },
    { kind: "requests", taskId: taskId("n3x5"), count: 10_000 },
  ];
  for (const frame of frames) {
    it(`carries ${frame.kind}`, () => {
      for (const stream of [0, 1, 258, 0xffff_ffff]) {
        const decoded = decodeStreamFrame(encodeStreamFrame(stream, frame));
        expect(decoded).to.deep.equal({ ok: true, value: { stream, frame } });
      }
    });
  }

  it("decodes a refusal with an unknown code as a refusal", () => {
    const bytes = raw(2, ...new TextEncoder().encode("eclipse the moon"));
    const frame = { kind: "refused", code: "unreachable", reason: "eclipse the moon" };
    expect(decodeStreamFrame(bytes)).to.deep.equal({ ok: true, value: { stream: 1, frame } });
  });

  const bad: readonly (readonly [string, Uint8Array])[] = [
    ["nothing", new Uint8Array()],
    ["half a head", Uint8Array.of(1, 0, 0, 0)],
    ["an unknown kind", raw(99)],
    ["an end with a body", raw(4, 0)],
    ["a window of three bytes", raw(6, 1, 2, 3)],
    ["an open without a task", raw(7, ...new TextEncoder().encode("3000 "))],
    ["an open of port 0", raw(7, ...new TextEncoder().encode("0 abc"))],
    ["an open of an unknown transport", raw(7, ...new TextEncoder().encode("80/dccp abc"))],
    ["an open of a path", raw(7, ...new TextEncoder().encode("80 a/b"))],
    ["requests without a task", raw(12, ...new TextEncoder().encode("3 "))],
    ["requests without a count", raw(12, ...new TextEncoder().encode("-1 abc"))],
    ["a refusal of 2000 bytes", raw(2, ...new Uint8Array(2000))],
  ];
  for (const [name, bytes] of bad) {
    it(`refuses ${name}`, () => {
      expect(decodeStreamFrame(bytes).ok).to.equal(false);
    });
  }

  it("never throws, and encodes what it decoded to the same bytes", () => {
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 40 }), (bytes) => {
        const decoded = decodeStreamFrame(bytes);
        if (!decoded.ok || decoded.value.frame.kind === "refused") return;
        const { stream, frame } = decoded.value;
        expect(Array.from(encodeStreamFrame(stream, frame))).to.deep.equal(Array.from(bytes));
      }),
    );
  });
});

/** A frame of stream 1. */
function raw(kind: number, ...body: readonly number[]): Uint8Array {
  return Uint8Array.from([kind, 0, 0, 0, 1, ...body]);
}
