/** Once the cluster has settled, it meets one fault at a time, and must protect all data again. */
import { assert, must } from "@skein/common/assert";
import { stackId } from "@skein/common/ids";
import type { RetiredCopy, VolumeSet } from "@skein/common/model/volume-set";
import { findSetProblems } from "@skein/manager/api/volumes/set-status/problems";
import { isSetLabeled } from "@skein/manager/leader/volumes/sets/coverage";
import { planPromote } from "@skein/manager/leader/volumes/sets/requests";
import type { SimNode } from "../world/sim-node.ts";
import { drawRequest, HOURLY, MONTHLY, passTime, planLabels } from "./backup-actions.ts";
import { findUnsaved } from "./final-checks.ts";
import { readRetiredCopy } from "./set-disk.ts";
import { HOUR_MS, type SetWorld } from "./set-world.ts";

const POLL_MS = 500;
/** Time for a few captures and uploads of every set. */
const DRILL_MS = 60_000;

export function runDrills(sim: SetWorld, seed: number): void {
  sim.oldDisks.renewImages();
  loseHistory(sim);
  fillStandby(sim);
  slowCaptures(sim);
  if (seed % 2 === 0) putDiskBack(sim);
  else backUpWithout(sim, sim.random.pick(sim.servers));
  bringBack(sim);
}

export function waitFor(sim: SetWorld, what: string, findFault: () => string | undefined): void {
  const { world } = sim;
  const end = world.clock.now() + DRILL_MS;
  world.note(`drill: ${what}`);
  for (;;) {
    world.run(POLL_MS);
    const fault = findFault();
    if (fault === undefined) return;
    assert(world.clock.now() < end, `${what}: ${fault}`);
    if (sim.isRetrying) passTime(sim, 15_000);
  }
}

function listSaved({ backups, sets }: SetWorld): readonly VolumeSet[] {
  const saved = backups.listStatus().filter(({ state }) => state === "ok");
  return sets.filter(({ offsite, volumes }) =>
    saved.some(({ name, takenAt }) => volumes.includes(name) && takenAt === offsite?.takenAt),
  );
}

function reread({ history }: SetWorld, { id }: VolumeSet): VolumeSet {
  return must(history.view.volumeSets.get(id), "the set");
}

function hasContainer(sim: SetWorld, { owner, volumes }: VolumeSet): boolean {
  return volumes.some((name) => owner && sim.disk(owner.nodeName).containers.has(name));
}

/** A day passes, with or without a backup. After it, no node is avoided for its failures. */
function loseHistory(sim: SetWorld): void {
  const { world, random, destination } = sim;
  // A backup that reads the volumes in place stops at a container, before it checks anything.
  const sets = listSaved(sim)
    .filter(() => random.once(2))
    .filter((set) => set.captures !== undefined || !hasContainer(sim, set));
  for (const { offsite } of sets) destination.damage(offsite?.repository ?? "", random.once(2));
  sim.skip(28 * HOUR_MS);
  world.write(planLabels(sim, random.pick([HOURLY, MONTHLY])));
  waitFor(sim, "a day after damage", () => {
    // A volume stays "ok" while its check is running, or waits for a capture.
    const busy = sim.sets.find(({ captures, backups }) => captures?.jobId ?? backups?.jobId);
    if (busy) return `the jobs of ${busy.volumes} do not end`;
    const silent = sets.find((set) => reread(sim, set).offsiteLoss?.at === set.offsiteLoss?.at);
    return silent ? `the loss of ${silent.volumes} is not reported` : findUnsaved(sim);
  });
  for (const damage of destination.listDamage()) damage.counts = true;
  sim.backups.checkStatus();
}

/** The repository is damaged too, which only the request's own check can find today. */
function fillStandby(sim: SetWorld): void {
  const { world, random, destination } = sim;
  const sets = listSaved(sim).filter(({ captures }) => captures);
  const { standby, offsite } = sets[random.below(Math.max(1, sets.length))] ?? {};
  const disk = standby ? sim.disk(standby.nodeName) : random.pick(sim.disks);
  disk.fullUntil = Infinity;
  if (offsite) destination.damage(offsite.repository, false);
  world.write(planLabels(sim, drawRequest(sim)));
  waitFor(sim, `a backup while ${disk.machine} is full`, () => findUnsaved(sim));
  disk.fullUntil = 0;
  if (standby) sim.count("standbys that leave a full disk");
}

