/** Bounds the CPU time of the gate: the tiers that run on every commit. */
import type { Job } from "./jobs.ts";
import type { StoredTimes } from "./times.ts";

/** Two cores of half the reference machine's speed then need about 57 of CI's 90 minutes. */
export const GATE_CPU_SECONDS_MAX = 3400;

export function sumGateSeconds(jobs: readonly Job[], times: StoredTimes): number {
  return Math.round(
    jobs.filter(isInGate).reduce((sum, { name }) => sum + (times[name]?.cpu ?? 0), 0),
  );
}

/** Returns one message for each problem. */
export function checkBudget(jobs: readonly Job[], times: StoredTimes): readonly string[] {
  const problems = jobs
    .filter((job) => isInGate(job) && times[job.name] === undefined)
    .map(
      ({ name }) => `${name} has no stored time. Run: npm test -- "${name}" && npm run test:times`,
    );
  const seconds = sumGateSeconds(jobs, times);
  if (seconds > GATE_CPU_SECONDS_MAX) {
    problems.push(
      `The gate takes ${seconds} s of CPU, and its budget is ${GATE_CPU_SECONDS_MAX} s. ` +
        "See docs/internals/testing.md#the-budget.",
    );
  }
  return problems;
}

function isInGate({ suite }: Job): boolean {
  return suite.tier !== "long";
}
