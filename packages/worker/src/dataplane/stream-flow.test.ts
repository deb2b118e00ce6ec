import { expect } from "chai";
import * as fc from "fast-check";
import { STREAM_WINDOW_BYTES } from "../limits.ts";
import {
  STREAM_CHUNK_BYTES_MAX,
  STREAM_FRAME_COST_BYTES,
  StreamFlow,
  type StreamFlowEffect,
} from "./stream-flow.ts";
import type { StreamFrame } from "./stream-frame.ts";

const CHUNK = new Uint8Array(STREAM_CHUNK_BYTES_MAX - STREAM_FRAME_COST_BYTES);

describe("stream flow", () => {
  it("stops reading when the window is used up and goes on when the other side confirms", () => {
    const flow = new StreamFlow();
    const chunks = STREAM_WINDOW_BYTES / STREAM_CHUNK_BYTES_MAX;
    for (let i = 0; i < chunks; i += 1) {
      expect(flow.sendableBytes()).to.equal(STREAM_CHUNK_BYTES_MAX);
      expect(kinds(flow.read(CHUNK))).to.deep.equal(["send data"]);
    }
    expect(flow.sendableBytes()).to.equal(0);
    expect(kinds(flow.received({ kind: "window", bytes: 1 }))).to.deep.equal(["resume"]);
    expect(flow.sendableBytes()).to.equal(STREAM_CHUNK_BYTES_MAX);
  });

  it("keeps to a narrow window, except for the last bytes before a reset", () => {
    const flow = new StreamFlow();
    flow.received({ kind: "limit", bytes: 16_384 });
    expect(flow.sendableBytes()).to.equal(8192);
    for (const _ of [1, 2]) flow.read(new Uint8Array(8192));
    expect([flow.sendableBytes(), flow.sendableBytes(true)]).to.deep.equal([0, 65_536]);
  });

  it("confirms what was read when it narrows the window, or the sender would wait forever", () => {
    const flow = new StreamFlow();
    flow.received({ kind: "data", payload: CHUNK });
    expect(flow.flushed(CHUNK.length)).to.deep.equal([]);
    expect(kinds(flow.limit(16_384))).to.deep.equal(["send limit", "send window"]);
    expect(flow.limit(16_384)).to.deep.equal([]);
  });

  it("confirms what the socket took, in quarters of a window", () => {
    const flow = new StreamFlow();
    const quarter = STREAM_WINDOW_BYTES / 4;
    flow.received({ kind: "data", payload: CHUNK });
    flow.received({ kind: "data", payload: CHUNK });
    expect(flow.flushed(CHUNK.length)).to.deep.equal([]);
    const frame = { kind: "window", bytes: quarter };
    expect(flow.flushed(CHUNK.length)).to.deep.equal([{ kind: "send", frame }]);
  });

  it("ends each half by itself and finishes after both", () => {
    for (const order of ["ours first", "theirs first"]) {
      const flow = new StreamFlow();
      const ours = (): readonly string[] => kinds(flow.ended());
      const theirs = (): readonly string[] => kinds(flow.received({ kind: "end" }));
      const [first, second] = order === "ours first" ? [ours, theirs] : [theirs, ours];
      expect([...first(), ...second()].sort(), order).to.deep.equal([
        "end-socket",
        "finish",
        "send end",
      ]);
      expect(flow.linkClosed("done"), order).to.deep.equal([]);
      expect(flow.broken("late"), order).to.deep.equal([]);
    }
  });

  const breaks: readonly {
    readonly name: string;
    readonly by: (flow: StreamFlow) => readonly StreamFlowEffect[];
    readonly expected: readonly string[];
  }[] = [
    { name: "our socket broke", by: (flow) => flow.broken("x"), expected: ["send reset", "break"] },
    {
      name: "their socket broke",
      by: (flow) => flow.received({ kind: "reset" }),
      expected: ["break"],
    },
    { name: "the link was lost", by: (flow) => flow.linkClosed("x"), expected: ["break"] },
    {
      name: "a second answer",
      by: (flow) => flow.received({ kind: "accepted" }),
      expected: ["send reset", "break"],
    },
    {
      name: "credit for what was not sent",
      by: (flow) => flow.received({ kind: "window", bytes: 1 }),
      expected: ["send reset", "break"],
    },
    {
      name: "data after end of stream",
      by: (flow) => {
        flow.received({ kind: "end" });
        return flow.received({ kind: "data", payload: CHUNK });
      },
      expected: ["send reset", "break"],
    },
  ];
  for (const { name, by, expected } of breaks) {
    it(`breaks the socket, once: ${name}`, () => {
      const flow = new StreamFlow();
      expect(kinds(by(flow))).to.deep.equal(expected);
      expect(flow.linkClosed("later")).to.deep.equal([]);
      expect(flow.read(CHUNK)).to.deep.equal([]);
    });
  }

  it("charges a one-byte frame its memory overhead", () => {
    const flow = new StreamFlow();
    let frames = 0;
    const byte = Uint8Array.of(1);
    while (kinds(flow.received({ kind: "data", payload: byte })).includes("write")) frames += 1;
    expect(frames).to.be.below(3000);
  });

  it("does not take more than the window from a peer that ignores it", () => {
    const flow = new StreamFlow();
    let taken = 0;
    while (kinds(flow.received({ kind: "data", payload: CHUNK })).includes("write")) {
      taken += CHUNK.length;
    }
    expect(taken).to.be.within(STREAM_WINDOW_BYTES, STREAM_WINDOW_BYTES + 2 * CHUNK.length);
  });

  it("carries everything in order between two of them, whatever the sizes and delays", () => {
    const sizes = fc.array(fc.integer({ min: 1, max: STREAM_CHUNK_BYTES_MAX }), { maxLength: 60 });
    fc.assert(
      fc.property(sizes, fc.array(fc.boolean(), { minLength: 1, maxLength: 20 }), (all, order) => {
        const total = all.reduce((sum, size) => sum + size, 0);
        expect(transfer(all, order)).to.deep.equal({ total, finished: true });
      }),
    );
  });
});

