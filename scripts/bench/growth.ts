/**
 * What one object costs when there are ten times as many: processor time and memory of all nodes'
 * processes together, with the cost of the idle cluster taken off.
 * SKEIN_GROWTH=stacks runs one case, and SKEIN_GROWTH="stacks: 200" one size of it.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { readProcStatFields } from "@skein/common/system/process/process-stat";
import { LocalCluster } from "../../test/support/local-cluster.ts";
import { pause, until } from "../../test/support/wait.ts";
import { report } from "./report.ts";
import { pssMegabytes } from "./usage.ts";

const IDLE_MS = 5000;
/** New processes compile and collect garbage for a while, which is no cost of being idle. */
const SETTLE_MS = 30_000;
const QUIET_MS = 20_000;
export const SLEEP = { ContainerSpec: { Image: "host", Args: ["sleep", "100000"] } };

interface Cost {
  readonly cpuMs: number;
  readonly megabytes: number;
}

type Work = (cluster: LocalCluster, count: number) => Promise<unknown>;
type Measure = (cluster: LocalCluster, count: number) => Promise<Cost>;

const CASES: Readonly<Record<string, { readonly count: number; readonly measure: Measure }>> = {
  services: { count: 30, measure: measureCost(createServices) },
  stacks: { count: 20, measure: measureCost(deployStack) },
  replicas: { count: 50, measure: measureCost(createReplicas) },
  configs: { count: 500, measure: measureCost(createConfigs) },
  nodes: { count: 5, measure: costOfNodes },
  "quiet tasks": { count: 30, measure: measureCost(() => pause(QUIET_MS), createReplicas) },
};

export async function benchGrowth(short: boolean): Promise<void> {
  const parts = Object.entries(CASES).flatMap(([name, { count, measure }]) =>
    [count, 10 * count].map((size) => ({ name, title: `${name}: ${size}`, size, measure })),
  );
  const only = process.env["SKEIN_GROWTH"] ?? (short ? "configs" : undefined);
  const chosen = parts.filter(({ name, title }) => [undefined, name, title].includes(only));
  if (chosen.length === 0) {
    throw new Error(`Cannot measure ${only}: choose one of ${Object.keys(CASES).join(", ")}`);
  }
  for (const { title, size, measure } of chosen) {
    const cluster = new LocalCluster("bench");
    const cost = await measure(cluster, size).finally(() => cluster.down());
    const result = { bench: "growth", case: title, better: "lower", peer: null } as const;
    const each = (total: number): number => Number((total / size).toFixed(2));
    report({ ...result, unit: "ms of processor time each", ours: each(cost.cpuMs) });
    report({ ...result, unit: "MB each", ours: each(cost.megabytes) });
  }
}

/** Measures `work`. The cost of `setUp` counts for memory, but not for processor time. */
function measureCost(work: Work, setUp?: Work): Measure {
  return async (cluster, count) => {
    await cluster.up(1, 3);
    // Quiet tasks cost less than a new cluster's settling.
    const [settleMs, idleMs] = setUp === undefined ? [IDLE_MS, IDLE_MS] : [SETTLE_MS, QUIET_MS];
    await pause(settleMs);
    const idle = await during(cluster, () => pause(idleMs));
    await setUp?.(cluster, count);
    const busy = await during(cluster, () => work(cluster, count));
    return {
      cpuMs: busy.cpuMs - (idle.cpuMs / idle.wallMs) * busy.wallMs,
      megabytes: busy.megabytes - idle.megabytes,
    };
  };
}

/** Measures `count` idle workers. The cost of their manager alone is taken off. */
async function costOfNodes(cluster: LocalCluster, count: number): Promise<Cost> {
  const lone = new LocalCluster("bench");
  const manager = await measureIdleCost(lone, 0).finally(() => lone.down());
  const all = await measureIdleCost(cluster, count);
  return {
    cpuMs: all.cpuMs - manager.cpuMs,
    megabytes: all.megabytes - manager.megabytes,
  };
}

async function measureIdleCost(cluster: LocalCluster, workers: number): Promise<Cost> {
  await cluster.up(1, workers);
  await pause(SETTLE_MS);
  return during(cluster, () => pause(QUIET_MS));
}

export async function during(cluster: LocalCluster, work: () => Promise<unknown>) {
  const pids = cluster.nodes().flatMap((node) => Object.values(node.pids));
  // A tick of user or system time is 10 ms.
  const usedMs = (): number =>
    pids
      .flatMap((pid) => readProcStatFields(pid)?.slice(11, 13) ?? [])
      .reduce((sum, ticks) => sum + 10 * Number(ticks), 0);
  const before = usedMs();
  const since = performance.now();
  await work();
  return {
    cpuMs: usedMs() - before,
    wallMs: performance.now() - since,
    megabytes: pids.reduce((sum, pid) => sum + pssMegabytes(pid), 0),
  };
}

async function createServices(cluster: LocalCluster, count: number): Promise<void> {
  for (let at = 0; at < count; at += 1) {
    await create(cluster, "services", { Name: `s${at}`, TaskTemplate: SLEEP });
  }
  await allRun(cluster, count);
}

/** One stack of so many services, on its default network. */
async function deployStack(cluster: LocalCluster, count: number): Promise<void> {
  const file = join(cluster.stateDir, "stack.yml");
  const services = Array.from(
    { length: count },
    (_, at) => `  s${at}: { image: host, command: sleep 100000 }`,
  );
  writeFileSync(file, ["services:", ...services].join("\n"));
  await cluster.skein("stack", "deploy", "--detach", "-c", file, "many");
  await allRun(cluster, count);
}

async function createReplicas(cluster: LocalCluster, count: number): Promise<void> {
  const Mode = { Replicated: { Replicas: count } };
  await create(cluster, "services", { Name: "many", TaskTemplate: SLEEP, Mode });
  await allRun(cluster, count);
}

async function createConfigs(cluster: LocalCluster, count: number): Promise<void> {
  const Data = Buffer.alloc(1000, "x").toString("base64");
  for (let at = 0; at < count; at += 1) await create(cluster, "configs", { Name: `c${at}`, Data });
}

export async function create(cluster: LocalCluster, kind: string, body: object): Promise<void> {
  const response = await cluster.request(`POST /${kind}/create`, { body });
  if (response.status !== 201) throw new Error(`${kind}: ${JSON.stringify(response.body)}`);
}

/** Polls rarely, since each poll costs the manager time. Then lets the routes settle. */
async function allRun(cluster: LocalCluster, count: number): Promise<void> {
  await until(300_000, `${count} tasks run`, async () => {
    await pause(2000);
    return (await cluster.get("/containers/json")).length === count;
  });
  await pause(IDLE_MS);
}
