import { expect } from "chai";
import { isSecondCheck } from "./repair.ts";

const HOUR = 3_600_000;

describe("a snapshot that lacks data", () => {
  for (const [when, first, now, isGivenUp] of [
    ["at the first check", undefined, 99, false],
    ["on the same day", 1, 23, false],
    ["just after midnight", 23, 25, false],
    ["after the clock went back", 50, 1, false],
    ["at the next daily check", 1, 24, true],
  ] as const) {
    it(`is ${isGivenUp ? "given up" : "kept"} ${when}`, () => {
      const tags = first === undefined ? [] : [`suspect=${first * HOUR}`];
      const snapshot = { id: "id", takenAt: 0, hostname: "", paths: [], tags };
      expect(isSecondCheck(snapshot, now * HOUR)).to.equal(isGivenUp);
    });
  }
});
