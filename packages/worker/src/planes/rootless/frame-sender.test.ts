import { expect } from "chai";
import fc from "fast-check";
import { FLOW_QUEUE_BYTES_MAX, FLOW_WAIT_MS_MAX, FlowQueue } from "./flow-queue.ts";
import { FrameSender } from "./frame-sender.ts";
import { encodeDatagramFrame, hashFlow } from "./packet.ts";

function createFrame(port: number, size: number): Uint8Array {
  const from = { address: "10.65.0.2", port };
  return encodeDatagramFrame({ from, to: from, bytes: new Uint8Array(size) }, "10.0.0.1");
}

const LARGE = createFrame(1, 32_000);
const SMALL = createFrame(2, 100);

/** One direction of a link with an unlimited buffer, and a download on it. */
class Direction {
  /** In bytes per millisecond. */
  rate = 20_000;
  delayMs = 1;
  drops = 0;
  bytes = 0;
  smallAt = 0;
  now: number;
  readonly sender: FrameSender;
  readonly #wire: { readonly at: number; readonly message: Uint8Array }[] = [];
  #freeAt = 0;
  #open = 0;

  constructor(now: number) {
    this.now = now;
    const send = (message: Uint8Array): boolean => {
      this.#freeAt = Math.max(this.#freeAt, this.now) + message.length / this.rate;
      return this.#wire.push({ at: this.#freeAt + this.delayMs, message }) > 0;
    };
    this.sender = new FrameSender({ send, queuedBytes: () => 0 }, () => (this.drops += 1), now);
  }

  tick(peer: Direction, downloadFrames: number): void {
    this.now += 1;
    for (let next = this.#wire[0]; next && next.at <= this.now; next = this.#wire[0]) {
      this.#wire.shift();
      if (peer.sender.maybeReceive(next.message, peer.now)) continue;
      this.bytes += next.message.length;
      if (next.message === SMALL) this.smallAt = this.now;
      else this.#open -= 1;
    }
    for (; this.#open - this.drops < downloadFrames; this.#open += 1) {
      this.sender.send(LARGE, this.now);
    }
  }
}

function createPath(frames: number, framesBack: number) {
  const [out, back] = [new Direction(0), new Direction(123_456)];
  const run = (ms: number): void => {
    for (let step = 0; step < ms; step += 1) {
      out.tick(back, frames);
      back.tick(out, framesBack);
    }
  };
  return { out, back, run };
}

