/**
 * `npm test`, `npm run test:full` and `npm run test:long`: runs a tier, prints the wall and CPU
 * time of each job, the ten slowest jobs and every failure, and ends with `N passed, N failed`.
 *
 *   NAME…         only these suites, shards of the long tier or test files
 *   --shard K/N   only the Kth of N parts that take about equally long
 *
 * A run of the long tier continues where the same command was interrupted on the same commit.
 * With SKEIN_TEST_STRICT=1, a skip that `scripts/test/skips.ts` does not list is a failure.
 * With SKEIN_TEST_STRICT_RETRIES=1, so is a test that passes only when it is run again.
 */
import { availableParallelism } from "node:os";
import { SUITES } from "./suites.ts";
import { parseTestArguments } from "./test/arguments.ts";
import { bundleJobs } from "./test/bundles.ts";
import { describeCapabilities, probeCapabilities } from "./test/capabilities.ts";
import { COUNTS_DAEMONS } from "./test/cpu-meter.ts";
import { listJobs } from "./test/jobs.ts";
import {
  findCleanCommit,
  formatRunKey,
  getJournalFile,
  Journal,
  NO_PROGRESS,
} from "./test/journal.ts";
import { printFailures, printReport } from "./test/report.ts";
import { type JobOutcome, runJob } from "./test/run-job.ts";
import { runInLanes, selectShard, sortLongestFirst } from "./test/schedule.ts";
import { selectSuites } from "./test/select.ts";
import { readStoredTimes, saveRunTimes } from "./test/times.ts";

/** More clusters at once wait for the disk and for each other, on any number of cores. */
const LANES_MAX = 6;

const parsed = parseTestArguments(process.argv.slice(2));
if ("error" in parsed) exitWithUsageError(parsed.error);
const { tier, names, shard } = parsed;
const selection = selectSuites(SUITES, tier, names);
if ("error" in selection) exitWithUsageError(selection.error);

const commit = tier === "long" ? findCleanCommit() : undefined;
const journalFile = getJournalFile(process.argv.slice(2));
const journal =
  commit === undefined ? undefined : new Journal(journalFile, formatRunKey(commit, process.env));
const earlier = journal?.earlier ?? NO_PROGRESS;
const ended = new Set(earlier.outcomes.map(({ job }) => job.name));

const times = readStoredTimes();
const sorted = sortLongestFirst(selection.suites.flatMap(listJobs), times);
const jobs = selectShard(sorted, shard, times).filter(({ name }) => !ended.has(name));
if (ended.size > 0) {
  console.log(
    `Continuing the run of ${commit}: ${ended.size} jobs have ended, ${jobs.length} remain.`,
  );
  console.log(`To start from the beginning, delete ${journalFile}.`);
} else if (tier === "long" && commit === undefined) {
  console.log("The files are not those of a commit, so this run cannot be continued later.");
}
const capabilities = probeCapabilities();
const cores = availableParallelism();
console.log(`capabilities: ${describeCapabilities(capabilities)}; ${cores} cores`);

// A file of real processes waits for part of its time, so the full tier has one lane more.
const lanes = Math.min(tier === "full" ? cores + 1 : cores, LANES_MAX);
const networkLanes = capabilities.get("namespaces") === undefined ? lanes : 1;
const bundles = await bundleJobs(jobs);
const isAlone = jobs.length === 1;
const outcomes: JobOutcome[] = [...earlier.outcomes];
const readSeconds = (): number => earlier.seconds + process.uptime();
await runInLanes(jobs, { lanes, networkLanes }, async (job) => {
  const outcome = await runJob(job, { capabilities, bundles, isAlone });
  outcomes.push(outcome);
  journal?.save({ outcomes, seconds: readSeconds() });
  printFailures(outcome);
});
if (COUNTS_DAEMONS || sorted.length === 1) saveRunTimes(outcomes);
const hasPassed = printReport(outcomes, {
  isStrict: process.env["SKEIN_TEST_STRICT"] === "1",
  failsOnRetry: process.env["SKEIN_TEST_STRICT_RETRIES"] === "1",
  seconds: readSeconds(),
  commit,
});
journal?.finish();
process.exitCode = hasPassed ? 0 : 1;

function exitWithUsageError(message: string): never {
  console.error(message);
  process.exit(2);
}
