/** The stored time of each job, by which jobs are ordered and divided into shards. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import type { JobOutcome } from "./run-job.ts";

/** In seconds. */
export interface Times {
  readonly wall: number;
  readonly cpu: number;
}

export type StoredTimes = Readonly<Record<string, Times>>;

const STORED_FILE = "scripts/test/times.json";
/** The latest time of each job that passed in this checkout. */
const MEASURED_FILE = "dist/test-times.json";

export function readStoredTimes(): StoredTimes {
  return readTimes(STORED_FILE);
}

export function saveRunTimes(outcomes: readonly JobOutcome[]): void {
  const measured = outcomes
    .filter(({ job, failures, passes }) => {
      return failures.length === 0 && passes.length > 0 && job.suite.isPartial !== true;
    })
    .map(({ job, times }) => [job.name, times] as const);
  writeTimes(MEASURED_FILE, { ...readTimes(MEASURED_FILE), ...Object.fromEntries(measured) });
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
    return `  ${JSON.stringify(name)}: { "wall": ${Math.ceil(wall)}, "cpu": ${Math.ceil(cpu)} }`;
  });
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, `{\n${lines.sort().join(",\n")}\n}\n`);
}
