import { fail, ok } from "@skein/common/result";
import { expect } from "chai";
import { describePendingCheck } from "./health-checks.ts";

describe("describePendingCheck", () => {
  const Start = "2027-01-01T00:00:00.000000000Z";
  const [before, after] = [Date.parse(Start), Date.parse(Start) + 1];
  const respond = (Health: object, Interval?: number) =>
    ok({ Config: { Healthcheck: { Interval } }, State: { Health } });
  const inspect = (FailingStreak: number, Interval?: number, Output = "") => {
    const Log = [{ Output: "older\n" }, { Start, Output, ExitCode: FailingStreak && 1 }];
    return respond({ FailingStreak, Log }, Interval);
  };
  const withoutResult = respond({ FailingStreak: 0, Log: [] });
  const skipped = respond({ FailingStreak: 0, Log: [{ Start, ExitCode: -1 }] });
  const refusal = fail({ status: 503, message: "overloaded\nRun: skein status" });
  const failing = "fails its health check";
  const stale = "has passed no health check since the fault";
  const notHit = undefined;

  const cases = [
    ["a task without a check", ok({}), after, 60_000, undefined],
    ["a new pass", inspect(0, 1e9), before, 60_000, undefined],
    ["an old pass", inspect(0, 1e9), after, 60_000, stale],
    ["an old pass of a task that was not hit", inspect(0, 1e9), notHit, 60_000, undefined],
    ["a silent failure", inspect(1, 1e9), after, 60_000, failing],
    ["the latest output", inspect(2, 1e9, "down\n"), notHit, 60_000, `${failing}: down`],
    ["a check that does not run again in time", inspect(1, 60e9), after, 60_000, undefined],
    ["the default interval", inspect(1), notHit, 60_000, failing],
    ["the default interval with a short timeout", inspect(1), notHit, 20_000, undefined],
    ["no result", withoutResult, before, 60_000, stale],
    ["no result of a task that was not hit", withoutResult, notHit, 60_000, undefined],
    ["a check that the node could not run", skipped, before, 60_000, stale],
    ["a failed request", refusal, before, 60_000, "cannot be inspected: overloaded"],
    ["a failed request for a task that was not hit", refusal, notHit, 60_000, undefined],
  ] as const;
  for (const [name, response, since, timeoutMs, expected] of cases) {
    it(`handles ${name}`, () => {
      expect(describePendingCheck(response, since, timeoutMs)).to.equal(expected);
    });
  }
});
