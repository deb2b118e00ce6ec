/**
 * Gives a set its standby, and replaces one that is badly placed.
 *
 * Invariant S5: a standby with a snapshot is deleted only on request, or after a newer snapshot
 * exists and while the owner is ready and has the set's directories.
 */
import type { Node } from "@skein/common/model/node";
import { volumeCopyKey } from "@skein/common/model/volume";
import type { RetiredCopy, Standby, VolumeSet } from "@skein/common/model/volume-set";
import type { ControllerContext } from "../../../store/decision.ts";
import type { ClusterView } from "../../../store/view.ts";
import { isCopyWanted } from "../../../store/volumes/copies.ts";
import { findSetFault, isSetScheduled, listSetServices } from "./members.ts";
import {
  interruptJobs,
  isPlaceReady,
  patchRow,
  requestCapture,
  retireStandby,
  retireStandbys,
  runsVolumeJobs,
  type SetStep,
  toPlace,
} from "./rows.ts";
import { explainUnmetConstraint, listNodesByLoad } from "./targets.ts";

/** How long a standby's node may be down before it is replaced. A reboot must copy nothing. */
export const STANDBY_DOWN_MS_MAX = 3_600_000;

/** Lower is better. `allowed`: the set could be promoted there as it is. */
const RANKS = { allowed: 0, elsewhere: 1, owner: 2, unusable: 3 } as const;

export function isSetSound(view: ClusterView, set: VolumeSet): boolean {
  return isPlaceReady(view, set.owner) && findSetFault(view, set) === undefined;
}

export function stepStandbys(context: ControllerContext, before: VolumeSet): SetStep {
  const { view, wall } = context;
  const set = dropLostCopies(view, before);
  if (!isSetSound(view, set)) return { set };
  if (isSetScheduled(view, set)) return placeStandby(context, set);
  if (set.standby && !set.standby.snapshot) return { set: retireStandbys(set, wall, "discard") };
  // S5. It stays in its field, so that a schedule that returns sends only the changes.
  return { set: replaceNextStandby(set, wall) };
}

/** The set as users see it: an unused standby counts as a retired copy. Never store the result. */
export function toReportedSet(view: ClusterView, set: VolumeSet): VolumeSet {
  if (isSetScheduled(view, set)) return set;
  return retireStandbys(set, set.standby?.snapshot?.takenAt ?? set.updatedAt, "keep");
}

function replaceNextStandby(set: VolumeSet, wall: number, nextStandby?: Standby): VolumeSet {
  const retired = [...set.retired, ...retireStandby(set.nextStandby, wall, "discard")];
  return patchRow(set, { nextStandby, retired });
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

function placeStandby(context: ControllerContext, set: VolumeSet): SetStep {
  const { view, now, wall, newId } = context;
  const services = listSetServices(view, set);
  const waits: number[] = [];
  const rankNode = (node: Node | undefined): number => {
    if (node === undefined || !runsVolumeJobs(node)) return RANKS.unusable;
    if (node.status.state === "down") {
      const leftMs = (node.status.since ?? 0) + STANDBY_DOWN_MS_MAX - now;
      if (leftMs <= 0) return RANKS.unusable;
      waits.push(leftMs);
    }
    if (node.id === set.owner?.nodeId) return RANKS.owner;
    const isTaken = set.volumes.some((name) => {
      const copy = view.volumes.get(volumeCopyKey(name, node.id));
      return copy !== undefined && isCopyWanted(copy);
    });
    return isTaken || explainUnmetConstraint(services, node) ? RANKS.elsewhere : RANKS.allowed;
  };
  const rank = (one: Standby | undefined): number => rankNode(one && view.nodes.get(one.nodeId));
  const [current, next] = [rank(set.standby), rank(set.nextStandby)];
  const best =
    Math.min(current, next) === RANKS.allowed
      ? undefined
      : listNodesByLoad(view)
          .filter((node) => rankNode(node) < Math.min(current, next))
          .toSorted((a, b) => rankNode(a) - rankNode(b))[0];
  const wait = waits.length > 0 && { waitMs: Math.min(...waits) };
  const added = best && { id: newId(), ...toPlace(best) };
  if (added === undefined && (set.nextStandby === undefined || next < current))
    return { set, ...wait };
  const base = requestCapture(interruptJobs(set));
  if (added !== undefined && set.standby?.snapshot === undefined) {
    return { set: { ...retireStandbys(base, wall, "discard"), standby: added } };
  }
  // The old standby stays until its successor has a snapshot (S5, results.ts).
  return { set: replaceNextStandby(base, wall, added) };
}
