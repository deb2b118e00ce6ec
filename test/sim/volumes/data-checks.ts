/**
 * The promises about data, judged by the disks, the processes and what the user asked for:
 *
 *   1. A task gets its data. It starts without it only after the user has given it up.
 *   2. One name is one directory, unless the specs ask for several nodes.
 *   3. A successor never overlaps its predecessor on a directory, unless a label allows it.
 *   4. Prune keeps what a service names, and retired copies.
 *
 * The checks do not read the table of volumes. excuses.ts has the exceptions.
 */
import { assert } from "@skein/common/assert";
import { getServiceName, listEarlierUsers } from "./copy-users.ts";
import { labelTask, type Placement } from "./history.ts";
import { namesVolume } from "./specs.ts";
import type { Directory, Line } from "./volume-disk.ts";
import type { VolumeWorld } from "./volume-world.ts";

/** A task starts on `directory`, while `other` has data under the same name. */
export interface MissedData {
  readonly placement: Placement;
  readonly directory: Directory;
  readonly other: Directory;
  /** What `other` had got before the task was placed, unless the user has given it up. */
  readonly lines: readonly Line[];
}

export function watchData(sim: VolumeWorld): void {
  sim.appending = (placement, directory) => {
    checkOverlap(sim, placement, directory);
    countStart(sim, placement, directory);
    checkLocalRestart(sim, placement, directory);
    for (const missed of listMissedData(sim, placement, directory)) {
      checkOwnData(sim, missed);
      checkFurtherCopy(sim, missed);
    }
  };
  sim.history.promoted = (placement) => {
    const others = placement.volumes
      .flatMap((name) => sim.disk(placement.machine).present.get(name) ?? [])
      .flatMap((directory) => sim.listRunning(directory));
    if (others.some((other) => succeeds(sim, placement, other))) {
      sim.count("stops beyond the leader's deadline");
    }
  };
}

/** A task that its node starts again must find what it wrote, whatever has happened since. */
function checkLocalRestart(sim: VolumeWorld, placement: Placement, directory: Directory): void {
  const { task } = placement;
  const earlier = sim.writtenBy.get(`${task.id}/${directory.name}`);
  sim.writtenBy.set(`${task.id}/${directory.name}`, directory);
  if (earlier === undefined) return;
  const text = `${describeStart(placement, directory)} again`;
  assert(task.iteration === undefined, `${text}, but it belongs to a job`);
  assert(earlier === directory, `rule 1: ${text}, but it wrote to ${earlier.identity}`);
  sim.count("starts without a leader");
  if (sim.history.view.tasks.get(task.id)?.desired !== "running") {
    sim.count("starts of outdated assignments");
  }
}

/** Of two tasks on different directories, the one that was placed later is to blame. */
function listMissedData(
  sim: VolumeWorld,
  placement: Placement,
  directory: Directory,
): readonly MissedData[] {
  const isEarlier = ({ at, order = -1 }: Line): boolean =>
    at <= placement.at && order < placement.order;
  return sim.listDirectories(directory.name).flatMap((other) => {
    const lines = sim.listWantedLines(other).filter(isEarlier);
    return other === directory || lines.length === 0 ? [] : { placement, directory, other, lines };
  });
}

function checkOwnData(sim: VolumeWorld, missed: MissedData): void {
  const { placement, directory, other, lines } = missed;
  const text = `rule 1: ${describeStart(placement, directory)}`;
  if (other.machine === directory.machine) {
    const message = `${text}, in place of a missing directory`;
    sim.excuses.require({ kind: "a missing directory is replaced", missed }, message);
  }
  if (lines.some(({ replica }) => replica === placement.replica)) {
    const message = `${text}, but its data is on ${other.machine}`;
    sim.excuses.require({ kind: "a replica misses its data", missed }, message);
  }
  const former = getFormerReplica(sim, placement);
  if (former !== undefined && lines.some(({ replica }) => replica === former)) {
    const message = `${text}, but as ${former} it wrote on ${other.machine}`;
    sim.excuses.require({ kind: "a renamed replica misses its data", missed, former }, message);
  }
}

function checkFurtherCopy(sim: VolumeWorld, missed: MissedData): void {
  const { placement, directory, other } = missed;
  if (listEarlierUsers(sim, placement, directory).length > 0) return;
  const start = describeStart(placement, directory);
  const message = `rule 2: ${start}, empty, but ${other.machine} has data`;
  sim.excuses.require({ kind: "a volume gets a further copy", missed }, message);
  if (other.reportedAt < placement.at) sim.count("further copies");
}

function checkOverlap(sim: VolumeWorld, placement: Placement, directory: Directory): void {
  for (const other of sim.listRunning(directory)) {
    const [first, second] =
      other.createdAt <= placement.createdAt ? [other, placement] : [placement, other];
    if (!succeeds(sim, second, first)) continue;
    sim.excuses.require(
      { kind: "a task overlaps its predecessor", successor: second },
      `rule 3: ${describeStart(placement, directory)}, where ${labelTask(other.task)} still runs`,
    );
    sim.count("allowed overlaps");
  }
}

/** A service succeeds every service that was removed before it got its task. */
function succeeds(sim: VolumeWorld, next: Placement, other: Placement): boolean {
  const { serviceId } = other.task;
  if (serviceId === next.task.serviceId) return next !== other && next.replica === other.replica;
  return (sim.history.removedAt.get(serviceId) ?? Infinity) <= next.createdAt;
}

/** The operator changes no service while it prunes. */
export function checkPruned(sim: VolumeWorld, directory: Directory): void {
  const { name, machine } = directory;
  const text = `rule 4: prune deleted ${name} on ${machine}`;
  const user = sim.history.services.find(({ spec }) => namesVolume(spec, name));
  assert(user === undefined, `${text}, which ${user?.spec.name} names`);
  const retirement = sim.retirements.get(directory);
  if (retirement === undefined) return;
  const breach = { kind: "a retired copy is pruned", directory, retirement } as const;
  sim.excuses.require(breach, `${text}, which is retired`);
}

function countStart(sim: VolumeWorld, placement: Placement, directory: Directory): void {
  const { task, owner, replica, volumes } = placement;
  const writers = new Set<string | undefined>(directory.lines.map((line) => line.replica));
  if (sim.restored.has(directory)) sim.count("starts on a restored copy");
  else if (writers.has(replica)) sim.count("replicas that found their data");
  else if (writers.has(getFormerReplica(sim, placement)))
    sim.count("renamed replicas that found their data");
  else if (writers.has("")) sim.count("starts on files that a node had before");
  else if (directory.lines.some((line) => getServiceName(line.replica) !== owner.name))
    sim.count("starts on another service's data");
  if (volumes[1] === directory.name) sim.count("starts with two volumes");
  if (directory.name.includes("-")) sim.count("starts with a volume per slot");
  if (task.serviceName !== owner.name) sim.count("starts of one-off jobs");
  else if (task.iteration !== undefined) sim.count("starts of jobs");
  else if (task.pinnedTo !== undefined) sim.count("starts of global tasks");
}

function getFormerReplica(sim: VolumeWorld, { owner, replica }: Placement): string | undefined {
  const name = sim.renamedFrom.get(owner.name);
  return name && replica.replace(owner.name, name);
}

function describeStart({ task }: Placement, { name, machine }: Directory): string {
  return `${labelTask(task)} started on ${name} on ${machine}`;
}
