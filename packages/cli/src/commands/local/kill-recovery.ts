/**
 * Reports what followed `skein kill`, from the surviving nodes' logs, the API and the counters of
 * published ports. Watches until recovery is complete or a timeout passes.
 */
import { closeSync, openSync, readSync, statSync } from "node:fs";
import type { EndpointResponse, TypedEndpoint } from "@skein/common/api/responses";
import type { StatusNode } from "@skein/common/api/status-response";
import { pollUntil } from "@skein/common/system/poll";
import type { ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import type { ClusterFile, LocalClusterNode } from "../../local/cluster-file.ts";
import type { FailureTimelineRow, NodeFailure, NodeLogLine } from "../../local/failure-timeline.ts";
import {
  buildFailureTimeline,
  findNewLeader,
  listFailureObservers,
  readNodeLog,
} from "../../local/failure-timeline.ts";
import { listLiveNodePids } from "../../local/processes.ts";
import { formatTable } from "../../output/table.ts";
import { diffTrafficSamples } from "../../output/traffic.ts";
import { buildFilterQuery, isLeaderNode } from "../shared/requests.ts";
import { type GlobalFlags, tryConnectApi } from "../shared/target.ts";
import { listJoinedNodes } from "./joined-nodes.ts";

/** `kill` watches the recovery for at most this long. Recovery takes about a second. */
const RECOVERY_MS_MAX = 6000;
/** How often `kill` reads the nodes' new log lines while it watches the recovery. */
const RECOVERY_POLL_MS = 50;
/** The most that `kill` reads from each node's log. A recovery logs far less. */
const RECOVERY_LOG_BYTES_MAX = 256 * 1024;

export interface KillReport {
  readonly rows: readonly FailureTimelineRow[];
  /** Recovery steps that did not finish in time, and a count of the requests meanwhile. */
  readonly notes: readonly string[];
}

interface StateBefore {
  readonly leader: string | undefined;
  /** The managers on other machines, whose logs cannot be read. */
  readonly joined: readonly StatusNode[];
  /** The number of tasks that should be running on the nodes to be killed. */
  readonly tasks: number;
  readonly traffic: unknown;
}

export interface KilledNodes {
  readonly stateDir: string;
  readonly file: ClusterFile;
  readonly killed: readonly LocalClusterNode[];
  readonly flags: GlobalFlags;
}

/** Reads the cluster's state, calls `kill`, and then watches what follows. */
export async function watchKillRecovery(
  watched: KilledNodes,
  kill: () => Promise<void>,
): Promise<KillReport> {
  const { file, killed, stateDir } = watched;
  const before = await readBefore(watched);
  const left = file.nodes.filter((node) => !killed.includes(node));
  const living = left.filter((node) => listLiveNodePids(stateDir, node).length > 0);
  const logs = living.map((node) => ({ node, from: getFileSize(node.log) }));
  const loss: NodeFailure = {
    at: Date.now(),
    names: new Map(
      file.nodes.flatMap(({ id, address, name }) => [
        [id, name],
        [address, name],
      ]),
    ),
    killed: new Set(killed.map((node) => node.name)),
  };
  await kill();
  const progress = new RecoveryProgress(watched, before, living, loss);
  const check = async () => {
    const lines = logs.flatMap(({ node, from }) => readNodeLog(node.name, readLogFrom(node, from)));
    await progress.check(lines);
    return lines;
  };
  const lines = await pollUntil(check, {
    timeoutMs: RECOVERY_MS_MAX,
    intervalMs: RECOVERY_POLL_MS,
    isDone: () => progress.allMet(),
  });
  return progress.report(lines);
}

class RecoveryProgress {
  readonly #watched: KilledNodes;
  readonly #before: StateBefore;
  readonly #living: readonly LocalClusterNode[];
  readonly #loss: NodeFailure;
  #hasLeader = false;
  #isDetected = false;
  #tasksAt: number | undefined;

  constructor(
    watched: KilledNodes,
    before: StateBefore,
    living: readonly LocalClusterNode[],
    loss: NodeFailure,
  ) {
    this.#watched = watched;
    this.#before = before;
    this.#living = living;
    this.#loss = loss;
    const { killed } = watched;
    this.#hasLeader = !killed.some((node) => node.id === before.leader) || !this.#hasQuorum();
    if (before.tasks === 0) this.#tasksAt = 0;
  }

  async check(lines: readonly NodeLogLine[]): Promise<void> {
    const { file, killed } = this.#watched;
    this.#hasLeader ||= findNewLeader(lines, this.#loss) !== undefined;
    if (this.#before.joined.length > 0)
      this.#hasLeader ||= (await listJoinedNodes(file)).some(({ leader }) => leader);
    this.#isDetected =
      listFailureObservers(lines, this.#loss).size >= killed.length * this.#living.length;
    if (this.#tasksAt !== undefined || !this.#hasLeader || !this.#hasQuorum()) return;
    if (await tasksAreReplaced(this.#watched)) this.#tasksAt = Date.now() - this.#loss.at;
  }

  allMet(): boolean {
    const tasks = this.#tasksAt !== undefined || !this.#hasQuorum();
    return this.#hasLeader && this.#isDetected && tasks;
  }

  async report(lines: readonly NodeLogLine[]): Promise<KillReport> {
    const rows = [...buildFailureTimeline(lines, this.#loss)];
    const { tasks } = this.#before;
    if (this.#tasksAt !== undefined && tasks > 0) {
      const what = `${tasks === 1 ? "its task runs" : `its ${tasks} tasks run`} elsewhere`;
      rows.push({ ms: this.#tasksAt, nodes: [], what });
    }
    const notes = [...this.#listUnfinished(), ...(await this.#summarizeRequests())];
    return { rows: rows.sort((a, b) => a.ms - b.ms), notes };
  }

  #listUnfinished(): readonly string[] {
    if (!this.#hasQuorum()) return ["no leader: too few managers are left; run skein doctor"];
    const watched = `within ${RECOVERY_MS_MAX / 1000} s`;
    return [
      ...(this.#hasLeader ? [] : [`no new leader ${watched}; run skein doctor`]),
      ...(this.#tasksAt === undefined
        ? [`not all tasks were replaced ${watched}; run skein status`]
        : []),
    ];
  }

  async #summarizeRequests(): Promise<readonly string[]> {
    const after = await tryGet(await tryConnect(this.#watched.flags), "GET /skein/v1/traffic");
    const { services } = diffTrafficSamples(this.#before.traffic, after, () => 1);
    let requests = 0;
    let failed = 0;
    let retried = 0;
    for (const service of services) {
      requests += service.requests + service.connections;
      failed += service.errors;
      retried += service.retries;
    }
    if (requests === 0) return [];
    const again = retried === 0 ? "" : `, ${retried} retried on another task`;
    return [`${requests} requests at published ports meanwhile: ${failed} failed${again}`];
  }

  #hasQuorum(): boolean {
    const isManager = (node: LocalClusterNode): boolean => node.role === "manager";
    const { joined } = this.#before;
    const all = this.#watched.file.nodes.filter(isManager).length + joined.length;
    const ready = joined.filter(({ state }) => state === "ready");
    return (this.#living.filter(isManager).length + ready.length) * 2 > all;
  }
}

async function readBefore({ file, killed, flags }: KilledNodes): Promise<StateBefore> {
  const api = await tryConnect(flags);
  const nodes = await tryGet(api, "GET /nodes");
  const tasks = await listTasksOn(api, killed);
  const traffic = await tryGet(api, "GET /skein/v1/traffic");
  const joined = (await listJoinedNodes(file)).filter(({ role }) => role === "manager");
  return { leader: nodes?.find(isLeaderNode)?.ID, joined, tasks: tasks?.length ?? 0, traffic };
}

/** True when no task is wanted on the killed nodes, and every service runs all its tasks. */
async function tasksAreReplaced({ killed, flags }: KilledNodes): Promise<boolean> {
  const api = await tryConnect(flags);
  if ((await listTasksOn(api, killed))?.length !== 0) return false;
  const services = (await tryGet(api, "GET /services", { status: "true" })) ?? [];
  return services
    .filter(({ Spec }) => Spec.Mode?.Global === undefined && Spec.Mode?.GlobalJob === undefined)
    .every(({ ServiceStatus: now }) => !now || now.RunningTasks >= now.DesiredTasks);
}

/** Leaves out the tasks of global services. They have no slot, and cannot run elsewhere. */
async function listTasksOn(api: ApiClient | undefined, nodes: readonly LocalClusterNode[]) {
  const filters = [...nodes.map((node) => `node=${node.id}`), "desired-state=running"];
  const query = { ...buildFilterQuery(filters, "list tasks"), brief: "1" };
  return (await tryGet(api, "GET /tasks", query))?.filter(({ Slot }) => Slot !== undefined);
}

async function tryConnect(flags: GlobalFlags): Promise<ApiClient | undefined> {
  const api = await tryConnectApi(flags);
  return api.ok ? api.value : undefined;
}

/** Returns undefined if there is no response, which is expected while nodes are down. */
async function tryGet<Route extends TypedEndpoint>(
  api: ApiClient | undefined,
  route: Route,
  query: Readonly<Record<string, string>> = {},
): Promise<EndpointResponse<Route> | undefined> {
  const response = api && (await tryCallRoute(api, route, { once: true, query }));
  return response?.ok === true ? response.value : undefined;
}

function getFileSize(path: string): number {
  try {
    return statSync(path).size;
  } catch {
    return 0;
  }
}

function readLogFrom(node: LocalClusterNode, from: number): string {
  const buffer = Buffer.alloc(RECOVERY_LOG_BYTES_MAX);
  try {
    const fd = openSync(node.log, "r");
    const length = readSync(fd, buffer, 0, buffer.length, from);
    closeSync(fd);
    return buffer.toString("utf8", 0, length);
  } catch {
    return "";
  }
}

export function describeKillRecovery({ rows, notes }: KillReport): readonly string[] {
  const cells = rows.map(({ ms, nodes, what }) => [
    `${ms} ms`.padStart(9),
    nodes.length > 3 ? `${nodes.length} nodes` : nodes.join(", "),
    what,
  ]);
  const lines = cells.length === 0 ? [] : formatTable(["    AFTER", "NODE", "EVENT"], cells);
  return [...lines, ...notes];
}
