/** When a skip or a retry fails a run, and what keeps the quick tier free of luck and load. */
import { readFileSync } from "node:fs";
import { expect } from "chai";
import fc from "fast-check";
import { SUITES } from "../suites.ts";
import { sumShellTimes } from "./cpu-meter.ts";
import { printReport, type ReportOptions } from "./report.ts";
import type { JobOutcome } from "./run-job.ts";
import { listSuiteFiles } from "./select.ts";
import { LISTED_SKIPS } from "./skips.ts";

const DEFAULT_TIMEOUT_MS = 120_000;
const PASSED: JobOutcome = {
  job: { name: "a", files: [], suite: { name: "a", tier: "full" } },
  times: { wall: 1, cpu: 1 },
  passes: [{ file: "a", title: "works", fullTitle: "works" }],
  pending: [],
  failures: [],
  passedOnRetry: [],
  fileTimes: [],
};

function capture(outcomes: readonly JobOutcome[], options: ReportOptions): readonly string[] {
  const lines: string[] = [];
  const { log } = console;
  console.log = (line: string) => lines.push(line);
  try {
    const hasPassed = printReport(outcomes, options);
    expect(hasPassed).to.equal(lines.at(-1)?.endsWith(", 0 failed"));
  } finally {
    console.log = log;
  }
  return lines;
}

/** Returns the lines about skips and failures, and the last line. */
function report(
  changes: Partial<JobOutcome>,
  isStrict: boolean,
  failsOnRetry = false,
): readonly string[] {
  const outcomes = [PASSED, { ...PASSED, passes: [], ...changes }];
  const lines = capture(outcomes, { isStrict, failsOnRetry, seconds: 1 });
  return lines.filter((line) => /^(skipped|failed|passed only|\d+ passed)/.test(line));
}

describe("a skipped test", () => {
  const pending = ["one", "two"].map((fullTitle) => ({ file: "b", fullTitle, reason: "no git" }));

  it("is named with its reason, and fails a strict run", () => {
    expect(report({ pending }, false)).to.deep.equal([
      "skipped: one (b): no git",
      "skipped: two (b): no git",
      "1 passed, 0 failed",
    ]);
    expect(report({ pending }, true)).to.deep.equal([
      "failed: skipped, and not listed in scripts/test/skips.ts: one (b): no git",
      "failed: skipped, and not listed in scripts/test/skips.ts: two (b): no git",
      "1 passed, 2 failed",
    ]);
  });

  it("fails a strict run if its whole file could not run", () => {
    expect(report({ skipped: "no chromium" }, true).at(-1)).to.equal("1 passed, 1 failed");
  });

  it("is allowed only by both its file and its title", () => {
    const { file, title } = LISTED_SKIPS[0] ?? expect.fail("no skip is listed");
    const last = (skip: JobOutcome["pending"][number]) => report({ pending: [skip] }, true).at(-1);
    expect(last({ file, fullTitle: `a suite ${title}` })).to.equal("1 passed, 0 failed");
    expect(last({ file, fullTitle: "another" })).to.equal("1 passed, 1 failed");
    expect(last({ file: "b", fullTitle: title })).to.equal("1 passed, 1 failed");
  });

  it("is listed only while it exists", () => {
    const stale = LISTED_SKIPS.filter(
      ({ file, title }) => !readFileSync(file, "utf8").includes(title),
    );
    expect(stale).to.deep.equal([]);
  });
});

describe("a test that passed only when run again", () => {
  const passedOnRetry = [
    { file: "b", fullTitle: "elects", message: "timed out", timedOut: true, isHook: false },
  ];

  it("is named in the run of a commit, which passes", () => {
    expect(report({ passedOnRetry }, true)).to.deep.equal([
      "passed only when run again: a: elects (b): timed out",
      "1 passed, 0 failed",
    ]);
  });

  it("fails a run that is strict about retries", () => {
    expect(report({ passedOnRetry }, true, true)).to.deep.equal([
      "failed: passed only when run again: a: elects (b): timed out",
      "1 passed, 1 failed",
    ]);
  });

  it("fails every nightly job and a release", () => {
    expect(readFileSync(".ci/nightly", "utf8")).to.match(/^export SKEIN_TEST_STRICT_RETRIES=1$/m);
    expect(readFileSync("scripts/release.ts", "utf8")).to.include('SKEIN_TEST_STRICT_RETRIES: "1"');
  });
});

describe("the end of a run", () => {
  it("names the ten slowest jobs, a background job by its CPU time, and the real time", () => {
    const outcomes = Array.from({ length: 12 }, (_, at): JobOutcome => {
      const suite = { ...PASSED.job.suite, ...(at === 11 && { background: true as const }) };
      const job = { name: `job-${at}`, files: [], suite };
      return { ...PASSED, job, times: { wall: 60 + at, cpu: 1 } };
    });
    const lines = capture(outcomes, { isStrict: true, failsOnRetry: false, seconds: 125 });
    const slowest = lines.slice(lines.indexOf("\nThe slowest jobs:") + 1).map((one) => one.trim());
    expect(slowest).to.deep.equal([
      ...[10, 9, 8, 7, 6, 5, 4, 3, 2, 1].map((at) => `1 min ${at} s  job-${at}`),
      "Real time: 2 min 5 s",
      "12 passed, 0 failed",
    ]);
  });
});

describe("the quick tier", () => {
  it("gives every property test a fixed seed", () => {
    const draw = () => fc.sample(fc.nat(), 20);
    expect(draw()).to.deep.equal(draw());
  });

  it("has no file that lowers the timeout, which a busy machine would exceed", () => {
    const lowering = SUITES.filter(({ tier }) => tier === "quick")
      .flatMap(listSuiteFiles)
      .filter((file) => file !== "scripts/test/reporter.test.ts")
      .filter((file) =>
        [...readFileSync(file, "utf8").matchAll(/(?:this|\))\.timeout\(([\d_]+)\)/g)].some(
          ([, ms = ""]) => Number(ms.replaceAll("_", "")) < DEFAULT_TIMEOUT_MS,
        ),
      );
    expect(lowering, "remove their calls of timeout").to.deep.equal([]);
  });
});

describe("CPU time without a cgroup", () => {
  it("is the sum of the shell's times, with a decimal point or comma", () => {
    expect(sumShellTimes("0m0.250000s 0m0,25s\n1m2.5s 0m1.000s\n")).to.equal(64);
  });
});
