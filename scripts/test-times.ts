/** `npm run test:times` stores the times that the latest test runs in this checkout measured. */
import { SUITES } from "./suites.ts";
import { checkBudget, GATE_CPU_SECONDS_MAX, sumGateSeconds } from "./test/budget.ts";
import { listJobs } from "./test/jobs.ts";
import { readStoredTimes, storeMeasuredTimes } from "./test/times.ts";

const jobs = SUITES.flatMap(listJobs);
const updated = storeMeasuredTimes(jobs.map(({ name }) => name));
const times = readStoredTimes();
console.log(`scripts/test/times.json: updated ${updated} of ${jobs.length} jobs`);
console.log(`The gate uses ${sumGateSeconds(jobs, times)} of ${GATE_CPU_SECONDS_MAX} s of CPU.`);
const problems = checkBudget(jobs, times);
for (const problem of problems) console.error(problem);
process.exitCode = problems.length === 0 ? 0 : 1;
