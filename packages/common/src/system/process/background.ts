/**
 * Starts background work: builds, restic and copies (docs/internals/node.md). A shell
 * sets the priority and then becomes the program, so every thread and child inherits it.
 *
 * W2 has three limits:
 * - A capture gets no nice value, because only root could take it back for the pause. With neither
 *   a CPU cgroup nor autogroups, it keeps the agent's share.
 * - A build's `RUN` step starts a new session. With autogroups and no CPU cgroup, it gets as much
 *   as one task.
 * - In a cluster, standalone containers have their own parent cgroup. Background work can get as
 *   much as all of them together.
 *
 * Invariants:
 *   W1. When memory runs out, the kernel kills this work before a task.
 *   W2. On a node it has a quarter of one task's CPU weight, unless an application waits for it.
 *   W3. Its process group ends with the program, and with the process that started it.
 */
import {
  type ChildProcess,
  type ChildProcessWithoutNullStreams,
  execFile,
  type SpawnOptions,
  spawn,
} from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { AGENT_CGROUP, findCgroupDirectory } from "./cgroups.ts";
import { killProcessGroup } from "./kill.ts";
import { readProcOrEmpty } from "./proc-file.ts";

export interface BackgroundOptions extends SpawnOptions {
  readonly stdio?: ("pipe" | "ignore" | "ipc" | number)[];
  /** An application waits for it, so it keeps this process's share of the CPU and the disk. */
  readonly isUrgent?: boolean | undefined;
  /** `setUrgent` will be called. It gets no nice value, which only root could take back. */
  readonly canBecomeUrgent?: boolean;
}

/** Nothing can be created below it. */
const NO_GROUP = "/dev/null";

/** Holds the path of the group. The worker writes it, and the node's manager reads it too. */
let groupFile = "";

/** Makes this process's background work yield to the tasks of the node in `stateDir`. */
export function yieldToTasks(stateDir: string): void {
  groupFile = join(stateDir, "background-cgroup");
}

export function isOnNode(): boolean {
  return groupFile !== "";
}

/** `directory` is the tasks' parent in the hierarchy of the `cpu` controller. */
export function saveTasksCgroup(directory = NO_GROUP): void {
  try {
    writeFileSync(groupFile, join(directory, "background"), { mode: 0o600 });
  } catch {
    // A node must also start on a full disk. Its work then gets a nice value.
  }
}

function readGroup(): string {
  return readProcOrEmpty(groupFile, "utf8") || NO_GROUP;
}

/**
 * Outside a CPU cgroup, Linux shares the CPU between sessions first (autogroups). Any user may
 * undo these settings, but the kernel allows ordinary users one change of an autogroup in 100 ms.
 */
function rankSession(leader: string, isUrgent: boolean): string {
  return `ionice -c 2 -n ${isUrgent ? 4 : 7} -P ${leader}
file=/proc/${leader}/autogroup
for try in 1 2 3 4 5; do
  [ ! -w $file ] || echo ${isUrgent ? 0 : 6} >$file && break
  sleep 0.1
done`;
}

/** Fails unless the shell has entered the group `$0`. Each version has one of the two weights. */
const ENTER_GROUP = `mkdir "$0"
echo 256 >"$0/cpu.shares" || echo 25 >"$0/cpu.weight"
echo 0 >"$0/cgroup.procs"`;

/** The machine's count of OOM kills when each process started. */
const memoryKills = new WeakMap<ChildProcess, number>();

/** The child has the program's pid. A stream that `stdio` does not ask for is null. */
export function startBackground(
  [program, args]: readonly [string, readonly string[]],
  { stdio = ["pipe", "pipe", "pipe"], ...options }: BackgroundOptions = {},
): ChildProcessWithoutNullStreams {
  // Without a cgroup, tasks have a nice value of 6.
  const fallback = options.canBecomeUrgent ? ":" : 'set -- nice -n 12 "$@"';
  const lower = `${rankSession("$$", false)}\n${ENTER_GROUP} || ${fallback}`; // W2
  // The last pipe closes when this process ends. A parent-death signal would miss the program's
  // children, and entering a user namespace clears it. W3, then W1
  const script = `(/bin/sh -c 'read end; kill -9 0' <&${stdio.length} &)
{ echo 1000 >/proc/self/oom_score_adj
${options.isUrgent || !isOnNode() ? "" : lower}
} 2>/dev/null
exec "$@" ${stdio.length}<&-`;
  const child = spawn("/bin/sh", ["-c", script, readGroup(), program, ...args], {
    ...options,
    stdio: [...stdio, "pipe"],
    detached: true,
  });
  memoryKills.set(child, countMemoryKills());
  child.once("exit", () => killProcessGroup(child.pid, "SIGKILL")); // W3
  return child as ChildProcessWithoutNullStreams;
}

/** Moves running work to this process's CPU group, or back. The work must not fork meanwhile. */
export async function setUrgent(child: ChildProcess, isUrgent: boolean): Promise<void> {
  if (!isOnNode() || (child.exitCode ?? child.signalCode) !== null) return;
  const own = findCgroupDirectory("cpu") ?? findCgroupDirectory("") ?? NO_GROUP;
  const script = `${rankSession("$1", isUrgent)}
for pid in $(grep -lw "^NSsid:.$1" /proc/[0-9]*/status | cut -d/ -f3); do
  echo $pid >"$0/cgroup.procs" || echo $pid >"$0/${AGENT_CGROUP}/cgroup.procs"
done`;
  const args = ["-c", script, isUrgent ? own : readGroup(), String(child.pid)];
  await new Promise((done) => execFile("/bin/sh", args, done)).catch(() => undefined);
}

function countMemoryKills(): number {
  return Number(/oom_kill (\d+)/.exec(readProcOrEmpty("/proc/vmstat"))?.[1]);
}

/**
 * Call it for work that ended without giving a reason. The kernel names its victim only in its log,
 * so any OOM kill during the work counts.
 */
export function explainMemoryKill(child: ChildProcess): string | undefined {
  return !child.killed && countMemoryKills() > (memoryKills.get(child) ?? Infinity)
    ? "the node ran out of memory, and the kernel killed this job; free or add memory there"
    : undefined;
}

/** A shell's exit code for a command that got SIGKILL. */
export const KILLED_EXIT_CODE = 137;

export async function waitForSuccess(child: ChildProcess, codeMax = 0): Promise<void> {
  let stderr: string | undefined;
  child.stderr?.on("data", (chunk: Buffer) => {
    stderr ??= chunk.toString().trim();
  });
  const [code, signal] = await once(child, "close");
  if (code !== null && code <= codeMax) return;
  if (signal === "SIGKILL" || code === KILLED_EXIT_CODE) stderr = explainMemoryKill(child);
  const [reason = ""] = (stderr ?? "the transfer was interrupted").split("\n", 1);
  // tar reports a full disk as a short write.
  throw new Error(/Wrote only \d+ of/.test(reason) ? `the disk is full (${reason})` : reason);
}
