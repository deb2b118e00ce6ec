/**
 * The upgrade test's cluster with a CPU quota for each node: three managers, two workers, and two
 * services with a task on every node. Light traffic begins, and one worker restarts. The benchmark
 * fails if a request at another node fails, or if the worker is not linked again in time.
 * `SKEIN_BENCH_ROOT` names another build to measure, and `SKEIN_BENCH_LOGS` a directory for logs.
 */
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import type { ApiNode, ApiTask } from "@skein/common/api/objects";
import { failures, Load, type SentRequest, slowest } from "../../test/failures/support/load.ts";
import { findFreePort } from "../../test/support/free-port.ts";
import { REPOSITORY } from "../../test/support/local-cluster.ts";
import { Machine } from "../../test/support/machine.ts";
import { pause, until } from "../../test/support/wait.ts";
import type { BenchOptions } from "./benchmark.ts";
import { CpuQuota } from "./cpu-quota.ts";
import { report } from "./report.ts";

const NODES = 5;
const MANAGERS = 3;
const SERVICES = ["steady", "updated"];
/** The upgrade test's rate for each service, over all nodes. It needs most of a tenth of a core. */
const REQUESTS_PER_SECOND = 20;
/** The rate at a smaller quota, which could not serve the usual one even with its links open. */
const FEW_REQUESTS_PER_SECOND = 4;
const DATA_PORT = 4789;
const SETUP_MS = 120_000;
const LINKED_MS_MAX = 30_000;
const SERVER = `require("http")
  .createServer((q, s) => s.end("(" + process.env.SKEIN_TASK_ID + ")")).listen(3000)`;

interface Stage {
  readonly first: Machine;
  readonly restarting: Machine;
  readonly others: readonly Machine[];
  readonly ports: readonly number[];
}

/** ROUNDS is the quota of each node, in percent of a core. */
export async function benchStarved({ rounds: percent, short }: BenchOptions): Promise<void> {
  const quotas = Array.from({ length: NODES }, (_, at) => new CpuQuota(`-${at + 1}`));
  const machines = quotas.map(
    ({ prefix }, at) => new Machine(at + 1, { address: `127.77.0.${at + 1}`, inside: prefix }),
  );
  try {
    const stage = await startCluster(machines);
    for (const quota of quotas) quota.set(percent);
    if (!(await measure(stage, percent, short ? 45_000 : 90_000))) process.exitCode = 1;
  } finally {
    for (const quota of quotas) quota.set(undefined);
    for (const machine of machines) saveLog(machine.name, machine.output());
    await Promise.all(machines.map((machine) => machine.remove()));
    for (const quota of quotas) await until(30_000, "an empty group", () => quota.remove() ?? true);
  }
}

async function startCluster(machines: readonly Machine[]): Promise<Stage> {
  const [first, restarting] = [machines[0], machines.at(-1)];
  if (first === undefined || restarting === undefined) throw new Error("The cluster is empty");
  for (const machine of machines) machine.root = process.env["SKEIN_BENCH_ROOT"] ?? REPOSITORY;
  await Promise.all(machines.map((machine) => machine.start()));
  await first.init();
  const tokens = await until(SETUP_MS, "tokens", () => first.tokens());
  for (const [at, machine] of machines.entries()) {
    if (at > 0) await machine.join(first, at < MANAGERS ? tokens.Manager : tokens.Worker);
  }
  await until(SETUP_MS, "all nodes are ready", async () => {
    const nodes = (await first.request("GET /nodes")).body as readonly ApiNode[];
    const ready = nodes.filter(({ Status }) => Status.State === "ready");
    const voters = nodes.filter((node) => node.ManagerStatus?.Reachability === "reachable");
    return ready.length === NODES && voters.length === MANAGERS;
  });
  const ports: number[] = [];
  for (const name of SERVICES) {
    const port = await findFreePort();
    const flags = `--name ${name} --replicas ${NODES} --user root -p ${port}:3000`.split(" ");
    const { code, text } = await first.skein("run", ...flags, "--", process.execPath, "-e", SERVER);
    if (code !== 0) throw new Error(text);
    ports.push(port);
  }
  // The routes reach every node meanwhile. A request to check that would open the links.
  await pause(3000);
  return { first, restarting, others: machines.slice(0, -1), ports };
}

