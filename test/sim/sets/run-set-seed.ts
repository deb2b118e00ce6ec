/**
 * Runs one seed of the set simulator: an operator moves, promotes and restores between faults.
 *
 * Each task appends numbered writes to its volumes. Sometimes the operator says wrongly that an
 * owner is off. Each seed ends with drills (drills.ts).
 *
 * What must hold:
 * - A task's directory has every acknowledged write.
 * - No task writes to a directory that a switch has replaced.
 * - Only a switch or its cancellation gives a set another machine, and raises the epoch. Only a
 *   move begins by itself.
 * - No move or drain stops a running migration, or a task that it needs. Each ends all the same,
 *   and no task runs on a node whose drain is reported as ended.
 * - The leader gives up a standby with a snapshot only for another that has one.
 * - A standby that takes a patch has the patch's base, and has taken none of a later epoch.
 * - A node deletes what a task wrote only if the operator asked, and never the only copy of a write
 *   that must survive.
 * - If the status says `ok`, that snapshot has the volume and can be restored. After a request it
 *   has every earlier write that must survive.
 * - A snapshot that expires has answered no request in the last week.
 * - A standby with the last copy of a write that an older disk lost is neither overwritten nor
 *   deleted, unless the operator asked.
 * - An older disk or lost history is reported only if that disk was put back, or that repository
 *   was damaged.
 * - After the faults, every volume that a protected task writes to is `ok`. Operations end, tasks
 *   run, standbys have snapshots, and the leader stops writing. No lock, unlisted standby or
 *   unlisted copy remains.
 * - An automatic standby goes with the volumes that the operator removes, unless one had vanished.
 * - While one server is lost, a request saves the volumes of the others.
 * - What standby-checks.ts, start-checks.ts and restore-checks.ts list.
 * - After an owner reboots alone, a task with a standby does not start.
 *
 * excuses.ts has the exceptions.
 */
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
import { drawNodeLabels, labelServer } from "./constraints.ts";
import { removeVolumes, runDrills } from "./drills.ts";
import { rebootWithoutLeader, settle } from "./final-checks.ts";
import { finishMigrations, MIGRATION_ACTIONS } from "./migrations.ts";
import { RESTORE_ACTIONS } from "./restore-actions.ts";
import { SET_ACTIONS } from "./set-actions.ts";
import { PASSWORD, SetWorld } from "./set-world.ts";
import { pickCounts, SET_SITUATIONS } from "./situations.ts";

/** During this time, all faults are aimed at operations. */
const AIMED_FAULTS_MS = 80_000;
const RANDOM_FAULTS_MS = 10_000;

export function runSetSeed({ seed }: { readonly seed: number }): SeedReport {
  const sim = new SetWorld({ seed, managers: seed % 3 === 2 ? 3 : 1, workers: 3 });
  try {
    return run(seed, sim);
  } catch (error) {
    throw new SeedError(error, sim.world.trace);
  }
}

function run(seed: number, sim: SetWorld): SeedReport {
  const { world, random } = sim;
  startCluster(sim);
  setDestination(sim, !random.once(3));
  const operator = new CarelessOperator(sim, {
    ...CLUSTER_ACTIONS,
    ...SET_ACTIONS,
    ...RESTORE_ACTIONS,
    ...BACKUP_ACTIONS,
    ...MIGRATION_ACTIONS,
  });
  world.run(AIMED_FAULTS_MS);
  injectFaults(world, RANDOM_FAULTS_MS);
  operator.stop();
  sim.isFaulty = false;
  for (const disk of sim.disks) disk.fullUntil = 0;
  finishMigrations(sim);
  settle(sim);
  runDrills(sim, seed);
  settle(sim);
  if (seed % 2 === 1) rebootWithoutLeader(sim);
  else removeVolumes(sim);
  world.until("managers agree", 30_000, () => managersAgree(world));
  new SafetyChecks().checkDigests(world);
  const { trace, clock } = world;
  assert(!trace.some((line) => line.includes(PASSWORD)), "a credential was logged");
  const operations = Object.values(operator.counts).reduce((sum, count) => sum + count, 0);
  const situations = pickCounts(sim.counts, SET_SITUATIONS);
  const counts = { ...operator.counts, ...situations, ...sim.faults.counts };
  const size = { events: clock.ran(), virtualMs: clock.now(), operations };
  return { seed, trace, ...size, counts, excuses: sim.excuses.report };
}

/** Gives each server random labels. */
export function startCluster(sim: SetWorld): void {
  const { world, history, random } = sim;
  world.start();
  world.until("nodes ready", 30_000, () => nodesReady(world));
  const getVersion = (): number => history.view.cluster?.clusterVersion ?? 0;
  const newest = Math.max(...Object.values(FEATURES));
  world.until("all features", 30_000, () => getVersion() >= newest);
  for (const node of sim.servers) labelServer(sim, node, drawNodeLabels(random));
}

export function setDestination(sim: SetWorld, coversAll: boolean): void {
  const { world } = sim;
  const spec = { name: OFFSITE_SECRET, labels: {}, data: NO_KEY };
  world.write({ kind: "create-secret", secretId: secretId("destination"), spec });
  const coverage = coversAll && { "skein.backup.coverage": "all" };
  world.write(planLabels(sim, { ...HOURLY, ...coverage }));
}
