/** Checks a user's request about a set against the view, and returns its command or a refusal. */
import type { NodeId } from "@skein/common/ids";
import type { Node } from "@skein/common/model/node";
import { validateVolumeName } from "@skein/common/model/volume-name";
import type {
  RestoreSource,
  RetiredCopy,
  Standby,
  VolumeOperation,
  VolumeSet,
} from "@skein/common/model/volume-set";
import { fail, ok, type Result } from "@skein/common/result";
import { readOffsitePlan } from "../../../store/backups/offsite-plan.ts";
import { isDeepEqual } from "../../../store/compare.ts";
import type { ClusterView } from "../../../store/view.ts";
import { getCopyNodeName } from "../../../store/volumes/copies.ts";
import { findCaptureFault, findOwnerFault } from "./attempts.ts";
import { findBackupSource, isSetLabeled, isSetScheduled } from "./coverage.ts";
import { explainNoCoverage, findCopyGroup } from "./groups.ts";
import { DRAIN_FAILURES_MAX, describeOperation } from "./holds.ts";
import {
  findSetFault,
  findSetOfCopy,
  isGlobalService,
  isSetAwaited,
  listCopyKeys,
  listSetServices,
} from "./members.ts";
import { buildSet } from "./membership.ts";
import {
  createAttempts,
  createSet,
  findNodeFault,
  patchRow,
  removeSet,
  requestBackup,
  retireStandbys,
  type SetCommand,
  type SetContext,
  toPlace,
  writeSets,
} from "./rows.ts";
import {
  findStandIn,
  isRetiredCopyInUse,
  isSetSound,
  isStandbyMisplaced,
  toReportedSet,
} from "./standbys.ts";
import {
  abortOperation,
  beginOperation,
  CANCELLED,
  listTargetVolumes,
  planSwitchBack,
} from "./switch.ts";
import { chooseTarget, createTargetCheck, explainImmovable, findAdmittedNode } from "./targets.ts";

/** Retired copies of one set. Each is a full copy on some disk, and a part of the row. */
const RETIRED_COPIES_MAX = 50;

export interface SetSelector {
  readonly name: string;
  /** The owner. It is needed if several nodes have a copy. */
  readonly nodeId?: NodeId | undefined;
}

export interface SetRefusal {
  readonly status: 400 | 404 | 409;
  readonly message: string;
  /** The copy whose node cannot take the set. */
  readonly target?: Standby;
}

export interface SetPlan {
  readonly command: SetCommand;
  readonly setId: string;
  readonly operationId?: string;
}

type Checked<Value> = Result<Value, SetRefusal>;

function refuse(message: string, status: SetRefusal["status"] = 409) {
  return fail<SetRefusal>({ status, message });
}

function toPlan(set: VolumeSet, command = writeSets(set)): Checked<SetPlan> {
  return ok({ command, setId: set.id, ...(set.operation && { operationId: set.operation.id }) });
}

function refuseChoice(name: string, nodes: readonly string[]) {
  return refuse(`volume ${name} is on ${nodes.toSorted().join(", ")}; choose one with --node NAME`);
}

/**
 * Prefers a set that has its copy, or whose services wait for it, to what is left of older ones.
 */
export function findVolumeSet(
  view: ClusterView,
  { name, nodeId }: SetSelector,
): Checked<VolumeSet> {
  const all = view.volumeSets
    .list()
    .filter(({ volumes }) => volumes.includes(name))
    .filter(
      ({ owner, operation }) =>
        !nodeId || [owner, operation?.previous].some((one) => one?.nodeId === nodeId),
    );
  const live = all.filter(
    (set) => set.operation || listCopyKeys(set).some((key) => view.volumes.get(key)),
  );
  const [set, ...more] = live.length > 0 ? live : all;
  if (more.length > 0)
    return refuseChoice(
      name,
      [set, ...more].flatMap((one) => one?.owner?.nodeName ?? []),
    );
  if (set !== undefined) return ok(set);
  if (view.copiesOfVolume(name).length === 0) return refuse(`volume ${name} not found`, 404);
  return refuse(
    `volume ${name} has no snapshots; give its service the label skein.snapshot.schedule`,
    404,
  );
}

