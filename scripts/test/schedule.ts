/** Decides in which order, in which shard and in which lane the jobs run. */
import type { Job } from "./jobs.ts";
import { getOwnSeconds, type StoredTimes } from "./times.ts";

export interface Shard {
  /** From 1 to `count`. */
  readonly index: number;
  readonly count: number;
}

export interface Lanes {
  /** Besides these, one lane runs only jobs that need no network to themselves. */
  readonly lanes: number;
  /** How many of `lanes` may run jobs that need a network to themselves. */
  readonly networkLanes: number;
}

/** Longer than most files, so that a new file starts early and cannot prolong the end. */
const UNKNOWN_SECONDS = 60;

export function sortLongestFirst(jobs: readonly Job[], times: StoredTimes): readonly Job[] {
  return jobs.toSorted((a, b) => estimateSeconds(b, times) - estimateSeconds(a, times));
}

/** Gives each job, in order, to the shard with the least work. All machines agree on it. */
export function selectShard(
  jobs: readonly Job[],
  shard: Shard,
  times: StoredTimes,
): readonly Job[] {
  const totals = Array.from({ length: shard.count }, () => 0);
  return jobs.filter((job) => {
    const least = Math.min(...totals);
    const at = totals.indexOf(least);
    totals[at] = least + estimateSeconds(job, times);
    return at + 1 === shard.index;
  });
}

/** Runs the jobs in their order. A network lane takes other jobs once it has none of its own. */
export async function runInLanes(
  jobs: readonly Job[],
  { lanes, networkLanes }: Lanes,
  run: (job: Job) => Promise<void>,
): Promise<void> {
  const shared = jobs.filter(({ suite }) => !suite.exclusive);
  const network = shared.filter(needsOwnNetwork);
  const others = shared.filter((job) => !needsOwnNetwork(job));
  async function drain(_: unknown, lane: number): Promise<void> {
    const next = () => (lane < networkLanes ? network.shift() : undefined) ?? others.shift();
    for (let job = next(); job !== undefined; job = next()) await run(job);
  }
  await Promise.all(Array.from({ length: lanes + 1 }, drain));
  for (const job of jobs.filter(({ suite }) => suite.exclusive)) await run(job);
}

/** The quick tier starts no cluster, and takes its ports from the kernel or from a pid. */
function needsOwnNetwork({ suite }: Job): boolean {
  return suite.background !== true && suite.tier !== "quick";
}

function estimateSeconds(job: Job, times: StoredTimes): number {
  const stored = times[job.name];
  return stored === undefined ? UNKNOWN_SECONDS : Math.max(1, getOwnSeconds(job, stored));
}
