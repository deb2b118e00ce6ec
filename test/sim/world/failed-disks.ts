/**
 * A disk that hangs or turns read-only under a node that still responds.
 *
 * The random faults heal too soon for a hang to be reported. So each seed also has a trial, with a
 * cluster of its own, in which the disk stays broken until the cluster has dealt with it.
 */
import { assert, must } from "@skein/common/assert";
import { serviceId } from "@skein/common/ids";
import type { Service, ServiceSpec } from "@skein/common/model/service";
import { replicationStatus } from "@skein/manager/api/shell/manager-backend";
import { findClusterProblems } from "@skein/manager/api/status/problems";
import type { ClusterView } from "@skein/manager/store/view";
import { SeedError } from "../report.ts";
import { routesAgree, served } from "./checks.ts";
import { serviceSpec } from "./operator.ts";
import type { SimNode } from "./sim-node.ts";
import { World, type WorldOptions } from "./world.ts";

export type DiskFailure = "hung" | "read-only";

const REPORTED_MS = 30_000;
/** Four slots in turn. One may wait for a task that cannot be stopped. */
const UPDATED_MS = 90_000;
const RETURNED_MS = 30_000;

/** Returns the repair. It also starts what a supervisor would have started again. */
export function failDisk(node: SimNode, failure: DiskFailure): () => void {
  const { disks } = node;
  for (const disk of disks) {
    if (failure === "hung") disk.hang();
    else disk.turnReadOnly();
  }
  return () => {
    for (const disk of disks) disk.repair();
    node.startAll();
  };
}

export function tryFailedDisk(options: WorldOptions): void {
  const world = new World({ ...options, managers: Math.min(3, options.managers), workers: 2 });
  const random = world.random.fork("failed disk");
  const failure = random.pick(["hung", "read-only"] as const);
  try {
    startCluster(world);
    world.run(random.between(0, 5000));
    if (random.once(4)) tryManagerDisk(world, failure);
    else tryWorkerDisk(world, failure, random.once(2));
  } catch (error) {
    throw new SeedError(error, world.trace);
  }
}

export function startCluster(world: World): void {
  world.start();
  world.until("sessions", 30_000, () => world.nodes.every((node) => node.hasSession));
  create(world, "web", []);
  create(world, "tied", ["node.hostname==worker-1"]);
  world.until("all runs", 20_000, () => served(world));
}

/** With `isEarly`, an update begins before anyone can know of the failure. */
export function tryWorkerDisk(world: World, failure: DiskFailure, isEarly: boolean): void {
  const node = must(world.workers[0], "a worker");
  const before = listProcesses(node);
  const repair = failDisk(node, failure);
  if (isEarly) release(world, "web");
  world.until(`status names the ${failure} disk`, REPORTED_MS, () => isNamed(world, node));
  node.machine.began = ({ taskId }) => assert(false, `${taskId} started on a ${failure} disk`);
  if (!isEarly) {
    world.run(2000);
    assert(listProcesses(node) === before, "a failed disk stopped a task");
    release(world, "web");
  }
  const hasState = (name: string, state: string) => (): boolean =>
    getService(world, name).updateStatus?.state === state;
  world.until("the update ends elsewhere", UPDATED_MS, hasState("web", "completed"));
  world.until("the node follows the routes", 5000, () => routesAgree(world));

  const tied = listProcesses(node);
  release(world, "tied");
  create(world, "late", ["node.hostname==worker-1"]);
  world.until("an update that needs the node pauses", UPDATED_MS, hasState("tied", "paused"));
  const waits = (): boolean =>
    getView(world)
      .tasksOfService(serviceId("late"))
      .some(({ status }) => status.message.startsWith("waiting: the node's disk"));
  world.until("a task that needs the node waits there", 10_000, waits);
  assert(tied !== "" && listProcesses(node) === tied, "a task was stopped without a successor");

  node.machine.began = undefined;
  repair();
  const runsLate = (): boolean =>
    getView(world)
      .tasksOfService(serviceId("late"))
      .some(({ status }) => status.state === "running");
  world.until("the node returns", RETURNED_MS, () => !isNamed(world, node) && runsLate());
  const { id, version, spec } = getService(world, "web");
  const scaled = { ...spec, mode: { kind: "replicated", replicas: 5 } } as const;
  world.write({ kind: "update-service", serviceId: id, version, rollback: false, spec: scaled });
  const hasNewTask = (): boolean =>
    getView(world)
      .tasksOfService(id)
      .some(({ slot, nodeId }) => slot === 5 && nodeId === node.config.nodeId);
  world.until("the node gets tasks again", 5000, hasNewTask);
}

export function tryManagerDisk(world: World, drawn: DiskFailure): void {
  const node = must(world.leader(), "a leader");
  // Only the real process of an only manager outlives a failed write.
  const failure = world.managers.length === 1 ? "hung" : drawn;
  const listAll = (): string => world.workers.map(listProcesses).join();
  const before = listAll();
  const repair = failDisk(node, failure);
  world.until(`status names the leader's ${failure} disk`, REPORTED_MS, () => isNamed(world, node));
  world.run(15_000);
  assert(
    isNamed(world, node) && node.hasSession,
    `${node.name} is no longer named, or has no session`,
  );
  repair();
  const isBack = (): boolean => world.everyManagerVotes() && !isNamed(world, node) && served(world);
  world.until("the manager returns", RETURNED_MS, () => node.manager !== undefined && isBack());
  assert(listAll() === before, "a manager's failed disk replaced tasks");
}

function isNamed(world: World, { name }: SimNode): boolean {
  const { config, manager } = world.leader() ?? {};
  if (config === undefined || manager === undefined) return false;
  const raft = replicationStatus(config, manager);
  return findClusterProblems({ view: manager.view, raft }).some(
    ({ kind, subject }) => kind === "disk-failed" && subject === name,
  );
}

function listProcesses({ machine }: SimNode): string {
  return machine
    .running()
    .map(({ spec }) => spec.taskId)
    .join();
}

function getView(world: World): ClusterView {
  return must(world.leader()?.manager, "a leader").view;
}

function getService(world: World, name: string): Service {
  return must(getView(world).serviceByName(name), name);
}

function create(world: World, name: string, constraints: readonly string[]): void {
  const base = name === "web" ? serviceSpec(name, 4, 8080) : serviceSpec(name, 1, 0);
  const spec: ServiceSpec = { ...base, task: { ...base.task, constraints } };
  world.write({ kind: "create-service", serviceId: serviceId(name), spec });
}

function release(world: World, name: string): void {
  const { id, version, spec } = getService(world, name);
  const task = { ...spec.task, process: { ...spec.task.process, env: ["V=2"] } };
  const update = {
    parallelism: 1,
    delayMs: 0,
    failureAction: "pause",
    monitorMs: 500,
    maxFailureRatioMilli: 0,
    order: world.random.pick(["stop-first", "start-first"] as const),
  } as const;
  const next = { ...spec, task, update };
  world.write({ kind: "update-service", serviceId: id, version, rollback: false, spec: next });
}
