/** After the faults, every operation ends, every task runs, and nothing is left behind. */
import { assert } from "@skein/common/assert";
import type { ServiceSpec } from "@skein/common/model/service";
import { getReplicas } from "@skein/common/model/service-mode";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { describeTask, listMountedVolumes } from "../volumes/history.ts";
import { nodesReady } from "../world/run-seed.ts";
import { activate } from "../world/service-operations.ts";
import { passTime } from "./backup-actions.ts";
import { admitEverywhere } from "./constraints.ts";
import { getNewestFiles } from "./set-disk.ts";
import { describeSet, HOUR_MS, type SetWorld } from "./set-world.ts";

/** Longer than a node takes to look at its volumes again. */
const QUIET_MS = 6000;
/** Covers the longest pause after failed jobs. */
const SETTLED_MS = 420_000;
/** The time to notice that the leader is gone, to wait for another, and to start a task. */
const LOCAL_RESTART_MS = 20_000;

export function settle(sim: SetWorld): void {
  const { world, history } = sim;
  const end = world.clock.now() + SETTLED_MS;
  for (;;) {
    const command = activate(history.view);
    if (command !== undefined) world.write(command);
    admitEverywhere(sim);
    if (sim.isRetrying) passTime(sim, 120_000);
    if (sim.sets.some(avoidsOtherNodes)) passTime(sim, HOUR_MS);
    const { index } = history.view;
    world.run(QUIET_MS);
    const fault = findFault(sim) ?? (index === history.view.index ? undefined : "writes go on");
    if (fault === undefined) return;
    assert(world.clock.now() < end, `not settled: ${fault}`);
  }
}

/** Its standby stays on the owner until a node that has failed gets another try. */
function avoidsOtherNodes({ standby, owner, captures, standbyFailures = {} }: VolumeSet): boolean {
  const hasFailures = Object.values(standbyFailures).some(({ count }) => count > 1);
  return hasFailures && captures !== undefined && standby?.nodeId === owner?.nodeId;
}

function findFault(sim: SetWorld): string | undefined {
  if (!nodesReady(sim.world) || sim.world.workers.some((node) => node.isSwitchedOff)) {
    return "a node is not ready";
  }
  const busy = sim.sets.find(({ operation }) => operation !== undefined);
  if (busy !== undefined) return `an operation goes on: ${describeSet(busy)}`;
  return findTaskFault(sim) ?? findDiskFault(sim) ?? findUnsaved(sim);
}

function isProtected({ history }: SetWorld, { labels }: ServiceSpec): boolean {
  const coversAll = history.view.cluster?.labels?.["skein.backup.coverage"] === "all";
  return "skein.snapshot.schedule" in labels || (coversAll && !labels["skein.backup.uncovered"]);
}

/** Every written volume is saved. A directory that a switch has replaced is no volume. */
export function findUnsaved(sim: SetWorld): string | undefined {
  const { view } = sim.history;
  const items = sim.backups.listStatus();
  for (const { machine, present } of sim.disks) {
    const tasks = sim
      .node(machine)
      .machine.running()
      .flatMap(({ spec }) => view.tasks.get(spec.taskId) ?? []);
    const wanted = tasks.flatMap((task) => {
      const service = view.services.get(task.serviceId);
      return service && isProtected(sim, service.spec) ? listMountedVolumes(task) : [];
    });
    for (const directory of present.values()) {
      const { name, writes } = directory;
      if (writes.length === 0 || sim.ledger.isReplaced(directory)) continue;
      const own = items.filter((item) => item.name === name && item.node === machine);
      if (own.some(({ state }) => state === "ok")) continue;
      const isListedAsUncovered = own.some(({ state }) => state === "uncovered");
      const hasProtectedTask = wanted.includes(name);
      const fault = sim.excuses.findFault(
        { kind: "a volume is not saved", machine, isListedAsUncovered, hasProtectedTask },
        `${name} on ${machine} is not saved: ${JSON.stringify(own, ["state", "reason"])}`,
      );
      if (fault !== undefined) return fault;
    }
  }
  return undefined;
}

