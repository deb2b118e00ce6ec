/**
 * Measures gossip in the simulator: how long it takes until all members know of an update, a kill,
 * a freeze, an update under churn, and the state of members that were cut off for 30 s. Also counts
 * live members declared dead while 4 % are starved of processor time.
 */
import { churn, type Strategy, starve, untilAll } from "../../test/sim/gossip/strategy.ts";
import { ourStrategy } from "../../test/sim/gossip/strategy-ours.ts";
import { report, reportTimes } from "./report.ts";

const SIZES = [3, 100];
const SEED = 7;
const LIMIT_MS = 120_000;
const STARVED_MS = 60_000;
const CUT_MS = 30_000;
/** Updates take little virtual time, so a round has several. */
const UPDATES_A_ROUND = 10;

const TIMES = [
  "update",
  "update under churn",
  "kill",
  "freeze",
  "state after a partition",
] as const;
type Timed = (typeof TIMES)[number];
type GossipTimes = Readonly<Record<Timed, number[]>>;

interface SimResults {
  readonly times: GossipTimes;
  readonly idleBytes: number;
  readonly falseDeaths: number;
}

export function benchGossipSim(rounds: number): Promise<void> {
  for (const size of SIZES) {
    const began = Date.now();
    const { times, falseDeaths, idleBytes } = measure(ourStrategy(SEED, size), rounds);
    for (const what of TIMES) {
      reportTimes("gossip-sim", `${size} members, ${what} known to all`, times[what]);
    }
    reportCase(size, "false failures in 60 s with 4% of them short of CPU", "times", falseDeaths);
    reportCase(size, "an idle one sends", "B/s", idleBytes);
    console.error(`${size} members: ${Math.round((Date.now() - began) / 1000)} s of real time`);
  }
  return Promise.resolve();
}

function measure(strategy: Strategy, rounds: number): SimResults {
  const times = emptyGossipTimes();
  const idleBytes = idle(strategy);
  steady(strategy, rounds, times);
  times["update under churn"].push(...churned(strategy, rounds));
  // Each cut simulates half a minute for every member, so few are run.
  for (let round = 0; round < Math.min(3, rounds); round += 1) {
    times["state after a partition"].push(cut(strategy));
  }
  return { times, idleBytes, falseDeaths: starved(strategy) };
}

function emptyGossipTimes(): GossipTimes {
  return {
    update: [],
    "update under churn": [],
    kill: [],
    freeze: [],
    "state after a partition": [],
  };
}

/** Returns the bytes that an idle member sends per second. */
function idle(strategy: Strategy): number {
  const before = strategy.bytes();
  strategy.clock.runFor(10_000, 1e9);
  return Math.round((strategy.bytes() - before) / 10 / strategy.size);
}

function steady(strategy: Strategy, rounds: number, times: GossipTimes): void {
  for (let round = 0; round < rounds; round += 1) {
    times.update.push(...updates(strategy, round));
    times.kill.push(killed(strategy, (round * 7 + 1) % strategy.size));
    times.freeze.push(frozen(strategy, (round * 5 + 2) % strategy.size));
  }
}

function updates(strategy: Strategy, round: number): readonly number[] {
  return Array.from({ length: UPDATES_A_ROUND }, (_, at) => {
    const sees = strategy.write((round * UPDATES_A_ROUND + at) % strategy.size);
    const took = untilAll(strategy, sees, LIMIT_MS) ?? LIMIT_MS;
    strategy.clock.runFor(300, 1e9);
    return took;
  });
}

function killed(strategy: Strategy, victim: number): number {
  strategy.kill(victim);
  const knows = (by: number): boolean => strategy.takesForDead(by, victim);
  const took = untilAll(strategy, knows, LIMIT_MS) ?? LIMIT_MS;
  strategy.start(victim);
  strategy.clock.runFor(11_000, 1e9);
  return took;
}

function frozen(strategy: Strategy, victim: number): number {
  strategy.stop(victim);
  const knows = (by: number): boolean => strategy.takesForDead(by, victim);
  const took = untilAll(strategy, knows, LIMIT_MS) ?? LIMIT_MS;
  strategy.continue(victim);
  strategy.clock.runFor(11_000, 1e9);
  return took;
}

/** Times updates while one member keeps restarting and 1 % of the messages are lost. */
function churned(strategy: Strategy, rounds: number): readonly number[] {
  strategy.lossOneIn = 100;
  const flapper = strategy.size - 1;
  const turmoil = churn(strategy, flapper, SEED);
  strategy.clock.runFor(2000, 1e9);
  const times = Array.from({ length: rounds * UPDATES_A_ROUND }, (_, at) => {
    const sees = strategy.write(at % (strategy.size - 1));
    const holds = (by: number): boolean => by === flapper || sees(by);
    const took = untilAll(strategy, holds, LIMIT_MS) ?? LIMIT_MS;
    strategy.clock.runFor(100, 1e9);
    return took;
  });
  turmoil.end();
  strategy.lossOneIn = 0;
  strategy.clock.runFor(15_000, 1e9);
  return times;
}

/** Cuts off a third of a small cluster or a tenth of a large one. Times the recovery. */
function cut(strategy: Strategy): number {
  const { clock, size } = strategy;
  const count = Math.max(1, Math.floor(size < 100 ? size / 3 : size / 10));
  strategy.cutOff(new Set(Array.from({ length: count }, (_, number) => number)));
  clock.runFor(CUT_MS - 1000, 1e9);
  const sees = strategy.write(0);
  clock.runFor(1000, 1e9);
  strategy.heal();
  const holds = (by: number): boolean => sees(by) && !strategy.takesForDead(by, 0);
  const took = untilAll(strategy, holds, LIMIT_MS) ?? LIMIT_MS;
  clock.runFor(15_000, 1e9);
  return took;
}

function starved(strategy: Strategy): number {
  const before = strategy.falseDeaths();
  const few = Math.max(1, Math.round(strategy.size * 0.04));
  const members = Array.from({ length: few }, (_, number) => number);
  const starving = starve(strategy, members, SEED);
  strategy.clock.runFor(STARVED_MS, 1e9);
  starving.end();
  return strategy.falseDeaths() - before;
}

function reportCase(size: number, what: string, unit: string, ours: number): void {
  const base = { bench: "gossip-sim", case: `${size} members, ${what}`, unit } as const;
  report({ ...base, better: "lower", ours, peer: null });
}
