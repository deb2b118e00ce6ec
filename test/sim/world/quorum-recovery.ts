/**
 * The manual's recovery from a lost quorum, after which the old managers return. It has a world of
 * its own, because `force-new-cluster` breaks the Raft invariants that the other trials check.
 *
 * Only the old managers may stop or be expelled. `SimNode` fails the run for any other node.
 */
import { assert, must } from "@skein/common/assert";
import { configId, serviceId } from "@skein/common/ids";
import { SeedError } from "../report.ts";
import { served } from "./checks.ts";
import { serviceSpec } from "./operator.ts";
import type { SimNode } from "./sim-node.ts";
import { World } from "./world.ts";

/** Covers a dial that times out, the longest pause between dials, and an election. */
const STEP_MS = 30_000;
/** The time in which a node dials all the managers that it knows. */
const ROUND_MS = 8000;
/** It outlasts the shortest election timeout. */
const SLOW_HANDSHAKE_MS = 700;
/** It outlasts the time for which a manager remembers another side. */
const SPLIT_MS = 20_000;

interface Recovery {
  readonly world: World;
  readonly survivor: SimNode;
  readonly old: readonly SimNode[];
}

export const RECOVERIES = {
  "removed managers stop before they elect a leader": (recovery: Recovery): void => {
    const { world, old } = recovery;
    force(recovery);
    remove(world, old);
    // Their workers stay off, or those would stop a manager that missed the cause.
    for (const node of old) node.startManager();
    world.until("the old managers stop", STEP_MS, () => {
      assert(!old.some(leads), () => "a removed manager leads");
      assert(!world.managers.some(reportsSplit), () => "a split brain is reported");
      return old.every(isStopped);
    });
  },

  "a second leader is reported, and runs until it is given up": (recovery: Recovery): void => {
    const { world, survivor, old } = recovery;
    force(recovery);
    remove(world, old);
    startApart(recovery);
    world.until("its workers are back", STEP_MS, () => old.every((node) => node.hasSession));
    world.network.heal();
    expectSplit(world, [survivor], old);

    for (const node of old) node.lose();
    world.until("the report ends", STEP_MS, () => !reportsSplit(survivor));
    for (const node of old) node.startManager();
    world.until("the old managers stop", STEP_MS, () => old.every(isStopped));
  },

  "a worker learns of its manager's removal": (recovery: Recovery): void => {
    const { world, old } = recovery;
    force(recovery);
    remove(world, old);
    for (const node of old) node.startWorker();
    world.until("the old nodes are marked", STEP_MS, () => old.every(isStopped));
  },

  "managers that were not removed rejoin": (recovery: Recovery): void => {
    const { world, old } = recovery;
    force(recovery);
    for (const node of old) node.startAll();
    world.until("every manager votes", 2 * STEP_MS, () => world.everyManagerVotes());
  },

  "old managers that removed the survivor stop nobody": (recovery: Recovery): void => {
    const { world, survivor, old } = recovery;
    const side = [survivor, ...world.workers];
    startApart(recovery);
    remove(world, side);
    force(recovery);
    world.network.heal();
    // Without their manager, the workers dial the old ones. First those are not yet removed.
    restartManager(recovery);
    for (const node of old) node.stop();
    remove(world, old);
    world.run(1000);
    for (const node of old) node.continue();
    for (const node of side) node.killWorker();
    restartManager(recovery);
    for (const node of old) node.lose();
  },
} as const;

/** The old managers reach each other long before they reach the survivor. */
export function returnBesideSlowSurvivor(recovery: Recovery): void {
  const { world, survivor, old } = recovery;
  force(recovery);
  const stale = old.map(({ raftId }) => raftId);
  world.network.starve(survivor.config.address, SLOW_HANDSHAKE_MS);

  for (const node of old) node.startManager();
  world.until("the old members are gone", STEP_MS, () => {
    assert(!old.some(leads), () => "an old manager leads");
    return old.every(({ raftId }) => !stale.includes(raftId));
  });

  world.network.starve(survivor.config.address, 0);
  for (const node of old) node.startWorker();
}

