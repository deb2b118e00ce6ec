import { expect } from "chai";
import { selectWholeRuns } from "./times.ts";

describe("the measured times", () => {
  it("are only those of jobs that passed at once", () => {
    const job = (name: string) => ({ name, files: [], suite: { name, tier: "full" } as const });
    const test = {
      file: "a",
      title: "",
      fullTitle: "",
      message: "",
      timedOut: true,
      isHook: false,
    };
    const passed = {
      times: { wall: 1, cpu: 30 },
      passes: [test],
      pending: [],
      failures: [],
      passedOnRetry: [],
      fileTimes: [],
    };
    const outcomes = [
      { ...passed, job: job("passed") },
      { ...passed, job: job("failed"), failures: [test] },
      { ...passed, job: job("retried"), passedOnRetry: [test] },
      { ...passed, job: job("skipped"), passes: [] },
    ];
    expect(selectWholeRuns(outcomes)).to.deep.equal({ passed: passed.times });
  });
});
