import type { JobSummary } from "@skein/common/api/job-summary";
import { expect } from "chai";
import { formatJob } from "./job.ts";

const NOW = Date.parse("2026-01-31T06:00:00Z");
const at = "2026-01-31T03:00:00Z";
const next = "2026-02-01T03:00:00Z";

const ROWS: readonly (readonly [JobSummary, string])[] = [
  [{ state: "new", completed: 0, total: 3, next }, "not run yet, next in 21 hours"],
  [
    { state: "complete", completed: 1, total: 1, at, next },
    "completed 3 hours ago, next in 21 hours",
  ],
  [{ state: "failed", completed: 2, total: 3, at }, "failed 3 hours ago (2/3 completed)"],
  [{ state: "running", completed: 0, total: 1, at }, "running"],
  [{ state: "complete", completed: 1, total: 0, at }, "paused: scaled to 0"],
  [{ state: "restored", completed: 0, total: 1, at }, "restored, not run again"],
];

describe("the state of a job", () => {
  for (const [job, text] of ROWS) it(text, () => expect(formatJob(job, NOW)).to.equal(text));
});