/** An operation that only waits for the tasks to start gives way to the next. */
function findIdleSet(view: ClusterView, selector: SetSelector): Checked<VolumeSet> {
  const found = findVolumeSet(view, selector);
  return found.ok ? (checkIdle(found.value) ?? found) : found;
}

function checkIdle(set: VolumeSet): Checked<never> | undefined {
  if (set.operation === undefined || set.operation.phase === "starting") return undefined;
  return refuse(
    `${describeOperation(set)}; wait, or run: skein volume move ${set.volumes[0]} --cancel`,
  );
}

/**
 * The plan for a request that the set is already carrying out. It changes nothing, but may add the
 * user's word that the owner is off.
 */
function planJoin(
  set: VolumeSet,
  isSame: (operation: VolumeOperation) => boolean,
  isOwnerOff = false,
): Checked<SetPlan> | undefined {
  const { operation } = set;
  if (operation === undefined || operation.phase === "starting") return undefined;
  if (operation.isCancelled || !isSame(operation)) return undefined;
  return toPlan(isOwnerOff ? { ...set, operation: { ...operation, isOwnerOff } } : set);
}

function isBoundFor({ target }: VolumeOperation, to: NodeId | undefined): boolean {
  return to === undefined || to === target?.nodeId;
}

function checkRetired({ retired, volumes: [name] }: VolumeSet): Checked<never> | undefined {
  if (retired.length < RETIRED_COPIES_MAX) return undefined;
  return refuse(
    `volume ${name} has too many retired copies\nRun: skein volume discard ${name} --copy ID`,
  );
}

export function planSnapshot({ view, wall }: SetContext, selector: SetSelector): Checked<SetPlan> {
  const found = findIdleSet(view, selector);
  if (!found.ok) return found;
  const set = found.value;
  if (!isSetScheduled(view, set)) {
    return refuse(
      `volume ${selector.name} has no service with the label skein.snapshot.schedule; add it`,
    );
  }
  const fault = findCaptureFault(view, set);
  if (fault !== undefined) return refuse(`cannot take a snapshot: ${fault}`);
  return toPlan({
    ...set,
    captures: { ...(set.captures ?? createAttempts(wall)), isRequested: true },
  });
}

export function planBackup({ view, wall }: SetContext, selector: SetSelector): Checked<SetPlan> {
  if (!readOffsitePlan(view))
    return refuse("off-site backups are off\nRun: skein backup --to DESTINATION");
  const found = findIdleSet(view, selector);
  if (!found.ok) return found;
  const set = found.value;
  if (findBackupSource(view, set) === undefined) {
    const copy = view.volumes.get(listCopyKeys(set)[0] ?? "");
    const why = (copy && explainNoCoverage(view, copy)) ?? findSetFault(view, set);
    return refuse(`volume ${selector.name} is not backed up: ${why}`);
  }
  return toPlan(requestBackup(set, wall));
}

export interface MoveOptions {
  readonly to?: NodeId | undefined;
  /** Retires the copies that the target has. */
  readonly replaces?: boolean | undefined;
  readonly isDrain?: true;
}

export function planMove(
  context: SetContext,
  selector: SetSelector,
  options: MoveOptions = {},
): Checked<SetPlan> {
  const found = findOrBuildSet(context, selector, options.to);
  if (!found.ok) return found;

  const set = found.value;
  const joined = planJoin(set, (one) => one.kind === "move" && isBoundFor(one, options.to));
  if (joined !== undefined) return joined;

  const moving = checkIdle(set) ?? beginMove(context, set, options);
  return moving.ok ? toPlan(moving.value) : moving;
}

