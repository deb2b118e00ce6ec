/**
 * Marks that identify a process as part of a task, even if it changes its title, environment or
 * session. Child processes inherit each mark. Several are needed because some programs (redis,
 * PostgreSQL, nginx) overwrite their environment with a new title.
 */
import { readlinkSync } from "node:fs";
import { readProcFileShared, readProcText } from "./proc-file.ts";
import { hasProcessExited, scanProcesses } from "./process-stat.ts";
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
export interface ProcessLineage {
  readonly pid: number;
  readonly parent: number;
  readonly session: number;
}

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
    readOr(() => readProcText(`/proc/${pid}/cgroup`)),
    ...[1, 2, TASK_MARKER_FD].map((fd) => readOr(() => readlinkSync(`/proc/${pid}/fd/${fd}`))),
    variables !== undefined ? "" : readOr(() => findHostsFile(pid)),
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
 * exec changes (fields 22, 50 and 51 of proc_pid_stat(5)). Undefined for a short environment.
 */
function longEnvironmentKey(pid: number, fields: readonly string[]): string | undefined {
  const [start, end] = [Number(fields[47]), Number(fields[48])];
  const isLong = end - start >= LONG_ENVIRONMENT_BYTES;
  return isLong ? `${pid} ${fields[19]} ${start} ${end}` : undefined;
}

/**
 * Returns the source of a container process's /etc/hosts mount, which is in its task's directory.
 * This identifies a process under a subordinate uid, whose variables and descriptors cannot be
 * read. Throws for another user's process.
 */
function findHostsFile(pid: number): string {
  if (readlinkSync(`/proc/${pid}/ns/user`) === readlinkSync("/proc/self/ns/user")) return "";
  return /(\S+) \/etc\/hosts /.exec(readProcText(`/proc/${pid}/mountinfo`))?.[1] ?? "";
}

export interface TaskMarkedProcess {
  readonly pid: number;
  /** As `readProcStatFields` gives them. */
  readonly fields: readonly string[];
  readonly marks: ReadonlySet<string>;
}

/**
 * Yields every living process but this one, with the marks that can tie it to a task. Without /proc
 * the only marks are Skein's environment variables. A caller that searches often passes the same
 * `known` each time, so that no long environment is read twice.
 */
export function* scanTaskProcesses(
  known: ProcessEnvironmentCache = new Map(),
): Generator<TaskMarkedProcess> {
  if (!HAS_PROCFS) {
    for (const { pid, fields, command } of readAllPsRows()) {
      const marks = new Set(command.match(/(?<= )SKEIN_\S+/g));
      if (pid !== process.pid && !hasProcessExited(fields)) yield { pid, fields, marks };
    }
    return;
  }
  const before = new Map(known);
  known.clear();
  for (const { pid, fields } of scanProcesses()) {
    const key = longEnvironmentKey(pid, fields);
    const variables = before.get(key ?? "") ?? readSkeinVariables(pid);
    if (key !== undefined) known.set(key, variables);
    yield { pid, fields, marks: collectMarks(pid, variables) };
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

function readOr(read: () => string): string {
  try {
    return read();
  } catch {
    return ""; // The process has exited or belongs to another user.
  }
}