describe("reuse of a stream", () => {
  const STEPS = ["request", "forward", "back", "allow", "refuse", "data", "end", "reset"] as const;

  it("reports a request as unsent if and only if none of it was written (S4)", () => {
    const outcomes = new Set<string>();
    fc.assert(
      fc.property(fc.array(fc.constantFrom(...STEPS), { maxLength: 12 }), (steps) => {
        const [entry, relay] = [new End(), new End()];
        let [hasAsked, hasEnded] = [false, false];
        const forward = (): void => relay.receive(entry.sent.shift());
        const back = (): void => entry.receive(relay.sent.shift());
        const actions: Record<(typeof STEPS)[number], () => void> = {
          request: () => {
            // The pool drops a stream at its end.
            if (!hasAsked && !entry.isEnded) entry.perform(entry.flow.reuse());
            if (!hasAsked && !entry.isEnded) entry.perform(entry.flow.read("POST"));
            hasAsked ||= !entry.isEnded;
          },
          forward,
          back,
          allow: () => relay.answer(true),
          refuse: () => relay.answer(false),
          data: () => relay.perform(hasEnded ? [] : relay.flow.read("408")),
          end: () => {
            hasEnded = true;
            relay.perform(relay.flow.ended());
          },
          reset: () => relay.perform(relay.flow.broken("reset")),
        };
        for (const step of steps) actions[step]();
        while (entry.sent.length > 0) forward();
        actions.allow();
        actions.reset();
        while (relay.sent.length > 0) back();
        if (hasAsked) expect(relay.written).to.equal(entry.flow.isUnsent ? "" : "POST");
        else expect(entry.flow.isUnsent).to.equal(false);
        if (hasAsked) outcomes.add(relay.written);
      }),
      { numRuns: 2000 },
    );
    expect([...outcomes].sort()).to.deep.equal(["", "POST"]);
  });

  it("does not report a request as unsent when the link is lost", () => {
    const flow = new StreamFlow();
    flow.reuse();
    flow.read("POST");
    expect(kinds(flow.linkClosed("lost"))).to.deep.equal(["break"]);
    expect(flow.isUnsent).to.equal(false);
  });

  it("holds no more than a window", () => {
    const flow = new StreamFlow();
    flow.received({ kind: "reuse", bytes: 0 });
    let held = 0;
    while (!kinds(flow.received({ kind: "data", payload: CHUNK })).includes("break")) {
      held += CHUNK.length;
    }
    expect(held).to.be.within(STREAM_WINDOW_BYTES, STREAM_WINDOW_BYTES + 2 * CHUNK.length);
    expect(flow.answerReuse(true)).to.deep.equal([]);
  });
});