/** The set of the copy that is to move. A copy that is in none gets one. */
function findOrBuildSet(
  context: SetContext,
  selector: SetSelector,
  to: NodeId | undefined,
): Checked<VolumeSet> {
  const { view } = context;
  const { name, nodeId } = selector;
  const all = view
    .copiesOfVolume(name)
    .filter((copy) => !copy.isRetired && copy.nodeId === (nodeId ?? copy.nodeId));
  const [copy, ...more] =
    [
      all.filter((one) => one.nodeId !== to && one.hasData),
      all.filter((one) => one.nodeId !== to),
    ].find((copies) => copies.length > 0) ?? all;
  if (copy === undefined) return findSetWithoutCopy(view, selector);
  if (more.length > 0)
    return refuseChoice(
      name,
      [copy, ...more].map((one) => getCopyNodeName(view, one)),
    );
  const set = findSetOfCopy(view, name, copy.nodeId);
  const group = findCopyGroup(view, copy);
  if (set !== undefined) return ok(set);
  if (group === undefined)
    return refuse(`volume ${name} cannot move: ${explainNoCoverage(view, copy)}`);
  if (group.sets.length + group.donors.length === 0) return ok(buildSet(context, group));
  return refuse(
    `volume ${name} is mounted with a volume that is being changed or is missing; try again later`,
  );
}

/** A running move may have retired the copy, and a set outlives a copy that is lost. */
function findSetWithoutCopy(view: ClusterView, selector: SetSelector): Checked<VolumeSet> {
  const found = findVolumeSet(view, selector);
  if (found.ok || found.error.status !== 404) return found;

  const { name, nodeId } = selector;
  const retired = view.copiesOfVolume(name).find((one) => one.nodeId === (nodeId ?? one.nodeId));
  if (retired === undefined) return refuse(`volume ${name} not found`, 404);
  return refuse(`volume ${name} cannot move: ${explainNoCoverage(view, retired)}`);
}

function findTarget(
  context: SetContext,
  set: VolumeSet,
  options: MoveOptions,
  allowsOwner: boolean,
): Checked<Node> {
  const { to, replaces = false } = options;
  if (to === undefined) {
    const { standby } = toReportedSet(context.view, set);
    const first =
      allowsOwner && set.owner && !findNodeFault(context.view, set.owner) ? set.owner : standby;
    const prefers = ({ id }: Node): boolean => id === first?.nodeId;
    const chosen = chooseTarget(context, set, { prefers, allowsOwner, replaces });
    return chosen.ok ? chosen : refuse(chosen.error);
  }
  const node = context.view.nodes.get(to);
  if (node === undefined) return refuse(`node ${to} not found`, 404);
  const unfit = createTargetCheck(context, set, replaces)(node);
  return unfit === undefined ? ok(node) : refuse(unfit);
}

export function beginMove(
  context: SetContext,
  set: VolumeSet,
  options: MoveOptions,
): Checked<VolumeSet> {
  const { view, newId } = context;
  const { owner, standby, volumes } = set;
  const fault = findOwnerFault(view, set);
  if (fault !== undefined) {
    const [name = ""] = volumes;
    const canPromote = planPromote(context, { name, nodeId: owner?.nodeId }).ok;
    const remedy = canPromote ? `\nRun: skein volume promote ${name}` : "";
    return refuse(`volume ${name} cannot move: ${fault}${remedy}`);
  }
  if (options.to === owner?.nodeId)
    return refuse(`volume ${volumes[0]} is already on ${owner?.nodeName}`);
  const immovable = explainImmovable(view, listSetServices(view, set));
  if (immovable !== undefined) return refuse(immovable);
  const node = checkRetired(set) ?? findTarget(context, set, options, false);
  if (!node.ok) return node;
  // A move uses its target up, and only the user removes an unused standby.
  const isReused = standby?.nodeId === node.value.id && isSetScheduled(view, set);
  const target = isReused ? standby : { id: newId(), ...toPlace(node.value) };
  const marks = {
    ...(options.replaces && { replaces: true as const }),
    ...(options.isDrain && { isDrain: true as const }),
  };
  return ok(beginOperation(context, set, { kind: "move", phase: "copying", target, ...marks }));
}

