/** After the faults, every task runs and the cluster writes nothing. excuses.ts lets some wait. */
import { assert } from "@skein/common/assert";
import { isOneOffJob } from "@skein/common/model/one-off";
import type { Service, TaskSpec } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { nodesReady } from "../world/run-seed.ts";
import { describeTask, getRules, listMountedVolumes } from "./history.ts";
import { allowsMachine } from "./specs.ts";
import type { Copy, VolumeWorld } from "./volume-world.ts";

/** What a pending task says of itself. */
export interface Wait {
  readonly error: string;
  /** The copies that the error names. The task mounts each, and each may have data. */
  readonly copies: readonly Copy[];
  /** Has the constraints that apply. */
  readonly rules: TaskSpec;
  /** The machines that take new tasks. */
  readonly active: readonly string[];
}

/** Longer than a node takes to look at its volumes again. */
const QUIET_MS = 6000;
/** Covers an update of three slots that are slow to stop, and the longest restart delay. */
const SETTLED_MS = 240_000;

export function checkProgress(sim: VolumeWorld): void {
  const { world, history } = sim;
  const end = world.clock.now() + SETTLED_MS;
  for (;;) {
    const { index } = history.view;
    world.run(QUIET_MS);
    const fault = findFault(sim) ?? (index === history.view.index ? undefined : "writes go on");
    if (fault === undefined) break;
    assert(world.clock.now() < end, `not settled: ${fault}`);
  }
  if (history.view.pendingTasks().length > 0) sim.count("runs that ended with a task waiting");
  for (const error of history.waitReasons) {
    if (error.includes("was removed")) sim.count("waits for a removed node");
    if (error.includes("is missing")) sim.count("waits for a missing directory");
    if (/does not meet|is drain/.test(error)) sim.count("waits for a node that is ruled out");
  }
}

function findFault(sim: VolumeWorld): string | undefined {
  const { world, history } = sim;
  if (!nodesReady(world)) return "a node is not ready";
  const running = world.workers.flatMap(({ machine }) => machine.running()).map(({ spec }) => spec);
  const stray = running.find(({ taskId }) => history.view.tasks.get(taskId)?.desired !== "running");
  if (stray !== undefined) return `${stray.name} still runs`;
  for (const service of history.services) {
    const tasks = history.view
      .slotsOfService(service.id)
      .flatMap(({ taskId }) => (taskId && history.view.tasks.get(taskId)) ?? []);
    if (tasks.length < countWantedTasks(sim, service)) return `${service.spec.name} lacks a task`;
    const stuck = tasks.find(
      (task) =>
        !running.some(({ taskId }) => taskId === task.id) &&
        !isDone(service, task) &&
        !maybeExcuseWait(sim, task),
    );
    if (stuck !== undefined) return describeTask(stuck);
  }
  return undefined;
}

function countWantedTasks(sim: VolumeWorld, { spec, job }: Service): number {
  if (spec.mode.kind === "replicated") return spec.mode.replicas;
  if (spec.mode.kind !== "global") return job?.restored ? 0 : 1;
  return listActiveMachines(sim).filter((machine) => allowsMachine(spec.task, machine)).length;
}

/** Neither a one-off job nor a job that was rolled back is tried again. */
function isDone({ spec, job }: Service, { status, iteration }: Task): boolean {
  if (isOneOffJob(spec) || job?.restored) return isTerminal(status.state);
  return iteration !== undefined && status.state === "complete";
}

function listActiveMachines({ history }: VolumeWorld): readonly string[] {
  return history.view.nodes
    .list()
    .filter(({ spec }) => spec.availability === "active")
    .map(({ description }) => description.hostname);
}

function maybeExcuseWait(sim: VolumeWorld, task: Task): boolean {
  const { state, error = "" } = task.status;
  const copies = [...error.matchAll(/volume (\S+) on (\S+)/g)].map(
    ([, name = "", machine = ""]) => ({ name, machine }),
  );
  const isNeeded = (copy: Copy): boolean =>
    listMountedVolumes(task).includes(copy.name) && mayHaveData(sim, copy);
  if (state !== "pending" || !copies.every(isNeeded)) return false;

  const rules = getRules(sim.history.view, task);
  const wait = { error, copies, rules, active: listActiveMachines(sim) };
  return sim.excuses.maybeExcuse({ kind: "a task waits", wait }, describeTask(task));
}

/** The cluster must assume that a task which it has placed has written something. */
function mayHaveData(sim: VolumeWorld, copy: Copy): boolean {
  const { name, machine } = copy;
  const placed = sim.history.listPlacements(name, machine);
  if (placed.some(({ at }) => at >= sim.getAskedAt(copy))) return true;
  return sim.listDirectories(name).some((one) => {
    const retirement = sim.retirements.get(one);
    const isRetired = retirement !== undefined && !retirement.isInUse && !retirement.wasOutOfSight;
    return one.machine === machine && one.lines.length > 0 && !isRetired;
  });
}