/** Each seed tries one of the recoveries, unless `recover` names it. */
export function tryQuorumRecovery(seed: number, recover?: (recovery: Recovery) => void): void {
  const world = new World({ seed, managers: seed % 4 === 0 ? 5 : 3, workers: 1, mayFork: true });
  const random = world.random.fork("recovery");
  const survivor = random.pick(world.managers);
  const old = world.managers.filter((node) => node !== survivor);
  const listPids = (): string =>
    world.workers.flatMap(({ machine }) => machine.running().map(({ pid }) => pid)).join();
  try {
    startCluster(world);
    world.run(random.between(1000, 2000));
    const before = listPids();
    for (const node of old) {
      node.lose();
      node.mayBeExpelled = true;
    }

    (recover ?? random.pick(Object.values(RECOVERIES)))({ world, survivor, old });

    const spec = { name: "after", labels: {}, data: Uint8Array.of(1) };
    const id = configId("after");
    world.write({ kind: "create-config", configId: id, spec });
    world.until(
      "the survivor has the write",
      STEP_MS,
      () => survivor.manager?.view.configs.get(id) !== undefined,
    );
    world.until("all runs after the recovery", STEP_MS, () => served(world));
    assert(listPids() === before, () => `the recovery replaced ${before} with ${listPids()}`);
  } catch (error) {
    throw new SeedError(error, world.trace);
  }
}

/** Only a cluster with a certificate authority keeps a deny list. Its keys are never used here. */
export function startCluster(world: World): void {
  world.start();
  world.until("all sessions", STEP_MS, () => world.nodes.every((node) => node.hasSession));
  const {
    specIndex = 0,
    labels = {},
    taskHistoryLimit = 5,
  } = must(world.leader()?.manager?.view.cluster, "a cluster");
  const sealed = { key: "none", box: new Uint8Array() };
  const secrets = { rootKey: sealed, workerSecret: sealed, managerSecret: sealed };
  const trust = {
    rootPem: "",
    certificateLifeMs: 1e9,
    longestLifeMs: 1e9,
    forceRotate: 0,
    ...secrets,
  };
  world.write({ kind: "set-trust", specIndex, labels, taskHistoryLimit, trust });
  world.write({
    kind: "create-service",
    serviceId: serviceId("web"),
    spec: serviceSpec("web", 2, 0),
  });
  world.until("web runs", STEP_MS, () => served(world));
}

function force(recovery: Recovery): void {
  recovery.survivor.killManager(false);
  recovery.survivor.startManager(true);
  waitForSurvivor(recovery);
}

function restartManager(recovery: Recovery): void {
  const { world, survivor } = recovery;
  survivor.killManager(false);
  for (const node of world.nodes) node.startWorker();
  world.run(ROUND_MS);
  survivor.startManager();
  waitForSurvivor(recovery);
}

function waitForSurvivor({ world, survivor }: Recovery): void {
  const side = [survivor, ...world.workers];
  world.until("the survivor leads", STEP_MS, () => leads(survivor));
  world.run(ROUND_MS);
  world.until("its workers are back", STEP_MS, () => side.every((node) => node.hasSession));
}

function remove(world: World, nodes: readonly SimNode[]): void {
  for (const { config } of nodes)
    world.write({ kind: "remove-node", nodeId: config.nodeId, force: true });
}

/** Starts the old managers where they reach only each other. */
function startApart({ world, survivor, old }: Recovery): void {
  const sides = [old, [survivor, ...world.workers]];
  world.network.partition(sides.map((side) => side.map(({ config }) => config.address)));
  for (const node of old) node.startAll();
  world.until("a second leader", STEP_MS, () => old.some(leads));
}

/** Every manager names the other side, and goes on doing so with its log and its leader. */
export function expectSplit(world: World, ...sides: readonly (readonly SimNode[])[]): void {
  const managers = sides.flat();
  const listIds = (): string => managers.map(({ raftId }) => raftId).join();
  const before = listIds();
  world.until("both sides report", STEP_MS, () => managers.every(reportsSplit));
  for (let waitedMs = 0; waitedMs < SPLIT_MS; waitedMs += 1000) {
    world.run(1000);
    assert(managers.every(reportsSplit), () => "a manager has stopped reporting");
  }
  assert(listIds() === before, () => `${before} became ${listIds()}`);
  for (const side of sides) {
    assert(side.some(leads), () => "a side has no leader");
    const named = side.flatMap(({ manager }) => manager?.rivals ?? []);
    assert(!side.some(({ name }) => named.includes(name)), () => `a side names itself: ${named}`);
  }
}

export function reportsSplit(node: SimNode): boolean {
  return (node.manager?.rivals.length ?? 0) > 0;
}

export function leads(node: SimNode): boolean {
  return node.manager?.ready === true;
}

function isStopped(node: SimNode): boolean {
  return node.isRemoved && !node.managerLives;
}
