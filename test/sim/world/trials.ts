/**
 * Recovery-time trials after the random faults. Each causes one failure in a healthy cluster, and
 * all services must be served again within a time limit.
 */
import { assert, must } from "@skein/common/assert";
import { routesAgree, served } from "./checks.ts";
import { tryLostMajority } from "./leaderless.ts";
import type { World } from "./world.ts";

/** The time to replace a leader that hears no follower. Much shorter than the link timeout. */
const DEAF_LEADER_MS = 4000;
/** The time to detect a lost machine and run its tasks elsewhere. */
const LOST_MACHINE_MS = 20_000;
/** The time to notice a cut, or its end. Timeouts may still be long from the earlier faults. */
const CUT_MS = 60_000;

export function tryLosses(world: World): void {
  if (world.managers.length > 1) tryDeafLeader(world);
  tryCutWorkers(world);
  tryLostMajority(world);
  tryLostMachines(world);
}

/** All workers lose the managers until they are marked down. That must cost no process. */
function tryCutWorkers(world: World): void {
  const listProcesses = (): string =>
    world.workers.flatMap(({ machine }) => machine.running().map(({ spec }) => spec.taskId)).join();
  const count = (state: string): number =>
    world.workers.filter(
      ({ config }) =>
        world.leader()?.manager?.view.nodes.get(config.nodeId)?.status.state === state,
    ).length;
  const before = listProcesses();
  for (const { config: worker } of world.workers) {
    for (const { config: manager } of world.managers) {
      world.network.cut(worker.address, manager.address);
      world.network.cut(manager.address, worker.address);
    }
  }
  world.until("all workers are down", CUT_MS, () => count("down") === world.workers.length);
  world.run(1000);
  world.network.heal();
  world.until("all workers are back", CUT_MS, () => count("ready") === world.workers.length);
  world.until("all runs after the cut", LOST_MACHINE_MS, () => served(world));
  const after = listProcesses();
  assert(after === before, () => `a cut replaced processes: ${before} became ${after}`);
}

/** The followers still hear the leader, so none of them campaigns until the leader steps down. */
function tryDeafLeader(world: World): void {
  const leader = must(world.leader(), "a leader");
  const others = world.managers.filter((node) => node !== leader);
  for (const other of others) world.network.cut(other.config.address, leader.config.address);
  const isReplaced = (): boolean => others.some((node) => node.manager?.status().ready === true);
  world.until(`another leader than ${leader.name}, which hears nobody`, DEAF_LEADER_MS, isReplaced);
  world.network.heal();
  world.until(
    "all runs with it",
    LOST_MACHINE_MS,
    () => world.leader() !== undefined && served(world),
  );
}

/** Permanently loses a worker, and also the leader if there are other managers. */
function tryLostMachines(world: World): void {
  const worker = must(world.workers[0], "a worker");
  if (world.managers.length > 1) must(world.leader(), "a leader").lose();
  worker.lose();
  const isServed = (): boolean => served(world) && routesAgree(world);
  world.until(`all runs without ${worker.name}`, LOST_MACHINE_MS, isServed);
}
