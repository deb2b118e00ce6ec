/**
 * How an operation begins and ends, and its switch.
 *
 * Invariants:
 *   S6. The switch and an abort each raise the epoch, in the entry that ends the tasks' hold.
 *   S7. The switch deletes nothing. Every directory that it takes out of use is listed as retired.
 */
import { compareIds } from "@skein/common/ids";
import type { Node } from "@skein/common/model/node";
import { type VolumeCopy, volumeCopyKey } from "@skein/common/model/volume";
import type {
  RetiredCopy,
  Standby,
  VolumeOperation,
  VolumeSet,
} from "@skein/common/model/volume-set";
import { isDeepEqual } from "../../../store/compare.ts";
import type { ClusterView } from "../../../store/view.ts";
import { createCopy } from "../../../store/volumes/copies.ts";
import { doesServiceMount } from "../../../store/volumes/mounts.ts";
import { toDirectories } from "./groups.ts";
import { findSetOfCopy, getSlotService } from "./members.ts";
import {
  interruptJobs,
  isPlaceReady,
  type Place,
  patchRow,
  requestCapture,
  retireStandby,
  retireStandbys,
  type SetCommand,
  type SetContext,
  toPlace,
  toShortText,
  writeSets,
} from "./rows.ts";
import { isSetSound } from "./standbys.ts";

export const CANCELLED = { error: "it was cancelled", isCancelled: true } as const;
type Failure = string | typeof CANCELLED;

type Start = Omit<VolumeOperation, "id" | "startedAt">;

export function beginOperation(
  { view, wall, newId }: SetContext,
  set: VolumeSet,
  start: Start,
): VolumeSet {
  const operation = markSilentOwner(view, set, { id: newId(), startedAt: wall, ...start });
  return { ...interruptJobs(endOperation(set, wall)), operation };
}

/** For S10. A move gives up no write, and a cluster's restore has a rule of its own. */
export function markSilentOwner(
  view: ClusterView,
  { owner }: VolumeSet,
  operation: VolumeOperation,
): VolumeOperation {
  if (operation.kind === "move" || operation.rebuild || operation.isOwnerSilent) return operation;
  return owner && !isPlaceReady(view, owner) ? { ...operation, isOwnerSilent: true } : operation;
}

export function endOperation(set: VolumeSet, endedAt: number, error?: Failure): VolumeSet {
  if (set.operation === undefined) return set;
  const { id, kind, warning } = set.operation;
  const lastOperation = {
    id,
    kind,
    endedAt,
    ...(typeof error === "string" ? { error: toShortText(error) } : error),
    ...(warning !== undefined && { warning }),
  };
  return patchRow(set, { operation: undefined, lastOperation });
}

/** Gives up the target, unless the set had it before the operation. */
export function releaseTarget(set: VolumeSet, wall: number): VolumeSet {
  const { target, kind } = set.operation ?? {};
  if (target === undefined || [set.standby, ...set.retired].some((one) => one?.id === target.id))
    return set;
  // What a restore has fetched is still off site.
  const held = kind === "restore" ? patchRow(target, { snapshot: undefined }) : target;
  return { ...set, retired: [...set.retired, ...retireStandby(held, wall, "discard")] };
}

/** Only before the switch. */
export function abortOperation(set: VolumeSet, wall: number, error: Failure): VolumeSet {
  const drainFailures = set.operation?.isDrain ? (set.drainFailures ?? 0) + 1 : set.drainFailures;
  const ended = endOperation(releaseTarget(set, wall), wall, error);
  return patchRow(ended, { epoch: set.epoch + 1, drainFailures }); // S6
}

/** The volumes that the target becomes. */
export function listTargetVolumes(set: VolumeSet, target: Standby | undefined): readonly string[] {
  return set.volumes.filter((name) => target?.volumes?.includes(name) ?? true);
}

/** A node accepts only 24 hexadecimal digits as an identity. */
function toIdentity(id: string): string {
  const value = [...id].reduce((sum, char) => sum * 131n + BigInt(char.charCodeAt(0)), 0n);
  return BigInt.asUintN(96, value).toString(16).padStart(24, "0");
}

type CopyWrite = SetCommand["copies"][number];