/** Resolves to false if a request failed or the links came late. */
async function measure(stage: Stage, percent: number, watchMs: number): Promise<boolean> {
  const { restarting, others, ports } = stage;
  const hosts = await listTaskHosts(stage);
  const addresses = others.map(({ address }) => address);
  const perSecond = percent < 10 ? FEW_REQUESTS_PER_SECOND : REQUESTS_PER_SECOND;
  const loads = ports.map((port) => new Load({ port, perSecond, addresses: () => addresses }));
  await restarting.stopWorker();
  const stoppedAt = performance.now();
  // On a slow node, the start can outlast the machine's own deadline.
  const started = restarting.start().catch(() => undefined);
  await until(SETUP_MS, "the worker listens", () => isListening(restarting.address));
  const listeningAt = performance.now();
  addresses.push(restarting.address);
  await Promise.all([started, pause(watchMs)]);
  const sent = (await Promise.all(loads.map((load) => load.atLeast(0)))).flat();
  saveLog("requests.json", JSON.stringify(sent));
  const atOthers = sent.filter(({ address }) => address !== restarting.address);
  const linkedMs = findLinkedAt(stage, hosts, sent, listeningAt) - listeningAt;
  const failed = failures(atOthers);
  const count = (what: string, ours: number, unit: string): void => {
    const name = `${percent} % of a core per node: ${what}`;
    report({ bench: "starved", case: name, unit, better: "lower", ours, peer: null });
  };
  count(`failed requests at the other nodes, of ${atOthers.length}`, failed.length, "count");
  count("slowest request at the other nodes", slowest(atOthers), "ms");
  count("from stopped to listening", Math.round(listeningAt - stoppedAt), "ms");
  if (linkedMs < Infinity) count("from listening to linked", Math.round(linkedMs), "ms");
  else console.error(`The worker was not linked within ${watchMs} ms`);
  for (const line of [...failed.slice(0, 5), ...failed.slice(5).slice(-5)]) console.error(line);
  return failed.length === 0 && linkedMs <= LINKED_MS_MAX;
}

/** The address of each task's node, by task id. */
async function listTaskHosts(stage: Stage): Promise<ReadonlyMap<string, string | undefined>> {
  const nodes = (await stage.first.request("GET /nodes")).body as readonly ApiNode[];
  const tasks = (await stage.first.request("GET /tasks")).body as readonly ApiTask[];
  const addresses = new Map(nodes.map(({ ID, Status }) => [ID, Status.Addr]));
  return new Map(tasks.map(({ ID, NodeID }) => [ID, addresses.get(NodeID ?? "")]));
}

/** When requests had passed both ways between the worker and each other node. Infinity if never. */
function findLinkedAt(
  { restarting, others }: Stage,
  hosts: ReadonlyMap<string, string | undefined>,
  sent: readonly SentRequest[],
  since: number,
): number {
  const firstAt = (entry: Machine, host: Machine): number => {
    const passed = sent.filter(
      ({ address, taskId, to }) =>
        to >= since && address === entry.address && hosts.get(taskId) === host.address,
    );
    return Math.min(...passed.map(({ to }) => to));
  };
  return Math.max(...others.flatMap((one) => [firstAt(one, restarting), firstAt(restarting, one)]));
}

function saveLog(name: string, text: string): void {
  const directory = process.env["SKEIN_BENCH_LOGS"];
  if (directory !== undefined) writeFileSync(join(directory, name), text);
}

async function isListening(host: string): Promise<boolean> {
  await pause(100);
  return new Promise((resolve) => {
    const socket = connect(DATA_PORT, host, () => {
      socket.destroy();
      resolve(true);
    });
    socket.on("error", () => resolve(false));
  });
}
