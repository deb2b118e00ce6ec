/**
 * Finds a local cluster's processes. Each is identified before it is signalled, since pids get
 * reused. A task is the process that its agent recorded, with its session and descendants. Marks
 * (task-marks.ts) add the processes that left both, where the system lets us read marks.
 *
 * A daemon that has left both is missed where marks are hidden: in a container without
 * CAP_SYS_PTRACE, and for the programs that come with macOS. There `skein pause` also misses `exec`
 * commands.
 */

import { resolve } from "node:path";
import { standaloneNodeId } from "@skein/common/api/standalone-id";
import type { ProcessStat } from "@skein/common/proc-stat";
import { removeTaskSecrets } from "@skein/common/system/fs/secret-directories";
import { pollUntil } from "@skein/common/system/poll";
import { killProcess } from "@skein/common/system/process/kill";
import {
  readProcessArguments,
  readProcessStartTime,
  scanProcesses,
} from "@skein/common/system/process/process-stat";
import { HAS_PROCFS, readPsRow } from "@skein/common/system/process/ps";
import {
  scanTaskProcesses,
  TASK_WRAPPER_NAME,
  withDescendantProcesses,
} from "@skein/common/system/process/task-marks";
import { type RecordedTask, readRecordedTasks } from "@skein/common/system/process/task-records";
import type { ClusterFile, LocalClusterNode } from "./cluster-file.ts";
import { getNodeDirectory } from "./paths.ts";

/** How long to wait for a killed process to exit. Only one stuck in the kernel takes longer. */
const KILLED_EXIT_MS = 5000;
/** The pause between two checks of whether a killed process has exited. */
const KILLED_POLL_MS = 2;
/** Scans for the processes of a task, which may fork while they are being signalled. */
const SIGNAL_ROUNDS_MAX = 10;

/** Kills processes that have already been found, and resolves once they have exited. */
export type PreparedKill<T> = () => Promise<T>;

type FaultSignal = "SIGKILL" | "SIGSTOP" | "SIGCONT";
type NamedNode = Pick<LocalClusterNode, "id" | "name">;

/** Returns the live processes of one node. */
export function listLiveNodePids(stateDir: string, node: LocalClusterNode): readonly number[] {
  return Object.values(node.pids).filter(
    (pid): pid is number =>
      pid !== undefined && isClusterProcess(pid, getNodeDirectory(stateDir, node.name)),
  );
}

/** Returns the live processes of all nodes, whoever started them. */
export function listLiveClusterPids(
  stateDir: string,
  file: Pick<ClusterFile, "nodes">,
): readonly number[] {
  return file.nodes.flatMap((node) => listLiveNodePids(stateDir, node));
}

/** True if `pid` is alive and has `mark`, such as its state directory, as an argument. */
export function isClusterProcess(pid: number, mark: string): boolean {
  if (!isPidAlive(pid)) return false;
  if (!HAS_PROCFS) return `${readPsRow(pid)?.command} `.includes(` ${mark} `);
  return readProcessArguments(pid).includes(mark);
}

export function isPidAlive(pid: number): boolean {
  return readProcessStartTime(pid) !== undefined;
}

/** Waits for killed processes to exit. Only then are their ports and locks free. */
export async function waitForProcessExit(pids: readonly number[]): Promise<void> {
  await pollUntil(() => !pids.some(isPidAlive), {
    timeoutMs: KILLED_EXIT_MS,
    intervalMs: KILLED_POLL_MS,
  });
}

/**
 * Returns these processes and all that they started. Health checks and `exec` commands have no
 * record, so they must be listed while their agent lives.
 */
export function listProcessTrees(pids: readonly number[]): readonly ProcessStat[] {
  const all = [...scanProcesses()];
  const roots = all.filter(({ pid }) => pids.includes(pid));
  return withDescendantProcesses(roots, all);
}

/** Kills those that still live, and what they have started since they were listed. */
export async function killProcessTrees(listed: readonly ProcessStat[]): Promise<void> {
  const kill = prepareKill(() => ({ tasks: [], marks: [], processes: listed }));
  await kill();
}

interface ProcessSelection {
  readonly tasks: readonly RecordedTask[];
  readonly marks: readonly string[];
  readonly processes?: readonly ProcessStat[];
}

function selectTasks(stateDir: string, nodes: readonly NamedNode[]): ProcessSelection {
  return {
    tasks: nodes.flatMap(({ name }) => readRecordedTasks(getNodeDirectory(stateDir, name))),
    marks: nodes.flatMap(({ id }) => [`SKEIN_NODE_ID=${id}`, `skein-${id}`]),
  };
}

