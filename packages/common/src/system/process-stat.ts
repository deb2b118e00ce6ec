/** Reads a process's status from /proc/<pid>/stat, or from `ps` if there is no /proc. */
import { readProcText } from "./proc-file.ts";
import { HAS_PROC, psRow } from "./ps.ts";

/** Returns the fields from the state onward, or undefined if the process does not exist. */
export function statFields(pid: number): readonly string[] | undefined {
  if (!HAS_PROC) return psRow(pid)?.fields;
  try {
    const text = readProcText(`/proc/${pid}/stat`);
    // The name may hold spaces and parentheses: everything else follows its last ")".
    return text.slice(text.lastIndexOf(")") + 2).split(" ");
  } catch {
    return undefined; // The process has exited, which is not an error.
  }
}

/**
 * A zombie counts as ended, whether or not its parent has reaped it. But the state describes only
 * the main thread. The process keeps its ports, locks and files until the last thread exits.
 */
export function hasEnded([state, ...rest]: readonly string[]): boolean {
  const threads = Number(rest[16]);
  return (state === "Z" || state === "X") && threads < 2;
}

/** The start time in clock ticks since boot. It distinguishes processes that reuse a pid. */
export function startTimeOf(pid: number): number | undefined {
  const fields = statFields(pid);
  return fields === undefined || hasEnded(fields) ? undefined : Number(fields[19]);
}
