/**
 * Prints Mocha's dots, and writes the outcome as JSON to the file in SKEIN_TEST_OUTCOME.
 * `scripts/test.ts` uses it to count, summarise and retry tests.
 */

import { writeFileSync } from "node:fs";
import { readSkipReason } from "@skein/common/system/skip.testing";
import Mocha from "mocha";
import type { Times } from "./test/cpu-meter.ts";
import type { FailedTest, PassedTest, SkippedTest, TestId, TestRun } from "./test/retry.ts";
import { isTimeout } from "./test/retry.ts";

const SLOWEST_MAX = 5;

export interface MochaOutcome extends TestRun {
  readonly slowest: readonly { readonly title: string; readonly ms: number }[];
  /** Of each file's tests and hooks in this process, without the time to load it. */
  readonly fileTimes: readonly (Times & { readonly file: string })[];
}

class OutcomeReporter extends Mocha.reporters.Dot {
  constructor(runner: Mocha.Runner, options: Mocha.MochaOptions) {
    super(runner, options);
    const passes: PassedTest[] = [];
    const pending: SkippedTest[] = [];
    const failures: FailedTest[] = [];
    const times: { title: string; ms: number }[] = [];
    const fileTimes = measureFiles(runner);
    runner.on("pass", (test) => {
      passes.push({ ...identify(test), title: test.title });
      times.push({ title: test.fullTitle(), ms: test.duration ?? 0 });
    });
    runner.on("pending", (test) =>
      pending.push({ ...identify(test), reason: readSkipReason(test) }),
    );
    // A failed hook is reported here too, with the hook's title and the file of its tests.
    runner.on("fail", (test, error: unknown) => {
      const message = error instanceof Error ? error.message : String(error);
      const isHook = test.type !== "test";
      failures.push({ ...identify(test), message, timedOut: isTimeout(error), isHook });
    });
    runner.once("end", () => {
      const slowest = times.sort((a, b) => b.ms - a.ms).slice(0, SLOWEST_MAX);
      const file = process.env["SKEIN_TEST_OUTCOME"];
      const outcome: MochaOutcome = {
        passes,
        pending,
        failures,
        slowest,
        fileTimes: [...fileTimes.values()],
      };
      if (file !== undefined) writeFileSync(file, JSON.stringify(outcome));
    });
  }
}

function measureFiles(
  runner: Mocha.Runner,
): ReadonlyMap<string, MochaOutcome["fileTimes"][number]> {
  const totals = new Map<string, MochaOutcome["fileTimes"][number]>();
  let start = readClocks();
  runner.on("suite", (suite) => {
    if (suite.parent?.root) start = readClocks();
  });
  runner.on("suite end", ({ parent, file = "" }) => {
    if (!parent?.root) return;
    const end = readClocks();
    const { wall, cpu } = totals.get(file) ?? { wall: 0, cpu: 0 };
    totals.set(file, { file, wall: wall + end.wall - start.wall, cpu: cpu + end.cpu - start.cpu });
  });
  return totals;
}

function readClocks(): Times {
  const { user, system } = process.cpuUsage();
  return { wall: process.uptime(), cpu: (user + system) / 1e6 };
}

function identify(test: Mocha.Test): TestId {
  return { fullTitle: test.fullTitle(), file: test.file ?? "" };
}

// Mocha takes a reporter from a module's default or only export.
export { OutcomeReporter as default };
