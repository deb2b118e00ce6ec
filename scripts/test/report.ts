/** What a test run prints: times, skips, failures and the final count. */
import { notShown } from "../parity/shown.ts";
import type { Times } from "./cpu-meter.ts";
import { COUNTS_DAEMONS } from "./cpu-meter.ts";
import type { FailedTest } from "./retry.ts";
import type { JobOutcome } from "./run-job.ts";
import { findSkipReason, listAllowedSkips, listSkips } from "./skips.ts";
import { getOwnSeconds } from "./times.ts";

/** Of the files that share a process, only those that take this long get a row. */
const LISTED_SECONDS_MIN = 1;
const SLOWEST_JOBS = 10;

export interface ReportOptions {
  /** A skip that is not listed counts as a failure. */
  readonly isStrict: boolean;
  /** A test that passed only when run again counts as a failure. */
  readonly failsOnRetry: boolean;
  /** Wall time, with that of the interrupted runs that this one continued. */
  readonly seconds: number;
  /** Set if the outcomes are those of the long tier on this commit, without changes. */
  readonly commit?: string | undefined;
}

/** Prints a job's failures as soon as it has ended. */
export function printFailures({ job, failures, passedOnRetry }: JobOutcome): void {
  printTests("FAILED", job.suite.name, failures);
  printTests("PASSED ONLY WHEN RUN AGAIN", job.suite.name, passedOnRetry);
}

/** Returns whether the run has passed. */
export function printReport(outcomes: readonly JobOutcome[], options: ReportOptions): boolean {
  printTimes(outcomes, options);
  printSlowest(outcomes);
  for (const { name, seed } of outcomes.map(({ job }) => job.suite)) {
    if (seed !== undefined) console.log(`To repeat a suite: SEED=${seed} npm test -- "${name}"`);
  }
  const passes = outcomes.flatMap((outcome) => outcome.passes);
  const ranFiles = outcomes.flatMap(({ job, skipped }) => (skipped === undefined ? job.files : []));
  for (const feature of notShown(ranFiles, passes)) {
    console.log(`docs/reference/swarm-differences.md: not shown by this run: ${feature}`);
  }
  let failed = printSkips(outcomes, options.isStrict);
  for (const { job, failures, passedOnRetry } of outcomes) {
    printTests("failed", job.suite.name, failures);
    failed += failures.length;

    const label = "passed only when run again";
    printTests(options.failsOnRetry ? `failed: ${label}` : label, job.suite.name, passedOnRetry);
    if (options.failsOnRetry) failed += passedOnRetry.length;
  }
  if (passes.length + failed === 0) {
    console.log("failed: no test ran: none was selected, or all were skipped on this machine");
    failed = 1;
  }
  const commit = options.commit === undefined ? "" : `, on ${options.commit}`;
  console.log(`Real time: ${formatMinutes(options.seconds)}${commit}`);
  console.log(`${passes.length} passed, ${failed} failed`);
  return failed === 0;
}

function printTimes(outcomes: readonly JobOutcome[], { seconds }: ReportOptions): void {
  const printRow = ({ wall, cpu }: Times, counts: readonly unknown[], name: string): void => {
    const cells = [wall.toFixed(1), cpu.toFixed(1), ...[0, 1, 2].map((at) => counts[at] ?? "")];
    console.log(`${cells.map((cell) => String(cell).padStart(8)).join("")}  ${name}`);
  };
  const byWall = (a: Times, b: Times): number => b.wall - a.wall;
  console.log("\n  wall s   CPU s  passed  failed skipped");
  for (const outcome of outcomes.toSorted((a, b) => byWall(a.times, b.times))) {
    const { job, times, passes, failures, pending, fileTimes } = outcome;
    if (outcome.skipped !== undefined) continue;
    printRow(times, [passes.length, failures.length, pending.length], job.name);
    if (job.suite.oneProcess !== true) continue;
    const listed = fileTimes.filter(({ wall }) => wall >= LISTED_SECONDS_MIN);
    for (const one of listed.sort(byWall)) printRow(one, [], `  ${one.file}`);
  }
  const cpu = outcomes.reduce((sum, { times }) => sum + times.cpu, 0);
  printRow({ wall: seconds, cpu }, [], "the whole run");
  if (!COUNTS_DAEMONS && outcomes.length > 1) {
    console.log("CPU times leave out daemons: counting them needs root and cgroup v1's cpuacct.");
  }
}

function printSlowest(outcomes: readonly JobOutcome[]): void {
  if (outcomes.length === 1) return;
  const timed = outcomes.map(({ job, times }) => ({ job, seconds: getOwnSeconds(job, times) }));
  console.log("\nThe slowest jobs:");
  for (const { job, seconds } of timed.sort((a, b) => b.seconds - a.seconds).slice(0, SLOWEST_JOBS))
    console.log(`${formatMinutes(seconds).padStart(14)}  ${job.name}`);
}

function formatMinutes(seconds: number): string {
  const whole = Math.round(seconds);
  return `${Math.floor(whole / 60)} min ${whole % 60} s`;
}

/** Returns how many skips count as failures. */
function printSkips(outcomes: readonly JobOutcome[], isStrict: boolean): number {
  const allowed = listAllowedSkips();
  let failed = 0;
  for (const skip of outcomes.flatMap(listSkips)) {
    const test = `${skip.fullTitle} (${skip.file})${skip.reason ? `: ${skip.reason}` : ""}`;
    const listedReason = findSkipReason(skip, allowed);
    if (!isStrict) console.log(`skipped: ${test}`);
    else if (listedReason !== undefined) console.log(`skipped: ${test}; allowed: ${listedReason}`);
    else {
      console.log(`failed: skipped, and not listed in scripts/test/skips.ts: ${test}`);
      failed += 1;
    }
  }
  return failed;
}

function printTests(label: string, suite: string, tests: readonly FailedTest[]): void {
  for (const { fullTitle, file, message } of tests) {
    const line = message.replace(/\s+/g, " ").slice(0, 500);
    console.log(`${label}: ${suite}: ${fullTitle} (${file}): ${line}`);
  }
}
