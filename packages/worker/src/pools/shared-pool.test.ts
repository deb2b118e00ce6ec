import { expect } from "chai";
import * as fc from "fast-check";
import { PoolQueue } from "./pool-queue.ts";
import { SharedPool } from "./shared-pool.ts";

function fill(pool: SharedPool, service: string): number {
  while (pool.hasRoom(service)) pool.take(service);
  return pool.held(service);
}

describe("shared pool", () => {
  it("gives one service the whole limit, and leaves some for each that follows", () => {
    const pool = new SharedPool(10_000);
    expect(["a", "b", "c"].map((name) => fill(pool, name))).to.deep.equal([10_000, 1112, 123]);
    expect(pool.findLargest()).to.equal("a");
  });

  it("gives what the largest holder releases to another, until both hold the same", () => {
    const pool = new SharedPool(800);
    fill(pool, "a");
    for (let round = 0; round < 800; round += 1) {
      pool.release("a");
      fill(pool, "a");
      fill(pool, "b");
    }
    expect(pool.held("a") - pool.held("b")).to.be.within(-10, 10);
  });

  it("keeps its invariants under any use", () => {
    const names = ["a", "b", "c", "d"];
    const steps = fc.array(fc.tuple(fc.constantFrom(...names), fc.integer({ min: -30, max: 60 })));
    fc.assert(
      fc.property(steps, (all) => {
        const pool = new SharedPool(80);
        for (const [name, count] of all) {
          if (count < 0) pool.release(name, Math.min(-count, pool.held(name)));
          for (let at = 0; at < count && pool.hasRoom(name); at += 1) pool.take(name);

          const held = (hasRoom: boolean) =>
            names.filter((it) => pool.hasRoom(it) === hasRoom).map((it) => pool.held(it));
          if (pool.used < 80) expect(held(false), "P1").to.have.length(0);
          expect(Math.max(...held(true)), "P2").to.be.below(Math.min(...held(false)));
          expect(pool.used, "P3").to.be.at.most(90);
        }
      }),
    );
  });

  it("admits a small holder to a pool that another has overdrawn", () => {
    const pool = new SharedPool(800, 4);
    pool.take("a", 5000);
    expect([pool.hasRoom("a"), fill(pool, "b")]).to.deep.equal([false, 32]);
  });
});

describe("queue of a shared pool", () => {
  it("delays a service's work in order, refuses the excess, and passes others", () => {
    const pool = new SharedPool(8);
    const queue = new PoolQueue(pool, { waitMsMax: 100, waitingMax: 3 });
    const [first, cancelled, last] = [{}, {}, {}];
    fill(pool, "a");

    const added = [first, cancelled, last, {}].map((work) => queue.add(0, "a", work));
    expect(added).to.deep.equal(["waits", "waits", "waits", "refused"]);
    expect([queue.admits("b"), queue.takeAdmitted()]).to.deep.equal([true, undefined]);

    pool.release("a");
    queue.cancel("a", cancelled);
    expect(queue.admits("a")).to.equal(false);
    expect(queue.takeAdmitted()).to.equal(first);
    expect(queue.takeOverdue(99)).to.equal(undefined);
    expect(queue.takeOverdue(100)).to.equal(last);
    expect([queue.size, queue.admits("a")]).to.deep.equal([0, true]);
  });
});
