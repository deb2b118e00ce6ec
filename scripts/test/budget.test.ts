import { expect } from "chai";
import { SUITES, type Tier } from "../suites.ts";
import { checkBudget } from "./budget.ts";
import { listJobs } from "./jobs.ts";
import { readStoredTimes, scaleTimes } from "./times.ts";

const job = (name: string, tier: Tier) => ({ name, files: [], suite: { name, tier } });
const JOBS = [job("a", "quick"), job("b", "full"), job("c", "long")];
const taking = (cpu: number) => ({ wall: 1, cpu });

describe("the budget of the gate", () => {
  it("holds for the stored times", () => {
    const problems = checkBudget(SUITES.flatMap(listJobs), readStoredTimes());
    expect(problems, problems.join("\n")).to.deep.equal([]);
  });

  it("counts the quick and the full tier, up to 3,400 s", () => {
    const times = { a: taking(600), b: taking(2800), c: taking(9000), removed: taking(9000) };
    expect(checkBudget(JOBS, times)).to.deep.equal([]);
    expect(checkBudget(JOBS, { ...times, a: taking(601) }).join()).to.include("takes 3401 s");
  });

  it("refuses a job without a time", () => {
    expect(checkBudget(JOBS, { a: taking(1) })).to.deep.equal([
      'b has no stored time. Run: npm test -- "b" && npm run test:times',
    ]);
  });

  it("takes scaled times, and only of jobs that passed at once", () => {
    const test = {
      file: "a",
      title: "",
      fullTitle: "",
      message: "",
      timedOut: true,
      isHook: false,
    };
    const passed = {
      times: taking(30),
      passes: [test],
      pending: [],
      failures: [],
      passedOnRetry: [],
      fileTimes: [],
    };
    const outcomes = [
      { ...passed, job: job("passed", "full") },
      { ...passed, job: job("failed", "full"), failures: [test] },
      { ...passed, job: job("retried", "full"), passedOnRetry: [test] },
      { ...passed, job: job("skipped", "full"), passes: [] },
    ];
    expect(scaleTimes(outcomes, 1.5)).to.deep.equal({ passed: taking(20) });
  });
});
