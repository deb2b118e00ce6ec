import { expect } from "chai";
import { getRemainingMs, instant, isAhead, untilTickMs } from "./time.ts";

describe("the delay until the next tick", () => {
  it("ends at the same instant for timers that were set at different times", () => {
    const ends = [7000, 7001, 7500, 7990].map((now) => now + untilTickMs(instant(now), 1000));
    expect(ends).to.deep.equal([8000, 8000, 8000, 8000]);
  });

  it("does not repeat a tick whose timer fired a moment early", () => {
    expect(untilTickMs(instant(7999), 1000)).to.equal(1001);
  });
});

describe("a stored wall time", () => {
  const HOUR = 3_600_000;

  it("is ahead after an hour, or after a shorter margin", () => {
    expect([isAhead(HOUR, 0), isAhead(HOUR + 1, 0)]).to.deep.equal([false, true]);
    expect([isAhead(11, 0, 10), isAhead(HOUR + 1, 0, 9 * HOUR)]).to.deep.equal([true, true]);
  });

  it("prolongs no wait by more than an hour or by its own length", () => {
    const left = [-20, -4, 10, 11].map((since) => getRemainingMs(since, 10, 0));
    expect(left).to.deep.equal([0, 6, 20, 0]);
    expect(getRemainingMs(2 * HOUR, 24 * HOUR, 0)).to.equal(0);
  });
});
