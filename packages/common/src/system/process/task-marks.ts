/**
 * Marks that identify a process as part of a task, even if it changes its title, environment or
 * session. Child processes inherit each mark. Several are needed because some programs (redis,
 * PostgreSQL, nginx) overwrite their environment with a new title.
 */

import { lstatSync } from "node:fs";
import type { ProcessStat } from "../../proc-stat.ts";
import { readProcFileShared, readProcLink } from "./proc-file.ts";
import { scanProcesses } from "./process-stat.ts";
import { HAS_PROCFS, readAllPsRows } from "./ps.ts";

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
/** Errors that say nothing about the process whose file was opened. */
const SHORTAGE_CODES = new Set(["EMFILE", "ENFILE", "ENOMEM"]);

/** A process's parent and session. */
type ProcessLineage = Pick<ProcessStat, "pid" | "parent" | "session">;

/**
 * Returns the strings that can tie a process to a task: Skein's environment variables, plus the
 * path segments of the process's control groups (`skein-<node>/<task>`) and output files
 * (`<task>/stdout`). For another user's process, only the control groups are visible.
 */
export function readTaskMarkers(pid: number): ReadonlySet<string> {
  return toTaskMarkers(readMarkSources(pid)?.text ?? "");
}

export interface MarkSources {
  /** Skein's variables, each followed by a NUL, and then the paths. Processes often share it. */
  readonly text: string;
  readonly hasEnvironment: boolean;
}

/** Undefined if descriptors or memory are short, so that no caller remembers too few marks. */
export function readMarkSources(pid: number): MarkSources | undefined {
  try {
    const variables = parseSkeinVariables(readVisibleFile(`/proc/${pid}/environ`));
    const paths = [
      readVisibleFile(`/proc/${pid}/cgroup`).toString("latin1"),
      ...[1, 2, TASK_MARKER_FD].map((fd) => readDescriptorPath(`/proc/${pid}/fd/${fd}`)),
      variables !== undefined ? "" : findHostsFile(pid),
    ];
    const text = [...(variables ?? []), paths.join("/")].join("\0");
    return { text, hasEnvironment: variables !== undefined };
  } catch {
    return undefined;
  }
}

export function toTaskMarkers(text: string): ReadonlySet<string> {
  const variables = text.split("\0");
  const paths = variables.pop() ?? "";
  return new Set([...variables, ...paths.split(/[/\n]/)]);
}

/** Most processes lack one of the descriptors, and a check is much cheaper than an exception. */
function readDescriptorPath(link: string): string {
  try {
    return lstatSync(link, { throwIfNoEntry: false }) === undefined ? "" : readProcLink(link);
  } catch {
    return "";
  }
}

/** Empty if the file is hidden or gone. The bytes are valid until the next read. */
function readVisibleFile(path: string): Buffer {
  try {
    return readProcFileShared(path);
  } catch (error) {
    if (SHORTAGE_CODES.has((error as NodeJS.ErrnoException).code ?? "")) throw error;
    return Buffer.alloc(0);
  }
}

/** Skein's own variables. Undefined if the environment is empty. */
function parseSkeinVariables(bytes: Buffer): readonly string[] | undefined {
  if (!bytes.includes(0)) return undefined;
  const found: string[] = [];
  for (let at = bytes.indexOf(PREFIX); at >= 0; at = bytes.indexOf(PREFIX, at + 1)) {
    if (at > 0 && bytes[at - 1] !== 0) continue;
    const end = bytes.indexOf(0, at);
    found.push(bytes.toString("latin1", at, end < 0 ? bytes.length : end));
  }
  return found;
}

/**
 * Returns the source of a container process's /etc/hosts mount, which is in its task's directory.
 * This identifies a process under a subordinate uid, whose variables and descriptors cannot be
 * read. Empty for another user's process.
 */
function findHostsFile(pid: number): string {
  const namespace = readProcLink(`/proc/${pid}/ns/user`);
  if (namespace === "" || namespace === readProcLink("/proc/self/ns/user")) return "";
  const mounts = readVisibleFile(`/proc/${pid}/mountinfo`).toString("latin1");
  return /(\S+) \/etc\/hosts /.exec(mounts)?.[1] ?? "";
}

export interface ScannedProcess extends ProcessStat {
  readonly marks: ReadonlySet<string>;
}

/**
 * Yields every living process but this one, with the marks that can tie it to a task. Without /proc
 * the only marks are Skein's environment variables. A caller that searches often uses
 * process-scanner.ts.
 */
export function* scanTaskProcesses(): Generator<ScannedProcess> {
  if (!HAS_PROCFS) {
    for (const { command, ...stat } of readAllPsRows()) {
      const marks = new Set(command.match(/(?<= )SKEIN_\S+/g));
      if (stat.pid !== process.pid && !stat.isOver) yield { marks, ...stat };
    }
    return;
  }
  for (const stat of scanProcesses())
    yield Object.assign(stat, { marks: readTaskMarkers(stat.pid) });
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
