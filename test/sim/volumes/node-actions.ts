/** What the careless operator does to nodes and to the volumes on them. */
import { nodeId } from "@skein/common/ids";
import { isTerminal } from "@skein/common/model/task-state";
import type { VolumeCopy } from "@skein/common/model/volume";
import { expandTaskMounts } from "@skein/worker/agent/run-spec";
import type { Worker } from "@skein/worker/agent/worker";
import { drainOne } from "../world/service-operations.ts";
import type { SimNode } from "../world/sim-node.ts";
import { checkPruned } from "./data-checks.ts";
import { listMountedVolumes } from "./history.ts";
import type { Action, CarelessOperator, Done, SimUser } from "./operator.ts";
import { listSources } from "./specs.ts";
import type { VolumeWorld } from "./volume-world.ts";

/** The user interrupts a command that a node has not answered by then. */
const PATIENCE_MS = 2000;

export const NODE_ACTIONS: Readonly<Record<string, Action>> = {
  "drains and activations": { weight: 2, run: drain },
  "node removals": { weight: 1, run: removeNode },
  "machines that joined again": { weight: 1, run: rejoin },
  prunes: { weight: 2, run: pruneAny },
  "volume removals": { weight: 1, run: removeVolume },
  "copies forgotten": { weight: 1, run: forget },
  restores: { weight: 2, run: restore },
  "directories that vanished": { weight: 2, run: unmount },
};

function drain(operator: CarelessOperator, done: Done): void {
  const command = drainOne(operator.sim.history.view, operator.random);
  if (command?.kind !== "update-node") return done(false);
  operator.note(`set ${command.nodeId} to ${command.spec.availability}`);
  operator.send(command, done);
}

function removeNode(operator: CarelessOperator, done: Done): void {
  const { sim, random } = operator;
  const { workers, clock } = sim.world;
  if (workers.some((node) => node.isSwitchedOff)) return done(false);
  const node = random.pick(workers);
  node.switchOff();
  // The simulation has no certificates to revoke, so a late hello would bring the node back.
  const isGone = (): boolean => sim.history.view.nodes.get(node.config.nodeId) === undefined;
  const attempt = (): void => {
    if (isGone()) return done(true);
    operator.note(`remove node ${node.name}`);
    sim.removedMachines.add(node.name);
    for (const [{ machine }, retirement] of sim.retirements) {
      if (machine === node.name) retirement.wasOutOfSight = true;
    }
    const command = { kind: "remove-node", nodeId: node.config.nodeId, force: true } as const;
    operator.send(command, () => clock.after(200, attempt));
  };
  clock.after(random.between(200, 1500), attempt);
}

function rejoin(operator: CarelessOperator, done: Done): void {
  const node = operator.sim.world.workers.find((one) => one.isSwitchedOff);
  if (node === undefined) return done(false);
  operator.note(`join ${node.name} again`);
  node.rejoin(nodeId(operator.newName(`node-${node.name}-`)));
  done(true);
}

function pruneAny(operator: CarelessOperator, done: Done): void {
  prune(operator, operator.random.pick(operator.sim.world.workers), done);
}

/** `docker volume prune --all` */
export function prune(operator: SimUser<VolumeWorld>, node: SimNode, done: Done): void {
  const { sim } = operator;
  const worker = node.liveWorker;
  if (worker === undefined) return done(false);
  const free = [...sim.disk(node.name).present.values()].filter(({ name }) => !holds(worker, name));
  const answered = withPatience(sim, (unused?: readonly string[]) => {
    if (unused === undefined) return done(false);
    for (const directory of free.filter(({ name }) => !holds(worker, name))) {
      const isUnused = unused.includes(directory.name);
      sim.count(isUnused ? "volumes pruned" : "volumes kept by prune");
      if (!isUnused) continue;
      operator.note(`prune ${directory.name} on ${node.name}`);
      checkPruned(sim, directory);
      deleteVolume(sim, node, directory.name);
    }
    done(true);
  });
  worker.volumeReporter?.findUnused(
    free.map(({ name }) => name),
    answered,
  );
}

/** `docker volume rm` */
function removeVolume(operator: CarelessOperator, done: Done): void {
  const { sim, random } = operator;
  const node = random.pick(sim.world.workers);
  const name = operator.choose(
    [...sim.disk(node.name).present.keys()].filter((one) => isFree(node, one)),
  );
  if (name === undefined) return done(false);
  operator.note(`remove ${name} on ${node.name}`);
  deleteVolume(sim, node, name);
  done(true);
}

function forget(operator: CarelessOperator, done: Done): void {
  const copy = chooseCopy(operator);
  return copy === undefined ? done(false) : retire(operator, copy, undefined, done);
}

