/**
 * `npm test`, `npm run test:full` and `npm run test:long`: runs a tier, prints the wall and CPU
 * time of each file and every failure once more, and ends with `N passed, N failed`.
 *
 *   NAME…         only these suites or test files, from any tier
 *   --shard K/N   only the Kth of N parts that take about equally long
 *
 * With SKEIN_TEST_STRICT=1, a skip that `scripts/test/skips.ts` does not list is a failure.
 */
import { availableParallelism } from "node:os";
import { PROPERTY_SEED, SUITES } from "./suites.ts";
import { parseTestArguments } from "./test/arguments.ts";
import { bundleJobs } from "./test/bundles.ts";
import { describeCapabilities, probeCapabilities } from "./test/capabilities.ts";
import { listJobs } from "./test/jobs.ts";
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

const times = readStoredTimes();
const jobs = selectShard(sortLongestFirst(selection.suites.flatMap(listJobs), times), shard, times);
const capabilities = probeCapabilities();
const cores = availableParallelism();
console.log(`capabilities: ${describeCapabilities(capabilities)}; ${cores} cores`);

// A file of real processes waits for part of its time, so the full tier has one lane more.
const lanes = Math.min(tier === "full" ? cores + 1 : cores, LANES_MAX);
const networkLanes = capabilities.get("namespaces") === undefined ? lanes : 1;
const bundles = await bundleJobs(jobs);
const outcomes: JobOutcome[] = [];
await runInLanes(jobs, { lanes, networkLanes }, async (job) => {
  const outcome = await runJob(job, { capabilities, bundles, isAlone: jobs.length === 1 });
  outcomes.push(outcome);
  printFailures(outcome);
});
saveRunTimes(outcomes);
if (jobs.some(({ suite }) => suite.name.startsWith("properties"))) {
  console.log(`\nTo repeat the property tests: SEED=${PROPERTY_SEED} npm test -- properties`);
}
const hasPassed = printReport(outcomes, { isStrict: process.env["SKEIN_TEST_STRICT"] === "1" });
process.exitCode = hasPassed ? 0 : 1;

function exitWithUsageError(message: string): never {
  console.error(message);
  process.exit(2);
}
