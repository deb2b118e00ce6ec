/** Runs one seed of the set simulator: an operator moves, promotes and restores between faults. */
import { assert } from "@skein/common/assert";
import { secretId } from "@skein/common/ids";
import { FEATURES } from "@skein/common/model/features";
import { OFFSITE_SECRET } from "@skein/common/model/offsite";
import { SeedError, type SeedReport } from "../report.ts";
import { CarelessOperator } from "../volumes/operator.ts";
import { managersAgree, SafetyChecks } from "../world/checks.ts";
import { injectFaults } from "../world/faults.ts";
import { nodesReady } from "../world/run-seed.ts";
import { BACKUP_ACTIONS, HOURLY, NO_KEY, planLabels } from "./backup-actions.ts";
import { CLUSTER_ACTIONS } from "./cluster-actions.ts";
import { runDrills } from "./drills.ts";
import { rebootWithoutLeader, settle } from "./final-checks.ts";
import { SET_ACTIONS } from "./set-actions.ts";
import { PASSWORD, SetWorld } from "./set-world.ts";

/** During this time, all faults are aimed at operations. */
const AIMED_FAULTS_MS = 80_000;
const RANDOM_FAULTS_MS = 10_000;

export function runSetSeed({ seed }: { readonly seed: number }): SeedReport {
  const sim = new SetWorld(seed);
  try {
    return run(seed, sim);
  } catch (error) {
    throw new SeedError(error, sim.world.trace);
  }
}

function run(seed: number, sim: SetWorld): SeedReport {
  const { world, history } = sim;
  world.start();
  world.until("nodes ready", 30_000, () => nodesReady(world));
  const getVersion = (): number => history.view.cluster?.clusterVersion ?? 0;
  world.until("a table of sets", 30_000, () => getVersion() >= FEATURES.backupChecks);
  setDestination(sim);
  const operator = new CarelessOperator(sim, {
    ...CLUSTER_ACTIONS,
    ...SET_ACTIONS,
    ...BACKUP_ACTIONS,
  });
  world.run(AIMED_FAULTS_MS);
  injectFaults(world, RANDOM_FAULTS_MS);
  operator.stop();
  sim.isFaulty = false;
  for (const disk of sim.disks) disk.fullUntil = 0;
  settle(sim);
  runDrills(sim, seed);
  settle(sim);
  if (seed % 2 === 1) rebootWithoutLeader(sim);
  world.until("managers agree", 30_000, () => managersAgree(world));
  new SafetyChecks().checkDigests(world);
  const { trace, clock } = world;
  assert(!trace.some((line) => line.includes(PASSWORD)), "a credential was logged");
  const operations = Object.values(operator.counts).reduce((sum, count) => sum + count, 0);
  const counts = { ...operator.counts, ...sim.counts, ...sim.faults.counts };
  return { seed, trace, events: clock.ran(), virtualMs: clock.now(), operations, counts };
}

function setDestination(sim: SetWorld): void {
  const { world, random } = sim;
  const spec = { name: OFFSITE_SECRET, labels: {}, data: NO_KEY };
  world.write({ kind: "create-secret", secretId: secretId("destination"), spec });
  const coverage = !random.once(3) && { "skein.backup.coverage": "all" };
  world.write(planLabels(sim, { ...HOURLY, ...coverage }));
}