/** `skein volume restore --replace` on another node. */
function restore(operator: CarelessOperator, done: Done): void {
  const { sim } = operator;
  const copy = chooseCopy(operator);
  const node =
    copy &&
    operator.choose(
      sim.world.workers.filter((one) => one.name !== copy.nodeName && isFree(one, copy.name)),
    );
  if (copy === undefined || node === undefined) return done(false);
  const { name, nodeName } = copy;
  operator.note(`restore ${name} on ${node.name}`);
  deleteVolume(sim, node, name);
  const target = sim.disk(node.name).open(name);
  target.lines.push({ replica: "", at: sim.world.clock.now() + 1 });
  sim.restored.add(target);
  const reported = withPatience(sim, () => {
    const lines = sim
      .listDirectories(name)
      .filter(({ machine }) => machine === nodeName)
      .flatMap((source) => sim.listWantedLines(source));
    retire(operator, copy, node, (isAccepted) => {
      const at = sim.world.clock.now() + 1;
      // A global task stays with its machine.
      const moved = lines.filter(({ replica }) => isAccepted && !replica.includes(nodeName));
      target.lines.push(...moved.map(({ replica }) => ({ replica, at })));
      done(isAccepted);
    });
  });
  node.liveWorker?.volumeReporter?.report(reported);
}

/** Picks a line of `skein volume ls`, mostly one that shows a problem. */
function chooseCopy(operator: CarelessOperator): VolumeCopy | undefined {
  const { view } = operator.sim.history;
  const all = view.volumes.list().filter(({ isRetired }) => !isRetired);
  // The checks know a copy by its machine, which has two rows for a while after it joins again.
  const copies = all.filter(
    (copy) =>
      !view
        .copiesOfVolume(copy.name)
        .some((other) => other !== copy && other.nodeName === copy.nodeName),
  );
  const lost = copies.filter(
    (copy) => copy.isMissing || view.nodes.get(copy.nodeId)?.status.state !== "ready",
  );
  return operator.choose(lost.length === 0 || operator.random.once(3) ? copies : lost);
}

export function retire(
  operator: SimUser<VolumeWorld>,
  copy: VolumeCopy,
  to: SimNode | undefined,
  done: Done,
): void {
  const { sim } = operator;
  const { name, nodeName: machine } = copy;
  operator.note(`retire ${name} on ${machine}${to ? ` for ${to.name}` : ""}`);
  const askedAt = sim.world.clock.now();
  // A replica that runs on a forgotten copy goes on using it.
  const isInUse =
    to === undefined &&
    sim.history.view
      .tasksOfNode(copy.nodeId)
      .some((task) => !isTerminal(task.status.state) && listMountedVolumes(task).includes(name));
  const answered = sim.giveUp({ name, machine });
  const command = { kind: "retire-volume", name, nodeId: copy.nodeId } as const;
  operator.send({ ...command, ...(to && { to: to.config.nodeId }) }, (isAccepted) => {
    answered(isAccepted);
    const { present, hidden } = sim.disk(machine);
    const directory = hidden.get(name) ?? present.get(name);
    if (isAccepted && directory !== undefined) {
      const isLost = copy.isMissing || hidden.has(name) || !sim.history.view.nodes.get(copy.nodeId);
      const wasOutOfSight = isLost || directory.reportedAt >= askedAt;
      sim.retirements.set(directory, { at: askedAt, isInUse, wasOutOfSight });
    }
    done(isAccepted);
  });
}

/** A directory that the cluster has seen vanishes. Most return. */
function unmount(operator: CarelessOperator, done: Done): void {
  const { sim, random } = operator;
  const disk = sim.disk(random.pick(sim.world.workers).name);
  const directory = operator.choose(
    [...disk.present.values()].filter(
      ({ name, reportedAt }) => reportedAt < Infinity && !disk.hidden.has(name),
    ),
  );
  if (directory === undefined) return done(false);
  const { name, machine } = directory;
  operator.note(`unmount ${name} on ${machine}`);
  disk.hide(directory);
  const retirement = sim.retirements.get(directory);
  if (retirement !== undefined) retirement.wasOutOfSight = true;
  if (random.once(2)) {
    disk.open(name);
    sim.count("directories replaced by empty ones");
  }
  if (random.once(3)) return done(true);
  sim.world.clock.after(random.between(100, 6000), () => {
    // A task may be about to use the place of a directory that was given up.
    if (sim.listWantedLines(directory).length === 0 || !disk.reveal(directory)) return;
    operator.note(`mount ${name} on ${machine}`);
    sim.count("directories that returned");
  });
  done(true);
}

function deleteVolume(sim: VolumeWorld, { name: machine }: SimNode, name: string): void {
  sim.giveUp({ name, machine })(true);
  sim.disk(machine).remove(name);
}

function isFree({ liveWorker }: SimNode, name: string): boolean {
  return liveWorker !== undefined && !holds(liveWorker, name);
}

/** A node refuses to delete or replace the volume of a task that has not ended. */
function holds(worker: Worker, name: string): boolean {
  return worker
    .tasks()
    .filter((task) => !task.isTerminal())
    .flatMap((task) => task.assignment() ?? [])
    .map(expandTaskMounts)
    .some((expanded) => expanded.ok && listSources(expanded.value.spec).includes(name));
}

/** Calls `done` once: with the node's answer, or without one if the node is slow or has died. */
function withPatience<Answer>(
  { world }: VolumeWorld,
  done: (answer?: Answer) => void,
): (answer?: Answer) => void {
  let isOver = false;
  const end = (answer?: Answer): void => {
    if (isOver) return;
    isOver = true;
    done(answer);
  };
  world.clock.after(PATIENCE_MS, () => end());
  return end;
}
