/** Runs one seed of the volume simulator: a careless operator works between faults. */
import { FEATURES } from "@skein/common/model/features";
import { SeedError, type SeedReport } from "../report.ts";
import { managersAgree, SafetyChecks } from "../world/checks.ts";
import { injectFaults } from "../world/faults.ts";
import { restartInIsolation } from "../world/leaderless.ts";
import { nodesReady } from "../world/run-seed.ts";
import { watchData } from "./data-checks.ts";
import { NODE_ACTIONS } from "./node-actions.ts";
import { CarelessOperator } from "./operator.ts";
import { checkProgress } from "./progress-checks.ts";
import { SERVICE_ACTIONS } from "./service-actions.ts";
import { VolumeWorld } from "./volume-world.ts";

/** Faults often leave no leader, so the operator also gets time before and after them. */
const CALM_MS = 8000;
const FAULT_MS = 20_000;

export function runVolumeSeed({ seed }: { readonly seed: number }): SeedReport {
  const sim = new VolumeWorld(seed);
  try {
    return run(seed, sim);
  } catch (error) {
    throw new SeedError(error, sim.world.trace);
  }
}

export function startCluster(sim: VolumeWorld): void {
  const { world, history } = sim;
  watchData(sim);
  world.start();
  world.until("nodes ready", 30_000, () => nodesReady(world));
  const getVersion = (): number => history.view.cluster?.clusterVersion ?? 0;
  world.until("a table of volumes", 30_000, () => getVersion() >= FEATURES.volumes);
}

function run(seed: number, sim: VolumeWorld): SeedReport {
  const { world } = sim;
  for (const [at, { name }] of world.workers.entries()) {
    sim
      .disk(name)
      .open(`old${at + 1}`)
      .lines.push({ replica: "", at: 0 });
  }
  startCluster(sim);
  const operator = new CarelessOperator(sim, { ...SERVICE_ACTIONS, ...NODE_ACTIONS });
  world.run(CALM_MS);
  injectFaults(world, FAULT_MS);
  restartInIsolation(world, world.random.fork("isolation"));
  world.run(CALM_MS);
  operator.stop();
  checkProgress(sim);
  world.until("managers agree", 30_000, () => managersAgree(world));
  new SafetyChecks().checkDigests(world);
  const { trace, clock } = world;
  const operations = Object.values(operator.counts).reduce((sum, count) => sum + count, 0);
  const counts = { ...operator.counts, ...sim.counts };
  const size = { events: clock.ran(), virtualMs: clock.now(), operations };
  return { seed, trace, ...size, counts, excuses: sim.excuses.report };
}