function findTaskFault(sim: SetWorld): string | undefined {
  const { view, services } = sim.history;
  const running = sim.world.workers.flatMap(({ machine }) => machine.running());
  const stray = running.find(({ spec }) => view.tasks.get(spec.taskId)?.desired !== "running");
  if (stray !== undefined) return `${stray.spec.name} still runs`;
  for (const { id, spec } of services) {
    const tasks = view
      .slotsOfService(id)
      .flatMap(({ taskId }) => (taskId && view.tasks.get(taskId)) ?? []);
    const count = spec.mode.kind === "global" ? sim.servers.length : getReplicas(spec.mode);
    if (tasks.length < (count ?? 0)) return `${spec.name} lacks a task`;
    for (const task of tasks) {
      if (!running.some((one) => one.spec.taskId === task.id)) {
        if (sim.excuses.maybeExcuse({ kind: "a task waits", task }, describeTask(task))) continue;
        return describeTask(task);
      }
      if (!isProtected(sim, spec)) continue;
      const bare = listMountedVolumes(task).find(
        (name) =>
          !sim.sets.some((set) => set.owner?.nodeId === task.nodeId && holds(sim, set, name)),
      );
      if (bare !== undefined) return `${bare} has no standby on another node`;
    }
  }
  return undefined;
}

function holds(sim: SetWorld, { standby, owner }: VolumeSet, name: string): boolean {
  if (standby?.snapshot === undefined || standby.nodeId === owner?.nodeId) return false;
  const found = sim.disk(standby.nodeName).standbys.get(standby.id);
  return found !== undefined && getNewestFiles(found)?.has(name) === true;
}

function findDiskFault(sim: SetWorld): string | undefined {
  const retired = sim.sets.flatMap((set) => set.retired);
  const standbys = [...retired, ...sim.sets.flatMap((set) => set.standby ?? [])];
  const listed = retired.flatMap(({ volumes }) => volumes.map(({ identity }) => identity));
  for (const disk of sim.disks) {
    const { machine } = disk;
    if (disk.locks.length > 0) return `${machine} has a lock`;
    const orphan = [...disk.standbys.keys()].find((id) => !standbys.some((one) => one.id === id));
    // Invariant 6: the user must be able to find what a promotion left out.
    const hidden = disk.directories
      .filter((one) => one.isWritten && (sim.ledger.isReplaced(one) || disk.retired.has(one)))
      .find(({ identity }) => !listed.includes(identity));
    if (orphan === undefined && hidden === undefined) continue;
    const what = hidden ? `copy ${hidden.identity}` : `standby ${orphan}`;
    const message = `${machine} has the unlisted ${what}`;
    if (!sim.excuses.maybeExcuse({ kind: "a copy is not listed", machine }, message))
      return message;
  }
  if (listed.length > 0) sim.count("retired copies at the end");
  return undefined;
}

/** An owner that reboots alone cannot know whether its standby has been promoted. */
export function rebootWithoutLeader(sim: SetWorld): void {
  const { world, random } = sim;
  const guarded = sim.sets.filter(
    ({ standby, owner, volumes }) =>
      standby?.snapshot &&
      owner &&
      volumes.some((name) => sim.isUsed(sim.node(owner.nodeName), name)),
  );
  if (guarded.length === 0) return;
  const { owner, volumes } = random.pick(guarded);
  const node = sim.node(owner?.nodeName ?? "");
  const heal = sim.faults.isolate(node);
  world.note(`${node.name} reboots without a leader`);
  node.lose();
  node.startAll();
  const isUsed = (): boolean => volumes.some((name) => sim.isUsed(node, name));
  const hasStarted = world.clock.runWhileNot(isUsed, LOCAL_RESTART_MS);
  assert(!hasStarted, `a task started on ${volumes} after a reboot without a leader`);
  heal();
  sim.count("reboots of an owner without a leader");
  settle(sim);
}
