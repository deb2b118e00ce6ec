/**
 * What recording costs. Two clusters, one with `SKEIN_RECORD=off`, take the same writes in turn.
 * The figure is the processor time of all their processes for one write.
 */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { LocalCluster, REPOSITORY } from "../../test/support/local-cluster.ts";
import { pause } from "../../test/support/wait.ts";
import { report } from "./report.ts";
import { processorUs } from "./write-cost.ts";
import { ourWrites } from "./writes.ts";

const CONNECTIONS = [64, 1];
const WARM_UP = { connections: 64, durationMs: 10_000 };
const ROUND_MS = 2000;
/** Long enough for a segment to end, which saves every machine's state. */
const IDLE_MS = 60_000;

export async function benchRecording(rounds: number): Promise<void> {
  const on = new LocalCluster("recorded");
  const off = new LocalCluster("unrecorded");
  try {
    await start(on, "5m");
    await start(off, "off");
    await measureIdle(on, off);
    for (const cluster of [on, off]) await ourWrites(cluster, WARM_UP, "warm");
    for (const connections of CONNECTIONS) await measureWrites([on, off], connections, rounds);
    const ours = Math.max(...on.managers().map(({ name }) => ringBytes(on, name))) / 1e6;
    const size = { case: "largest ring of a manager", unit: "MB", ours, peer: null };
    report({ bench: "recording", better: "lower", ...size });
  } finally {
    await on.down();
    await off.down();
  }
}

async function start(cluster: LocalCluster, SKEIN_RECORD: string): Promise<void> {
  const up = ["up", "--detach", "--managers", "3", "--workers", "1"];
  await cluster.skeinIn({ cwd: REPOSITORY, env: { SKEIN_RECORD } }, ...up);
}

async function measureIdle(on: LocalCluster, off: LocalCluster): Promise<void> {
  await pause(IDLE_MS / 2);
  const before = [on, off].map(usedUs);
  await pause(IDLE_MS);
  const [ours = 0, other = 0] = [on, off].map(
    (cluster, at) => (usedUs(cluster) - (before[at] ?? 0)) / (IDLE_MS * 10),
  );
  tell("idle", "% of a core", ours, other);
}

async function measureWrites(
  clusters: readonly LocalCluster[],
  connections: number,
  rounds: number,
): Promise<void> {
  const totals = clusters.map((cluster) => ({ cluster, us: 0, writes: 0 }));
  for (let round = 0; round < rounds; round += 1) {
    for (const total of round % 2 === 0 ? totals : totals.toReversed()) {
      const before = usedUs(total.cluster);
      const load = { connections, durationMs: ROUND_MS };
      const { perSecond } = await ourWrites(total.cluster, load, `${connections}-${round}`);
      total.us += usedUs(total.cluster) - before;
      total.writes += (perSecond * ROUND_MS) / 1000;
    }
  }
  const [ours = 0, other = 0] = totals.map(({ us, writes }) => us / writes);
  tell(`a write, ${connections} connections`, "us", ours, other);
}

function tell(name: string, unit: string, on: number, off: number): void {
  const [ours = 0, value = 0] = [on, off].map((one) => Number(one.toFixed(2)));
  const peer = { name: "SKEIN_RECORD=off", value };
  report({ bench: "recording", case: name, unit, better: "lower", ours, peer });
}

function usedUs(cluster: LocalCluster): number {
  const pids = cluster
    .nodes()
    .flatMap(({ pids }) => [pids.manager ?? [], pids.worker ?? []].flat());
  return pids.reduce((sum, pid) => sum + processorUs(pid), 0);
}

function ringBytes(cluster: LocalCluster, node: string): number {
  const ring = join(cluster.stateDir, node, "recording", "manager");
  return readdirSync(ring).reduce((sum, name) => sum + statSync(join(ring, name)).size, 0);
}
