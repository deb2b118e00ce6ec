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

async function runPlan({ required, optional, cpuSecondsMax }: TestPlan): Promise<TestOutcome> {
  const failed: string[] = [];
  const leftOut: string[] = [];
  for (const file of [...required, ...optional]) {
    const isLate = readCpuSeconds() >= cpuSecondsMax && !required.includes(file);
    if (isLate) leftOut.push(file);
    else if (!(await runFile(file))) failed.push(file);
  }
  return { failed, leftOut };
}

/** Returns whether it has passed. */
async function runFile(file: string): Promise<boolean> {
  const mocha = new Mocha({ reporter: FailureReporter, timeout: TIMEOUT_MS }).addFile(file);
  try {
    await mocha.loadFilesAsync();
  } catch (error) {
    console.log(`${file} cannot be loaded:`, error);
    return false;
  }
  const failures = await new Promise<number>((resolve) => mocha.run(resolve));
  mocha.dispose();
  return failures === 0;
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
