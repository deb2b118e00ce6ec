import { expect } from "chai";
import fc from "fast-check";
import { HTTP_QUEUE_MAX, HTTP_QUEUE_WAIT_MS_MAX } from "./limits.ts";
import { RequestQueue } from "./request-queue.ts";

type Request = { id: number; at: number; service: string };

/** A thread that serves 4,000 requests a second, and sheds five times as fast. */
class Thread {
  readonly queue = new RequestQueue<Request>();
  readonly served: (Request & { waitMs: number })[] = [];
  readonly shed: (Request & { waitMs: number })[] = [];
  now = 0;
  count = 0;

  arrive(service: string, arrivals: number) {
    for (let left = arrivals; left > 0; left -= 1) {
      const request = { id: this.count++, at: this.now, service };
      if (this.queue.maybeStart()) this.finish("served", request);
      else if (this.queue.maybeShed(service)) this.finish("shed", request);
      else this.queue.add(this.now, service, request);
    }
  }

  turn(arrivals: number, accepts = false) {
    if (accepts) this.queue.accepted();
    this.arrive("blog", arrivals);
    const { started, overdue } = this.queue.endTurn(this.now);
    for (const request of started) this.finish("served", request);
    for (const request of overdue) this.finish("shed", request);
  }

  finish(how: "served" | "shed", request: Request) {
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

  for (const [pauseMs, sheds] of [
    [700, false],
    [4500, false],
    [60_000, true],
  ] as const) {
    it(`sheds no request that busy clients send after a pause of ${pauseMs} ms (Q2)`, () => {
      const thread = new Thread();
      thread.turn(1000);
      thread.now += pauseMs;
      while (thread.now < pauseMs + 3000) thread.turn(1000 - thread.queue.places.used);
      expect(thread.shed.length > 0).to.equal(sheds);
      expect(thread.shed.filter(({ id }) => id >= 1000)).to.have.length(0);
    });
  }

  it("keeps serving at twice its capacity, and stops shedding when the load drops", () => {
    const thread = new Thread();
    thread.load(8000, 10_000);
    thread.load(3000, 12_000);
    const { served, shed } = thread.drain();
    expect(served.filter(({ at }) => at > 5000 && at < 10_000).length / 5).to.be.above(2800);
    expect(shed.at(-1)?.at).to.be.closeTo(10_000, 100);
  });

  it("bounds its length", () => {
    const thread = new Thread();
    thread.turn(2 * HTTP_QUEUE_MAX);
    expect(thread.drain().served.length).to.be.within(HTTP_QUEUE_MAX, HTTP_QUEUE_MAX + 100);
  });

  for (const accepts of [false, true]) {
    it(`serves others beside a flood on ${accepts ? "new" : "open"} connections (Q3)`, () => {
      const thread = new Thread();
      for (let turn = 0; thread.now < 8000; turn += 1) {
        thread.arrive("blog", 200);
        for (const service of turn % 4 === 0 ? ["shop", "wiki", "mail"] : [])
          thread.arrive(service, 1);
        thread.turn(0, accepts);
      }
      const { served, shed } = thread.drain();
      expect([...new Set(shed.map(({ service }) => service))]).to.deep.equal(["blog"]);
      expect(served.filter((it) => it.service !== "blog" && it.waitMs > 100)).to.have.length(0);
    });
  }

  it("starts a service's requests in order, or sheds them when they are overdue (Q1, Q2)", () => {
    const turn = fc.tuple(fc.nat(400), fc.nat(400), fc.boolean(), fc.nat(3000));
    const property = fc.property(fc.array(turn, { maxLength: 10 }), (steps) => {
      const thread = new Thread();
      for (const [shop, blog, accepts, pauseMs] of steps) {
        thread.arrive("shop", shop);
        thread.turn(blog, accepts);
        thread.now += pauseMs;
      }
      const { served, shed, count, queue } = thread.drain();
      expect([served.length + shed.length, queue.places.used]).to.deep.equal([count, 0]);
      expect(new Set([...served, ...shed].map(({ id }) => id)).size).to.equal(count);
      expect(shed.every(({ waitMs }) => waitMs > HTTP_QUEUE_WAIT_MS_MAX - 0.01)).to.equal(true);
      const own = served.filter(({ service }) => service === "shop");
      expect(own.every(({ id }, at) => id > (own[at - 1]?.id ?? -1))).to.equal(true);
    });
    fc.assert(property);
  });
});
