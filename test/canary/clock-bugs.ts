/** Bugs planted in how a job's schedule treats a wrong clock. */
import type { PlantedBug } from "./planted-bug.ts";

const JOB_TIMES = "packages/manager/src/store/job-times.ts";
const SIMULATOR = { kind: "simulator", seeds: 24 } as const;

export const CLOCK_BUGS: readonly PlantedBug[] = [
  {
    name: "a job accepts only times after the latest that it has handled",
    edits: [
      {
        file: JOB_TIMES,
        from: "  return listJobGaps(service).some(({ from, to }) => from <= time && time <= to);",
        to: "  return false;",
      },
    ],
    why: "a clock that was a year ahead stops the job for a year",
    hunt: SIMULATOR,
  },
  {
    name: "a job forgets its runs when the clock goes back",
    edits: [
      {
        file: JOB_TIMES,
        from: "  return listJobGaps(service).some(({ from, to }) => from <= time && time <= to);",
        to: "  return true;",
      },
    ],
    why: "a run repeats when the clock shows its time again",
    hunt: SIMULATOR,
  },
];
