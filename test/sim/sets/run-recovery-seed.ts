/**
 * Runs one seed of the recovery simulator. It has the world and the checks of the set simulator,
 * but is small and meets one disaster at a time, so that a few seeds reach them all.
 *
 * A manager and two workers run a stack: two databases, a global service with a volume, and a
 * scheduled job. After each of these steps, all tasks must run and a backup must complete:
 * 1. The operator changes constraints, schedules and node labels.
 * 2. The operator restores a volume whose owner is silent. The owner returns in some phase.
 * 3. The operator restores a volume whose owner runs, while the job becomes due.
 * 4. A worker is lost. The backup must complete before it returns.
 * 5. All servers are lost, and the cluster is restored on one to three new ones (rebuild.ts).
 *
 * At last the operator restores a volume under a new name, and deploys a service on it at once.
 */
import { assert, must } from "@skein/common/assert";
import { SeedError, type SeedReport, sumCounts } from "../report.ts";
import { SimUser } from "../volumes/operator.ts";
import { passTime } from "./backup-actions.ts";
import {
  ADMITTING,
  drawNodeLabels,
  EXCLUDING,
  labelServer,
  ON_MANAGER,
  ON_SSD,
  ON_WORKER,
  OUTSIDE_DMZ,
} from "./constraints.ts";
import { backUpWithout, waitFor } from "./drills.ts";
import { createRebuiltWorld, findNewestUpload, runRebuild } from "./rebuild.ts";
import { RETURNS, type Return, restore, restoreWithoutOwner } from "./restore-actions.ts";
import { setDestination, startCluster } from "./run-set-seed.ts";
import type { Operator } from "./set-actions.ts";
import { PER_NODE } from "./set-disk.ts";
import { describeSet, SetWorld } from "./set-world.ts";
import {
  backUpShop,
  countRuns,
  createJob,
  findIdleTask,
  findSet,
  putService,
  type Settings,
} from "./shop.ts";
import { pickCounts, RECOVERY_SITUATIONS } from "./situations.ts";

/** Its constraints change. */
const DB = "db";
/** It runs on a worker, which can be lost without the leader. */
const FILES = "files";
const CONSTRAINTS = [[ON_MANAGER], [ON_SSD], [OUTSIDE_DMZ], [ON_WORKER, ON_SSD], []];
const FIRST_SETTINGS: readonly Settings[] = [
  { constraints: [ON_MANAGER], isLabeled: true },
  { constraints: [ON_MANAGER], isLabeled: false },
  { constraints: [ON_SSD], isLabeled: false },
];
const RETURNS_PER_SEED = 2;
const STEP_MS = 60_000;

export function runRecoverySeed({ seed }: { readonly seed: number }): SeedReport {
  const first = new SetWorld({
    seed,
    managers: 1,
    workers: 2,
    configure: (config) => ({ ...config, availability: "active" }),
  });
  const sims = [first];
  try {
    runShop(new SimUser(first), seed);
    const second = createRebuiltWorld(first, { keepsNames: seed % 3 === 0 });
    sims.push(second);
    runRebuild(second);
    deployOnCopy(new SimUser(second, "successor"), seed % 2 === 1);
  } catch (error) {
    throw new SeedError(error, listTraces(sims));
  }

  const sum = (read: (sim: SetWorld) => number): number =>
    sims.reduce((all, sim) => all + read(sim), 0);
  return {
    seed,
    trace: listTraces(sims),
    events: sum(({ world }) => world.clock.ran()),
    virtualMs: sum(({ world }) => world.clock.now()),
    operations: sum(({ ledger }) => ledger.consents.size),
    counts: pickCounts(sumCounts(sims), RECOVERY_SITUATIONS),
    excuses: {
      counts: sumCounts(sims.map(({ excuses }) => excuses.report)),
      needed: sims.flatMap(({ excuses }) => excuses.report.needed),
    },
  };
}

function listTraces(sims: readonly SetWorld[]): readonly string[] {
  return sims.flatMap(({ world }) => world.trace);
}

function runShop(operator: Operator, seed: number): void {
  const { sim, random } = operator;
  sim.isFaulty = false;
  deployShop(sim, seed);
  changePlacement(sim);
  excludeStandby(sim);

  for (let round = 0; round < RETURNS_PER_SEED; round += 1) {
    loseOwner(operator, takeTurn(RETURNS, seed * RETURNS_PER_SEED + round));
  }
  restoreBesideJob(operator);

  const holder = sim.world.workers.find(
    ({ name }) => name === findSet(sim, FILES).standby?.nodeName,
  );
  backUpWithout(sim, holder ?? random.pick(sim.world.workers));
  backUpShop(sim);
}

/** Cases take turns and are not drawn, so that any three seeds in a row have them all. */
function takeTurn<Case>(cases: readonly Case[], turn: number): Case {
  return must(cases[turn % cases.length], "a case");
}

