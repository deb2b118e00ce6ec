/**
 * Measures the processor time of a durable replicated write, by process, as the kernel counts it.
 * Other load on the machine affects this figure far less than writes per second.
 */
import { LocalCluster } from "../../test/support/local-cluster.ts";
import { reportSamples } from "./report.ts";
import { readCpuMicroseconds } from "./usage.ts";
import { ourWrites, WARM_UP } from "./writes.ts";

const CONNECTIONS = [1, 16, 64, 256];

export async function benchWriteCost(rounds: number): Promise<void> {
  const cluster = new LocalCluster("bench");
  try {
    await cluster.up(3, 1);
    await ourWrites(cluster, WARM_UP, "warm");
    for (const connections of CONNECTIONS) await measure(cluster, connections, rounds);
  } finally {
    await cluster.down();
  }
}

async function measure(cluster: LocalCluster, connections: number, rounds: number): Promise<void> {
  const costs: { readonly leader: number; readonly follower: number; readonly client: number }[] =
    [];
  for (let round = 0; round < rounds; round += 1) {
    const leader = (await cluster.leader()).pids.manager ?? 0;
    const managers = cluster.managers().map((node) => node.pids.manager ?? 0);
    const before = new Map(managers.map((pid) => [pid, readCpuMicroseconds(pid)]));
    const own = process.cpuUsage();
    const load = { connections, durationMs: 4000 };
    const run = await ourWrites(cluster, load, `${connections}-${round}`);
    const writes = (run.perSecond * load.durationMs) / 1000;
    const used = process.cpuUsage(own);
    const spent = (pid: number): number =>
      (readCpuMicroseconds(pid) - (before.get(pid) ?? 0)) / writes;
    const others = managers.filter((pid) => pid !== leader);
    const follower = others.reduce((sum, pid) => sum + spent(pid), 0) / others.length;
    costs.push({ leader: spent(leader), follower, client: (used.user + used.system) / writes });
    console.error(JSON.stringify({ connections, ...run, ...costs.at(-1) }));
  }
  const base = { bench: "write-cost", unit: "us", better: "lower" } as const;
  for (const part of ["leader", "follower", "client"] as const) {
    const values = costs.map((cost) => cost[part]);
    reportSamples({ ...base, case: `${connections} connections: ${part}` }, values);
  }
}
