/** The faults of a simulated cluster. The seed enables or disables each kind for the whole run. */

import type { Counts } from "../report.ts";
import type { SimRandom } from "../sim-random.ts";
import { exchangeAddresses } from "./address-changes.ts";
import { failDisk } from "./failed-disks.ts";
import type { SimNode } from "./sim-node.ts";
import type { World } from "./world.ts";
import { setWrongClock } from "./wrong-clocks.ts";

/** Longer than any call takes on the slowest disk. */
const LATE_RESPONSE_MS = 3000;

type Fault = (world: World, random: SimRandom) => (() => void) | undefined;

/** A fault can outlast a write's timeout, so some writes end with an unknown outcome. */
const HEALED_MS_MAX = 8000;

/** A disk fault strikes within this many calls: more than opening the log and a few writes. */
const CALLS_TO_CRASH_MAX = 60;

/** Each function starts a fault and returns its undo, or undefined if there is nothing to undo. */
const FAULTS: Readonly<Record<string, Fault>> = {
  "kill manager": (world, random) => {
    const node = random.pick(world.managers);
    node.killManager(random.once(2));
    return () => node.startManager();
  },
  "kill agent": (world, random) => {
    const node = random.pick(world.workers);
    node.killWorker();
    return () => node.startWorker();
  },
  "lose machine": (world, random) => {
    const node = random.pick(world.nodes);
    node.lose();
    return () => node.startAll();
  },
  "stop node": (world, random) => {
    const node = random.pick(world.nodes);
    node.stop();
    return () => node.continue();
  },
  partition: (world, random) => {
    const alone = random.pick(world.nodes).config.address;
    const rest = world.nodes.map((node) => node.config.address).filter((one) => one !== alone);
    world.network.partition([[alone], rest]);
    return () => world.network.heal();
  },
  "one-way cut": (world, random) => {
    const from = random.pick(world.nodes);
    const to = random.pick(world.nodes);
    if (from === to) return undefined;
    world.network.cut(from.config.address, to.config.address);
    return () => world.network.heal(from.config.address, to.config.address);
  },
  "broken links": (world, random) => {
    world.network.setLoss(random.between(50, 500));
    return () => world.network.setLoss(0);
  },
  // Wipe only while every manager votes, because losing two disks of three loses the cluster.
  "wipe manager": (world, random) => {
    if (world.managers.length < 3 || !world.everyManagerVotes()) return undefined;
    const node = random.pick(world.managers);
    node.wipeManager();
    return () => node.startManager();
  },
  "slow disk": (world, random) => {
    const node = random.pick(world.managers);
    node.slowDisk(random.between(5, 200));
    return () => node.slowDisk(1);
  },
  "hung disk": (world, random) => failDisk(random.pick(world.nodes), "hung"),
  "read-only disk": (world, random) => failDisk(random.pick(world.nodes), "read-only"),
  "slow network": (world, random) => {
    world.network.setLatency([1, random.between(20, 150)]);
    return () => world.network.setLatency(undefined);
  },
  "power cut at a disk call": (world, random) => {
    const node = random.pick(world.managers);
    node.crashAtCall(random.between(1, CALLS_TO_CRASH_MAX));
    return () => {
      node.soundDisk();
      node.startManager();
    };
  },
  "failed sync": (world, random) => {
    const node = random.pick(world.managers);
    node.failSyncs(random.between(1, CALLS_TO_CRASH_MAX));
    return () => {
      node.soundDisk();
      node.startManager();
    };
  },
  "cut off leader": (world) => {
    const alone = world.leader()?.config.address;
    if (alone === undefined) return undefined;
    const rest = world.nodes.map((node) => node.config.address).filter((one) => one !== alone);
    world.network.partition([[alone], rest]);
    return () => world.network.heal();
  },
  "stop majority": (world, random) => {
    const stopped = new Set<SimNode>();
    const majority = Math.floor(world.managers.length / 2) + 1;
    while (stopped.size < majority) stopped.add(random.pick(world.managers));
    for (const node of stopped) node.stop();
    return () => {
      for (const node of stopped) node.continue();
    };
  },
  "addresses change at a reboot": exchangeAddresses,
  "hand over": (world) => {
    world.leader()?.toManager(0, (manager) => manager?.resign());
    return undefined;
  },
  "wrong clock": setWrongClock,
  "task ends": (world, random) => {
    const { machine } = random.pick(world.workers);
    const running = machine.running();
    const process = running[random.below(Math.max(1, running.length))];
    if (process !== undefined) machine.end(process.spec.taskId, random.below(2));
    return undefined;
  },
};

/** Draws this run's fault kinds and injects them for the given time. Each heals after a while. */
export function injectFaults(world: World, milliseconds: number): Counts {
  const random = world.random.fork("faults");
  const counts = Object.fromEntries(Object.keys(FAULTS).map((kind) => [kind, 0]));
  const kinds = Object.keys(FAULTS).filter(() => random.once(2));
  world.note(`faults: ${kinds.length === 0 ? "none" : kinds.join(", ")}`);
  const end = world.clock.now() + milliseconds;
  const heals = new Set<() => void>();
  while (world.clock.now() < end) {
    world.run(random.between(50, 1500));
    const kind = kinds[random.below(Math.max(1, kinds.length))];
    const begin = kind === undefined ? undefined : FAULTS[kind];
    const heal = begin?.(world, random);
    world.note(`fault: ${kind ?? "none"}`);
    if (kind !== undefined) counts[kind] = (counts[kind] ?? 0) + 1;
    if (heal === undefined) continue;
    const once = (): void => {
      if (!heals.delete(once)) return;
      world.note(`healed: ${kind ?? ""}`);
      heal();
    };
    heals.add(once);
    world.clock.after(random.between(100, HEALED_MS_MAX), once);
  }
  for (const heal of [...heals]) heal();
  world.network.heal();
  world.network.setLoss(0);
  world.network.setLatency(undefined);
  for (const node of world.nodes) {
    node.soundDisk();
    node.continue();
    node.startAll();
    // A disk call that failed earlier may complete only now and stop its manager.
    world.clock.after(LATE_RESPONSE_MS, () => node.startAll());
  }
  world.note("all faults healed");
  return counts;
}