/** The members of `sessions` count too. Their leaders must have been identified a moment ago. */
function listSelected(
  { tasks, marks, processes = [] }: ProcessSelection,
  sessions: ReadonlySet<number> = new Set(),
): readonly number[] {
  const all = [...scanTaskProcesses()];
  const startTimes = new Map(all.map(({ pid, startTime }) => [pid, startTime]));
  const isAlive = ({ pid, startTime }: ProcessStat | RecordedTask): boolean =>
    startTimes.get(pid) === startTime;
  const living = [...tasks.filter(isAlive).filter(isWrapper), ...processes.filter(isAlive)];
  const pids = new Set(living.map(({ pid }) => pid));
  const marked = all.filter((found) => marks.some((mark) => found.marks.has(mark)));
  // A process that cleared its environment has only the task's id, in the path of its output.
  const taskIds = marked.flatMap((found) => [...found.marks].flatMap(parseTaskId));
  const others = all.filter(
    (found) =>
      pids.has(found.pid) ||
      sessions.has(found.session) ||
      taskIds.some((id) => found.marks.has(id)),
  );
  return withDescendantProcesses([...marked, ...others], all).map(({ pid }) => pid);
}

/** A start time alone is weak proof where `ps` rounds it to seconds, or there is no boot id. */
function isWrapper({ pid }: RecordedTask): boolean {
  return isClusterProcess(pid, TASK_WRAPPER_NAME);
}

function parseTaskId(mark: string): readonly string[] {
  const [name, id = ""] = mark.split("=");
  return name === "SKEIN_TASK_ID" && id !== "" ? [id] : [];
}

/** Repeats until a scan finds no new process. Returns those that got the signal. */
function signalSelected(
  select: () => ProcessSelection,
  signal: FaultSignal,
  listed: readonly number[] = listSelected(select()),
): readonly number[] {
  const seen = new Set<number>();
  const signalled: number[] = [];
  let pids = listed;
  for (let round = 0; round < SIGNAL_ROUNDS_MAX; round += 1) {
    for (const pid of pids) {
      seen.add(pid);
      // Once a task's first process has died, its node may kill the others sooner.
      const isHit = killProcess(pid, signal) || (signal === "SIGKILL" && !isPidAlive(pid));
      if (isHit) signalled.push(pid);
    }
    // What a resumed process starts is already running.
    if (signal === "SIGCONT") break;
    pids = listSelected(select(), seen).filter((pid) => !seen.has(pid));
    if (pids.length === 0) break;
  }
  return signalled;
}

/** Scans now, so that the kill itself is instant. It must follow within a moment. */
function prepareKill(select: () => ProcessSelection): PreparedKill<number> {
  const listed = listSelected(select());
  return async () => {
    const pids = signalSelected(select, "SIGKILL", listed);
    await waitForProcessExit(pids);
    return pids.length;
  };
}

export function listTaskPids(stateDir: string, nodes: readonly NamedNode[]): readonly number[] {
  return listSelected(selectTasks(stateDir, nodes));
}

/** Signals all task processes of a node, and returns how many there were. */
export function signalTasks(stateDir: string, node: NamedNode, signal: FaultSignal): number {
  return signalSelected(() => selectTasks(stateDir, [node]), signal).length;
}

/** Kills all task processes of these nodes, and returns how many there were. */
export function killTasks(stateDir: string, nodes: readonly NamedNode[]): Promise<number> {
  return prepareTasksKill(stateDir, nodes)();
}

export function prepareTasksKill(
  stateDir: string,
  nodes: readonly NamedNode[],
): PreparedKill<number> {
  return prepareKill(() => selectTasks(stateDir, nodes));
}

export function listRunningTasks(stateDir: string, node: NamedNode): readonly RecordedTask[] {
  return readRecordedTasks(getNodeDirectory(stateDir, node.name)).filter(
    (task) => readProcessStartTime(task.pid) === task.startTime && isWrapper(task),
  );
}

/** Kills all processes of one task, and returns how many there were. */
export function killTask(task: RecordedTask): Promise<number> {
  return prepareTaskKill(task)();
}

export function prepareTaskKill(task: RecordedTask): PreparedKill<number> {
  return prepareKill(() => selectTask(task));
}

/** Signals all processes of one task, and returns them. */
export function signalTask(task: RecordedTask, signal: FaultSignal): readonly number[] {
  return signalSelected(() => selectTask(task), signal);
}

function selectTask(task: RecordedTask): ProcessSelection {
  return { tasks: [task], marks: [`SKEIN_TASK_ID=${task.id}`] };
}

/**
 * Cleans up what killed nodes left behind, when the cluster is taken down: their tasks, and their
 * standalone containers with the process that holds those containers' networks.
 */
export async function cleanUpTasks(stateDir: string, nodes: readonly NamedNode[]): Promise<number> {
  const owners = nodes.flatMap(({ id, name }) => [
    { id, name },
    { id: standaloneNodeId(resolve(getNodeDirectory(stateDir, name))), name },
  ]);
  const killed = await killTasks(stateDir, owners);
  for (const { id } of owners) removeTaskSecrets(id, { isEnd: true });
  return killed;
}
