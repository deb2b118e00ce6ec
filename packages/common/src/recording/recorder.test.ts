import { expect } from "chai";
import fc from "fast-check";
import { instant, wallTime } from "../time.ts";
import { encode } from "../wire/codec.ts";
import { decodeIncident } from "./incident.ts";
import { RECORDING_SEGMENT_MS } from "./limits.ts";
import {
  RECORDING_FLUSH_GAP_MS,
  RECORDING_FLUSH_MS,
  RECORDING_ROUTINE_FLUSH_MS,
  Recorder,
} from "./recorder.ts";
import { Redactor } from "./redact.ts";
import { decodeRecordingSegment, encodeRecordingFrame } from "./segment.ts";

/** Records a machine that adds a draw to its sum at every step. */
function bench(save = (sum: number): unknown => sum) {
  const segments: Uint8Array[][] = [];
  const failures: unknown[] = [];
  const timers = new Map<() => void, number>();
  let now = 0;
  const recorder = new Recorder({
    clock: {
      now: () => instant(now),
      wall: () => wallTime(now + 1000),
      after: (delayMs, what) => {
        timers.set(what, now + delayMs);
        return { cancel: () => void timers.delete(what) };
      },
    },
    ring: { begin: () => void segments.push([]), write: (one) => void segments.at(-1)?.push(one) },
    redactor: new Redactor(() => "digest"),
    version: "1",
    run: "run",
    failed: (error) => void failures.push(error),
  });
  let sum = 0;
  const track = recorder.track({
    name: "sum",
    save: () => save(sum),
    input: (input, redactor) => redactor.copy(input),
    outcome: () => [sum],
    isRoutine: (input) => Object(input).kind === "wake",
  });
  const random = track.random({ below: () => 7, id: () => "" });
  const machine = track.record({
    step: (_now, input) => {
      sum += random.below(10);
      if (Object(input).kind === "bad") throw new Error("bad");
      return [sum];
    },
    wakeAt: () => undefined,
  });
  return {
    failures,
    segments,
    step: (input: object) => machine.step(instant(now), input),
    pass: (ms: number) => {
      now += ms;
      for (const [what, at] of [...timers]) if (at <= now && timers.delete(what)) what();
    },
    frames: (at = 0) =>
      Object(decodeRecordingSegment(Buffer.concat(segments[at] ?? []))).value.frames,
  };
}

describe("the recorder", () => {
  it("writes nothing during a step, and the step soon after", () => {
    const { step, pass, frames } = bench();
    expect(step({ kind: "run", args: ["secret"] })).to.deep.equal([7]);
    expect(frames()).to.have.length(1);
    pass(RECORDING_FLUSH_MS);
    expect(frames()[1].steps).to.deep.equal([[0, { kind: "run", args: ["#digest"] }, [7], [7]]]);
  });

  it("lets routine steps wait, and leaves a gap between writes", () => {
    const { step, pass, frames } = bench();
    step({ kind: "wake" });
    pass(RECORDING_ROUTINE_FLUSH_MS - 1);
    expect(frames()).to.have.length(1);
    pass(1);
    step({ kind: "wake" });
    step({ kind: "run" });
    pass(RECORDING_FLUSH_GAP_MS - 1);
    expect(frames()).to.have.length(2);
    pass(1);
    expect(frames().map(({ first }: { first?: number }) => first)).to.deep.equal([undefined, 0, 1]);
    expect(frames()[2].steps).to.have.length(2);
  });

  it("begins each segment with the state after the steps before it (R2)", () => {
    const { step, pass, frames } = bench();
    step({ kind: "run" });
    pass(RECORDING_SEGMENT_MS);
    expect(frames(1)).to.have.length(1);
    expect(frames(1)[0]).to.include({ kind: "state", steps: 1, state: 7 });
  });

  it("keeps a step that throws, without an outcome", () => {
    const { step, pass, frames } = bench();
    expect(() => step({ kind: "bad" })).to.throw("bad");
    pass(RECORDING_FLUSH_MS);
    expect(frames()[1].steps).to.deep.equal([[0, { kind: "bad" }, [7], []]]);
  });

  it("skips a machine while its state is too large, and says so", () => {
    const { step, pass, frames } = bench((sum) => (sum === 0 ? undefined : sum));
    step({ kind: "run" });
    pass(RECORDING_SEGMENT_MS);
    expect(frames()).to.have.length(1);
    expect(frames()[0].lack).to.equal("its state is too large");
    expect(frames(1)[0]).to.include({ steps: 1, state: 7 });
  });

  it("stops on an internal error, and the machine continues (R1)", () => {
    const { step, pass, failures, frames } = bench(() => {
      throw new Error("no state");
    });
    expect(step({ kind: "run" })).to.deep.equal([7]);
    pass(RECORDING_SEGMENT_MS);
    expect(failures).to.have.length(1);
    expect(frames()).to.deep.equal([]);
  });
});

describe("reading a recording", () => {
  const { step, pass, segments } = bench();
  for (let round = 0; round < 5; round += 1) {
    step({ kind: "run" });
    pass(RECORDING_FLUSH_GAP_MS);
  }
  const frames = segments[0] ?? [];
  const whole = Buffer.concat(frames);

  it("returns the complete frames of a segment that is cut off anywhere", () => {
    for (let length = 0; length <= whole.length; length += 1) {
      const ends = frames.map((_, at) => Buffer.concat(frames.slice(0, at + 1)).length);
      const read = decodeRecordingSegment(whole.subarray(0, length));
      const count = read.ok ? read.value.frames.length + 1 : 0;
      expect(count).to.equal(ends.filter((end) => end <= length).length);
    }
  });

  it("never throws, whichever bytes are damaged", () => {
    const damage = fc.array(fc.tuple(fc.nat(whole.length - 1), fc.nat(255)), { maxLength: 4 });
    fc.assert(
      fc.property(damage, (changes) => {
        const bytes = Buffer.from(whole);
        for (const [at, value] of changes) bytes[at] = value;
        expect(decodeRecordingSegment(bytes).ok).to.be.a("boolean");
        expect(decodeIncident(bytes).ok).to.equal(false);
      }),
      { numRuns: 300 },
    );
  });

  it("names the version to use for another format", () => {
    const head = { kind: "head", format: 9, version: "9.0.0", run: "", offsetMs: 0 } as const;
    expect(Object(decodeRecordingSegment(encodeRecordingFrame(head))).error).to.contain(
      "with Skein 9.0.0",
    );
    expect(Object(decodeIncident(encode(head))).error).to.contain("with Skein 9.0.0");
  });
});