function putCopy(view: ClusterView, row: VolumeCopy): CopyWrite {
  return { id: row.id, version: view.volumes.get(row.id)?.version ?? 0, row };
}

/** As `retireCopy` (writes.ts): the row stays as long as there may be files. */
function retireRow(view: ClusterView, copy: VolumeCopy): CopyWrite {
  if (copy.isMissing || !view.nodes.get(copy.nodeId)) return { id: copy.id, version: copy.version };
  return putCopy(view, { ...copy, slots: [], isRetired: true });
}

function listRows(
  view: ClusterView,
  names: readonly string[],
  place: Place | undefined,
): VolumeCopy[] {
  return names.flatMap(
    (name) => (place && view.volumes.get(volumeCopyKey(name, place.nodeId))) ?? [],
  );
}

/** S7. Leaves out what is listed already, as after a move back to an earlier owner. */
function listAsRetired(
  { view, wall, newId }: SetContext,
  set: VolumeSet,
  rows: readonly VolumeCopy[],
  id?: string,
): readonly RetiredCopy[] {
  const node = rows[0] && view.nodes.get(rows[0].nodeId);
  const listed = set.retired.flatMap(({ volumes }) => volumes.map(({ identity }) => identity));
  const volumes = toDirectories(rows.filter(({ isMissing }) => !isMissing)).filter(
    ({ identity }) => !listed.includes(identity),
  );
  return node && volumes.length > 0
    ? [{ id: id ?? newId(), ...toPlace(node), retiredAt: wall, volumes }]
    : [];
}

/** The retired directories that a promotion brings back. None if its target is a standby. */
export function listReturning({ retired, operation }: VolumeSet): RetiredCopy["volumes"] {
  return retired.find(({ id }) => id === operation?.target?.id)?.volumes ?? [];
}

/** Makes `node` the owner. The new rows have identities that only `install` puts in place. */
export function planSwitch(
  context: SetContext,
  before: VolumeSet,
  operation: VolumeOperation,
  node: Node,
): SetCommand {
  const { view, wall, newId } = context;
  const { owner } = before;
  const names = listTargetVolumes(before, operation.target);
  const isInPlace = owner?.nodeId === node.id;
  const left = isInPlace ? [] : listRows(view, names, owner);
  const displaced = listRows(view, names, toPlace(node));
  const rows = names.map((name): VolumeCopy => {
    const [old] = listRows(view, [name], owner);
    const mounts = (slot: string): boolean => {
      const service = getSlotService(view, slot);
      return service === undefined || doesServiceMount(service, name);
    };
    const slots = old?.slots.length ? old.slots : before.slots.filter(mounts);
    const identity =
      listReturning(before).find((one) => one.name === name)?.identity ?? toIdentity(newId());
    return { ...createCopy(name, node, wall), identity, slots, hasData: true };
  });
  const untouched = isInPlace ? before.directories.filter(({ name }) => !names.includes(name)) : [];
  const directories = [...untouched, ...toDirectories(rows)].sort((a, b) =>
    compareIds(a.name, b.name),
  );
  // Only a restore beside a responding owner is meant to undo the latest writes.
  const isLossy = operation.kind === "promote" || operation.isOwnerSilent || operation.isOwnerOff;
  const markLoss = (copy: RetiredCopy): RetiredCopy =>
    isLossy && copy.nodeId === owner?.nodeId ? { ...copy, hasLostWrites: true } : copy;
  let set = takeTarget(before, operation.target?.id);
  // The standby has what the new copy lacks, and the old copy may never be seen again.
  if (operation.kind !== "move" && !isSetSound(view, before))
    set = retireStandbys(set, wall, "keep");
  const row = patchRow(requestCapture(set), {
    owner: toPlace(node),
    epoch: before.epoch + 1,
    volumes: directories.map(({ name }) => name),
    directories,
    retired: [
      set.retired,
      // `findStandIn` knows it by this ID.
      listAsRetired(context, set, left, operation.id).map(markLoss),
      listAsRetired(context, before, displaced).map(markLoss),
    ].flat(),
    drainFailures: undefined,
    operation: patchRow(operation, {
      previous: owner && { ...owner, directories: before.directories },
    }),
  });
  const holders = new Set(names.flatMap((name) => findSetOfCopy(view, name, node.id) ?? []));
  const replaced = [...holders]
    .filter(({ id }) => id !== set.id)
    .map((other) => patchRow(retireStandbys(other, wall, "keep"), { owner: undefined }));
  const copies = [
    ...left.map((copy) => retireRow(view, copy)),
    ...rows.map((copy) => putCopy(view, copy)),
  ];
  return { ...writeSets(row, ...replaced), copies };
}

