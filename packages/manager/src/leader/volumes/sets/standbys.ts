/**
 * Gives a set its standby, and replaces one that is badly placed.
 *
 * Invariants:
 *   S5. A standby with a snapshot is deleted only on request, or after a newer snapshot exists and
 *       while the owner is ready and has the set's directories. The removal of its volumes can be
 *       such a request (removal.ts). A newer snapshot on the owner's disk alone is not enough.
 *   S11. An automatic standby is created only on the owner, or where the set's services may run.
 *        It gets its first files nowhere else.
 */

import type { Node } from "@skein/common/model/node";
import { volumeCopyKey } from "@skein/common/model/volume";
import type { RetiredCopy, Standby, VolumeSet } from "@skein/common/model/volume-set";
import { getRemainingMs } from "@skein/common/time";
import type { ControllerContext } from "../../../store/decision.ts";
import { nodeName } from "../../../store/node-name.ts";
import type { ClusterView } from "../../../store/view.ts";
import { isCopyWanted } from "../../../store/volumes/copies.ts";
import { isExcludedByReservation } from "../../scheduler/availability.ts";
import { mayHavePlatform } from "../../scheduler/filter.ts";
import { isBackupDue } from "./attempts.ts";
import { getOffsitePlan, isSetLabeled, isSetScheduled } from "./coverage.ts";
import { findSetFault, listSetServices } from "./members.ts";
import { discardReleased, markAutomatic } from "./removal.ts";
import {
  getBackoffMs,
  interruptJobs,
  isCoveredOffsite,
  isPlaceReady,
  type Place,
  patchRow,
  requestCapture,
  retireStandby,
  retireStandbys,
  runsVolumeJobs,
  type SetStep,
  toPlace,
} from "./rows.ts";
import { RANKS, rankStandbyCandidate } from "./standby-rank.ts";
import {
  admitsSetServices,
  type Barrier,
  findConstraintBarrier,
  listNodesByLoad,
} from "./targets.ts";

/** How long a standby's node may be down while no backup is due. A reboot must copy nothing. */
export const STANDBY_DOWN_MS_MAX = 3_600_000;

/** The same once a snapshot has failed. */
const STANDBY_MISSED_MS_MAX = 600_000;
/** Snapshots in a row that a node may fail to take. It is then avoided for an hour, up to a day. */
const STANDBY_FAILURES_MAX = 2;
const AVOID_MS_FIRST = 3_600_000;
const AVOID_MS_MAX = 86_400_000;

export function isSetSound(view: ClusterView, set: VolumeSet): boolean {
  return isPlaceReady(view, set.owner) && findSetFault(view, set) === undefined;
}

export function stepStandbys(context: ControllerContext, before: VolumeSet): SetStep {
  const { view, wall } = context;
  const set = discardReleased(view, markAutomatic(view, dropLostCopies(view, before)), wall);

  // S5. While the owner's copy is in doubt, any standby may hold the last of the data.
  if (!isSetSound(view, set)) {
    // A standby that was returning can be promoted only as a retired copy.
    return { set: set.nextStandby?.snapshot ? replaceNextStandby(interruptJobs(set), wall) : set };
  }

  if (isSetScheduled(view, set)) return placeStandby(context, set);

  // Nothing asks for snapshots, and the standby holds none.
  if (set.standby && !set.standby.snapshot) return { set: retireStandbys(set, wall, "discard") };

  // S5. It stays in its field, so that a schedule that returns sends only the changes.
  return { set: replaceNextStandby(set, wall) };
}

/** The set as users see it: an unused standby counts as a retired copy. Never store the result. */
export function toReportedSet(view: ClusterView, stored: VolumeSet): VolumeSet {
  const set = discardReleased(view, stored, stored.updatedAt);
  if (isSetScheduled(view, set)) return set;
  return retireStandbys(set, set.standby?.snapshot?.takenAt ?? set.updatedAt, "keep");
}

/**
 * A move to the standby's node uses that standby up, and its successor needs a whole copy. Until it
 * has one, a promotion uses the files that the move left, which are newer than any snapshot was.
 */