export function planCancel(context: SetContext, selector: SetSelector): Checked<SetPlan> {
  const found = findVolumeSet(context.view, selector);
  if (!found.ok) return found;
  const set = found.value;
  const { operation } = set;
  if (operation === undefined)
    return refuse(`volume ${selector.name} has no move, restore or standby promotion`);
  if (operation.phase === "starting") {
    return refuse(
      `volume ${selector.name} is already in use on ${set.owner?.nodeName}; move it back instead`,
    );
  }
  // Ending this install would leave the old directories out of place, and the tasks waiting.
  if (operation.isCancelled && set.owner && !findNodeFault(context.view, set.owner)) {
    return refuse(`it is already cancelled, and volume ${selector.name} is being put back`);
  }
  if (operation.phase === "installing") return toPlan(set, planSwitchBack(context, set));
  const aborted = abortOperation(set, context.wall, CANCELLED);
  return toPlan(
    set,
    writeSets(operation.isDrain ? { ...aborted, drainFailures: DRAIN_FAILURES_MAX } : aborted),
  );
}

export interface PromoteOptions {
  readonly isOwnerOff?: boolean | undefined;
  /** A retired copy, in place of the standby. */
  readonly copyId?: string | undefined;
}

function isPromotable({ discard, discardFailure, standby, isNewer }: RetiredCopy): boolean {
  // Its node may be deleting it right now. An automatic discard waits for the operation (S5).
  if (discard === "requested") return false;

  // Retired directories are what a task has used, so they need no snapshot.
  if (standby === undefined) return true;

  if (standby.snapshot !== undefined) return true;

  // A deletion that failed may have removed some of the files.
  if (discardFailure !== undefined) return false;

  // A standby that proved newer than its owner has a snapshot, though the leader recorded none.
  return isNewer === true;
}

function findSnapshotHolder(
  view: ClusterView,
  set: VolumeSet,
  copyId: string | undefined,
): Checked<Standby> {
  const wanted = copyId ?? findStandIn(view, set)?.id ?? set.standby?.id;
  if (set.standby?.snapshot && set.standby.id === wanted) return ok(set.standby);

  const retired = set.retired.filter(isPromotable);
  const copy = retired.find(({ id }) => id === wanted);
  if (copy !== undefined) {
    const { id, nodeId, nodeName, standby, volumes } = copy;
    const held = standby ?? { volumes: volumes.map(({ name }) => name) };
    return ok({ id, nodeId, nodeName, ...held });
  }

  const [name] = set.volumes;
  const older = retired.at(-1);
  const remedy = older
    ? `To use the old copy on ${older.nodeName}: skein volume promote ${name} --copy ${older.id}`
    : `Run: skein volume restore ${name} --at now`;
  const what = copyId === undefined ? "no standby" : `no copy ${copyId}`;
  return refuse(`volume ${name} has ${what} with a snapshot\n${remedy}`);
}

/** Whether a promotion that names no copy would have chosen this: the standby, or its stand-in. */
function isDefaultTarget(set: VolumeSet, target: Standby | undefined): boolean {
  const { retired, lastOperation } = set;
  const isRetired = retired.some(({ id }) => id === target?.id) || !target?.snapshot;
  return !isRetired || target?.id === lastOperation?.id;
}

