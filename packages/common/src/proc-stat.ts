/** Parses /proc/PID/stat. The numbers of the fields are those of proc(5). */

/** The unit of CPU times in /proc. It is the same on every architecture that Node.js has. */
export const PROC_TICK_MS = 10;

export interface ProcessStat {
  readonly pid: number;
  readonly name: string;
  /** "R", "S", "Z" … */
  readonly state: string;
  readonly parent: number;
  readonly group: number;
  readonly session: number;
  readonly flags: number;
  /** Clock ticks since boot. It distinguishes processes that reuse a pid. */
  readonly startTime: number;
  /** CPU time used so far, including that of the children that it has reaped. */
  readonly cpuMs: number;
  /** The part of `cpuMs` that was spent in the kernel. */
  readonly kernelMs: number;
  /** `cpuMs` without the children. */
  readonly ownCpuMs: number;
  /** Addresses, which each `execve` changes. */
  readonly stackStart: number;
  readonly environmentStart: number;
  readonly environmentEnd: number;
  /** `execve` has replaced the memory, and has not yet set up the environment and the code. */
  readonly isInExec: boolean;
  /**
   * A zombie has ended, whether or not its parent has reaped it. But `state` describes only the
   * main thread. The process keeps its ports, locks and files until the last thread exits.
   */
  readonly isOver: boolean;
}

/** Undefined if the text ends before the start time. */
export function parseProcessStat(text: string): ProcessStat | undefined {
  // The name may hold spaces, newlines and parentheses: everything else follows its last ")".
  const nameEnd = text.lastIndexOf(")");
  const fields = text.slice(nameEnd + 2).split(" ");
  const [state = ""] = fields;
  const field = (number: number): number => Number(fields[number - 3]);
  if (!Number.isSafeInteger(field(22))) return undefined;
  return {
    pid: Number.parseInt(text, 10),
    name: text.slice(text.indexOf("(") + 1, nameEnd),
    state,
    parent: field(4),
    group: field(5),
    session: field(6),
    flags: field(9),
    startTime: field(22),
    cpuMs: (field(14) + field(15) + field(16) + field(17)) * PROC_TICK_MS,
    kernelMs: (field(15) + field(17)) * PROC_TICK_MS,
    ownCpuMs: (field(14) + field(15)) * PROC_TICK_MS,
    stackStart: field(28),
    environmentStart: field(50),
    environmentEnd: field(51),
    // The code's address is set last. It reads as 1 where it is hidden, and as 0 without memory.
    isInExec: field(23) > 0 && field(26) === 0,
    isOver: (state === "Z" || state === "X") && field(20) < 2,
  };
}

/** The pids in a thread's `children`, or in a group's `cgroup.procs`. */
export function parsePids(text: string): readonly number[] {
  return text.match(/\d+/g)?.map(Number) ?? [];
}

/** The pids among the names in /proc. */
export function selectPids(names: readonly string[]): readonly number[] {
  return names.map(Number).filter(Number.isInteger);
}

type ProcessRow = Pick<ProcessStat, "pid" | "parent" | "group">;

/** The members of the group that `leader` leads, and all that descend from one of them. */
export function listGroupProcesses(all: readonly ProcessRow[], leader: number): readonly number[] {
  const found = new Set<number>();
  for (const row of all) if (row.pid === leader || row.group === leader) found.add(row.pid);
  for (let before = -1; before < found.size; ) {
    before = found.size;
    for (const row of all) if (found.has(row.parent)) found.add(row.pid);
  }
  return [...found].toSorted((a, b) => a - b);
}
