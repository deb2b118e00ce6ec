/** Tells whether anything else uses the machine's CPUs, before and during a benchmark. */

import { readProcessStat } from "@skein/common/system/process/process-stat";
import { listProcessIds, readProc } from "./usage.ts";

/** Other work may use this much of one core. A quiet server's daemons stay well below it. */
const OTHERS_PERCENT_MAX = 10;
const WINDOW_MS = 2000;
const WAIT_MS_MAX = 60_000;
const TICK_MS = 10;
const PF_KTHREAD = 0x20_0000;

export interface ProcessTime {
  readonly pid: number;
  readonly parent: number;
  /** Includes the children that it has reaped, so that short-lived processes count too. */
  readonly cpuMs: number;
}

export interface CpuSnapshot {
  readonly atMs: number;
  /** The whole machine, including other containers. */
  readonly busyMs: number;
  /** Time in which the hypervisor ran something else. */
  readonly stealMs: number;
  /** Without kernel threads, which do the benchmark's disk and network work. */
  readonly processes: readonly ProcessTime[];
}

/** In percent of one core. */
export interface CpuLoad {
  readonly others: number;
  readonly steal: number;
}

export function readCpuSnapshot(): CpuSnapshot {
  const toMs = (ticks: readonly (string | undefined)[]): number =>
    ticks.reduce((sum, count) => sum + Number(count) * TICK_MS, 0);
  const processes = listProcessIds().flatMap((pid) => {
    const stat = readProcessStat(pid);
    return stat === undefined || (stat.flags & PF_KTHREAD) !== 0 ? [] : stat;
  });
  const [, user, nice, system, , , irq, softirq, steal] = readProc("stat").split(/\s+/);
  const busyMs = toMs([user, nice, system, irq, softirq]);
  return { atMs: performance.now(), busyMs, stealMs: toMs([steal]), processes };
}

/** The load between two snapshots, apart from `ownPid` and its descendants. */
export function computeCpuLoad(before: CpuSnapshot, after: CpuSnapshot, ownPid: number): CpuLoad {
  const sumOthers = ({ processes }: CpuSnapshot): number => {
    const own = new Set([ownPid]);
    for (const ancestor of own) {
      for (const { pid, parent } of processes) if (parent === ancestor) own.add(pid);
    }
    return processes.reduce((sum, { pid, cpuMs }) => sum + (own.has(pid) ? 0 : cpuMs), 0);
  };
  return {
    others: percentBetween(before, after, sumOthers),
    steal: percentBetween(before, after, ({ stealMs }) => stealMs),
  };
}

/** Returns undefined if so much other work is acceptable. */
export function describeBusyMachine(percent: number): string | undefined {
  if (percent <= OTHERS_PERCENT_MAX) return undefined;
  return `other processes used ${percent}% of a core, and the limit is ${OTHERS_PERCENT_MAX}%`;
}

export interface QuietWaitDeps {
  readonly readCpu: () => CpuSnapshot;
  readonly pause: (milliseconds: number) => Promise<void>;
  readonly interrupt: AbortSignal;
}

/** Resolves to undefined once the machine is quiet, or to the reason for giving up. */
export async function waitForQuietMachine(deps: QuietWaitDeps): Promise<string | undefined> {
  for (let waitedMs = WINDOW_MS; ; waitedMs += WINDOW_MS) {
    const before = deps.readCpu();
    await deps.pause(WINDOW_MS);
    if (deps.interrupt.aborted) return String(deps.interrupt.reason);
    const busy = describeBusyMachine(percentBetween(before, deps.readCpu(), (at) => at.busyMs));
    if (busy === undefined || waitedMs >= WAIT_MS_MAX) return busy;
  }
}

function percentBetween(
  before: CpuSnapshot,
  after: CpuSnapshot,
  readMs: (snapshot: CpuSnapshot) => number,
): number {
  const share = (readMs(after) - readMs(before)) / (after.atMs - before.atMs);
  return Math.max(0, Math.round(share * 100));
}