export function planPromote(
  context: SetContext,
  selector: SetSelector,
  options: PromoteOptions = {},
): Checked<SetPlan> {
  const found = findVolumeSet(context.view, selector);
  if (!found.ok) return found;
  const set = found.value;
  const { copyId } = options;
  const isSame = ({ kind, target }: VolumeOperation): boolean =>
    kind === "promote" && (copyId ? copyId === target?.id : isDefaultTarget(set, target));
  const early = planJoin(set, isSame, options.isOwnerOff) ?? checkIdle(set);
  if (early !== undefined) return early;

  if (
    context.view.volumeSets
      .list()
      .some((other) => other !== set && other.retired.some(({ id }) => id === copyId))
  ) {
    const { name } = selector;
    const run =
      `skein volume backup --copy ${copyId} ${name} FILE && ` +
      `skein volume restore --replace ${name} FILE`;
    return refuse(`copy ${copyId} belongs to another set by now\nRun: ${run}`);
  }
  const holder = findSnapshotHolder(context.view, set, copyId);
  if (!holder.ok) return holder;
  const target = holder.value;
  const node = findTarget(context, set, { to: target.nodeId }, true);
  const refusal =
    checkRetired(set) ??
    (node.ok ? checkTakeover(context.view, set, target) : fail({ ...node.error, target }));
  if (refusal !== undefined) return refusal;
  const retired = set.retired.map((copy) =>
    copy.id === target.id ? patchRow(copy, { discard: undefined }) : copy,
  );
  const start = {
    kind: "promote",
    phase: "fencing",
    target,
    ...(options.isOwnerOff && { isOwnerOff: true as const }),
  } as const;
  return toPlan(beginOperation(context, { ...set, retired }, start));
}

/** On another node, the target must not separate the tasks from volumes that are still good. */
function checkTakeover(
  view: ClusterView,
  set: VolumeSet,
  target: Standby,
): Checked<never> | undefined {
  const names = listTargetVolumes(set, target);
  const lacking = set.volumes.filter((name) => !names.includes(name)).join(", ");
  if (names.length === 0) return refuse(`the snapshot does not have volume ${lacking}`);
  if (target.nodeId === set.owner?.nodeId) return undefined;
  if (lacking !== "" && isSetSound(view, set)) {
    const remedy = `use a newer one, or first: skein volume move ${names[0]} ${target.nodeName}`;
    return refuse(`the snapshot lacks volume ${lacking}, which would stay behind; ${remedy}`);
  }
  // After a cluster's restore, the global task of a new node waits for just this.
  const services = listSetServices(view, set).filter(
    (service) => !isGlobalService(service) || !isSetAwaited(view, set),
  );
  const immovable = explainImmovable(view, services);
  return immovable === undefined ? undefined : refuse(immovable);
}

export interface RestoreOptions {
  readonly source: RestoreSource;
  readonly to?: NodeId | undefined;
  readonly isOwnerOff?: boolean | undefined;
}

export function planRestore(
  context: SetContext,
  selector: SetSelector,
  options: RestoreOptions,
): Checked<SetPlan> {
  const found = findVolumeSet(context.view, selector);
  if (!found.ok) return found;

  const { source, to: nodeId, isOwnerOff } = options;
  const isSame = (operation: VolumeOperation): boolean =>
    isSameSource(operation.source, source) && isBoundFor(operation, nodeId);
  const isRenamed = source.volumes.some(({ from, to }) => from !== to);
  for (const set of isRenamed ? context.view.volumeSets.list() : [found.value]) {
    const joined = planJoin(set, isSame, isOwnerOff);
    if (joined !== undefined) return joined;
  }

  // A restore under other names leaves this set alone, so the set may be busy.
  if (isRenamed) {
    const named = buildNamedSet(context, source);
    if (!named.ok) return named;
    // No service mounts the new names yet, so those of the original say where the files may go.
    const to = nodeId ?? findAdmittedNode(context.view, found.value)?.id;
    if (to !== undefined) return beginRestore(context, named.value, { ...options, to });
    return refuse("no ready node may run its services; choose one with --node");
  }

  return checkIdle(found.value) ?? beginRestore(context, found.value, options);
}

