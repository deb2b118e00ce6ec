/** The stored time of each job. It orders the jobs, divides them into shards, and has a budget. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import type { Times } from "./cpu-meter.ts";
import type { JobOutcome } from "./run-job.ts";

/** The CPU times are those of the reference machine. */
export type StoredTimes = Readonly<Record<string, Times>>;

const STORED_FILE = "scripts/test/times.json";
/** The latest time of each job that passed in this checkout. */
const MEASURED_FILE = "dist/test-times.json";

export function readStoredTimes(): StoredTimes {
  return readTimes(STORED_FILE);
}

/** `slowdown` is how many seconds this machine needs for one second of the reference machine. */
export function saveRunTimes(outcomes: readonly JobOutcome[], slowdown: number): void {
  writeTimes(MEASURED_FILE, { ...readTimes(MEASURED_FILE), ...scaleTimes(outcomes, slowdown) });
}

/** Leaves out the jobs whose time is not that of one whole run. */
export function scaleTimes(outcomes: readonly JobOutcome[], slowdown: number): StoredTimes {
  const entries = outcomes
    .filter(({ failures, passedOnRetry }) => failures.length + passedOnRetry.length === 0)
    .filter(({ job, passes }) => passes.length > 0 && job.suite.isPartial !== true)
    .map(({ job, times }) => [job.name, { wall: times.wall, cpu: times.cpu / slowdown }]);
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