export function findStandIn(view: ClusterView, set: VolumeSet): RetiredCopy | undefined {
  const move = set.operation ?? set.lastOperation;
  if (move?.kind !== "move" || set.standby?.snapshot || !isSetScheduled(view, set))
    return undefined;

  // The switch gave that copy the move's ID.
  const copy = set.retired.find(({ id }) => id === move.id);
  if (copy === undefined || copy.discard || copy.discardFailure) return undefined;
  const isOutdated = isCoveredOffsite(set, copy.retiredAt + 1);
  return isOutdated || isRetiredCopyInUse(view, copy) ? undefined : copy;
}

function replaceNextStandby(set: VolumeSet, wall: number, nextStandby?: Standby): VolumeSet {
  const others = set.retired.filter(({ id }) => id !== nextStandby?.id);
  const retired = [...others, ...retireStandby(set.nextStandby, wall, "discard")];
  return patchRow(set, { nextStandby, retired });
}

/**
 * S5. True for a standby that gave way to one on the owner's disk, as when its node was down. It is
 * kept, and used again once its node can. A failing node is freed once that data is off site.
 */
export function isStandbyAwaited(view: ClusterView, set: VolumeSet, copy: RetiredCopy): boolean {
  const { owner, standby, standbyFailures } = set;
  const snapshot = copy.discard === "automatic" ? copy.standby?.snapshot : undefined;
  if (snapshot === undefined || copy.nodeId === owner?.nodeId) return false;
  if (standby?.nodeId !== owner?.nodeId || !isSetScheduled(view, set)) return false;

  const isFull = view.nodes.get(copy.nodeId)?.description.diskFull === true;
  const isFailing = (standbyFailures?.[copy.nodeId]?.count ?? 0) >= STANDBY_FAILURES_MAX;
  return !(isFull || isFailing) || !isCoveredOffsite(set, snapshot.takenAt);
}

function findAwaitedStandby(view: ClusterView, set: VolumeSet, node: Node): Standby | undefined {
  const copy = set.retired.find(
    (one) => one.nodeId === node.id && isStandbyAwaited(view, set, one),
  );
  return copy && { id: copy.id, ...toPlace(node), ...copy.standby };
}

/** True if a task has used the retired directories again, so they are an ordinary copy. */
export function isRetiredCopyInUse(view: ClusterView, { nodeId, volumes }: RetiredCopy): boolean {
  return volumes.some(({ name, identity }) => {
    const copy = view.volumes.get(volumeCopyKey(name, nodeId));
    return copy?.identity === identity && !copy.isRetired && !copy.isMissing;
  });
}

function dropLostCopies(view: ClusterView, set: VolumeSet): VolumeSet {
  const keep = <Copy extends Standby>(copy: Copy | undefined): Copy | undefined =>
    copy && view.nodes.get(copy.nodeId) ? copy : undefined;
  const retired = set.retired.filter(
    (one) => view.nodes.get(one.nodeId) && !isRetiredCopyInUse(view, one),
  );
  const [standby, next] = [keep(set.standby), keep(set.nextStandby)];
  if (standby === set.standby && next === set.nextStandby) return { ...set, retired };
  const nextStandby = standby && next;
  return patchRow(interruptJobs(set), { standby: standby ?? next, nextStandby, retired });
}

/** `waits` gets the time after which the rank changes by itself. */
function rankStandbyNode(
  { view, now, wall }: ControllerContext,
  set: VolumeSet,
  node: Node | undefined,
  waits: number[],
): number {
  if (node === undefined || !runsVolumeJobs(node)) return RANKS.unusable;

  if (node.status.state === "down") {
    if (isBackupDue(view, set, wall)) return RANKS.unusable;
    const limitMs = set.snapshotFailure ? STANDBY_MISSED_MS_MAX : STANDBY_DOWN_MS_MAX;
    const leftMs = (node.status.since ?? 0) + limitMs - now;
    if (leftMs <= 0) return RANKS.unusable;
    waits.push(leftMs);
  }

  const { at = 0, count = 0 } = set.standbyFailures?.[node.id] ?? {};
  const leftMs = getRemainingMs(at, getBackoffMs(count - 1, AVOID_MS_FIRST, AVOID_MS_MAX), wall);
  const holds = (one: Standby | undefined): boolean =>
    one?.nodeId === node.id && one.snapshot !== undefined;
  const isHolder = holds(set.standby);
  const isReturning = holds(set.nextStandby) || holds(findAwaitedStandby(view, set, node));
  // The standby's own node must take a snapshot first, or it would end its successor's first copy.
  const isFailing = count >= STANDBY_FAILURES_MAX && (leftMs > 0 || isHolder);
  if (isFailing && leftMs > 0) waits.push(leftMs);

  const hasOwnCopy = set.volumes.some((name) => {
    const copy = view.volumes.get(volumeCopyKey(name, node.id));
    return copy !== undefined && isCopyWanted(copy);
  });
  return rankStandbyCandidate({
    isOwner: node.id === set.owner?.nodeId,
    isHolder,
    isFailing: isFailing || node.description.diskFull === true,
    hasOffsiteBackups: getOffsitePlan(view) !== undefined,
    isBarred: explainBarred(view, set, node) !== undefined,
    hasOwnCopy,
    isAdmitted: isReturning || isSetLabeled(view, set) || admitsSetServices(view, set, node),
  });
}

