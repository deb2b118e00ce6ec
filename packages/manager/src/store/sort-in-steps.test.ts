import { expect } from "chai";
import fc from "fast-check";
import { SORT_STEP_ROWS, sortInSteps } from "./sort-in-steps.ts";

describe("sorting in steps", () => {
  it("gives the same result as a plain sort, and keeps every step short", () => {
    const lengths = fc.nat({ max: 5 * SORT_STEP_ROWS });
    fc.assert(
      fc.property(lengths, fc.nat(), (length, salt) => {
        const rows = Array.from({ length }, (_, at) => ({
          key: Math.imul(at + salt, 40_503) % 9973,
        }));
        let compared = 0;
        const compare = (a: { key: number }, b: { key: number }): number => {
          compared += 1;
          return a.key - b.key;
        };
        const steps = sortInSteps(rows, compare);
        for (;;) {
          compared = 0;
          const step = steps.next();
          expect(compared).to.be.at.most(SORT_STEP_ROWS * Math.log2(2 * SORT_STEP_ROWS));
          if (step.done !== true) continue;
          expect(step.value).to.deep.equal(rows.toSorted((a, b) => a.key - b.key));
          return;
        }
      }),
      { numRuns: 20 },
    );
  });
});