/** The target is no longer a standby, nor a retired copy. */
function takeTarget(set: VolumeSet, id: string | undefined): VolumeSet {
  const retired = set.retired.flatMap((copy) => {
    if (copy.id !== id) return copy;
    // S7: a directory whose volume has left the set stays retired.
    const volumes = copy.volumes.filter(({ name }) => !set.volumes.includes(name));
    return volumes.length > 0 ? { ...copy, volumes } : [];
  });
  if (set.standby?.id !== id) return { ...set, retired };
  return patchRow(set, { standby: set.nextStandby, nextStandby: undefined, retired });
}

/**
 * The user cancels an install that does not end. No task has used the new copy, so the old one
 * takes over again. If there is none, the tasks wait for the new one.
 */
export function planSwitchBack(context: SetContext, set: VolumeSet): SetCommand {
  const { view, wall, newId } = context;
  const { operation } = set;
  const { previous, target } = operation ?? {};
  const names = listTargetVolumes(set, target);
  const retired = [...set.retired, ...retireStandby(target?.snapshot && target, wall, "keep")];
  const ended = { ...endOperation(set, wall, CANCELLED), epoch: set.epoch + 1, retired };

  // A second cancellation gives up the install that was to put the old directories back.
  if (!operation || operation.isCancelled) return writeSets(ended);

  const node = previous && view.nodes.get(previous.nodeId);
  if (!previous || !node) return writeSets(ended);

  const old = previous.directories.filter(({ name }) => names.includes(name));
  if (!canTakeOverAgain(view, set, previous, old)) return writeSets(ended);

  // S7: the old directories get their rows back, and the new ones are listed as retired.
  const fresh = listRows(view, names, set.owner);
  const copies = old.map(({ name, identity }): CopyWrite => {
    const slots = fresh.find((copy) => copy.name === name)?.slots ?? [];
    return putCopy(view, { ...createCopy(name, node, wall), identity, slots, hasData: true });
  });
  const volumes = toDirectories(fresh);
  const unused = set.owner ? [{ id: newId(), ...set.owner, retiredAt: wall, volumes }] : [];
  const returned = patchRow(ended, {
    owner: toPlace(node),
    directories: previous.directories,
    volumes: previous.directories.map(({ name }) => name),
    retired: [...retired, ...unused],
  });

  // An install on another node has not touched the old directories.
  if (node.id !== set.owner?.nodeId) {
    const given = fresh.map((copy) => retireRow(view, copy));
    return { ...writeSets(returned), copies: [...given, ...copies] };
  }

  // On the same node, the install may have moved them aside. Another one puts them back.
  const undo = patchRow(operation, {
    isCancelled: true,
    round: { number: (operation.round?.number ?? 0) + 1, startedAt: wall },
    failure: undefined,
    target: { id: newId(), ...toPlace(node), volumes: names },
  });
  const row = patchRow(returned, { operation: undo, lastOperation: set.lastOperation });
  return { ...writeSets(row), copies };
}

/** Whether the previous owner still has `old`, the directories that the switch took out of use. */
function canTakeOverAgain(
  view: ClusterView,
  set: VolumeSet,
  previous: Place,
  old: VolumeSet["directories"],
): boolean {
  const names = listTargetVolumes(set, set.operation?.target);
  if (old.length !== names.length) return false;

  // A directory that was missing at the switch was not listed as retired.
  const listed = set.retired.flatMap(({ volumes }) => volumes.map(({ identity }) => identity));
  if (!old.every(({ identity }) => listed.includes(identity))) return false;

  // On the same node, the rows already describe the new directories.
  if (previous.nodeId === set.owner?.nodeId) return true;

  // Something else may have taken the old directories' place since.
  return isDeepEqual(toDirectories(listRows(view, names, previous)), old);
}
