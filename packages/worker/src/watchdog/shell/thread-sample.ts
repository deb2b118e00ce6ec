/** Reads from /proc what a thread is doing. */
import { readlinkSync } from "node:fs";
import { type ProcessStat, parseProcessStat } from "@skein/common/proc-stat";
import { readProcOrEmpty } from "@skein/common/system/process/proc-file";
import { listThreadIds } from "@skein/common/system/process/process-stat";
import type { ThreadSample } from "../stall-detector.ts";

/** The kernel's id of the calling thread. Undefined without /proc. */
export function readOwnThreadId(): number | undefined {
  try {
    return Number(readlinkSync("/proc/thread-self").split("/").at(-1));
  } catch {
    return undefined;
  }
}

/** Undefined if the thread has ended, or without /proc. The main thread's id is the pid. */
export function sampleThread(pid: number | undefined, id = pid): ThreadSample | undefined {
  if (pid === undefined || id === undefined) return undefined;
  const stat = readThreadStat(pid, id);
  if (stat === undefined) return undefined;
  const { state, ownCpuMs: cpuMs } = stat;
  const io = readProcOrEmpty(`/proc/${pid}/task/${id}/io`);
  const reads = Number(/^syscr: (\d+)/m.exec(io)?.[1] ?? 0);
  if (state === "T") return { id, state: "stopped", cpuMs, reads };
  // A debugger's stop ("t") is deliberate, so it counts as active.
  const isAsleep = state === "S" && !hasActiveThread(pid);
  return { id, state: isAsleep ? "asleep" : "active", cpuMs, reads };
}

/** The event loop may wait for another thread, such as the garbage collector's. */
function hasActiveThread(pid: number): boolean {
  try {
    return listThreadIds(pid).some(
      (id) => id !== process.pid && /^[RD]/.test(readThreadStat(pid, id)?.state ?? ""),
    );
  } catch {
    return true;
  }
}

function readThreadStat(pid: number, id: number): ProcessStat | undefined {
  return parseProcessStat(readProcOrEmpty(`/proc/${pid}/task/${id}/stat`));
}
