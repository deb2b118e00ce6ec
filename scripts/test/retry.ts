/**
 * Decides which test files run a second time, and what the two runs add up to. A test that fails
 * once has failed. The one exception is a test that only ran out of time waiting.
 */
import { WaitTimeoutError } from "../../test/support/wait.ts";

export interface TestId {
  /** Includes the titles of the enclosing `describe` blocks. */
  readonly fullTitle: string;
  /** Empty for a root hook, and for a process that crashed. */
  readonly file: string;
}

export interface PassedTest extends TestId {
  readonly title: string;
}

export interface SkippedTest extends TestId {
  readonly reason?: string | undefined;
}

export interface FailedTest extends TestId {
  readonly message: string;
  readonly timedOut: boolean;
  readonly isHook: boolean;
}

export interface TestRun {
  readonly passes: readonly PassedTest[];
  readonly pending: readonly SkippedTest[];
  readonly failures: readonly FailedTest[];
}

export interface SuiteResult extends TestRun {
  /** Timeouts of the first run that the second run did not repeat. */
  readonly passedOnRetry: readonly FailedTest[];
}

/** Whether an error is the timeout of a wait helper, Mocha or Playwright. Ignores its message. */
export function isTimeout(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  if (!("code" in error)) return error.name === "TimeoutError";
  // `AbortSignal.timeout` also makes a "TimeoutError", with a code. It is a dropped request.
  return error.code === WaitTimeoutError.code || error.code === "ERR_MOCHA_TIMEOUT";
}

/** The files whose failures are all timeouts. Whole files run again, as their tests share state. */
export function filesToRetry({ failures }: TestRun): readonly string[] {
  const final = new Set(failures.filter(({ timedOut }) => !timedOut).map(({ file }) => file));
  const files = new Set(failures.map(({ file }) => file));
  return [...files].filter((file) => file !== "" && !final.has(file)).sort();
}

/** `second` is the run of `filesToRetry(first)`. Each of its failures counts. */
export function mergeRuns(first: TestRun, second: TestRun): SuiteResult {
  const retried = new Set(filesToRetry(first));
  const isFinal = ({ file }: TestId): boolean => !retried.has(file);
  const timeouts = first.failures.filter((test) => !isFinal(test));
  const passedOnRetry = timeouts.filter((test) => hasPassed(test, second));
  // For example, the second run skipped the test, or crashed before it.
  const unresolved = timeouts.filter(
    (test) => !passedOnRetry.includes(test) && !includesTest(second.failures, test),
  );
  return {
    passes: [...first.passes.filter(isFinal), ...second.passes],
    pending: [...first.pending.filter(isFinal), ...second.pending],
    failures: [...first.failures.filter(isFinal), ...unresolved, ...second.failures],
    passedOnRetry,
  };
}

/** Mocha does not report a hook that passes, so a hook has passed if its whole file has. */
function hasPassed(test: FailedTest, run: TestRun): boolean {
  if (includesTest(run.failures, test)) return false;
  if (!test.isHook) return includesTest(run.passes, test);
  const isInFile = ({ file }: TestId): boolean => file === test.file;
  return run.passes.some(isInFile) && !run.failures.some(isInFile);
}

function includesTest(tests: readonly TestId[], test: TestId): boolean {
  return tests.some(({ file, fullTitle }) => file === test.file && fullTitle === test.fullTitle);
}