/** One end of a stream, with the frames that are on their way from it. */
class End {
  readonly flow = new StreamFlow();
  readonly sent: StreamFrame[] = [];
  written = "";
  #isReconnecting = false;
  isEnded = false;

  receive(frame: StreamFrame | undefined): void {
    if (frame !== undefined) this.perform(this.flow.received(frame));
  }

  answer(isAllowed: boolean): void {
    if (this.#isReconnecting) this.perform(this.flow.answerReuse(isAllowed));
  }

  perform(effects: readonly StreamFlowEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === "send") this.sent.push(effect.frame);
      if (effect.kind === "reconnect") this.#isReconnecting = true;
      if (effect.kind === "write") this.written += effect.payload.toString();
      if (effect.kind === "end-socket" || effect.kind === "break") this.isEnded = true;
    }
  }
}

/**
 * Sends chunks of these sizes; `order` says whether the sender's or the receiver's side moves next.
 */
function transfer(
  sizes: readonly number[],
  order: readonly boolean[],
): { readonly total: number; readonly finished: boolean } {
  const sender = new StreamFlow();
  const receiver = new StreamFlow();
  const [left, toReceiver, toSender, unflushed]: [
    number[],
    StreamFlowEffect[],
    StreamFlowEffect[],
    number[],
  ] = [[...sizes], [], [], []];
  const ends = new Set<string>();
  let ended = false;
  let total = 0;
  function sending(effects: readonly StreamFlowEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === "send") toReceiver.push(effect);
      if (effect.kind === "finish") ends.add("sender");
      expect(effect.kind).to.not.equal("break");
    }
  }
  function receiving(effects: readonly StreamFlowEffect[]): void {
    for (const effect of effects) {
      if (effect.kind === "send") toSender.push(effect);
      if (effect.kind === "write") unflushed.push(effect.payload.length);
      if (effect.kind === "end-socket") receiving(receiver.ended());
      if (effect.kind === "finish") ends.add("receiver");
      expect(effect.kind).to.not.equal("break");
    }
  }
  function stepSender(): void {
    const paused = sender.sendableBytes() === 0;
    const size = paused ? undefined : left.shift();
    if (size !== undefined) sending(sender.read(new Uint8Array(size)));
    else if (!paused && !ended) {
      ended = true;
      sending(sender.ended());
    }
    const effect = toSender.shift();
    if (effect?.kind === "send") sending(sender.received(effect.frame));
  }
  function stepReceiver(): void {
    const effect = toReceiver.shift();
    if (effect?.kind === "send") receiving(receiver.received(effect.frame));
    const bytes = unflushed.shift();
    if (bytes === undefined) return;
    total += bytes;
    receiving(receiver.flushed(bytes));
  }
  for (let i = 0; i < 2000 && (ends.size < 2 || unflushed.length > 0); i += 1) {
    if (order[i % order.length]) stepSender();
    else stepReceiver();
    if (i % 7 === 0) stepSender();
    if (i % 5 === 0) stepReceiver();
  }
  return { total, finished: ends.size === 2 };
}

function kinds(effects: readonly StreamFlowEffect[]): readonly string[] {
  return effects.map((effect) =>
    effect.kind === "send" ? `send ${effect.frame.kind}` : effect.kind,
  );
}
