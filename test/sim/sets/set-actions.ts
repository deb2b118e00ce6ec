/** What the operator does to sets, with the plans that the API uses. */
import type { VolumeCopy } from "@skein/common/model/volume";
import type { RetiredCopy, VolumeSet } from "@skein/common/model/volume-set";
import {
  planBackup,
  planCancel,
  planDiscard,
  planMove,
  planPromote,
  planSnapshot,
} from "@skein/manager/leader/volumes/sets/requests";
import type { Action, Done, SimUser } from "../volumes/operator.ts";
import type { Consent } from "./ledger.ts";
import { type Content, getNewestFiles, isPerNode, readRetiredCopy } from "./set-disk.ts";
import type { SetWorld } from "./set-world.ts";

export type Operator = SimUser<SetWorld>;
type Context = Parameters<typeof planSnapshot>[0];
type Selector = Parameters<typeof planSnapshot>[1];
export type Plan = (context: Context, selector: Selector) => ReturnType<typeof planSnapshot>;

export const SET_ACTIONS: Readonly<Record<string, Action<SetWorld>>> = {
  snapshots: onSet(4, hasStandby, (operator, set, done) =>
    ask(operator, { what: "snapshot", set, plan: planSnapshot }, done),
  ),
  "requests for a backup": onSet(2, ({ backups }) => backups !== undefined, backUp),
  moves: { weight: 7, run: move },
  cancellations: onSet(2, ({ operation }) => operation !== undefined, cancel),
  "promotions of a running owner": onSet(3, mayPromote, (operator, set, done) =>
    promote(operator, set, { isOwnerOff: false, mayBeSplit: false }, done),
  ),
  "promotions of an owner that is off": onSet(1, mayPromote, promoteAfterLoss),
  "promotions of an owner that is cut off": onSet(2, mayPromote, promoteInPartition),
  discards: onSet(2, ({ retired }) => retired.length > 0, discard),
  "discards of an unused standby": onSet(
    1,
    (set) => hasStandby(set) && !set.captures,
    discardStandby,
  ),
};

export function isOutdated({ sim }: Operator, { directories }: VolumeSet): boolean {
  return directories.some((one) => sim.ledger.isReplaced(one));
}

function hasStandby({ standby }: VolumeSet): boolean {
  return standby !== undefined;
}

function mayPromote({ standby, operation }: VolumeSet): boolean {
  return standby?.snapshot !== undefined && operation === undefined;
}

function onSet(
  weight: number,
  suits: (set: VolumeSet) => boolean,
  run: (operator: Operator, set: VolumeSet, done: Done) => void,
): Action<SetWorld> {
  return {
    weight,
    run: (operator, done) => {
      const set = operator.choose(
        operator.sim.sets.filter((one) => suits(one) && !isOutdated(operator, one)),
      );
      return set === undefined ? done(false) : run(operator, set, done);
    },
  };
}

interface Request {
  readonly what: string;
  readonly set: Pick<VolumeSet, "volumes" | "owner">;
  readonly plan: Plan;
  readonly consent?: Consent;
}

export function ask(operator: Operator, { what, set, plan, consent }: Request, done: Done): void {
  const { wall, history, ledger } = operator.sim;
  const context = { view: history.view, wall, newId: () => operator.random.id() };
  const planned = plan(context, { name: set.volumes[0] ?? "", nodeId: set.owner?.nodeId });
  operator.note(`${what} ${set.volumes}${planned.ok ? "" : `: ${planned.error.message}`}`);
  if (!planned.ok) return done(false);
  const { command, operationId } = planned.value;
  if (operationId !== undefined && consent !== undefined) {
    // A request that repeats the running operation may add the word that the owner is off.
    const first = ledger.consents.get(operationId) ?? consent;
    const mayBeSplit = first.mayBeSplit || consent.mayBeSplit;
    ledger.consents.set(operationId, { ...first, mayBeSplit });
  }
  operator.send(command, done);
}

/** It asks for the snapshot that the standby has, or without one for the volumes as they are. */
function backUp(operator: Operator, set: VolumeSet, done: Done): void {
  const { ledger, backups, destination } = operator.sim;
  const write = set.captures ? (set.standby?.snapshot?.bytes ?? 0) : ledger.latest;
  const damage = destination.listDamage(set.offsite?.repository ?? "");
  ask(operator, { what: "back up", set, plan: planBackup }, (isAccepted) => {
    const copies = set.volumes.map((name) => ({ name, machine: set.owner?.nodeName ?? "" }));
    if (isAccepted) backups.requested(copies, write, damage);
    done(isAccepted);
  });
}

function move(operator: Operator, done: Done): void {
  // A global service's copies cannot move, so they are tried less often.
  const triesAll = operator.random.once(4);
  const copies = operator.sim.history.view.volumes.list();
  const copy = operator.choose(
    copies.filter(({ name, isRetired }) => !isRetired && (triesAll || !isPerNode(name))),
  );
  return copy === undefined ? done(false) : moveCopy(operator, copy, done);
}

export function moveCopy(operator: Operator, copy: VolumeCopy, done: Done): void {
  const { sim, random } = operator;
  // A machine that has joined again may have an outdated copy, which is not retired.
  if (sim.ledger.isReplaced(copy)) return done(false);
  const to = random.once(3) ? undefined : random.pick(sim.world.workers).config.nodeId;
  const options = { ...(to && { to }), replaces: random.once(2) };
  const plan: Plan = (context, selector) => planMove(context, selector, options);
  ask(operator, { what: `move to ${to}`, set: { volumes: [copy.name], owner: copy }, plan }, done);
}