/** Why a promotion would be refused, and the update that would allow it. */
export function explainUnpromotable(
  view: ClusterView,
  set: VolumeSet,
  place: Place | undefined = set.standby,
): Barrier | undefined {
  const node = place && view.nodes.get(place.nodeId);
  if (node === undefined || node.id === set.owner?.nodeId) return undefined;
  return explainBarred(view, set, node);
}

/** True if an automatic standby has files where its services may not run. It came before that. */
export function isStandbyMisplaced(view: ClusterView, set: VolumeSet): boolean {
  const isAutomatic = isSetScheduled(view, set) && !isSetLabeled(view, set);
  return isAutomatic && explainUnpromotable(view, set) !== undefined;
}

/**
 * S11. An empty standby whose node becomes excluded is replaced, but not while the owner is silent
 * (S5). That owner may still be sending, so the standby's node must refuse it.
 */
export function mayGetFiles(view: ClusterView, set: VolumeSet, standby: Standby): boolean {
  if (standby.snapshot !== undefined || isSetLabeled(view, set)) return true;
  return explainUnpromotable(view, set, standby) === undefined;
}

/** A drain or a pause is temporary, so it does not count. */
function explainBarred(view: ClusterView, set: VolumeSet, node: Node): Barrier | undefined {
  const services = listSetServices(view, set);
  const isReserved = services.some(({ spec }) =>
    isExcludedByReservation(node, spec.task.constraints),
  );
  const name = nodeName(node);
  const unfit = services.find(({ spec }) => !mayHavePlatform(node, spec.task.platforms))?.spec.name;
  if (unfit) {
    const cause = `the image lacks the platform of ${name}`;
    return { cause, updates: "service", args: `--image IMAGE ${unfit}` };
  }
  const unmet = findConstraintBarrier(services, node);
  if (unmet || !isReserved) return unmet;
  const args = `--availability active ${name}`;
  return { cause: `node ${name} is reserved`, updates: "node", args };
}

function placeStandby(context: ControllerContext, set: VolumeSet): SetStep {
  const { view, wall, newId } = context;
  const waits: number[] = [];
  const rankNode = (node: Node | undefined): number => rankStandbyNode(context, set, node, waits);
  const rank = (one: Standby | undefined): number => rankNode(one && view.nodes.get(one.nodeId));
  const [current, next] = [rank(set.standby), rank(set.nextStandby)];
  const bestRank = Math.min(current, next);
  const [better] = (bestRank === RANKS.allowed ? [] : listNodesByLoad(view))
    .filter((node) => rankNode(node) < bestRank)
    .toSorted((a, b) => rankNode(a) - rankNode(b));

  // No node is better, and a successor, if there is one, is still worth its first copy.
  const isSuccessorUseless = set.nextStandby !== undefined && next >= current;
  if (better === undefined && !isSuccessorUseless) {
    return { set, ...(waits.length > 0 && { waitMs: Math.min(...waits) }) };
  }

  // The standby is as well placed as its successor again, so the successor goes.
  const base = requestCapture(interruptJobs(set));
  if (better === undefined) return { set: replaceNextStandby(base, wall) };

  // A standby without a snapshot holds nothing, and is replaced at once.
  const added = { id: newId(), ...toPlace(better) };
  if (set.standby?.snapshot === undefined) {
    return { set: { ...retireStandbys(base, wall, "discard"), standby: added } };
  }

  // The old standby stays until its successor has a snapshot (S5, results.ts).
  return { set: replaceNextStandby(base, wall, findAwaitedStandby(view, set, better) ?? added) };
}
