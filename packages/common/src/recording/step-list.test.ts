import { expect } from "chai";
import fc from "fast-check";
import { instant } from "../time.ts";
import { RecordedStepList, splitRecordedSteps } from "./step-list.ts";

describe("a flat list of steps", () => {
  const plain = fc.oneof(fc.integer(), fc.string(), fc.boolean());
  const input = fc.oneof(fc.array(plain, { minLength: 1 }), fc.record({ kind: fc.string() }));
  const step = fc.tuple(fc.nat(), input, fc.array(plain), fc.array(fc.integer()));

  it("gives back every step, and hides all that was not flattened", () => {
    const hidden = (value: unknown) => ({ hidden: value });
    fc.assert(
      fc.property(fc.array(step), (steps) => {
        const list = new RecordedStepList((one, into) => Array.isArray(one) && into.push(...one));
        for (const [now, ...rest] of steps) list.add(instant(now), ...rest);
        expect(list.length).to.equal(steps.length);
        expect(splitRecordedSteps(list.finish({ input: hidden, draws: hidden }))).to.deep.equal(
          steps.map(([now, one, draws, outcome]) => [
            now,
            Array.isArray(one) ? one : hidden(one),
            draws.length === 0 ? draws : hidden(draws),
            outcome,
          ]),
        );
      }),
      { numRuns: 200 },
    );
  });

  it("rejects a step that is cut off, or has an impossible length", () => {
    const whole = [5, [], 2, "a", "b", 1, 7];
    expect(splitRecordedSteps(whole)).to.deep.equal([[5, ["a", "b"], [], [7]]]);
    for (let end = 1; end < whole.length; end += 1) {
      expect(splitRecordedSteps(whole.slice(0, end))).to.equal(undefined);
    }
    for (const length of [-3, 0.5, 2 ** 40, Number.NaN, "2"]) {
      expect(splitRecordedSteps(whole.with(2, length))).to.equal(undefined);
    }
  });
});