/** The operator often waits for a later phase, because most of the time goes to the first. */
function cancel(operator: Operator, set: VolumeSet, done: Done): void {
  const { sim, random } = operator;
  const phase = random.pick(["finishing", "sealing", "installing", "installing", "any"]);
  const attempt = (left: number): void => {
    const { operation } = sim.history.view.volumeSets.get(set.id) ?? {};
    if (left > 0 && operation && phase !== "any" && operation.phase !== phase) {
      sim.world.clock.after(20, () => attempt(left - 1));
    } else cancelNow(operator, set, done);
  };
  attempt(100);
}

function cancelNow(operator: Operator, set: VolumeSet, done: Done): void {
  const { view } = operator.sim.history;
  const { previous, isCancelled } = view.volumeSets.get(set.id)?.operation ?? {};
  // These give up the only copy, and the tasks then wait for the user.
  if (isCancelled || (previous && view.nodes.get(previous.nodeId) === undefined))
    return done(false);
  ask(operator, { what: "cancel", set, plan: planCancel }, done);
}

export function promote(
  operator: Operator,
  set: VolumeSet,
  { isOwnerOff, mayBeSplit }: { readonly isOwnerOff: boolean; readonly mayBeSplit: boolean },
  done: Done,
): void {
  const { sim, random } = operator;
  const former = set.retired.filter(
    (one) => !one.discard && (!sim.ledger.unfinished.has(one.id) || readShown(sim, set, one)),
  );
  const copy = random.once(3) ? operator.choose(former) : undefined;
  const shown = readShown(sim, set, copy);
  const keeps = (name: string, write: number) => shown?.get(name)?.includes(write) === true;
  const consent: Consent = { keeps, mayBeSplit };
  const options = { isOwnerOff, ...(copy && { copyId: copy.id }) };
  const plan: Plan = (context, selector) => planPromote(context, selector, options);
  const what = `promote ${JSON.stringify(options)} of`;
  ask(operator, { what, set, plan, consent }, done);
}

/** What the listing promises of the copy, or else of the standby. An old disk has less. */
function readShown(sim: SetWorld, set: VolumeSet, copy?: RetiredCopy): Content | undefined {
  const holder = copy ?? set.standby;
  if (holder === undefined) return undefined;
  const disk = sim.disk(holder.nodeName);
  if (copy && !copy.standby) return readRetiredCopy(disk, copy);
  const shown = sim.captured.get(`${holder.id} ${(copy ?? set).standby?.snapshot?.takenAt}`);
  if (shown && !sim.oldDisks.reverted.has(holder.id)) return shown;
  if (shown) {
    const message = `standby ${holder.id} may lack writes that the listing shows`;
    sim.excuses.require({ kind: "a disk lacks writes", id: holder.id }, message);
  }
  const standby = disk.standbys.get(holder.id);
  return standby && getNewestFiles(standby);
}

/** The owner stays off until the switch, or until the promotion has ended without one. */
function promoteAfterLoss(operator: Operator, set: VolumeSet, done: Done): void {
  const { sim, random } = operator;
  const owner = sim.node(set.owner?.nodeName ?? "");
  if (sim.world.workers.some((node) => node.isSwitchedOff)) return done(false);
  operator.note(`switch ${owner.name} off`);
  owner.switchOff();
  const switchOn = (): void => {
    const { operation } = sim.history.view.volumeSets.get(set.id) ?? {};
    // A standby on the owner's own node needs that node.
    const needsOwner = operation?.target?.nodeName === owner.name;
    if (operation?.isOwnerOff && operation.previous === undefined && !needsOwner) {
      sim.world.clock.after(500, switchOn);
      return;
    }
    operator.note(`switch ${owner.name} on`);
    owner.switchOn();
  };
  afterPause(operator, set, (current) =>
    promote(operator, current, { isOwnerOff: true, mayBeSplit: false }, (isAccepted) => {
      sim.world.clock.after(random.between(0, 5000), switchOn);
      done(isAccepted);
    }),
  );
}

/** The operator waits for the fencing, or says wrongly that the owner is off. */
function promoteInPartition(operator: Operator, set: VolumeSet, done: Done): void {
  const { sim, random } = operator;
  const owner = sim.node(set.owner?.nodeName ?? "");
  const isOwnerOff = random.once(2);
  operator.note(`cut ${owner.name} off`);
  sim.world.clock.after(random.between(2000, 15_000), sim.faults.isolate(owner));
  afterPause(operator, set, (current) =>
    promote(operator, current, { isOwnerOff, mayBeSplit: isOwnerOff }, done),
  );
}

/** If the set has another owner by then, the operator acts on the outdated row, which fails. */
function afterPause(
  { sim, random }: Operator,
  set: VolumeSet,
  then: (set: VolumeSet) => void,
): void {
  sim.world.clock.after(random.between(0, 4000), () =>
    then(sim.history.view.volumeSets.get(set.id) ?? set),
  );
}

function discardStandby(operator: Operator, set: VolumeSet, done: Done): void {
  const id = set.standby?.id ?? "";
  operator.sim.ledger.discarded.add(id);
  const plan: Plan = (context, selector) => planDiscard(context, selector, id);
  ask(operator, { what: `discard the standby ${id} of`, set, plan }, done);
}

function discard(operator: Operator, set: VolumeSet, done: Done): void {
  const { id, volumes } = operator.random.pick(set.retired);
  operator.sim.ledger.discarded.add(id);
  for (const { identity } of volumes) operator.sim.ledger.discarded.add(identity);
  const plan: Plan = (context, selector) => planDiscard(context, selector, id);
  ask(operator, { what: `discard ${id} of`, set, plan }, done);
}
