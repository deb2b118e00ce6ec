/**
 * Runs test files one after another in this process, until their time is used up. It takes a
 * `TestPlan` as a message from its parent, and answers with a `TestOutcome`.
 */
import Mocha from "mocha";
import "../../test/support/property-seed.ts";

export interface TestPlan {
  /** They run whatever time they take. */
  readonly required: readonly string[];
  /** They run next, in this order. */
  readonly optional: readonly string[];
  /** No optional file starts once this process has used so much CPU time. */
  readonly cpuSecondsMax: number;
  /** An optional file starts no further test after this CPU time, and counts as left out. */
  readonly fileCpuSecondsMax: number;
}

export interface TestOutcome {
  readonly failed: readonly string[];
  readonly leftOut: readonly string[];
}

/** As in `.mocharc.json`. */
const TIMEOUT_MS = 120_000;

process.once("message", async (plan: TestPlan) => {
  const outcome = await runPlan(plan);
  // A test may have left a handle open.
  process.send?.(outcome, () => process.exit(0));
});

type FileOutcome = "passed" | "failed" | "left out";

async function runPlan(plan: TestPlan): Promise<TestOutcome> {
  const outcomes = new Map<string, FileOutcome>();
  for (const file of plan.required) outcomes.set(file, await runFile(file));
  for (const file of plan.optional) {
    const isLate = readCpuSeconds() >= plan.cpuSecondsMax;
    outcomes.set(file, isLate ? "left out" : await runFile(file, plan.fileCpuSecondsMax));
  }

  const list = (wanted: FileOutcome): readonly string[] =>
    [...outcomes.keys()].filter((file) => outcomes.get(file) === wanted);
  return { failed: list("failed"), leftOut: list("left out") };
}

async function runFile(file: string, cpuSecondsMax = Infinity): Promise<FileOutcome> {
  const mocha = new Mocha({ reporter: FailureReporter, timeout: TIMEOUT_MS }).addFile(file);
  try {
    await mocha.loadFilesAsync();
  } catch (error) {
    console.log(`${file} cannot be loaded:`, error);
    return "failed";
  }

  // Loading does not count, because later files share the modules.
  const deadline = readCpuSeconds() + cpuSecondsMax;
  let isCutShort = false;
  const failures = await new Promise<number>((resolve) => {
    const runner = mocha.run(resolve);
    let ended = 0;
    runner.on("test end", () => {
      ended += 1;
      if (ended === runner.total || readCpuSeconds() < deadline) return;
      isCutShort = true;
      runner.abort();
    });
  });
  mocha.dispose();

  if (failures > 0) return "failed";
  return isCutShort ? "left out" : "passed";
}

class FailureReporter extends Mocha.reporters.Base {
  constructor(runner: Mocha.Runner) {
    super(runner);
    runner.once("end", () => {
      if (this.failures.length > 0) Mocha.reporters.Base.list(this.failures);
    });
  }
}

function readCpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}
