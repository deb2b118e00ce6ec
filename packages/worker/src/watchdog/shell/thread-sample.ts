/** Reads from /proc what a thread is doing. */
import { readdirSync, readlinkSync } from "node:fs";
import { readProcText } from "@skein/common/system/process/proc-file";
import type { ThreadSample } from "../stall-detector.ts";

/** Linux reports CPU times in hundredths of a second on every architecture that Node.js has. */
const TICK_MS = 10;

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
  const fields = readFields(pid, id);
  if (id === undefined || fields.length === 0) return undefined;
  const cpuMs = TICK_MS * (Number(fields[11]) + Number(fields[12]));
  const reads = Number(/^syscr: (\d+)/m.exec(read(`/proc/${pid}/task/${id}/io`))?.[1] ?? 0);
  if (fields[0] === "T") return { id, state: "stopped", cpuMs, reads };
  // A debugger's stop ("t") is deliberate, so it counts as active.
  const isAsleep = fields[0] === "S" && !hasActiveThread(pid);
  return { id, state: isAsleep ? "asleep" : "active", cpuMs, reads };
}

/** The event loop may wait for another thread, such as the garbage collector's. */
function hasActiveThread(pid: number | undefined): boolean {
  try {
    return readdirSync(`/proc/${pid}/task`)
      .map(Number)
      .some((id) => id !== process.pid && /^[RD]/.test(readFields(pid, id)[0] ?? ""));
  } catch {
    return true;
  }
}

/** The fields from the state onward. */
function readFields(pid: number | undefined, id: number | undefined): readonly string[] {
  const text = read(`/proc/${pid}/task/${id}/stat`);
  return text === "" ? [] : text.slice(text.lastIndexOf(")") + 2).split(" ");
}

function read(path: string): string {
  try {
    return readProcText(path);
  } catch {
    return "";
  }
}
