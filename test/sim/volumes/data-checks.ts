/**
 * The promises about data, judged by the disks, the processes and what the user asked for:
 *
 *   1. A task gets its data. It starts without it only after the user has given it up.
 *   2. One name is one directory, unless the specs ask for several nodes.
 *   3. A successor never overlaps its predecessor on a directory, unless a label allows it.
 *   4. Prune keeps what a service names, and retired copies.
 *
 * The checks do not read the table of volumes. They allow these cases:
 * - A task misses files that no task wrote, or a directory that vanished, if no report listed them
 *   before its placement. The cluster did not know them.
 * - A task that was placed before its copy was given up writes to it. Its node may be cut off.
 * - A machine joins again without a directory, and gets an empty one. It is a new node. Replicas
 *   still wait for their own data.
 * - A renamed replica takes a copy that another service has used. The cluster sees only a new
 *   service.
 * - A further copy where the spec asks for several nodes: for a global task; for a replica whose
 *   sibling has the existing copy; where constraints rule that copy out, if the service has several
 *   replicas or shares the volume; and for a task with two volumes, if a global task got the first
 *   in the same log entry.
 * - A further copy for one of several replicas, if it has two volumes or the existing copy's node
 *   was removed. The replicas cannot all follow one copy.
 * - Prune deletes a retired copy that was used again, was missing, or whose node was removed. It is
 *   no longer retired.
 */
import { assert } from "@skein/common/assert";
import { labelTask, type Placement } from "./history.ts";
import { allowsMachine, namesVolume } from "./specs.ts";
import type { Directory, Line } from "./volume-disk.ts";
import type { VolumeWorld } from "./volume-world.ts";

export function watchData(sim: VolumeWorld): void {
  sim.appending = (placement, directory) => {
    checkOverlap(sim, placement, directory);
    countStart(sim, placement, directory);
    checkLocalRestart(sim, placement, directory);
    // The user gave up this copy after the task was placed on it.
    if (placement.at <= sim.getGivenUpAt(directory)) return;
    checkOwnData(sim, placement, directory);
    checkFurtherCopy(sim, placement, directory);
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

/**
 * The lines that the cluster had to know of when it placed the task. It knows where it has placed
 * tasks. It knows other files, and can tell two directories on one node apart, only after a report.
 */
function listKnownLines(
  sim: VolumeWorld,
  { at, order, machine }: Placement,
  directory: Directory,
): readonly Line[] {
  const isReported = directory.reportedAt < at;
  if (directory.machine === machine && !isReported) return [];
  return sim
    .listWantedLines(directory)
    .filter(
      (line) => line.at <= at && (line.order ?? -1) < order && (isReported || line.replica !== ""),
    );
}

function checkOwnData(sim: VolumeWorld, placement: Placement, directory: Directory): void {
  const former = getFormerReplica(sim, placement);
  for (const other of sim.listDirectories(directory.name)) {
    const writers = listKnownLines(sim, placement, other).map(({ replica }) => replica);
    if (other === directory || writers.length === 0) continue;
    const text = `rule 1: ${describeStart(placement, directory)}`;
    // A machine that joins again is a new node. It has only the directories that it shows then.
    assert(other.reportedBy !== placement.task.nodeId, `${text}, in place of a missing directory`);
    assert(!writers.includes(placement.replica), `${text}, but its data is on ${other.machine}`);
    if (former === undefined || !writers.includes(former)) continue;
    // The cluster sees no rename, only a new service. Another service's copy is as good a guess.
    const isAmbiguous = listEarlierUsers(sim, placement, directory).some(
      (replica) =>
        getServiceName(replica) !== getServiceName(former) &&
        (replica === placement.replica || getServiceName(replica) !== placement.owner.name),
    );
    assert(
      isAmbiguous || isKeptAway(placement, other),
      `${text}, but as ${former} it wrote on ${other.machine}`,
    );
  }
}

function checkFurtherCopy(sim: VolumeWorld, placement: Placement, directory: Directory): void {
  if (directory.lines.length > 0 || listEarlierUsers(sim, placement, directory).length > 0) return;
  const { owner, replica } = placement;
  const isSibling = (user: string): boolean =>
    user !== replica && getServiceName(user) === owner.name;
  for (const other of sim.listDirectories(directory.name)) {
    const lines = listKnownLines(sim, placement, other);
    if (lines.length === 0) continue;
    // The task follows its other volume. The opposite order in this entry would give the same.
    const isBesideGlobal =
      placement.volumes.length > 1 &&
      lines.every((line) => line.at === placement.at && line.replica.includes(other.machine));
    if (isBesideGlobal) continue;
    const users = [...other.lines, ...sim.history.listPlacements(other.name, other.machine)];
    const isTaken = users.some((user) => isSibling(user.replica));
    const isLost = sim.removedMachines.has(other.machine) && hasReplicas(placement);
    assert(
      owner.mode.kind === "global" || isTaken || isLost || isKeptAway(placement, other),
      `rule 2: ${describeStart(placement, directory)}, empty, but ${other.machine} has data`,
    );
    sim.count("further copies");
  }
}

/** Who wrote to the directory, or was placed on it before this task and since it was given up. */
function listEarlierUsers(
  sim: VolumeWorld,
  placement: Placement,
  directory: Directory,
): readonly string[] {
  const placed = sim.history.listPlacements(directory.name, directory.machine);
  const earlier = placed.filter(({ order }) => order < placement.order);
  return [...directory.lines, ...earlier.filter(({ at }) => at >= sim.getAskedAt(directory))].map(
    ({ replica }) => replica,
  );
}

/** True if the specs ask for another node than this copy's. A lone service must wait instead. */
function isKeptAway(placement: Placement, { name, machine }: Directory): boolean {
  const { owner, rules, services, volumes } = placement;
  if (allowsMachine(rules, machine)) return hasReplicas(placement) && volumes.length > 1;
  return (
    hasReplicas(placement) || services.some((spec) => spec !== owner && namesVolume(spec, name))
  );
}

function hasReplicas({ owner: { mode }, task }: Placement): boolean {
  return mode.kind === "replicated" && Math.max(mode.replicas, task.slot) > 1;
}

function checkOverlap(sim: VolumeWorld, placement: Placement, directory: Directory): void {
  const mayOverlap = ({ task, createdAt }: Placement): boolean =>
    (sim.history.sharedUntil.get(task.serviceId) ?? -1) >= createdAt;
  for (const other of sim.listRunning(directory)) {
    const [first, second] =
      other.createdAt <= placement.createdAt ? [other, placement] : [placement, other];
    if (!succeeds(sim, second, first)) continue;
    assert(
      mayOverlap(second),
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
  const retiredAt = sim.retiredAt.get(directory);
  if (retiredAt === undefined) return;
  const isUsedAgain = sim.history.listPlacements(name, machine).some(({ at }) => at >= retiredAt);
  assert(isUsedAgain, `${text}, which is retired`);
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

function getServiceName(replica: string): string {
  return replica.split(".")[0] ?? "";
}

function describeStart({ task }: Placement, { name, machine }: Directory): string {
  return `${labelTask(task)} started on ${name} on ${machine}`;
}
