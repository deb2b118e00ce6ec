/**
 * Three real managers and many hosted nodes (test/support/scale). registry-scale.ts has the method.
 * SKEIN_ROUTED sets the percentage of services with a published port and an overlay network.
 * With SKEIN_GOSSIP=1 the hosted nodes keep their tables and gossip, which suits only small sizes.
 */
import { ScaleCluster, type ScaleOptions } from "../../test/support/scale/scale-cluster.ts";
import { pause } from "../../test/support/wait.ts";
import { report } from "./report.ts";
import { roundFigure } from "./statistics.ts";
import { measureCpuPercent, pssMegabytes, readCpuMicroseconds } from "./usage.ts";

const NODES_MIN = 10;
const TASKS_PER_NODE = 30;
const REPLICAS = 100;
const SETTLE_MS = 3000;
const IDLE_MS = 5000;

export async function benchScale(nodes: number): Promise<void> {
  const options = chooseOptions(nodes);
  const cluster = new ScaleCluster(options);
  try {
    await cluster.up();
    const firstTerm = await cluster.readTerm();
    await measureGrowth(cluster, options);
    const stopped = await measureFailures(cluster, options);
    const updated = formatCount(options.updated * REPLICAS);
    await timePhase(cluster, `rolling update of ${updated} tasks`, () => cluster.rollOutUpdate());
    const falselyDown = await cluster.countFalselyDown();
    reportCase("nodes falsely marked down", "", falselyDown);
    reportCase("tasks stopped by the leader's death", "", stopped);
    reportCase(
      "elections, of which the kill needs one",
      "",
      (await cluster.readTerm()) - firstTerm,
    );
  } finally {
    await cluster.down();
  }
}

function chooseOptions(nodes: number): ScaleOptions {
  const percent = Number(process.env["SKEIN_ROUTED"] ?? 10);
  if (!(percent >= 0 && percent <= 100)) throw new Error("SKEIN_ROUTED must be from 0 to 100");
  if (nodes < NODES_MIN) throw new Error(`The benchmark needs at least ${NODES_MIN} nodes`);
  const services = Math.round((nodes * TASKS_PER_NODE) / REPLICAS);
  return {
    nodes,
    lost: Math.round(nodes / 10),
    services,
    replicas: REPLICAS,
    routed: Math.ceil((services * percent) / 100),
    updated: Math.ceil(nodes / REPLICAS),
    gossips: process.env["SKEIN_GOSSIP"] === "1",
    limitMs: 300_000,
  };
}

async function measureGrowth(
  cluster: ScaleCluster,
  { nodes, services }: ScaleOptions,
): Promise<void> {
  const tasks = services * REPLICAS;
  const { name } = await cluster.local.leader();
  const follower = cluster.local.managers().find((node) => node.name !== name);
  const managers = [
    { role: "leader", pid: cluster.local.node(name).pids.manager ?? 0 },
    { role: "follower", pid: follower?.pids.manager ?? 0 },
  ];
  const grow = async (phase: string, item: string, count: number, work: () => Promise<void>) => {
    const before = managers.map(({ role, pid }) => {
      return { role, pid, cpuUs: readCpuMicroseconds(pid), megabytes: pssMegabytes(pid) };
    });
    await timePhase(cluster, `${formatCount(count)} ${phase}`, work);
    for (const { role, pid, cpuUs, megabytes } of before) {
      const cpuMs = (readCpuMicroseconds(pid) - cpuUs) / 1000;
      const kilobytes = 1024 * (pssMegabytes(pid) - megabytes);
      reportCase(`${role}: CPU time to add a ${item}`, "ms", cpuMs / count, role !== "leader");
      reportCase(`${role}: memory per ${item}`, "kB", kilobytes / count, role !== "leader");
    }
  };
  await grow("nodes join", "node", nodes, () => cluster.joinNodes());
  await grow("tasks run", "task", tasks, () => cluster.runTasks());
  await pause(SETTLE_MS);
  const percents = await Promise.all(managers.map(({ pid }) => measureCpuPercent([pid], IDLE_MS)));
  for (const [at, { role, pid }] of managers.entries()) {
    reportCase(`${role}: CPU when idle`, "% of a core", percents[at] ?? Number.NaN);
    reportCase(`${role}: memory (PSS)`, "MB", pssMegabytes(pid));
  }
}

/**
 * Returns the number of tasks that were stopped. The count includes the loss of nodes, which must
 * stop none either, so that it covers late effects of the leader's death.
 */
async function measureFailures(cluster: ScaleCluster, { lost }: ScaleOptions): Promise<number> {
  const before = await cluster.counts();
  await timePhase(cluster, "leader killed, until all nodes have reconnected", () =>
    cluster.killLeader(),
  );
  const name = `${formatCount(lost)} nodes silent, until their tasks run elsewhere`;
  await timePhase(cluster, name, () => cluster.loseNodes());
  return (await cluster.counts()).tasksStopped - before.tasksStopped;
}

async function timePhase(
  cluster: ScaleCluster,
  name: string,
  work: () => Promise<void>,
): Promise<void> {
  const { bytes } = await cluster.counts();
  const hostsUs = readCpuMicroseconds(...cluster.hostPids());
  const since = performance.now();
  await work();
  reportCase(name, "s", (performance.now() - since) / 1000);
  const hostsSeconds = (readCpuMicroseconds(...cluster.hostPids()) - hostsUs) / 1e6;
  reportCase(`${name}: CPU time of the hosted nodes`, "s", hostsSeconds, true);
  reportCase(
    `${name}: sent to nodes`,
    "MB",
    ((await cluster.counts()).bytes - bytes) / 2 ** 20,
    true,
  );
}

function reportCase(name: string, unit: string, value: number, secondary = false): void {
  const ours = roundFigure(value);
  report({ bench: "scale", case: name, unit, better: "lower", ours, peer: null, secondary });
}

function formatCount(count: number): string {
  return count.toLocaleString("en-US");
}