function slowCaptures(sim: SetWorld): void {
  const sets = listSaved(sim).filter(({ captures }) => captures);
  if (sets.length === 0) return;
  const set = sim.random.pick(sets);
  sim.slowSet = set.id;
  sim.skip(HOUR_MS);
  sim.world.write(planLabels(sim, HOURLY));
  const times = new Set([set.offsite?.takenAt]);
  waitFor(sim, "captures that take longer than their interval", () => {
    times.add(reread(sim, set).offsite?.takenAt);
    return times.size > 2 ? undefined : `${set.volumes} gets no backups`;
  });
  sim.slowSet = undefined;
  sim.count("backups between slow captures");
}

/** The server is lost, and is switched on again only once all other volumes are saved. */
export function backUpWithout(sim: SetWorld, node: SimNode): void {
  const { world, history, random } = sim;
  const others = listSaved(sim).filter(({ owner }) => owner?.nodeName !== node.name);
  const readState = () => history.view.nodes.get(node.config.nodeId)?.status.state;
  node.switchOff();
  if (random.once(2)) world.until(`${node.name} is down`, DRILL_MS, () => readState() === "down");
  world.write(planLabels(sim, drawRequest(sim)));
  waitFor(sim, `a backup without ${node.name}`, () => findUnsaved(sim));
  if (others.length > 0) sim.count("backups beside a lost server");
  if (others.some(({ standby, captures }) => captures && standby?.nodeName === node.name)) {
    sim.count("backups whose standby is on a lost server");
  }

  node.switchOn();
  world.until(`${node.name} is back`, DRILL_MS, () => node.hasSession && readState() === "ready");
}

/** The image is from before the other drills, which have taken a snapshot of every set. */
function putDiskBack(sim: SetWorld): void {
  const { world, history } = sim;
  const set = sim.sets.find(
    ({ captures, nextStandby, directories }) =>
      captures && !nextStandby && !directories.some((one) => sim.ledger.isReplaced(one)),
  );
  if (!set?.owner || !set.standby?.snapshot || set.snapshotFailure) return;
  // No schedule or request may find it, and the node is back before it counts as down.
  world.write(planLabels(sim, MONTHLY));
  waitFor(sim, "the last capture", () => reread(sim, set).captures?.jobId);
  const node = sim.node(set.owner.nodeName);
  node.lose();
  sim.oldDisks.putBack(sim.disk(node.name));
  node.startAll();
  // A directory that no task has written to is not put back.
  if (!set.directories.some(({ identity }) => sim.oldDisks.reverted.has(identity))) return;
  waitFor(sim, `an older disk in ${node.name}`, () => {
    const isKept = reread(sim, set).retired.some(
      ({ id, isNewer }) => isNewer && id === set.standby?.id,
    );
    const isReported = findSetProblems(history.view, [], sim.wall).some(
      ({ object, kind }) => object === `volume ${set.volumes[0]}` && kind === "volume-outdated",
    );
    return isKept && isReported ? undefined : `no newer standby of ${set.volumes} is reported`;
  });
  world.write(planLabels(sim, { ...HOURLY, ...drawRequest(sim) }));
  waitFor(sim, "a backup of the older disk", () => findUnsaved(sim));
}

/** Every copy must be on its disk, and be accepted. One of them is promoted. */
export function bringBack(sim: SetWorld): void {
  const { world, ledger, random } = sim;
  const copies = sim.sets
    .filter(({ directories }) => !directories.some((one) => ledger.isReplaced(one)))
    .flatMap((set) => set.retired.map((copy) => ({ set, copy })))
    .filter(({ copy }) => !copy.discard && !copy.discardFailure)
    .filter(({ set, copy }) => planReturn(sim, set, copy) !== undefined);
  if (copies.length === 0) return;
  const { set, copy } = random.pick(copies);
  const disk = sim.disk(copy.nodeName);
  const content = must(readRetiredCopy(disk, copy), "the copy");
  let operationId: string | undefined;
  waitFor(sim, `the return of ${copy.id}`, () => {
    // A promotion that reunites a task's volumes on one node merges their sets.
    if (operationId && !sim.history.view.volumeSets.get(set.id)) return undefined;
    const { operation, lastOperation } = reread(sim, set);
    if (operationId && lastOperation?.id === operationId) return lastOperation.error;
    if (operation) return operation.phase === "starting" ? undefined : `it is ${operation.phase}`;
    const plan = must(planReturn(sim, set, copy), "a plan");
    operationId = must(plan.operationId, "an operation");
    const keeps = (name: string, write: number) => content.get(name)?.includes(write) === true;
    ledger.consents.set(operationId, { keeps, mayBeSplit: false });
    world.write(plan.command);
    return "it does not begin";
  });
  for (const [name, writes] of content) {
    const found = disk.present.get(name)?.writes.slice(0, writes.length);
    if (String(found) === String(writes)) continue;
    const message = `${name} is not what the retired copy had`;
    sim.excuses.require({ kind: "a retired volume does not return", set, name }, message);
  }
  sim.count(`retired ${copy.standby ? "standbys" : "directories"} brought back`);
}

