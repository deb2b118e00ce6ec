/** The stored time of each job. It is a hint for the order of the jobs, and for the shards. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import type { Times } from "./cpu-meter.ts";
import type { Job } from "./jobs.ts";
import type { JobOutcome } from "./run-job.ts";

export type StoredTimes = Readonly<Record<string, Times>>;

const STORED_FILE = "scripts/test/times.json";
/** The latest time of each job that passed in this checkout. */
const MEASURED_FILE = "dist/test-times.json";

/** The wall time of a background job says only how long it waited for the CPU. */
export function getOwnSeconds({ suite }: Job, { wall, cpu }: Times): number {
  return suite.background === true ? cpu : wall;
}

export function readStoredTimes(): StoredTimes {
  return readTimes(STORED_FILE);
}

export function saveRunTimes(outcomes: readonly JobOutcome[]): void {
  writeTimes(MEASURED_FILE, { ...readTimes(MEASURED_FILE), ...selectWholeRuns(outcomes) });
}

/** Leaves out the jobs whose time is not that of one whole run. */
export function selectWholeRuns(outcomes: readonly JobOutcome[]): StoredTimes {
  const entries = outcomes
    .filter(({ failures, passedOnRetry }) => failures.length + passedOnRetry.length === 0)
    .filter(({ job, passes }) => passes.length > 0 && job.suite.isPartial !== true)
    .map(({ job, times }) => [job.name, times]);
  return Object.fromEntries(entries);
}

/** Stores the measured times, and drops those of jobs not in `names`. Returns how many it took. */
export function storeMeasuredTimes(names: readonly string[]): number {
  const measured = readTimes(MEASURED_FILE);
  const all = Object.entries({ ...readStoredTimes(), ...measured });
  writeTimes(STORED_FILE, Object.fromEntries(all.filter(([name]) => names.includes(name))));
  return names.filter((name) => name in measured).length;
}

function readTimes(file: string): StoredTimes {
  return existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : {};
}

function writeTimes(file: string, times: StoredTimes): void {
  const lines = Object.entries(times).map(([name, { wall, cpu }]) => {
    const tenths = Math.max(1, Math.round(cpu * 10));
    return `  ${JSON.stringify(name)}: { "wall": ${Math.ceil(wall)}, "cpu": ${tenths / 10} }`;
  });
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, `{\n${lines.sort().join(",\n")}\n}\n`);
}