/** The operation has left out volumes that are no longer in the set. */
function isSameSource(running: RestoreSource | undefined, wanted: RestoreSource): boolean {
  if (running?.repository !== wanted.repository || running.snapshotId !== wanted.snapshotId)
    return false;
  return running.volumes.every((one) => wanted.volumes.some((other) => isDeepEqual(one, other)));
}

function beginRestore(
  context: SetContext,
  set: VolumeSet,
  options: RestoreOptions,
): Checked<SetPlan> {
  const { view, newId } = context;
  const node = checkRetired(set) ?? findTarget(context, set, options, true);
  if (!node.ok) return node;

  // The snapshot may have volumes that have left the set since.
  const volumes = options.source.volumes.filter(({ to }) => set.volumes.includes(to));
  const target = { id: newId(), ...toPlace(node.value), volumes: volumes.map(({ to }) => to) };
  const source = { ...options.source, volumes };
  const start = {
    kind: "restore",
    phase: "copying",
    target,
    source,
    ...(options.isOwnerOff && { isOwnerOff: true as const }),
  } as const;
  return checkTakeover(view, set, target) ?? toPlan(beginOperation(context, set, start));
}

/** The set for a restore under other names. It has no owner until the switch. */
function buildNamedSet(context: SetContext, source: RestoreSource): Checked<VolumeSet> {
  const { view } = context;
  const volumes = source.volumes.map(({ to }) => to).sort();
  for (const [at, name] of volumes.entries()) {
    const invalid = validateVolumeName(name);
    if (invalid !== undefined) return refuse(invalid, 400);
    if (name === volumes[at + 1]) return refuse(`two volumes cannot both be named ${name}`, 400);
    if (view.copiesOfVolume(name).length > 0)
      return refuse(`volume ${name} already exists; choose another name`);
  }
  // An earlier attempt has left its row.
  const left = view.volumeSets
    .list()
    .find((set) => !set.owner && set.volumes.some((name) => volumes.includes(name)));
  return (
    (left && checkIdle(left)) ??
    ok({ ...(left ?? createSet(context)), volumes, directories: [], slots: [] })
  );
}

/**
 * `copyId` names a retired copy, an unused or misplaced standby, or a set that has no copy left.
 */
export function planDiscard(
  { view, wall }: SetContext,
  selector: SetSelector,
  copyId: string,
): Checked<SetPlan> {
  const { name } = selector;
  const found = view.volumeSets
    .list()
    .filter(({ volumes }) => volumes.includes(name))
    .find((set) => [set, set.standby, ...set.retired].some((one) => one?.id === copyId));
  if (found === undefined)
    return refuse(`volume ${name} has no retired copy ${copyId}\nRun: skein volume ls`, 404);
  const busy = checkIdle(found);
  if (busy !== undefined) return busy;
  if (copyId === found.id) {
    const hasCopy =
      found.standby ||
      found.retired.length > 0 ||
      listCopyKeys(found).some((key) => view.volumes.get(key));
    return hasCopy
      ? refuse(`volume ${name} still has copies; remove them first`)
      : toPlan(found, removeSet(found));
  }
  const isStandby = copyId === found.standby?.id;
  if (isStandby && isSetScheduled(view, found) && !isStandbyMisplaced(view, found)) {
    const remedy = isSetLabeled(view, found)
      ? "remove the label skein.snapshot.schedule"
      : "label its service skein.backup.uncovered=ignore";
    return refuse(`copy ${copyId} is the standby; ${remedy} first`);
  }
  const set = isStandby ? retireStandbys(found, wall, "keep") : found;
  const copy = set.retired.find(({ id }) => id === copyId);
  const fault =
    copy && (isRetiredCopyInUse(view, copy) ? "it is in use again" : findNodeFault(view, copy));
  if (fault !== undefined) return refuse(`copy ${copyId} cannot be deleted: ${fault}`);
  return toPlan({
    ...set,
    retired: set.retired.map((one) => (one === copy ? { ...one, discard: "requested" } : one)),
  });
}
