/**
 * Reads process information from Linux's /proc. A process is identified by pid, start time and boot
 * id, because a pid may have been reused by the time it is needed.
 */
import { existsSync, readlinkSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import type { SignalName } from "@skein/common/model/signals";
import type { ProcessStat } from "@skein/common/proc-stat";
import { killProcess } from "@skein/common/system/process/kill";
import { readProcOrEmpty, readProcText } from "@skein/common/system/process/proc-file";
import {
  listChildPids,
  listThreadChildren,
  listThreadIds,
  readProcessStat,
} from "@skein/common/system/process/process-stat";
import { HAS_PROCFS, readPsRow } from "@skein/common/system/process/ps";

/** A program that has used this much CPU time counts as working, no longer as starting. */
export const START_CPU_MS_MAX = 500;

export interface ProcessIdentity {
  readonly pid: number;
  /** Clock ticks since boot: field 22 of /proc/<pid>/stat. */
  readonly startTime: number;
  readonly bootId: string;
}

/** Not the opposite of `isProcessAlive`: without a free descriptor to look, both are false. */
export function hasProcessEnded(identity: ProcessIdentity, bootId: string): boolean {
  if (identity.bootId !== bootId) return true;
  const stat = readProcessStat(identity.pid);
  if (stat === undefined) return !existsSync(`/proc/${identity.pid}/stat`);
  return stat.isOver || stat.startTime !== identity.startTime;
}

/** "runnable": it uses a CPU or waits for one. "blocked": it waits for a disk. */
export type ProcessStartPhase = "runnable" | "blocked" | "settled";

/**
 * The wrapper's program has settled when all its threads sleep, or when it has used enough CPU time
 * to count as working. Always "settled" if the kernel does not list children.
 */
export function readStartPhase(wrapper: number): ProcessStartPhase {
  const children = listThreadChildren(wrapper);
  if (children?.length === 0) return "runnable"; // The shell is about to start the program.
  const readAll = () => (children ?? []).flatMap((pid) => readProcessTree(pid, listThreadChildren));
  const all = readAll();
  if (all.reduce((sum, { cpuMs }) => sum + cpuMs, 0) >= START_CPU_MS_MAX) return "settled";
  if (all.some(({ state }) => state === "R")) return "runnable";
  // The first thread of Node.js or Java sleeps while others load the program.
  const threads = all.flatMap(readThreads);
  if (threads.some(({ state }) => state === "R")) return "runnable";
  if (threads.some(({ state }) => state === "D")) return "blocked";
  // Threads are read one by one, so one may have woken another and gone to sleep in between.
  const again = readAll().flatMap(readThreads);
  return isDeepStrictEqual(threads, again) ? "settled" : "runnable";
}

interface ThreadSample {
  readonly state: string;
  /** How often the thread has gone to sleep. */
  readonly sleeps: number;
}

function readThreads({ pid }: ProcessStat): readonly ThreadSample[] {
  try {
    return listThreadIds(pid).map((thread) => {
      const status = readProcText(`/proc/${pid}/task/${thread}/status`);
      const state = /^State:\s(.)/m.exec(status)?.[1] ?? "";
      return { state, sleeps: Number(/^voluntary_ctxt_switches:\s(\d+)/m.exec(status)?.[1] ?? 0) };
    });
  } catch {
    return [{ state: "R", sleeps: 0 }]; // A thread has just ended, so the program is not idle.
  }
}

/**
 * The process and its descendants. A caller that samples often passes `listThreadChildren`, and so
 * follows only main threads.
 */
export function readProcessTree(
  pid: number,
  listChildren: typeof listThreadChildren = listChildPids,
): readonly ProcessStat[] {
  const stat = readProcessStat(pid);
  if (stat === undefined) return [];
  return [
    stat,
    ...(listChildren(pid) ?? []).flatMap((child) => readProcessTree(child, listChildren)),
  ];
}

/** Whether this exact process, not just its pid, is alive. */
export function isProcessAlive(identity: ProcessIdentity, bootId: string): boolean {
  if (identity.bootId !== bootId) return false;
  const stat = readProcessStat(identity.pid);
  return stat !== undefined && stat.startTime === identity.startTime && !stat.isOver;
}

/** The command line as the kernel has it; empty when there is none (any more). */
export function readCommandLine(pid: number): string {
  if (!HAS_PROCFS) return readPsRow(pid)?.command ?? "";
  return readProcOrEmpty(`/proc/${pid}/cmdline`);
}

/** Whether a process is in another pid namespace than this one. True if it has ended. */
export function isInsideContainer(pid: number): boolean {
  try {
    return readlinkSync(`/proc/${pid}/ns/pid`) !== readlinkSync("/proc/self/ns/pid");
  } catch {
    return true;
  }
}

/** Whether a process is stopped by a signal or by a tracer. */
export function isStoppedState(state: string): boolean {
  return state === "T" || state === "t";
}

/** Signals this exact process. Returns false if it is gone or its pid was reused. */
export function signalProcess(stat: ProcessStat, signal: SignalName): boolean {
  const now = readProcessStat(stat.pid);
  if (now === undefined || now.startTime !== stat.startTime || now.isOver) return false;
  return killProcess(stat.pid, signal);
}
