import { expect } from "chai";
import { CounterGrowth } from "./counter-growth.ts";
import type { Counters } from "./trial-counter.ts";

describe("the growth of a node's counters", () => {
  function poll(...polls: (readonly Counters[] | "silent")[]): number[] {
    const growth = new CounterGrowth<Counters>(({ task }) => task);
    return polls.flatMap((rows) =>
      growth
        .read(new Map(rows === "silent" ? [] : [["n1", rows]]))
        .map(({ tally }) => tally.requests),
    );
  }
  const row = (answered: number, failed = 0) => [{ task: "t1", answered, failed }];

  it("leaves out what the node had counted before its first response", () => {
    expect(poll(row(100, 50), row(103, 51))).to.deep.equal([0, 4]);
  });

  it("has all requests of a row that appears later, or again after a restart", () => {
    expect(poll([], row(100), [], row(3))).to.deep.equal([100, 3]);
  });

  it("spans the polls that the node missed, and is never negative", () => {
    expect(poll(row(10), "silent", row(15), row(2), row(4))).to.deep.equal([0, 5, 0, 2]);
  });
});
