/** `skein demo`: sends requests to a web service while the leader and a worker are killed. */

import { once } from "node:events";
import { existsSync } from "node:fs";
import { get } from "node:http";
import { dirname } from "node:path";
import { text as readText } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { ApiTask } from "@skein/common/api/objects";
import { pollUntil } from "@skein/common/system/poll";
import { killProcess } from "@skein/common/system/process/kill";
import type { ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";
import { REQUEST_RETRY_PAUSE_MS } from "../../limits.ts";
import type { LocalClusterNode } from "../../local/cluster-file.ts";
import { isManager } from "../../local/node-state.ts";
import { startNode } from "../../local/nodes.ts";
import { listLiveNodePids } from "../../local/processes.ts";
import { plural } from "../../output/text.ts";
import { createServiceSpec, ensureObjectAt } from "../service/spec.ts";
import { waitForService } from "../service/wait.ts";
import { chooseTaskUser } from "../service/workdir.ts";
import type { SkeinCommand } from "../shared/command.ts";
import { parsePortFlag } from "../shared/flag-parsers.ts";
import { callApi, callRoute, connectApi, isLeaderNode, listTasks } from "../shared/requests.ts";
import {
  CommandError,
  colours,
  type GlobalFlags,
  orFail,
  printJson,
  printText,
  resolveStateDir,
} from "../shared/target.ts";
import { explainJoinedNode } from "./joined-nodes.ts";
import { type LoadTest, startLoadTest } from "./load-runner.ts";
import { loadCluster } from "./target-cluster.ts";

/** `skein demo` gives up when a step takes longer. */
const DEMO_STEP_MS = 30_000;
const SERVICE = "demo";
const REPLICAS = 3;
const WHAT = "run the demo";
/** The pause between the kills, so that some of the load hits an undisturbed cluster. */
const SETTLE_MS = 1500;
/** The load continues this long after the nodes are back. */
const LOAD_TAIL_MS = 1000;
const REQUEST_TIMEOUT_MS = 10_000;

type DemoFlags = GlobalFlags & { readonly publish?: number };

export function addDemoCommand(program: SkeinCommand): void {
  program
    .subcommand("demo", "Demonstrate failover under load")
    .option("-p, --publish <port>", "Port to publish (default: 8800)", parsePortFlag)
    .examples("skein demo", "skein demo --publish 9000")
    .run(demo);
}

interface Demo {
  readonly api: ApiClient;
  readonly stateDir: string;
  readonly port: number;
  readonly log: (line: string) => void;
}

async function demo(flags: DemoFlags): Promise<void> {
  const stateDir = resolveStateDir(flags, WHAT);
  const log = (line: string): void => {
    if (flags.json !== true) printText(line);
  };
  const it: Demo = {
    api: await connectApi(flags, WHAT),
    stateDir,
    port: flags.publish ?? 8800,
    log,
  };
  const step = (number: number, text: string): void => log(`${colours.bold(`${number}.`)} ${text}`);
  checkSize(it);
  await startAll(it);
  await checkMajority(it);
  await removePrevious(it.api);
  let load: LoadTest | undefined;
  try {
    step(1, `${REPLICAS} replicas of examples/hello on port ${it.port} of every node`);
    await deploy(it);
    const url = new URL(`http://127.0.0.1:${it.port}/`);
    log(`   curl 127.0.0.1:${it.port} returns: ${await fetchFirstLine(url)}`);
    load = startLoadTest({ url, perSecond: 20, timeoutMs: REQUEST_TIMEOUT_MS });
    step(2, "20 requests a second from now on; kill -9 of the leader's manager process");
    const leaderMs = await killManager(it);
    await sleep(SETTLE_MS);
    step(3, "kill -9 of a worker process that runs a replica");
    const workerMs = await killWorker(it);
    step(4, "restart both");
    await startAll(it);
    await sleep(LOAD_TAIL_MS);
    const { ok, retried, failed } = await load.stop();
    const done = ok + failed;
    const outcome = failed === 0 ? colours.green("0 failed") : colours.red(`${failed} failed`);
    log(`   ${plural(done, "request")}, ${retried} retried, ${outcome}`);
    log("");
    log(colours.dim(`The service keeps running. To remove it, run: skein service rm ${SERVICE}`));
    if (flags.json === true) {
      printJson({ leaderMs, workerMs, requests: done, retried, failed });
    }
  } catch (error) {
    await load?.stop();
    await it.api.call({ method: "DELETE", path: `/services/${SERVICE}` });
    throw error;
  }
}

/** A smaller cluster would not survive the kills. */
function checkSize({ stateDir }: Demo): void {
  const nodes = localNodes(stateDir);
  const managers = nodes.filter((node) => node.role === "manager").length;
  if (managers >= 3 && nodes.length - managers >= 2) return;
  throw new CommandError(
    `Cannot ${WHAT}: it kills a manager and a worker, so it needs 3 managers and 2 workers\n` +
      "Run: skein up --cluster demo --detach && skein demo --cluster demo",
  );
}

/** All local managers run by now, but those on other machines may not. */
async function checkMajority({ api }: Demo): Promise<void> {
  const managers = (await callRoute(api, "GET /nodes", WHAT)).filter((node) => node.ManagerStatus);
  const left = managers.filter((node) => node.Status.State === "ready").length - 1;
  if (left * 2 > managers.length) return;
  throw new CommandError(
    `Cannot ${WHAT}: it kills a manager, and too few others are running\nRun: skein status`,
  );
}

function localNodes(stateDir: string): readonly LocalClusterNode[] {
  return loadCluster({ stateDir }, WHAT).file.nodes;
}

/** Restarts nodes that an earlier run or an experiment killed, and waits until all are ready. */
async function startAll({ api, stateDir }: Demo): Promise<void> {
  const nodes = localNodes(stateDir);
  for (const node of nodes) {
    const processes = node.role === "manager" ? 2 : 1;
    if (listLiveNodePids(stateDir, node).length === processes) continue;
    orFail(await startNode({ stateDir, node }), `${WHAT}: start ${node.name}`);
  }
  await waitUntil("all nodes to be ready", async () => {
    const found = await tryCallRoute(api, "GET /nodes");
    const ready = found.ok ? found.value.filter((node) => node.Status.State === "ready") : [];
    return nodes.every(({ id }) => ready.some(({ ID }) => ID === id));
  });
}

async function deploy({ api, stateDir, port: published }: Demo): Promise<void> {
  const script = fileURLToPath(new URL("../../../examples/hello/server.js", import.meta.url));
  if (!existsSync(script)) throw new CommandError(`Cannot ${WHAT}: ${script} is missing`);
  const body = createServiceSpec("host", [process.execPath, script], SERVICE);
  body["Mode"] = { Replicated: { Replicas: REPLICAS } };
  const container = ensureObjectAt(body, "TaskTemplate", "ContainerSpec");
  container["Dir"] = dirname(script);
  const user = chooseTaskUser({ stateDir }, [dirname(script), process.execPath]);
  if (user !== undefined) container["User"] = user;
  ensureObjectAt(body, "EndpointSpec")["Ports"] = [
    { PublishedPort: published, TargetPort: 3000, Protocol: "tcp", PublishMode: "ingress" },
  ];
  const created = await callRoute(api, "POST /services/create", WHAT, { body });
  await waitForService({
    api,
    id: created.ID,
    name: SERVICE,
    quiet: true,
    timeoutMs: DEMO_STEP_MS,
  });
}

/** Removes an earlier run's service and waits for its tasks, which hold the port. */
async function removePrevious(api: ApiClient): Promise<void> {
  const path = `/services/${SERVICE}`;
  const previous = await tryCallRoute(api, "GET /services/{id}", { id: SERVICE });
  if (!previous.ok) return;
  if (!previous.value.Spec.TaskTemplate?.ContainerSpec?.Dir?.endsWith("/examples/hello")) {
    throw new CommandError(
      `Cannot ${WHAT}: you have a service named ${SERVICE}, which the demo would replace\n` +
        "Run: skein up --cluster demo --detach && skein demo --cluster demo",
    );
  }
  await callApi(api, { method: "DELETE", path }, WHAT);
  const id = previous.value.ID;
  await waitUntil("the previous demo's tasks to stop", async () => {
    const tasks = await listTasks(api, [], WHAT);
    return !tasks.some((task) => task.ServiceID === id);
  });
}

/** Returns the time of the failover. If the leader is on another machine, kills a follower. */
async function killManager({ api, stateDir, log }: Demo): Promise<number | undefined> {
  const leader = (await callRoute(api, "GET /nodes", "find the leader")).find(isLeaderNode);
  const managers = localNodes(stateDir).filter(isManager);
  const local = managers.find(({ id }) => id === leader?.ID);
  if (leader && !local)
    log(explainJoinedNode("kill", leader.Description.Hostname).replace(/^/gm, "   "));
  const killed = kill(stateDir, (local ?? managers[0])?.id, "manager");
  const since = performance.now();
  const name = `demo-${Math.round(since)}-${process.pid}`;
  const body = { Name: name, Data: "ZGVtbw==" };
  await waitUntil("a leader to accept a write", async () => {
    const response = await api.call({ method: "POST", path: "/configs/create", body });
    return response.ok || response.error.status === 409;
  });
  const ms = Math.round(performance.now() - since);
  await api.call({ method: "DELETE", path: `/configs/${name}` });
  const result = local ? "killed; a new leader" : "killed instead, a follower; the leader";
  log(`   ${killed} ${result} accepted a write after ${ms} ms`);
  return local && ms;
}

async function killWorker({ api, stateDir, log }: Demo): Promise<number> {
  const running = async (): Promise<readonly ApiTask[]> => {
    const filters = [`service=${SERVICE}`, "desired-state=running"];
    const tasks = await listTasks(api, filters, WHAT);
    return tasks.filter((task) => task.Status.State === "running");
  };
  const victim = (await running())[0]?.NodeID;
  const killed = kill(stateDir, victim, "worker");
  const since = performance.now();
  await waitUntil("the replicas to be replaced", async () => {
    const elsewhere = (await running()).filter((task) => task.NodeID !== victim);
    return elsewhere.length === REPLICAS;
  });
  const ms = Math.round(performance.now() - since);
  log(`   ${killed} killed; ${REPLICAS} replicas run elsewhere after ${ms} ms`);
  return ms;
}

/** Sends SIGKILL to one process without telling the cluster. */
function kill(stateDir: string, nodeId: string | undefined, kind: "manager" | "worker"): string {
  const node = localNodes(stateDir).find((candidate) => candidate.id === nodeId);
  const pid = node?.pids[kind];
  if (node === undefined || pid === undefined) {
    throw new CommandError(`Cannot ${WHAT}: the ${kind} process to kill is not on this machine`);
  }
  killProcess(pid, "SIGKILL");
  return `${node.name} (pid ${pid})`;
}

async function fetchFirstLine(url: URL): Promise<string> {
  const request = get(url, { agent: false, signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) });
  const [response] = await once(request, "response");
  return (await readText(response)).trim().split("\n")[0] ?? "";
}

async function waitUntil(what: string, done: () => Promise<boolean>): Promise<void> {
  const intervalMs = REQUEST_RETRY_PAUSE_MS / 5;
  if (await pollUntil(done, { timeoutMs: DEMO_STEP_MS, intervalMs })) return;
  const seconds = DEMO_STEP_MS / 1000;
  throw new CommandError(
    `Cannot ${WHAT}: timed out after ${seconds} s waiting for ${what}\nRun: skein status`,
  );
}
