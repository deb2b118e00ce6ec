/**
 * Marks that identify a process as part of a task, even if it changes its title, environment or
 * session. Child processes inherit each mark. Several are needed because some programs (redis,
 * PostgreSQL, nginx) overwrite their environment with a new title.
 */

import type { ProcessStat } from "../../proc-stat.ts";
import { readProcFileShared, readProcLink, readProcOrEmpty } from "./proc-file.ts";
import { scanProcesses } from "./process-stat.ts";
import { HAS_PROCFS, readAllPsRows } from "./ps.ts";

/**
 * A search of /proc reads a process environment of this size or more only once, and caches what it
 * found.
 */
export const LONG_ENVIRONMENT_BYTES = 32 * 1024;
/**
 * A task without a control group keeps this file descriptor open to its output file, so that its
 * processes can be recognised even after a daemon closes 0 to 2. A shell cannot redirect a
 * descriptor above 9. In a Node.js process the event loop owns descriptor 9, so an agent that reads
 * output files is never mistaken for a task.
 */
export const TASK_MARKER_FD = 9;
/** An argument of the shell that is the first process of every task. */
export const TASK_WRAPPER_NAME = "skein-task";

const PREFIX = "SKEIN_";

/** A process's parent and session. */
type ProcessLineage = Pick<ProcessStat, "pid" | "parent" | "session">;

/**
 * Returns the strings that can tie a process to a task: Skein's environment variables, plus the
 * path segments of the process's control groups (`skein-<node>/<task>`) and output files
 * (`<task>/stdout`). For another user's process, only the control groups are visible.
 */
export function readTaskMarkers(pid: number): ReadonlySet<string> {
  return collectMarks(pid, readSkeinVariables(pid));
}

function collectMarks(pid: number, variables: readonly string[] | undefined): ReadonlySet<string> {
  const paths = [
    readProcOrEmpty(`/proc/${pid}/cgroup`),
    ...[1, 2, TASK_MARKER_FD].map((fd) => readProcLink(`/proc/${pid}/fd/${fd}`)),
    variables !== undefined ? "" : findHostsFile(pid),
  ];
  return new Set([...(variables ?? []), ...paths.flatMap((path) => path.split(/[/\n]/))]);
}

/** Skein's own variables. Undefined if the environment is empty or cannot be read. */
function readSkeinVariables(pid: number): readonly string[] | undefined {
  let bytes: Buffer;
  try {
    bytes = readProcFileShared(`/proc/${pid}/environ`);
  } catch {
    return undefined;
  }
  if (!bytes.includes(0)) return undefined;
  const found: string[] = [];
  for (let at = bytes.indexOf(PREFIX); at >= 0; at = bytes.indexOf(PREFIX, at + 1)) {
    if (at > 0 && bytes[at - 1] !== 0) continue;
    const end = bytes.indexOf(0, at);
    found.push(bytes.toString("latin1", at, end < 0 ? bytes.length : end));
  }
  return found;
}

/** Caches Skein's variables from long environments between searches. */
export type ProcessEnvironmentCache = Map<string, readonly string[] | undefined>;

/**
 * Returns the cache key of a long environment: the process and the environment's address, which an
 * exec changes. Undefined for a short environment.
 */
function longEnvironmentKey(stat: ProcessStat): string | undefined {
  const { pid, startTime, environmentStart: start, environmentEnd: end } = stat;
  const isLong = end - start >= LONG_ENVIRONMENT_BYTES;
  return isLong ? `${pid} ${startTime} ${start} ${end}` : undefined;
}

/**
 * Returns the source of a container process's /etc/hosts mount, which is in its task's directory.
 * This identifies a process under a subordinate uid, whose variables and descriptors cannot be
 * read. Empty for another user's process.
 */
function findHostsFile(pid: number): string {
  const namespace = readProcLink(`/proc/${pid}/ns/user`);
  if (namespace === "" || namespace === readProcLink("/proc/self/ns/user")) return "";
  return /(\S+) \/etc\/hosts /.exec(readProcOrEmpty(`/proc/${pid}/mountinfo`))?.[1] ?? "";
}

export interface ScannedProcess extends ProcessStat {
  readonly marks: ReadonlySet<string>;
}

/**
 * Yields every living process but this one, with the marks that can tie it to a task. Without /proc
 * the only marks are Skein's environment variables. A caller that searches often passes the same
 * `known` each time, so that no long environment is read twice.
 */
export function* scanTaskProcesses(
  known: ProcessEnvironmentCache = new Map(),
): Generator<ScannedProcess> {
  if (!HAS_PROCFS) {
    for (const { command, ...stat } of readAllPsRows()) {
      const marks = new Set(command.match(/(?<= )SKEIN_\S+/g));
      if (stat.pid !== process.pid && !stat.isOver) yield { marks, ...stat };
    }
    return;
  }
  const before = new Map(known);
  known.clear();
  for (const stat of scanProcesses()) {
    const key = longEnvironmentKey(stat);
    const variables = before.get(key ?? "") ?? readSkeinVariables(stat.pid);
    if (key !== undefined) known.set(key, variables);
    yield Object.assign(stat, { marks: collectMarks(stat.pid, variables) });
  }
}

/** Adds the members of sessions that known processes lead, and all their descendants. */
export function withDescendantProcesses<Process extends ProcessLineage>(
  known: readonly Process[],
  all: readonly Process[],
): readonly Process[] {
  const pids = new Set(known.map(({ pid }) => pid));
  for (let before = 0; before < pids.size; ) {
    before = pids.size;
    for (const child of all)
      if (pids.has(child.parent) || pids.has(child.session)) pids.add(child.pid);
  }
  return all.filter(({ pid }) => pids.has(pid));
}
