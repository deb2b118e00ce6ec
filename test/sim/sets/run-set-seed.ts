/** Runs one seed of the set simulator: an operator moves, promotes and restores between faults. */
import { assert, must } from "@skein/common/assert";
import { secretId } from "@skein/common/ids";
import { FEATURES } from "@skein/common/model/features";
import { OFFSITE_SECRET } from "@skein/common/model/offsite";
import { SeedError, type SeedReport } from "../report.ts";
import { CarelessOperator } from "../volumes/operator.ts";
import { managersAgree, SafetyChecks } from "../world/checks.ts";
import { injectFaults } from "../world/faults.ts";
import { nodesReady } from "../world/run-seed.ts";
import { CLUSTER_ACTIONS } from "./cluster-actions.ts";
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
  world.until("a table of sets", 30_000, () => getVersion() >= FEATURES.volumeSets);
  setDestination(sim);
  const operator = new CarelessOperator(sim, { ...CLUSTER_ACTIONS, ...SET_ACTIONS });
  world.run(AIMED_FAULTS_MS);
  injectFaults(world, RANDOM_FAULTS_MS);
  operator.stop();
  sim.isFaulty = false;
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

/** Cluster labels are written together with the certificate authority, which nothing here uses. */
function setDestination({ world, history }: SetWorld): void {
  const data = { key: "none", box: new Uint8Array(1) };
  const spec = { name: OFFSITE_SECRET, labels: {}, data };
  world.write({ kind: "create-secret", secretId: secretId("destination"), spec });
  const { specIndex = 0, taskHistoryLimit } = must(history.view.cluster, "the cluster");
  const labels = { "skein.backup.offsite": "0 * * * *" };
  const keys = { rootKey: data, workerSecret: data, managerSecret: data };
  const trust = {
    rootPem: "root",
    certificateLifeMs: 1,
    longestLifeMs: 1,
    forceRotate: 0,
    ...keys,
  };
  world.write({ kind: "set-trust", specIndex, taskHistoryLimit, labels, trust });
}
