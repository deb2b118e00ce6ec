/**
 * Runs one seed of the whole-cluster simulator: start, create a service, inject faults while
 * clients write, then heal. Afterwards no acknowledged write may be lost, all managers must have
 * the same state, every slot must be served, and every machine must run exactly what the store
 * wants.
 */

import { assert } from "@skein/common/assert";
import { serviceId } from "@skein/common/ids";
import { checkLinearizable } from "../../linearizability/explain.ts";
import { Clients } from "../clients/clients.ts";
import { OPERATIONS_MIN, SeedError, type SeedReport, VIRTUAL_MS_MIN } from "../report.ts";
import { managersAgree, routesAgree, SafetyChecks, served } from "./checks.ts";
import { tryFailedDisk } from "./failed-disks.ts";
import { injectFaults } from "./faults.ts";
import { Operator, serviceSpec } from "./operator.ts";
import { tryQuorumRecovery } from "./quorum-recovery.ts";
import { trySlowDisks } from "./slow-disks.ts";
import { tryLosses } from "./trials.ts";
import { World } from "./world.ts";
import { ScheduledJob } from "./wrong-clocks.ts";

export interface SeedOptions {
  readonly seed: number;
  readonly faultMs?: number;
}

export function runSeed({ seed, faultMs = FAULT_MS }: SeedOptions): SeedReport {
  const managers = 1 + 2 * (seed % 3);
  const options = { seed, managers, workers: 2 + (seed % 4) };
  trySlowDisks(options);
  tryFailedDisk(options);
  tryQuorumRecovery(seed);
  const world = new World(options);
  try {
    return run(seed, world, faultMs);
  } catch (error) {
    throw new SeedError(error, world.trace);
  }
}

function run(seed: number, world: World, faultMs: number): SeedReport {
  const managers = world.managers.length;
  world.note(`seed ${seed}: ${managers} managers, ${world.workers.length} workers`);
  const safety = new SafetyChecks();
  const watch = watchSafety(world, safety);
  world.start();
  world.until("leader", 10_000, () => world.leader() !== undefined);
  world.until("nodes ready", 20_000, () => nodesReady(world));
  world.write({
    kind: "create-service",
    serviceId: serviceId("service-web"),
    spec: serviceSpec("web", 4, 8080),
  });
  world.until("web runs", 20_000, () => served(world));
  const job = new ScheduledJob(world);
  const clients = new Clients(world, CLIENTS);
  const operator = new Operator(world);
  const faults = injectFaults(world, faultMs);
  operator.stop();
  world.until("leader after healing", 10_000, () => world.leader() !== undefined);
  job.finish();
  world.until("all runs after healing", CONVERGED_MS, () => nodesReady(world) && served(world));
  world.until("every manager votes", 60_000, () => world.everyManagerVotes());
  const enough = (): boolean => clients.operations >= OPERATIONS_MIN;
  world.until("clients have done enough", 120_000, enough);
  clients.finish(60_000);
  world.until("managers agree", 30_000, () => managersAgree(world));
  safety.checkDigests(world);
  // The operator's last change may have committed after the first check. An update can take
  // minutes.
  world.until("all runs when clients are done", CONVERGED_MS, () => served(world));
  world.until("routes agree", 10_000, () => routesAgree(world));
  checkWhenIdle(world);
  checkLinearizable(clients.histories());
  tryLosses(world);
  safety.checkDigests(world);
  world.watches.checkComplete();
  watch.stop();
  world.until("long enough", VIRTUAL_MS_MIN, () => world.clock.now() >= VIRTUAL_MS_MIN);
  const events = world.clock.ran();
  const counts = {
    ...faults,
    ...world.raft.counts(),
    ...world.noHarm.counts(),
    "snapshots resumed": world.counted.get("skein_snapshots_resumed_total") ?? 0,
    "unknown outcomes": clients.counts.unknown,
    "repeated requests": clients.counts.repeated,
  };
  world.note(`${JSON.stringify(counts)} ${events} events`);
  world.note(`clients: ${JSON.stringify(clients.counts)}`);
  const { operations } = clients;
  return { seed, trace: world.trace, events, virtualMs: world.clock.now(), operations, counts };
}

const FAULT_MS = 30_000;
const CLIENTS = 6;
/** Covers the slowest update: four slots in turn, each waiting 60 s for a node in vain. */
const CONVERGED_MS = 300_000;
const SETTLE_MS = 5000;
/** How long the idle cluster is watched: longer than the session and election timeouts. */
const IDLE_MS = 4000;

/** An idle cluster must hold no election and write nothing to the store. */
function checkWhenIdle(world: World): void {
  // First let the last broken links reconnect and their sessions restart.
  world.run(SETTLE_MS);
  const leader = leadership(world);
  const index = world.leader()?.manager?.view.index;
  world.run(IDLE_MS);
  const leaderNow = leadership(world);
  const indexNow = world.leader()?.manager?.view.index;
  assert(leader === leaderNow, () => `at rest ${leader} was followed by ${leaderNow}`);
  assert(index === indexNow, () => `at rest the store went from ${index} to ${indexNow}`);
}

function leadership(world: World): string {
  const leader = world.leader();
  return `${leader?.name} in term ${leader?.manager?.status().raft.term}`;
}

function watchSafety(world: World, safety: SafetyChecks): { stop(): void } {
  let stopped = false;
  const check = (): void => {
    if (stopped) return;
    safety.check(world);
    world.clock.after(10, check);
  };
  check();
  return {
    stop: () => {
      stopped = true;
    },
  };
}

export function nodesReady(world: World): boolean {
  const nodes = world.leader()?.manager?.view.nodes.list() ?? [];
  const expected = world.nodes.filter((node) => !node.isSwitchedOff);
  return nodes.length === expected.length && nodes.every((node) => node.status.state === "ready");
}
