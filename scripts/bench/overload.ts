/**
 * A cluster of three managers and three workers on a part of one core, with more work than it can
 * do. Bystanders are the tasks that ran before. The benchmark fails if one of them was stopped, or
 * if the cluster does not become calm by itself. `SKEIN_BENCH_ROOT` names another build to measure.
 */
import { readFileSync } from "node:fs";
import { ApiClient } from "@skein/cli/api/client";
import { LiveStreamFollower } from "@skein/cli/api/follower";
import { numberAt, textAt } from "@skein/cli/api/json-path";
import { getPid, loadOn, runWeb, WEB, type Web } from "../../test/failures/support/web.ts";
import {
  LocalCluster,
  type LocalClusterNode,
  REPOSITORY,
} from "../../test/support/local-cluster.ts";
import { pause, until } from "../../test/support/wait.ts";
import type { BenchOptions } from "./benchmark.ts";
import { CpuQuota } from "./cpu-quota.ts";
import { runLoad } from "./load.ts";
import { report } from "./report.ts";

const CALM_LIMIT_MS = 240_000;
/** The cluster is calm once everything has run for this long, without a new term. */
const CALM_MS = 10_000;
const CALM_POLL_MS = 2000;
const FLOOD_MS = 15_000;
/** Like many real servers, the bystanders are slow to start, so that losing one costs requests. */
const SLOW_WEB = ["sh", "-c", `sleep 8; exec ${WEB.join(" ")}`];

type Count = (what: string, value: number, unit?: string) => void;

interface Scenario {
  readonly name: string;
  readonly cpuPercent: number;
  /** Bystanders beside the three web servers. */
  readonly sleepers: number;
  /** Makes the load. Resolves to the number of services that it has added. */
  readonly run: (cluster: LocalCluster, count: Count) => Promise<number>;
}

function createScenarios(short: boolean): readonly Scenario[] {
  const [sleepers, services] = short ? [59, 8] : [209, 100];
  return [
    { name: "64 clients list tasks", cpuPercent: 50, sleepers, run: listTasks },
    { name: "256 clients write", cpuPercent: 50, sleepers: 9, run: writeConfigs },
    {
      name: `${services} new services`,
      cpuPercent: 30,
      sleepers: 9,
      run: (cluster, count) => createServices(cluster, count, services),
    },
  ];
}

/** ROUNDS is the rate of requests to the bystanders. */
export async function benchOverload({ rounds: perSecond, short }: BenchOptions): Promise<void> {
  for (const scenario of createScenarios(short)) {
    const quota = new CpuQuota();
    const root = process.env["SKEIN_BENCH_ROOT"] ?? REPOSITORY;
    const cluster = new LocalCluster("bench", undefined, quota.prefix, root);
    try {
      await cluster.up(3, 3);
      const web = await runWeb(cluster, { command: short ? WEB : SLOW_WEB });
      const replicas = ["--replicas", `${scenario.sleepers}`];
      await cluster.skein("run", "-d", "--name", "idle", ...replicas, "--", "sleep", "10000");
      await until(CALM_LIMIT_MS, "the bystanders run", async () => {
        await pause(500);
        return (await cluster.running("idle")).length === scenario.sleepers;
      });
      if (!(await measure(scenario, { cluster, quota, web, perSecond }))) process.exitCode = 1;
    } finally {
      quota.set(undefined);
      await cluster.down();
      await until(30_000, "the control group is empty", () => quota.remove() ?? true);
    }
  }
}

interface Stage {
  readonly cluster: LocalCluster;
  readonly quota: CpuQuota;
  readonly web: Web;
  readonly perSecond: number;
}

/** Resolves to false if a bystander was stopped or the cluster did not become calm. */
async function measure(scenario: Scenario, stage: Stage): Promise<boolean> {
  const { cluster, quota, web, perSecond } = stage;
  const count: Count = (what, ours, unit = "count") => {
    const name = `${scenario.name}, ${scenario.cpuPercent} % of a core: ${what}`;
    const better = unit === "1/s" ? "higher" : "lower";
    report({ bench: "overload", case: name, unit, better, ours, peer: null });
  };
  const pids = [...(await cluster.running("web")), ...(await cluster.running("idle"))].map(getPid);
  const observers = cluster.managers().map((node) => new Observer(node));
  const term = (): number => Math.max(...observers.map((item) => item.term));
  try {
    await until(30_000, "the managers report", () => observers.every((item) => item.term > 0));
    const [firstTerm, start] = [term(), performance.now()];
    quota.set(scenario.cpuPercent);
    const load = loadOn(cluster, web, perSecond);
    const added = await scenario.run(cluster, count).catch(async (error: unknown) => {
      await load.atLeast(0);
      throw error;
    });
    const services = 2 + added;
    const calmAt = await calm(cluster, services, term);
    const sent = await load.atLeast(0);
    const stopped = pids.filter((pid) => !isRunning(pid)).length;
    count(`bystanders stopped, of ${pids.length}`, stopped);
    const failed = sent.filter(({ error }) => error !== undefined);
    count(`failed requests to bystanders, of ${sent.length}`, failed.length);
    count("elections", term() - firstTerm);
    count("nodes marked down", Math.max(...observers.map((item) => item.downs)));
    count("time at the CPU quota", quota.throttledPeriods() / 10, "s");
    if (calmAt === undefined) console.error(`${scenario.name}: not calm in ${CALM_LIMIT_MS} ms`);
    else count("calm after the load began", Math.round((calmAt - start) / 1000), "s");
    return stopped === 0 && calmAt !== undefined;
  } finally {
    for (const observer of observers) observer.follower.stop();
  }
}

