/** What `skein up` does to a cluster that is already running. */

import { tryParseJson } from "@skein/common/json";
import { hasMessageCode } from "@skein/common/model/message-codes";
import { fail, ok, type Result } from "@skein/common/result";
import { killProcess } from "@skein/common/system/process/kill";
import { CLUSTER_READY_TIMEOUT_MS, LOCAL_NODES_MAX } from "../limits.ts";
import { ADVERTISE_NONE } from "./advertise.ts";
import type { ClusterFile } from "./cluster-file.ts";
import {
  askLauncher,
  type ClusterChange,
  type LauncherRequest,
  type LauncherResponse,
} from "./control.ts";
import { planNewNodes } from "./layout.ts";
import { listLostNodes } from "./lost-nodes.ts";
import { resumeNode } from "./nodes.ts";
import {
  getReadyTimeoutMs,
  type Shortfall,
  type StartFailure,
  waitForNodesReady,
} from "./nodes-ready.ts";
import { listNodeProcessKinds } from "./own-manager.ts";
import { listLiveClusterPids, listLiveNodePids, waitForProcessExit } from "./processes.ts";

export interface RepairOptions extends ClusterChange {
  readonly stateDir: string;
  readonly warn: (line: string) => void;
}

/** Has the launcher bring back every node that it can, and apply the options. */
export async function repairCluster(
  options: RepairOptions,
  file: ClusterFile,
): Promise<Result<Shortfall, string>> {
  const { stateDir, warn, managers, workers, advertise, listen } = options;
  // Closing must also work if a node cannot be repaired.
  if (advertise === ADVERTISE_NONE) await ask(stateDir, { do: "change", advertise });

  const failures: StartFailure[] = [];
  const repair = async (request: LauncherRequest): Promise<string | undefined> => {
    const { ok, message } = await ask(stateDir, request);
    if (ok) warn(message);
    else if ("node" in request) failures.push({ node: request.node, reason: message });
    else return message;
    return undefined;
  };
  const errors = await Promise.all((await planRepairs(stateDir, file)).map(repair));

  // A new address may be what the cluster needs to get a leader.
  const isReachChanged = advertise !== undefined || listen !== undefined;
  const failed =
    errors.find((error) => error !== undefined) ??
    (isReachChanged ? await requestChange(options, { advertise, listen }) : undefined);
  if (failed !== undefined) return fail(failed);

  const shortfall = await waitForNodesReady(
    { stateDir, file },
    { isResumed: true, failures, warn },
  );
  const dropsRemoved = listLostNodes(stateDir, file).length > 0;
  const isGrowing = planNewNodes(file.nodes, options).length > 0;
  if (shortfall.error !== undefined || !(isGrowing || dropsRemoved)) return ok(shortfall);

  const notGrown = await requestChange(options, { managers, workers, dropsRemoved });
  return notGrown === undefined ? ok(shortfall) : fail(notGrown);
}

/** Returns the failure. */
async function requestChange(
  { stateDir, warn }: RepairOptions,
  change: ClusterChange,
): Promise<string | undefined> {
  const { ok, message, code } = await ask(stateDir, { do: "change", ...change });
  if (hasMessageCode({ message, code }, "unknown-request")) {
    return "it was started by an older version\nRun skein down, then try again.";
  }
  if (ok && message !== "") warn(message);
  return ok ? undefined : message;
}

async function planRepairs(
  stateDir: string,
  { nodes }: ClusterFile,
): Promise<readonly LauncherRequest[]> {
  const { message } = await ask(stateDir, { do: "nodes" });
  const states = new Map(Object.entries(Object(tryParseJson(message))));
  const requests: LauncherRequest[] = [];
  if ([...states.values()].includes("cut")) requests.push({ do: "cut", groups: [] });
  for (const node of nodes) {
    if (states.get(node.name) === "frozen") requests.push({ do: "resume", node: node.name });
    const live = listLiveNodePids(stateDir, node);
    if (listNodeProcessKinds(stateDir, node).some((kind) => !live.includes(node.pids[kind] ?? 0))) {
      requests.push({ do: "start", node: node.name });
    }
  }
  return requests;
}

async function ask(stateDir: string, request: LauncherRequest): Promise<LauncherResponse> {
  // The launcher limits each step of a change itself.
  const timeoutMs =
    request.do === "change" ? getReadyTimeoutMs(LOCAL_NODES_MAX) : 2 * CLUSTER_READY_TIMEOUT_MS;
  const response = await askLauncher(stateDir, request, timeoutMs);
  return response ?? { ok: false, message: "its launcher has exited\nRun: skein up" };
}

/**
 * Ends the node processes that outlived their launcher, since only a parent can hand them sockets.
 * After SIGTERM they would stop their tasks. After SIGKILL the next agents adopt those.
 */
export async function endOrphanedNodes(stateDir: string, file: ClusterFile): Promise<void> {
  for (const node of file.nodes) await resumeNode({ stateDir, node });
  const pids = listLiveClusterPids(stateDir, file);
  // All stop before one dies, so that no leader sees a worker's death and replaces its tasks.
  for (const signal of ["SIGSTOP", "SIGKILL"] as const) {
    for (const pid of pids) killProcess(pid, signal);
  }
  await waitForProcessExit(pids);
}
