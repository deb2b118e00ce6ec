import { expect } from "chai";
import fc from "fast-check";
import { HTTP_QUEUE_MAX, HTTP_QUEUE_SHORT } from "./limits.ts";
import { RequestQueue } from "./request-queue.ts";

/** A thread that serves 4,000 requests a second, and sheds five times as fast. */
class Thread {
  readonly queue = new RequestQueue<{ id: number; at: number }>();
  readonly served: { id: number; at: number; waitMs: number }[] = [];
  readonly shed: { id: number; at: number; waitMs: number }[] = [];
  now = 0;
  count = 0;

  turn(arrivals: number, accepts = false) {
    const at = this.now;
    if (accepts) this.queue.accepted();
    for (let left = arrivals; left > 0; left -= 1) {
      const request = { id: this.count++, at };
      if (this.queue.shedsNext(this.now)) this.finish("shed", request);
      else if (this.queue.add(this.now, request) === "starts") this.finish("served", request);
    }
    for (const request of this.queue.endTurn(this.now)) this.finish("served", request);
  }

  finish(how: "served" | "shed", request: { id: number; at: number }) {
    this[how].push({ ...request, waitMs: this.now - request.at });
    this.now += how === "served" ? 0.25 : 0.05;
  }

  load(perSecond: number, untilMs: number) {
    const [since, before] = [this.now, this.count];
    for (; this.now < untilMs; this.now += 0.01) {
      this.turn(Math.floor(((this.now - since) * perSecond) / 1000) - (this.count - before));
    }
  }

  drain() {
    while (!this.queue.isEmpty()) this.turn(0);
    return this;
  }
}

describe("the request queue", () => {
  it("serves a single burst whole", () => {
    const thread = new Thread();
    thread.turn(9000);
    expect(thread.drain().served).to.have.length(9000);
  });

  it("serves a thousand clients that connect at once and keep it busy", () => {
    const thread = new Thread();
    for (let clients = 1; thread.now < 5000; clients = Math.min(1000, clients + 1)) {
      thread.turn(clients - (thread.count - thread.served.length), clients < 1000);
    }
    expect(thread.shed).to.have.length(0);
  });

  it("sheds nothing from a short queue after a pause (Q2)", () => {
    const thread = new Thread();
    thread.turn(HTTP_QUEUE_SHORT);
    thread.now += 60_000;
    thread.turn(100);
    expect(thread.drain().shed).to.have.length(0);
  });

  it("responds quickly at twice its capacity, and recovers at once (Q3)", () => {
    const thread = new Thread();
    thread.load(8000, 10_000);
    const served = thread.served.filter(({ at }) => at > 5000);
    expect(served.length / 5).to.be.above(2800);
    expect(served.filter(({ waitMs }) => waitMs > 150)).to.have.length(0);
    expect(thread.shed.filter(({ at, waitMs }) => at > 5000 && waitMs > 50)).to.have.length(0);

    thread.load(3000, 11_200);
    thread.turn(3000);
    expect(thread.drain().shed.filter(({ at }) => at > 10_100)).to.have.length(0);
  });

  it("bounds its length, and still serves a part of a flood", () => {
    const thread = new Thread();
    thread.turn(10 * HTTP_QUEUE_MAX);
    expect(thread.served.length).to.be.above(HTTP_QUEUE_SHORT);
    expect(thread.drain().served.length).to.be.closeTo(HTTP_QUEUE_MAX, 100);
  });

  it("counts connections that keep waiting in the kernel as overload", () => {
    const thread = new Thread();
    thread.turn(500, true);
    while (thread.shed.length === 0 && thread.now < 5000) thread.turn(2, true);
    expect(thread.now).to.be.closeTo(1000, 100);
  });

  it("starts requests in order, and starts or sheds each once (Q1)", () => {
    const turns = fc.array(fc.tuple(fc.nat(600), fc.boolean(), fc.nat(1500)));
    const property = fc.property(turns, (steps) => {
      const thread = new Thread();
      for (const [arrivals, accepts, pauseMs] of steps) {
        thread.turn(arrivals, accepts);
        thread.now += pauseMs;
      }
      const { served, shed, count } = thread.drain();
      expect(served.length + shed.length).to.equal(count);
      expect(new Set([...served, ...shed].map(({ id }) => id)).size).to.equal(count);
      expect(served.every(({ id }, at) => id > (served[at - 1]?.id ?? -1))).to.equal(true);
    });
    fc.assert(property);
  });
});
