/** Reads a process's status from /proc/<pid>/stat, or from `ps` if there is no /proc. */
import { readdirSync } from "node:fs";
import { readProcText } from "./proc-file.ts";
import { HAS_PROCFS, type PsRow, readAllPsRows, readPsRow } from "./ps.ts";

/** Returns the fields from the state onward, or undefined if the process does not exist. */
export function readProcStatFields(pid: number): readonly string[] | undefined {
  if (!HAS_PROCFS) return readPsRow(pid)?.fields;
  try {
    const text = readProcText(`/proc/${pid}/stat`);
    // The name may hold spaces and parentheses: everything else follows its last ")".
    return text.slice(text.lastIndexOf(")") + 2).split(" ");
  } catch {
    return undefined; // The process has exited, which is not an error.
  }
}

/** Yields every living process but this one. */
export function* scanProcesses(): Generator<Pick<PsRow, "pid" | "fields">> {
  if (!HAS_PROCFS) {
    yield* readAllPsRows().filter(
      (row) => row.pid !== process.pid && !hasProcessExited(row.fields),
    );
    return;
  }
  for (const pid of readdirSync("/proc").map(Number)) {
    const fields = pid > 0 && pid !== process.pid ? readProcStatFields(pid) : undefined;
    if (fields !== undefined && !hasProcessExited(fields)) yield { pid, fields };
  }
}

/**
 * A zombie counts as ended, whether or not its parent has reaped it. But the state describes only
 * the main thread. The process keeps its ports, locks and files until the last thread exits.
 */
export function hasProcessExited([state, ...rest]: readonly string[]): boolean {
  const threads = Number(rest[16]);
  return (state === "Z" || state === "X") && threads < 2;
}

/** The start time in clock ticks since boot. It distinguishes processes that reuse a pid. */
export function readProcessStartTime(pid: number): number | undefined {
  const fields = readProcStatFields(pid);
  return fields === undefined || hasProcessExited(fields) ? undefined : Number(fields[19]);
}
