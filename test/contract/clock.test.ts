/** Contract tests for the clock and randomness ports, both real and simulated. */
import type { Clock } from "@skein/common/io/clock";
import type { Random } from "@skein/common/io/random";
import { systemClock } from "@skein/common/system/system-clock";
import { systemRandom } from "@skein/common/system/system-random";
import { expect } from "chai";
import { SimClock } from "../sim/sim-clock.ts";
import { SimRandom } from "../sim/sim-random.ts";

interface World {
  readonly name: string;
  readonly clock: Clock;
  until(done: () => boolean): Promise<void>;
}

function realWorld(): World {
  return {
    name: "real",
    clock: systemClock(),
    until: async (done) => {
      while (!done()) await new Promise((resolve) => setImmediate(resolve));
    },
  };
}

function simulatedWorld(): World {
  const world = new SimClock();
  return {
    name: "simulated",
    clock: world.process({ instantOffsetMs: 123_456, wallOffsetMs: -3_600_000 }),
    until: (done) => {
      if (!world.runWhileNot(done, 10_000)) throw new Error("nothing more happens");
      return Promise.resolve();
    },
  };
}

for (const makeWorld of [realWorld, simulatedWorld]) {
  const { name, clock, until } = makeWorld();
  describe(`clock: ${name}`, () => {
    it("fires timers in order, never early and never synchronously", async () => {
      const expected = ["0 true", "5 true", "5.5 true", "12 true"];
      // A stall while the timers are set shifts their deadlines, and one afterwards defers the
      // late ones. The order is checked in a round that had neither.
      for (let isStalled = true; isStalled; ) {
        const calls: string[] = [];
        const start = clock.now();
        for (const delay of [12, 0, 5, 5.5]) {
          clock.after(delay, () => {
            calls.push(`${delay} ${clock.now() - start >= delay}`);
            isStalled ||= clock.now() - start > delay + 5;
          });
        }
        isStalled = clock.now() !== start;
        expect(calls).to.deep.equal([]);
        await until(() => calls.length === 4);
        expect(isStalled ? expected.filter((call) => calls.includes(call)) : calls).to.eql(
          expected,
        );
      }
    });

    it("treats a negative delay as zero", async () => {
      let called = false;
      clock.after(-5, () => {
        called = true;
      });
      expect(called).to.equal(false);
      await until(() => called);
    });

    it("does not fire a cancelled timer, even if cancelled at the same instant", async () => {
      const calls: string[] = [];
      const first = clock.after(3, () => calls.push("first"));
      first.cancel();
      first.cancel();
      clock.after(4, () => {
        calls.push("second");
        third.cancel();
      });
      const third = clock.after(4, () => calls.push("third"));
      clock.after(8, () => calls.push("last"));
      await until(() => calls.includes("last"));
      expect(calls).to.deep.equal(["second", "last"]);
    });

    it("gives whole milliseconds", async () => {
      let done = false;
      clock.after(1.25, () => {
        done = true;
      });
      await until(() => done);
      expect([clock.now(), clock.wall()].every(Number.isInteger)).to.equal(true);
    });
  });
}

const sources: readonly { readonly name: string; readonly random: Random }[] = [
  { name: "real", random: systemRandom() },
  { name: "simulated", random: new SimRandom(42) },
];
for (const { name, random } of sources) {
  describe(`random: ${name}`, () => {
    it("draws evenly within the bound", () => {
      for (const bound of [1, 2, 3, 7, 10]) {
        const counts = Array.from({ length: bound }, () => 0);
        const draws = 20_000;
        for (let draw = 0; draw < draws; draw += 1) {
          const value = random.below(bound);
          counts[value] = (counts[value] ?? Number.NaN) + 1;
        }
        // The tolerance is seven standard deviations, which chance exceeds once in 10^11 runs.
        const tolerance = 7 * Math.sqrt(draws / bound);
        for (const count of counts) expect(count).to.be.closeTo(draws / bound, tolerance);
      }
      expect(random.below(2 ** 32)).to.be.within(0, 2 ** 32 - 1);
    });

    it("generates distinct ids of 25 characters", () => {
      const ids = Array.from({ length: 2000 }, () => random.id());
      for (const id of ids) expect(id).to.match(/^[0-9a-z]{25}$/);
      expect(new Set(ids).size).to.equal(2000);
    });
  });
}