describe("the frames of one link", () => {
  it("fill a changing path and let a small one pass, with or without traffic back (S1, S3)", () => {
    const path = fc.record({
      rate: fc.integer({ min: 200, max: 8000 }),
      delayMs: fc.integer({ min: 1, max: 75 }),
    });
    const property = fc.property(fc.tuple(path, path), fc.boolean(), (paths, isTwoWay) => {
      const { out, back, run } = createPath(100, isTwoWay ? 100 : 0);
      for (const next of paths) {
        for (const direction of [out, back]) Object.assign(direction, next);
        run(60_000);
      }

      const { now, bytes, rate, delayMs } = out;
      out.sender.send(SMALL, now);
      run(20_000);
      expect((out.bytes - bytes) / 20_000 / rate).to.be.above(isTwoWay ? 0.4 : 0.75);
      const roundTripMs = 2 * delayMs + LARGE.length / rate + 10;
      expect(out.smallAt - now).to.be.within(0, 4 * roundTripMs);
    });
    fc.assert(property, { numRuns: 20 });
  });

  it("are dropped when the path is too slow, but not for a stall (Q3)", () => {
    const { out, back, run } = createPath(60, 0);
    run(1000);
    for (const direction of [out, back]) direction.now += 10 * FLOW_WAIT_MS_MAX;
    run(1000);
    expect(out.drops).to.equal(0);

    out.rate = 2000;
    run(1000);
    expect(out.drops).to.be.above(0);
  });

  it("leave once and in order, and only the longest flow loses any (Q1, Q2)", () => {
    const flows = fc.array(fc.nat(5), { maxLength: 40, size: "max" });
    const property = fc.property(flows, (ids) => {
      let drops = 0;
      const queue = new FlowQueue(() => (drops += 1));
      const small = ids.map((id, at) => Uint8Array.of(id, at));
      for (const frame of small) {
        for (let count = 0; count < 20; count += 1) queue.push(9, LARGE);
        queue.push(frame[0] ?? 0, frame);
      }

      const left: Uint8Array[] = [];
      for (let frame = queue.shift(); frame; frame = queue.shift()) left.push(frame);
      expect(left.length + drops).to.equal(21 * ids.length);
      expect((left.length - ids.length) * LARGE.length).to.be.at.most(FLOW_QUEUE_BYTES_MAX);
      const byFlow = ([a = 0]: Uint8Array, [b = 0]: Uint8Array): number => a - b;
      expect(left.slice(1, 1 + ids.length).toSorted(byFlow)).to.deep.equal(small.toSorted(byFlow));
    });
    fc.assert(property);
  });

  it("have room for two of each of 200 downloads, and let any other flow pass (Q2)", () => {
    const queue = new FlowQueue(expect.fail);
    const downloads = Array.from({ length: 200 }, (_, port) => createFrame(1000 + port, 32_000));
    for (const frame of [...downloads, ...downloads]) queue.push(hashFlow(frame), frame);
    for (const frame of downloads) expect(queue.shift()).to.equal(frame);

    for (let port = 2000; port < 2500; port += 1) {
      const request = createFrame(port, 100);
      queue.push(hashFlow(request), request);
      expect(queue.shift() === request, `from port ${port}`).to.equal(true);
    }
  });

  it("keep their order and their bound among thousands of flows (Q1, Q2)", () => {
    const queue = new FlowQueue(() => undefined);
    const sent = new Map<Uint8Array, { readonly flow: number; readonly round: number }>();
    const lastRounds = new Map<number, number>();
    const take = (count: number): number => {
      let bytes = 0;
      for (let left = count; left > 0; left -= 1) {
        const frame = queue.shift();
        if (frame === undefined) break;
        const { flow, round } = sent.get(frame) ?? expect.fail("an unknown frame");
        if (round <= (lastRounds.get(flow) ?? -1)) expect.fail(`flow ${flow} is out of order`);
        lastRounds.set(flow, round);
        bytes += frame.length;
      }
      return bytes;
    };

    for (let round = 0; round < 5; round += 1) {
      for (let flow = 0; flow < 3000; flow += 1) {
        const frame = LARGE.subarray(0, 3000);
        sent.set(frame, { flow, round });
        queue.push(flow, frame);
      }
      if (round < 3) take(2500);
    }
    expect(take(Infinity)).to.be.within(FLOW_QUEUE_BYTES_MAX / 2, FLOW_QUEUE_BYTES_MAX);
  });

  it("share it by bytes, whatever their size", () => {
    const queue = new FlowQueue(expect.fail);
    for (let count = 0; count < 3000; count += 1) queue.push(1, SMALL);
    for (let count = 0; count < 50; count += 1) queue.push(2, LARGE);
    const large = Array.from({ length: 2000 }, () => queue.shift()).filter((it) => it === LARGE);
    expect(large.length).to.be.closeTo((2000 * SMALL.length) / LARGE.length, 1);
  });

  it("belong to a flow by their addresses and ports", () => {
    expect(hashFlow(createFrame(1, 5))).to.equal(hashFlow(LARGE));
    const ipv6 = new Uint8Array(80);
    ipv6.set([0x86, 0xdd, 0x60, 0, 0, 0, 0, 0, 6], 20);
    expect(hashFlow(ipv6.with(65, 1))).not.to.equal(hashFlow(ipv6));
    expect(hashFlow(ipv6.with(66, 1))).to.equal(hashFlow(ipv6));
    const bytes = fc.uint8Array({ maxLength: 90, size: "max" });
    fc.assert(fc.property(bytes, (frame) => hashFlow(frame) >= 0));
  });
});
