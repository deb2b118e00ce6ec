/** Recovery from killed tasks and from killed and silent machines, in turns with Swarm and etcd. */
import { randomUUID } from "node:crypto";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must } from "@skein/common/assert";
import { PROBE_IMAGE, writeProbeImage } from "../../test/differential/probe-image.ts";
import { BridgedHosts } from "../../test/hosts/network.ts";
import { pause } from "../../test/support/wait.ts";
import type { BenchOptions } from "./benchmark.ts";
import { SKEIN_ENGINE, SWARM_ENGINE } from "./engines.ts";
import { EtcdCluster } from "./etcd.ts";
import { timeFirstSuccess } from "./first-success.ts";
import { BenchMachine, type MachineFault } from "./machine.ts";
import { Orchestrator } from "./orchestrator.ts";
import { createRecoveryService, timeTaskKill, timeWorkerFault } from "./recovery-service.ts";
import type { ReplicatedStore } from "./replicated-store.ts";
import { reportTimes } from "./report.ts";
import { listMissingRequirements, SWARM_REQUIREMENTS } from "./requirements.ts";
import { takeSamples, takeTurns } from "./turns.ts";

const FAULTS: readonly MachineFault[] = ["killed", "silent"];
/** Election timeouts are random, so the systems that elect quickly give more samples. */
const QUICK_FAULTS_PER_TURN = 3;
/** Lets a restarted member finish its start before the next fault. */
const SETTLE_MS = 1000;

/** Member `n` of `targets` runs on machine `n`. */
type StoreOnMachines = ReplicatedStore & { readonly machines: readonly BenchMachine[] };

export async function benchRecovery({ rounds, short }: BenchOptions): Promise<void> {
  const hosts = new BridgedHosts(15);
  const machines = Array.from({ length: 15 }, (_, at) => new BenchMachine(hosts, at + 1));
  const hasSwarm = !short && listMissingRequirements(SWARM_REQUIREMENTS).length === 0;
  const swarm = hasSwarm ? new Orchestrator(SWARM_ENGINE, machines.slice(6, 12)) : undefined;
  const both = [new Orchestrator(SKEIN_ENGINE, machines.slice(0, 6)), swarm ?? []].flat();
  const etcd = EtcdCluster.create("http", machines.slice(12));
  try {
    await hosts.make();
    const image = { archive: join(tmpdir(), "image.tar"), name: PROBE_IMAGE };
    await writeProbeImage(image.archive);
    for (const system of both) {
      await system.start();
      await createRecoveryService(system, await system.loadImage(image));
    }
    await etcd?.start();
    await compare("task killed -> new container running", both, { rounds, time: timeTaskKill });
    for (const fault of FAULTS) {
      const time = (system: Orchestrator): Promise<number> => timeWorkerFault(system, fault);
      await compare(`worker ${fault} -> replacement responds`, both, { rounds, time });
    }
    // Last, because Swarm waits longer for its workers after an election.
    for (const fault of FAULTS) {
      await compare(`leader ${fault} -> write accepted`, [...both, etcd ?? []].flat(), {
        rounds,
        time: (store) => timeLeaderFault(store, fault),
        faultsPerTurn: (store) => (short || store === swarm ? 1 : QUICK_FAULTS_PER_TURN),
      });
    }
  } finally {
    await Promise.all(machines.map((machine) => machine.remove()));
    await hosts.remove();
  }
}

interface Faults<System> {
  readonly rounds: number;
  readonly time: (system: System) => Promise<number>;
  readonly faultsPerTurn?: (system: System) => number;
}

/** The first system is Skein. */
async function compare<System extends ReplicatedStore>(
  name: string,
  systems: readonly System[],
  { rounds, time, faultsPerTurn }: Faults<System>,
): Promise<void> {
  const turns = await takeTurns(rounds, systems, (system) =>
    takeSamples(faultsPerTurn?.(system) ?? 1, async () => {
      await pause(SETTLE_MS);
      const tookMs = await time(system);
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

async function timeLeaderFault(store: StoreOnMachines, fault: MachineFault): Promise<number> {
  const leader = await store.findLeader();
  const machine = must(store.machines[store.targets.indexOf(leader)], "the leader's machine");
  const { path, body } = store.write;
  const timeFirstWrite = (targets: readonly string[]): Promise<number> =>
    timeFirstSuccess(targets, () => ({ method: "POST", path, body: body(randomUUID()) }));
  await machine.fail(fault);
  const tookMs = await timeFirstWrite(store.targets.filter((target) => target !== leader));
  await machine.reboot();
  await timeFirstWrite([leader]);
  return tookMs;
}