function drawSettings({ random }: SetWorld): Settings {
  return { constraints: random.pick(CONSTRAINTS), isLabeled: random.once(3) };
}

function deployShop(sim: SetWorld, seed: number): void {
  const { random } = sim;
  startCluster(sim);
  labelServer(sim, random.pick(sim.world.managers), EXCLUDING);
  labelServer(sim, random.pick(sim.world.workers), ADMITTING);
  const startsWithBackups = random.once(2);
  if (startsWithBackups) setDestination(sim, true);
  putService(sim, DB, takeTurn(FIRST_SETTINGS, seed));
  putService(sim, FILES, { constraints: [ON_WORKER], isLabeled: seed % 2 === 0 });
  putService(sim, PER_NODE, drawSettings(sim));
  createJob(sim);
  if (!startsWithBackups) setDestination(sim, true);
  backUpShop(sim);
}

/** The changes follow each other closely, so some meet a standby's first copy. */
function changePlacement(sim: SetWorld): void {
  const { world, random } = sim;
  for (let left = random.between(2, 5); left > 0; left -= 1) {
    if (random.once(2)) labelServer(sim, random.pick(sim.servers), drawNodeLabels(random));
    else putService(sim, random.pick([DB, DB, PER_NODE]), drawSettings(sim));
    world.run(random.between(0, 300));
  }
  backUpShop(sim);
}

/** The standby is the volume's only other copy, so it must not be exchanged for one beside it. */
function excludeStandby(sim: SetWorld): void {
  const { owner, standby } = findSet(sim, FILES);
  const isLabeled = sim.standbys.isLabeled(findSet(sim, FILES));
  for (const node of sim.world.workers) {
    labelServer(sim, node, node.name === owner?.nodeName ? ADMITTING : EXCLUDING);
  }
  putService(sim, FILES, { constraints: [ON_WORKER, OUTSIDE_DMZ], isLabeled });
  backUpShop(sim);
  const set = findSet(sim, FILES);
  assert(set.standby?.id === standby?.id, `an excluded standby has moved: ${describeSet(set)}`);
  putService(sim, FILES, { constraints: [ON_WORKER], isLabeled });
}

function loseOwner(operator: Operator, drawn: Return): void {
  const { sim } = operator;
  const { world, history } = sim;
  const set = findSet(sim, FILES);
  const owner = sim.node(set.owner?.nodeName ?? "");
  const isBack = () => history.view.nodes.get(owner.config.nodeId)?.status.state === "ready";

  // The phase lasts until the leader has seen the owner.
  if (drawn.phase === "copying") sim.stalled.add("restore");
  if (drawn.phase === "installing") sim.stalled.add("install");
  const request = { ...drawn, set, saved: findNewestUpload(sim, set.id) };
  awaitRequest(sim, (done) => restoreWithoutOwner(operator, request, done));
  world.until("the owner is back", STEP_MS, isBack);
  sim.stalled.clear();
  awaitOperation(sim);
  backUpShop(sim);
}

/** The run waits for the restore, and then starts. */
function restoreBesideJob(operator: Operator): void {
  const { sim } = operator;
  const set = findSet(sim, FILES);
  sim.stalled.add("restore");
  awaitRequest(sim, (done) =>
    restore(operator, { set, saved: findNewestUpload(sim, set.id) }, done),
  );
  sim.world.run(500);
  const runs = countRuns(sim);
  passTime(sim, 60_000);
  sim.count("runs that are due while a volume is fetched");
  sim.world.run(1000);
  sim.stalled.clear();
  awaitOperation(sim);
  sim.world.until("the run starts", 5000, () => countRuns(sim) > runs);
  backUpShop(sim);
}

/** No node has the new volume yet, so its service must wait. */
function deployOnCopy(operator: Operator, isGlobal: boolean): void {
  const { sim } = operator;
  const set = findSet(sim, FILES);
  const saved = findNewestUpload(sim, set.id);
  const suffix = isGlobal ? `-${PER_NODE}` : "-copy";
  sim.stalled.add("restore");
  awaitRequest(sim, (done) => restore(operator, { set, saved, suffix }, done));
  putService(sim, FILES + suffix, { constraints: [], isLabeled: false });
  sim.count(`${isGlobal ? "global" : "replicated"} services on a volume that is being fetched`);
  sim.world.run(500);
  sim.stalled.clear();
  waitFor(sim, "the new service runs", () => findIdleTask(sim));
}

function awaitRequest(
  { world }: SetWorld,
  send: (done: (isAccepted: boolean) => void) => void,
): void {
  let answer: boolean | undefined;
  send((isAccepted) => {
    answer = isAccepted;
  });
  world.until("the request is answered", STEP_MS, () => answer !== undefined);
  assert(answer === true, "the restore is refused");
}

function awaitOperation(sim: SetWorld): void {
  waitFor(sim, "the restore ends", () => {
    const set = findSet(sim, FILES);
    return set.operation && describeSet(set);
  });
}
