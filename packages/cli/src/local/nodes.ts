/** Kills, pauses, resumes and starts the nodes of a local cluster. */

import type { ChildProcess } from "node:child_process";
import { fail, ok, type Result } from "@skein/common/result";
import { removeTaskSecrets } from "@skein/common/system/fs/secret-directories";
import { pollUntil } from "@skein/common/system/poll";
import { killProcess } from "@skein/common/system/process/kill";
import { readProcessStat } from "@skein/common/system/process/process-stat";
import { CLUSTER_READY_TIMEOUT_MS, CLUSTER_STOP_TIMEOUT_MS } from "../limits.ts";
import { type LocalClusterNode, readClusterFile, writeClusterFile } from "./cluster-file.ts";
import { askLauncher } from "./control.ts";
import { recordNodeState } from "./fault-record.ts";
import { forkNodeProcess, parseNodeMessage } from "./node-process.ts";
import { listNodeProcessKinds } from "./own-manager.ts";
import { getNodeDirectory } from "./paths.ts";
import {
  isClusterProcess,
  killProcessTrees,
  listLiveNodePids,
  listProcessTrees,
  type PreparedKill,
  prepareTasksKill,
  signalTasks,
  waitForProcessExit,
} from "./processes.ts";

/** A process that takes longer waits in the kernel, and stops before it runs again. */
const PAUSE_WAIT_MS = 5000;
const PAUSE_POLL_MS = 2;

export interface TargetNode {
  readonly stateDir: string;
  readonly node: LocalClusterNode;
}

/** Simulates the loss of a machine by killing its processes and tasks at once. */
export async function killNode(target: TargetNode): Promise<string> {
  return prepareNodeKill(target)();
}

export function prepareNodeKill({ stateDir, node }: TargetNode): PreparedKill<string> {
  const pids = listLiveNodePids(stateDir, node);
  const trees = listProcessTrees(pids);
  const killTasks = prepareTasksKill(stateDir, [node]);

  return async () => {
    if (pids.length > 0) recordNodeState(stateDir, node.name, "killed");
    for (const pid of pids) killProcess(pid, "SIGKILL");
    const tasks = await killTasks();
    await killProcessTrees(trees);
    await waitForProcessExit(pids); // Otherwise an immediate start would find them running.
    removeTaskSecrets(node.id, { isEnd: false });
    if (pids.length === 0 && tasks === 0) return `${node.name} was not running`;
    const counts = `${formatProcesses(pids.length)}, ${formatProcesses(tasks)} of its tasks`;
    return `killed ${node.name} (${counts})`;
  };
}

export function formatProcesses(count: number): string {
  return count === 1 ? "1 process" : `${count} processes`;
}

/** Asks the launcher, which first moves the clients of the cluster's URLs to other nodes. */
export async function pauseNode(target: TargetNode): Promise<Result<string, string>> {
  const request = { do: "pause", node: target.node.name } as const;
  const response = await askLauncher(target.stateDir, request, CLUSTER_READY_TIMEOUT_MS);
  return response?.ok ? ok(response.message) : suspendNode(target);
}

export async function suspendNode(target: TargetNode): Promise<Result<string, string>> {
  const pids = listLiveNodePids(target.stateDir, target.node);
  const result = signalNode(target, "SIGSTOP", "paused");
  await waitUntilStopped(pids);
  return result;
}

/** A process stops only when it next gets a CPU. */
export async function waitUntilStopped(pids: readonly number[]): Promise<void> {
  const isRunning = (pid: number): boolean => /^[RSD]/.test(readProcessStat(pid)?.state ?? "");
  await pollUntil(() => !pids.some(isRunning), {
    timeoutMs: PAUSE_WAIT_MS,
    intervalMs: PAUSE_POLL_MS,
  });
}

export function resumeNode(target: TargetNode): Result<string, string> {
  return signalNode(target, "SIGCONT", "resumed");
}

function signalNode(
  { stateDir, node }: TargetNode,
  name: "SIGSTOP" | "SIGCONT",
  done: string,
): Result<string, string> {
  const pids = listLiveNodePids(stateDir, node);
  if (pids.length > 0)
    recordNodeState(stateDir, node.name, name === "SIGSTOP" ? "frozen" : "running");
  // An agent must neither start a task during a pause, nor wake up to find its tasks stopped.
  if (name === "SIGSTOP") for (const pid of pids) killProcess(pid, name);
  const tasks = signalTasks(stateDir, node, name);
  if (name === "SIGCONT") for (const pid of pids) killProcess(pid, name);
  if (pids.length + tasks === 0) return fail(`it is not running\nRun: skein start ${node.name}`);
  return ok(`${done} ${node.name}`);
}

/** Asks the launcher. If it is gone, forks the node here, and the node cannot serve 127.0.0.1. */
export async function startNode({ stateDir, node }: TargetNode): Promise<Result<string, string>> {
  const request = { do: "start", node: node.name } as const;
  const response = await askLauncher(
    stateDir,
    request,
    CLUSTER_READY_TIMEOUT_MS + CLUSTER_STOP_TIMEOUT_MS,
  );
  if (response !== undefined) return response.ok ? ok(response.message) : fail(response.message);
  const file = readClusterFile(stateDir);
  if (!file.ok) return fail(file.error.message);
  if (!file.value.nodes.some((other) => listLiveNodePids(stateDir, other).length > 0)) {
    return fail(`cluster ${file.value.name} is down\nRun: skein up`);
  }
  return startWithoutLauncher(stateDir, node);
}

async function startWithoutLauncher(
  stateDir: string,
  node: LocalClusterNode,
): Promise<Result<string, string>> {
  const missing = listNodeProcessKinds(stateDir, node).filter((kind) => {
    const pid = node.pids[kind];
    return pid === undefined || !isClusterProcess(pid, getNodeDirectory(stateDir, node.name));
  });
  if (missing.length === 0) return ok(`${node.name} is already running`);
  let pids = node.pids;
  for (const kind of missing) {
    const child = forkNodeProcess({ stateDir, node, kind });
    const failed = await waitUntilReady(child);
    if (child.connected) child.disconnect();
    child.unref();
    if (failed !== undefined) return fail(`${kind}: ${failed}; see ${node.log}`);
    if (child.pid !== undefined) pids = { ...pids, [kind]: child.pid };
  }
  savePids(stateDir, { ...node, pids });
  return ok(`started ${node.name} (without 127.0.0.1: the cluster's launcher is not running)`);
}

function waitUntilReady(child: ChildProcess): Promise<string | undefined> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => resolve("not ready in time"), CLUSTER_READY_TIMEOUT_MS);
    const settle = (failed: string | undefined): void => {
      clearTimeout(timer);
      resolve(failed);
    };
    child.on("message", (raw) => {
      const message = parseNodeMessage(raw);
      if (message?.kind === "ready") settle(undefined);
      if (message?.kind === "failed") settle(message.error);
    });
    child.on("exit", (code, name) => settle(`exited during startup (${name ?? `exit ${code}`})`));
    child.on("error", (error) => settle(error.message));
  });
}

function savePids(stateDir: string, node: LocalClusterNode): void {
  const file = readClusterFile(stateDir);
  if (!file.ok) return;
  const nodes = file.value.nodes.map((other) => (other.name === node.name ? node : other));
  writeClusterFile(stateDir, { ...file.value, nodes });
}
