/** What running processes use, from /proc. */
import { readdirSync, readFileSync } from "node:fs";
import { pause } from "../../test/support/wait.ts";

/** Private memory plus a part of shared memory. NaN for a process that has ended. */
export function pssMegabytes(pid: number): number {
  const kilobytes = /^Pss:\s+(\d+) kB/m.exec(readProc(`${pid}/smaps_rollup`))?.[1];
  return Math.round(Number(kilobytes ?? Number.NaN) / 102.4) / 10;
}

/** Sums the live threads. `schedstat` counts nanoseconds, whereas `stat` has steps of 10 ms. */
export function readCpuMicroseconds(...pids: readonly number[]): number {
  return sumThreads(pids, "schedstat", /^(\d+)/) / 1000;
}

/** The voluntary context switches of all threads. */
export function readWakeUps(pids: readonly number[]): number {
  return sumThreads(pids, "status", /^voluntary_ctxt_switches:\s+(\d+)/m);
}

/** The CPU use of these processes during the next `forMs`, in percent of a core. */
export async function measureCpuPercent(pids: readonly number[], forMs: number): Promise<number> {
  const [before, since] = [readCpuMicroseconds(...pids), performance.now()];
  await pause(forMs);
  return (readCpuMicroseconds(...pids) - before) / 10 / (performance.now() - since);
}

export function listProcessIds(): readonly number[] {
  return readdirSync("/proc").map(Number).filter(Number.isInteger);
}

/** Empty if the process has ended. */
export function readProc(path: string): string {
  try {
    return readFileSync(`/proc/${path}`, "utf8");
  } catch {
    return "";
  }
}

function sumThreads(pids: readonly number[], file: string, pattern: RegExp): number {
  return pids
    .flatMap((pid) => readdirSync(`/proc/${pid}/task`).map((id) => `${pid}/task/${id}/${file}`))
    .reduce((sum, path) => sum + Number(pattern.exec(readProc(path))?.[1] ?? 0), 0);
}
