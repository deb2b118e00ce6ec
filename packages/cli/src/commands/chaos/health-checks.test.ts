import { expect } from "chai";
import { describePendingCheck } from "./health-checks.ts";

describe("describePendingCheck", () => {
  const Start = "2027-01-01T00:00:00.000000000Z";
  const [before, after] = [Date.parse(Start), Date.parse(Start) + 1];
  const inspect = (FailingStreak: number, Interval?: number, Output = "") => ({
    Config: { Healthcheck: { Interval } },
    State: { Health: { FailingStreak, Log: [{ Output: "older\n" }, { Start, Output }] } },
  });
  const failing = "fails its health check";
  const stale = "has passed no health check since the fault";

  const cases = [
    ["a task without a check", {}, after, 60_000, undefined],
    ["a new pass", inspect(0, 1e9), before, 60_000, undefined],
    ["an old pass", inspect(0, 1e9), after, 60_000, stale],
    ["a silent failure", inspect(1, 1e9), after, 60_000, failing],
    ["the latest output", inspect(2, 1e9, "no primary\n"), 0, 60_000, `${failing}: no primary`],
    ["a check that does not run again in time", inspect(1, 60e9), after, 60_000, undefined],
    ["the default interval", inspect(1), 0, 60_000, failing],
    ["the default interval with a short timeout", inspect(1), 0, 20_000, undefined],
  ] as const;
  for (const [name, container, since, timeoutMs, expected] of cases) {
    it(`handles ${name}`, () => {
      expect(describePendingCheck(container, since, timeoutMs)).to.equal(expected);
    });
  }
});
