import { expect } from "chai";
import { describeFailingCheck } from "./health-checks.ts";

describe("describeFailingCheck", () => {
  const inspect = (FailingStreak: number, Interval?: number, Output = "") => ({
    Config: { Healthcheck: { Interval } },
    State: { Health: { FailingStreak, Log: [{ Output: "older\n" }, { Output }] } },
  });
  const failing = "db.1 fails its health check";

  const cases = [
    ["a task without a check", {}, 60_000, undefined],
    ["a check that passes", inspect(0, 1e9), 60_000, undefined],
    ["a silent failure", inspect(1, 1e9), 60_000, failing],
    ["the latest output", inspect(2, 1e9, "no primary\n"), 60_000, `${failing}: no primary`],
    ["a check that does not run again in time", inspect(1, 60e9), 60_000, undefined],
    ["the default interval", inspect(1), 60_000, failing],
    ["the default interval with a short timeout", inspect(1), 20_000, undefined],
  ] as const;
  for (const [name, container, timeoutMs, expected] of cases) {
    it(`handles ${name}`, () => {
      expect(describeFailingCheck("db.1", container, timeoutMs)).to.equal(expected);
    });
  }
});
