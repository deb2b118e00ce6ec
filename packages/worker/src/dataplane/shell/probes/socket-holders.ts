/** Finds a task's processes in /proc, and the sockets that they hold. */
import { readdir, readFile } from "node:fs/promises";
import { setImmediate as nextTurn } from "node:timers/promises";
import { parseSocketInode } from "@skein/common/proc-net";
import {
  listGroupProcesses,
  type ProcessStat,
  parsePids,
  parseProcessStat,
  selectPids,
} from "@skein/common/proc-stat";
import { readProcLink, readProcOrEmpty } from "@skein/common/system/process/proc-file";

/** Processes of one task whose sockets are inspected. */
const TASK_PROCESSES_MAX = 256;
/** Descriptors that are read before traffic gets a turn. */
const DESCRIPTORS_PER_TURN = 64;

/** `pid` and its descendants. This is cheap, but misses a process whose parent has exited. */
export async function listDescendants(pid: number): Promise<readonly number[]> {
  const found = new Set([pid]);
  for (const parent of found) {
    if (found.size >= TASK_PROCESSES_MAX) break;
    for (const thread of await readdir(`/proc/${parent}/task`).catch(() => [])) {
      const children = await readOrEmpty(`/proc/${parent}/task/${thread}/children`);
      for (const child of parsePids(children)) found.add(child);
    }
  }
  return [...found].slice(0, TASK_PROCESSES_MAX);
}

/** The group that `pid` leads, and all its descendants. This reads every process of the machine. */
export async function listProcessGroup(pid: number): Promise<readonly number[]> {
  const all: ProcessStat[] = [];
  for (const other of selectPids(await readdir("/proc").catch(() => []))) {
    const row = parseProcessStat(await readOrEmpty(`/proc/${other}/stat`));
    if (row !== undefined) all.push(row);
  }
  return listGroupProcesses(all, pid).slice(0, TASK_PROCESSES_MAX);
}

/**
 * The path of a descriptor for each of `inodes` that the process holds. Empty if it just ended,
 * undefined if access is denied.
 */
export async function findHeldSockets(
  pid: number,
  inodes: ReadonlySet<number>,
  directory: "fd" | "fdinfo" = "fd",
): Promise<ReadonlyMap<number, string> | undefined> {
  const held = new Map<number, string>();
  try {
    const descriptors = (await readdir(`/proc/${pid}/${directory}`)).map(Number);
    // Listening sockets are opened early, so most of a server's connections need not be read.
    for (const [at, fd] of descriptors.toSorted((a, b) => a - b).entries()) {
      const path = `/proc/${pid}/${directory}/${fd}`;
      const inode = readSocketInode(path);
      if (inode !== undefined && inodes.has(inode)) held.set(inode, path);
      if (held.size === inodes.size) break;
      if ((at + 1) % DESCRIPTORS_PER_TURN === 0) await nextTurn();
    }
    return held;
  } catch (error) {
    const denied = error instanceof Error && "code" in error && error.code === "EACCES";
    return denied ? undefined : held;
  }
}

/** Takes a path in `fd` or `fdinfo`. Undefined if the descriptor is closed. */
export function readSocketInode(path: string): number | undefined {
  if (path.includes("/fd/")) return parseSocketInode(readProcLink(path));
  const inode = /^ino:\s+(\d+)/m.exec(readProcOrEmpty(path))?.[1];
  return inode === undefined ? undefined : Number(inode);
}

function readOrEmpty(path: string): Promise<string> {
  return readFile(path, "latin1").catch(() => "");
}