/** Undefined if the copy has an excuse. */
function planReturn(sim: SetWorld, set: VolumeSet, copy: RetiredCopy) {
  const { volumes, owner } = set;
  const subject = `the retired copy ${copy.id} of ${volumes}`;
  if (readRetiredCopy(sim.disk(copy.nodeName), copy) === undefined) {
    const breach = { kind: "a listed copy is not on its disk", id: copy.id } as const;
    sim.excuses.require(breach, `${subject} is gone`);
    return undefined;
  }
  const context = { view: sim.history.view, wall: sim.wall, newId: () => sim.random.id() };
  const names = copy.standby?.volumes ?? copy.volumes.map(({ name }) => name);
  const [name] = names;
  if (name !== undefined && !names.some((one) => volumes.includes(one))) {
    const breach = { kind: "a retired volume does not return", set, name } as const;
    sim.excuses.require(breach, `${subject} has only other volumes`);
    return undefined;
  }
  const selector = { name: volumes[0] ?? "", nodeId: owner?.nodeId };
  const planned = planPromote(context, selector, { copyId: copy.id });
  if (planned.ok) return planned.value;
  const { message } = planned.error;
  const breach = { kind: "a retired copy is refused", message } as const;
  sim.excuses.require(breach, `${subject} is refused: ${message}`);
  return undefined;
}

/** The last drill. All services go, and then each volume is removed, or vanishes. */
export function removeVolumes(sim: SetWorld): void {
  const { world, history, ledger, random } = sim;
  world.write(planLabels(sim, drawRequest(sim)));
  waitFor(sim, "a last backup", () => findUnsaved(sim));
  const sets = listSaved(sim).filter(({ captures, nextStandby }) => captures && !nextStandby);
  const labeled = sets.filter((set) => isSetLabeled(history.view, set) && !set.writer);
  const steps = history.view.services
    .list()
    .filter(({ removed }) => !removed)
    .map(({ id }) => ({ kind: "remove-service", serviceId: id }) as const);
  const stack = { stackId: stackId("all"), name: "all", version: 0 };
  world.write({ kind: "write-stack", ...stack, isLabelOnly: true, steps });
  world.run(10_000);

  for (const set of sets) {
    const { owner, standby, volumes } = reread(sim, set);
    if (!owner || !standby?.snapshot) continue;
    const disk = sim.disk(owner.nodeName);
    const vanished = volumes.filter(() => random.once(4));
    let isSaved = true;
    for (const name of volumes) {
      // If a container writes to the remaining volumes, they get a new snapshot in between.
      const { standby: current, offsite } = reread(sim, set);
      isSaved &&= (current?.snapshot?.takenAt ?? 0) <= (offsite?.takenAt ?? 0);
      if (!vanished.includes(name)) {
        ledger.lose({ name, machine: disk.machine }, [...ledger.listSurvivors(name)]);
        disk.removed = [...disk.removed, name];
      }
      disk.present.delete(name);
      disk.changed?.();
      world.run(random.pick([1, 2000]));
    }
    world.run(5000);

    const stays = labeled.includes(set) || vanished.length > 0 || !isSaved;
    const isThere = sim.disk(standby.nodeName).standbys.has(standby.id);
    assert(isThere === stays, `the standby of ${volumes} is ${isThere ? "left" : "deleted"}`);
    sim.count(`standbys that ${stays ? "outlive" : "go with"} their volumes`);
  }
}