/** Floods the leader, while an operator asks for the status and writes once a second. */
async function listTasks(cluster: LocalCluster, count: Count): Promise<number> {
  const leader = await cluster.leader();
  const targets = [getSocket(leader)];
  const flood = runLoad({ targets, path: "/tasks", connections: 64, durationMs: FLOOD_MS });
  let [failed, slowestMs] = [0, 0];
  for (const end = performance.now() + FLOOD_MS; performance.now() < end; await pause(1000)) {
    const since = performance.now();
    const responses = await Promise.all([
      cluster.request("GET /skein/v1/status", { node: leader }).catch(() => undefined),
      cluster.writeConfig(`operator-${Math.round(since)}`, leader).catch(() => undefined),
    ]);
    failed += responses.filter((item) => item === undefined || item.status >= 300).length;
    slowestMs = Math.max(slowestMs, performance.now() - since);
  }
  const { perSecond, errors } = await flood;
  count("lists served", perSecond, "1/s");
  count("lists failed or rejected", errors);
  count("operator's requests failed", failed);
  count("operator's slowest request", Math.round(slowestMs), "ms");
  return 0;
}

async function writeConfigs(cluster: LocalCluster, count: Count): Promise<number> {
  const { perSecond, errors } = await runLoad({
    targets: cluster.managers().map(getSocket),
    path: "/configs/create",
    body: (number) => JSON.stringify({ Name: `config-${number}`, Data: "eA==" }),
    connections: 256,
    durationMs: FLOOD_MS,
  });
  count("writes served", perSecond, "1/s");
  count("writes failed or rejected", errors);
  return 0;
}

/** Creates eight at a time. A failed request is repeated with its key until it succeeds. */
async function createServices(cluster: LocalCluster, count: Count, total: number): Promise<number> {
  const api = new ApiClient(cluster.managers().map(getSocket));
  const names = Array.from({ length: total }, (_, at) => `new-${at}`);
  const TaskTemplate = { ContainerSpec: { Image: "host", Args: WEB, Dir: REPOSITORY } };
  let failed = 0;
  const create = async (Name: string): Promise<boolean> => {
    const body = { Name, TaskTemplate };
    const sent = await api.stream({ method: "POST", path: "/services/create", body }, Name);
    if (sent.ok && sent.value.resume().statusCode === 201) return true;
    failed += 1;
    await pause(1000);
    return false;
  };
  const creator = async (): Promise<void> => {
    for (let name = names.shift(); name !== undefined; name = names.shift()) {
      await until(CALM_LIMIT_MS, `${name} is created`, create.bind(undefined, name));
    }
  };
  await Promise.all(Array.from({ length: 8 }, creator));
  count("failed attempts to create a service", failed);
  return total;
}

/** Resolves to the time at which the calm began, or to undefined if it did not come. */
async function calm(
  cluster: LocalCluster,
  services: number,
  term: () => number,
): Promise<number | undefined> {
  const end = performance.now() + CALM_LIMIT_MS;
  let since: { readonly at: number; readonly state: string } | undefined;
  while (performance.now() < end) {
    const tasks = await settledTasks(cluster, services).catch(() => undefined);
    const [at, state] = [performance.now(), `${term()} ${tasks}`];
    if (tasks === undefined) since = undefined;
    else if (since?.state !== state) since = { at, state };
    else if (at - since.at >= CALM_MS) return since.at;
    await pause(CALM_POLL_MS);
  }
  return undefined;
}

/** The ids of the running tasks, if all nodes are ready and every service has its replicas. */
async function settledTasks(cluster: LocalCluster, count: number): Promise<string | undefined> {
  const nodes = await cluster.get("/nodes");
  if (nodes.some((node) => textAt(node, "Status", "State") !== "ready")) return undefined;
  const services = await cluster.get("/services?status=true");
  const isComplete = (service: unknown): boolean =>
    numberAt(service, "ServiceStatus", "RunningTasks") ===
    numberAt(service, "Spec", "Mode", "Replicated", "Replicas");
  if (services.length !== count || !services.every(isComplete)) return undefined;
  const tasks = await cluster.get("/tasks?brief=1");
  const running = tasks.filter((task) => textAt(task, "Status", "State") === "running");
  return running.map((task) => textAt(task, "ID")).join();
}

/** Follows one manager's own view, which needs no leader. */
class Observer {
  readonly follower: LiveStreamFollower;
  term = 0;
  /** How often a node went from another state to `down`. */
  downs = 0;

  constructor(manager: LocalClusterNode) {
    const states = new Map<string, string | undefined>();
    this.follower = new LiveStreamFollower({
      endpoint: getSocket(manager),
      onLine: (_id, { raft, nodes = {} }) => {
        this.term = raft?.term ?? this.term;
        for (const [id, node] of Object.entries(nodes)) {
          if (node?.state === "down" && states.get(id) !== "down") this.downs += 1;
          states.set(id, node?.state);
        }
      },
      onSilence: () => undefined,
    });
    this.follower.setRows(true);
  }
}

function getSocket(node: LocalClusterNode): string {
  return node.api.replace("unix://", "");
}

function isRunning(pid: number): boolean {
  try {
    return !/^State:\s*Z/m.test(readFileSync(`/proc/${pid}/status`, "utf8"));
  } catch {
    return false;
  }
}
