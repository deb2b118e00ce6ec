/** Recovery from `kill -9` of a task, a worker and the leader, in turns with Swarm and etcd. */
import { join } from "node:path";
import { PROBE_IMAGE, writeProbeImage } from "../../test/differential/probe-image.ts";
import { LocalCluster } from "../../test/support/local-cluster.ts";
import { pause } from "../../test/support/wait.ts";
import type { BenchOptions } from "./benchmark.ts";
import { EtcdCluster } from "./etcd.ts";
import { timeFirstWrite } from "./first-write.ts";
import { asOrchestrator } from "./orchestrator.ts";
import {
  createRecoveryService,
  RECOVERY_REPLICAS,
  timeTaskKill,
  timeWorkerKill,
} from "./recovery-service.ts";
import type { ReplicatedStore } from "./replicated-store.ts";
import { reportTimes } from "./report.ts";
import { SwarmCluster } from "./swarm.ts";
import { takeSamples, takeTurns } from "./turns.ts";

/** Election timeouts are random, so the systems that elect quickly give more samples. */
const QUICK_KILLS_PER_TURN = 3;
/** Lets a restarted member finish its start before the next kill. */
const SETTLE_MS = 1000;

export async function benchRecovery({ rounds, short }: BenchOptions): Promise<void> {
  const cluster = new LocalCluster("bench");
  const swarm = SwarmCluster.create(RECOVERY_REPLICAS);
  const etcd = EtcdCluster.create("http");
  try {
    await cluster.up(3, RECOVERY_REPLICAS);
    const skein = asOrchestrator(cluster);
    if (swarm === undefined) await createRecoveryService(skein, "host");
    else await startContainers(cluster, swarm);
    await etcd?.start();
    const kind = swarm === undefined ? "process" : "container";
    const both = [skein, swarm ?? []].flat();
    await compare(`task killed -> new ${kind} running`, both, { rounds, kill: timeTaskKill });
    await compare(`worker killed -> new ${kind} running`, both, { rounds, kill: timeWorkerKill });
    // Last, because Swarm waits longer for its workers after an election.
    await compare("leader killed -> write accepted", [...both, etcd ?? []].flat(), {
      rounds,
      kill: timeLeaderKill,
      killsPerTurn: (store) => (short || store === swarm ? 1 : QUICK_KILLS_PER_TURN),
    });
  } finally {
    await Promise.all([swarm?.stop(), etcd?.stop(), cluster.down()]);
  }
}

async function startContainers(cluster: LocalCluster, swarm: SwarmCluster): Promise<void> {
  const archive = join(cluster.stateDir, "image.tar");
  await writeProbeImage(archive);
  await cluster.skein("image", "load", archive);
  await createRecoveryService(asOrchestrator(cluster), PROBE_IMAGE);
  await swarm.start();
  await createRecoveryService(swarm, await swarm.loadImage(archive, PROBE_IMAGE));
}

interface Kills<System> {
  readonly rounds: number;
  readonly kill: (system: System) => Promise<number>;
  readonly killsPerTurn?: (system: System) => number;
}

/** The first system is Skein. */
async function compare<System extends ReplicatedStore>(
  name: string,
  systems: readonly System[],
  { rounds, kill, killsPerTurn }: Kills<System>,
): Promise<void> {
  const turns = await takeTurns(rounds, systems, (system) =>
    takeSamples(killsPerTurn?.(system) ?? 1, async () => {
      await pause(SETTLE_MS);
      const tookMs = await kill(system);
      console.error(`${system.name}: ${name}: ${Math.round(tookMs)} ms`);
      return tookMs;
    }),
  );
  const [ours = [], ...theirs] = turns.map((times) => times.flat());
  if (theirs.length === 0) reportTimes("recovery", name, ours);
  for (const [at, peer] of systems.slice(1).entries()) {
    reportTimes("recovery", name, ours, { name: peer.name, times: theirs[at] ?? [] });
  }
}

async function timeLeaderKill(store: ReplicatedStore): Promise<number> {
  const leader = await store.findLeader();
  const survivors = store.targets.filter((target) => target !== leader.target);
  leader.kill();
  const tookMs = await timeFirstWrite(survivors, store.write);
  await leader.restart();
  await timeFirstWrite([leader.target], store.write);
  return tookMs;
}
