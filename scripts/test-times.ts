/** `npm run test:times` stores the times that the latest test runs in this checkout measured. */
import { SUITES } from "./suites.ts";
import { listJobs } from "./test/jobs.ts";
import { storeMeasuredTimes } from "./test/times.ts";

const jobs = SUITES.flatMap(listJobs);
const updated = storeMeasuredTimes(jobs.map(({ name }) => name));
console.log(`scripts/test/times.json: updated ${updated} of ${jobs.length} jobs`);
