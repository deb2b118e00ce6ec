/** Crashes and reboots on nodes that have no leader. */
import { assert, must } from "@skein/common/assert";
import type { TaskId } from "@skein/common/ids";
import { isSingleton } from "@skein/common/model/singleton";
import { LOCAL_RESTART_PREFIX, type Task } from "@skein/common/model/task";
import type { SimRandom } from "../sim-random.ts";
import { served } from "./checks.ts";
import type { SimNode } from "./sim-node.ts";
import type { World } from "./world.ts";

/** The time to notice that the leader is gone, to wait for another, and to start a task. */
const RESTART_MS = 30_000;
/** The time to elect a leader and to agree with it. Timeouts may be long from earlier faults. */
const RECONCILED_MS = 60_000;

/**
 * Without a majority, a task that crashes and a machine that reboots get their processes back, and
 * the returning leader leaves those alone. Only a crash as the majority is lost may cost a task,
 * because the old leader may have logged it.
 */
export function tryLostMajority(world: World): void {
  const random = world.random.fork("lost majority");
  const { view } = must(world.leader()?.manager, "a leader");
  const running = world.workers.flatMap((node) =>
    node.machine
      .running()
      .map(({ spec }) => ({ node, task: must(view.tasks.get(spec.taskId), "a task") })),
  );
  // The tasks of a drained node count as withdrawn.
  const isActive = ({ config }: SimNode): boolean =>
    view.nodes.get(config.nodeId)?.spec.availability === "active";
  const allowed = running.filter(({ node, task }) => isActive(node) && mayRestartLocally(task));
  // The routes lack a blue-green standby, so its node starts it only on a manager's word.
  const isStandby = ({ serviceId, taskIndex }: Task): boolean =>
    (view.services.get(serviceId)?.traffic?.taskIndex ?? taskIndex) !== taskIndex;
  const all = allowed.filter(({ task }) => !isStandby(task));
  const runs = ({ node, task }: (typeof all)[number]): boolean =>
    node.machine.processes.get(task.id)?.state === "running";
  const lost = new Set<SimNode>();
  while (lost.size <= world.managers.length / 2) lost.add(random.pick(world.managers));
  for (const node of lost) node.lose();
  const early = random.pick(all);
  early.node.machine.end(early.task.id, 1);
  world.until("an early crash is repaired", RESTART_MS, () => runs(early));
  const late = random.pick(all);
  late.node.machine.end(late.task.id, 1);
  world.until("a crash is repaired", RESTART_MS, () => runs(late));
  const rebooted = random.pick(all).node;
  reboot(world, rebooted, random);
  world.until("a reboot is repaired", RESTART_MS, () => all.every(runs));
  const waiting = running.filter((one) => one.node === rebooted && !allowed.includes(one));
  assert(!waiting.some(runs), () => `${rebooted.name} started a task that must wait for a leader`);

  const kept = all.filter((one) => one !== early);
  const listPids = (): string =>
    kept.map((one) => runs(one) && one.node.machine.processes.get(one.task.id)?.pid).join();
  const before = listPids();
  for (const node of lost) node.startAll();
  const getMessage = (id: TaskId): string =>
    world.leader()?.manager?.view.tasks.get(id)?.status.message ?? "";
  const isSettled = (): boolean =>
    world.workers.every((node) => node.hasSession) &&
    kept
      .filter((one) => one === late || one.node === rebooted)
      .every(({ task }) => getMessage(task.id).startsWith(LOCAL_RESTART_PREFIX));
  world.until("the leader knows of the restarts", RECONCILED_MS, isSettled);
  world.run(5000);
  world.until("all runs with a majority", RECONCILED_MS, () => served(world));
  const after = listPids();
  assert(after === before, () => `a leader's return replaced processes: ${before} became ${after}`);
}

function mayRestartLocally({ iteration, spec }: Task): boolean {
  return iteration === undefined && !isSingleton(spec) && spec.restart?.condition !== "none";
}

/** Cuts the power. Sometimes the agent then dies again, at about the time that it starts tasks. */
function reboot(world: World, node: SimNode, random: SimRandom): void {
  node.lose();
  node.startAll();
  if (random.once(2)) return;
  world.run(random.between(9900, 10_200));
  node.killWorker(random.once(2));
  node.startWorker();
}

/**
 * Cuts a worker off while the cluster goes on, and crashes one of its tasks or reboots it. The
 * worker then runs assignments that may be outdated.
 */
export function restartInIsolation(world: World, random: SimRandom): void {
  const busy = world.workers.filter(({ machine }) => machine.running().length > 0);
  if (busy.length === 0) return;
  const node = random.pick(busy);
  const { address } = node.config;
  const rest = world.nodes.map(({ config }) => config.address).filter((one) => one !== address);
  const crashed = random.pick(node.machine.running()).spec.taskId;
  world.note(`${node.name} is cut off`);
  // The report of a crash just before the cut may be stored, and never acknowledged.
  node.machine.end(crashed, 1);
  world.run(random.between(0, 60));
  world.network.partition([[address], rest]);
  if (random.once(2)) reboot(world, node, random);
  world.run(random.between(7000, 13_000));
  world.network.heal();
  world.note(`${node.name} is connected again`);
}
