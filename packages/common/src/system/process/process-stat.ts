/** Reads processes from /proc. Where there is none, `ps` gives their status. */
import { readdirSync } from "node:fs";
import { type ProcessStat, parsePids, parseProcessStat, selectPids } from "../../proc-stat.ts";
import { readProcOrEmpty, readProcText } from "./proc-file.ts";
import { HAS_PROCFS, readAllPsRows, readPsRow } from "./ps.ts";

/** Undefined when there is no such process (any more). */
export function readProcessStat(pid: number): ProcessStat | undefined {
  return HAS_PROCFS ? parseProcessStat(readProcOrEmpty(`/proc/${pid}/stat`)) : readPsRow(pid);
}

/** Undefined if the process has ended. */
export function readProcessStartTime(pid: number): number | undefined {
  const stat = readProcessStat(pid);
  return stat?.isOver ? undefined : stat?.startTime;
}

/** Yields every living process but this one. */
export function* scanProcesses(): Generator<ProcessStat> {
  if (!HAS_PROCFS) {
    yield* readAllPsRows().filter((row) => row.pid !== process.pid && !row.isOver);
    return;
  }
  for (const pid of listPids()) {
    const stat = pid === process.pid ? undefined : readProcessStat(pid);
    if (stat !== undefined && !stat.isOver) yield stat;
  }
}

/** Throws without /proc. */
export function listPids(): readonly number[] {
  return selectPids(readdirSync("/proc"));
}

/** Throws if the process is gone. */
export function listThreadIds(pid: number): readonly number[] {
  return readdirSync(`/proc/${pid}/task`).map(Number);
}

/** The kernel lists a child under the thread that started it, so this reads every thread. */
export function listChildPids(pid: number): readonly number[] {
  try {
    return listThreadIds(pid).flatMap((thread) => listThreadChildren(pid, thread) ?? []);
  } catch {
    return []; // The process has ended.
  }
}

/** The main thread's id is the pid. */
export function listThreadChildren(pid: number, thread = pid): readonly number[] | undefined {
  try {
    return parsePids(readProcText(`/proc/${pid}/task/${thread}/children`));
  } catch {
    return undefined; // The thread is gone, or the kernel does not list children.
  }
}

/** The command line, split at each NUL. So the last entry is usually empty. */
export function readProcessArguments(pid: number): readonly string[] {
  return readProcOrEmpty(`/proc/${pid}/cmdline`, "utf8").split("\0");
}

/** This process's effective or bounding set, with one bit for each capability. */
export function readOwnCapabilities(set: "CapEff" | "CapBnd"): bigint {
  const line = new RegExp(`^${set}:\\s*([0-9a-f]+)$`, "m").exec(readProcText("/proc/self/status"));
  return BigInt(`0x${line?.[1] ?? "0"}`);
}
