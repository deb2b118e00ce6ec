/** Every place that is written, with its newest copies, or why it has none. */

import { isBindName } from "@skein/common/model/bind-label";
import type { OffsiteItem, OffsiteVolume } from "@skein/common/model/offsite";
import type { VolumeCopy } from "@skein/common/model/volume";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { getRemainingMs } from "@skein/common/time";
import { findCaptureFault } from "../leader/volumes/sets/attempts.ts";
import { findBackupSource, getOffsitePlan, isOptedOut } from "../leader/volumes/sets/coverage.ts";
import { explainNoCoverage } from "../leader/volumes/sets/groups.ts";
import {
  findSetOfCopy,
  listCopyKeys,
  listSetServices,
  listSetTasks,
} from "../leader/volumes/sets/members.ts";
import { explainBarredStandby, explainSameDisk } from "../leader/volumes/sets/standby-place.ts";
import type { ClusterView } from "../store/view.ts";
import { listVolumeServices, listWritableSources } from "../store/volumes/mounts.ts";
import { describePlace } from "../store/volumes/place.ts";
import { isFailoverJob } from "../store/volumes/policy.ts";
import { decideBackupState, isVolumeSaved } from "./backup-state.ts";
import { type DataPlace, listDeclaredMounts, listReportedMounts } from "./mount-list.ts";

/** How long lost history is reported. */
const LOSS_SHOWN_MS = 7 * 86_400_000;

export function listDataPlaces(view: ClusterView, wall: number): readonly DataPlace[] {
  const plan = getOffsitePlan(view);
  const sets = view.volumeSets
    .list()
    .filter((set) => (plan ? findBackupSource(view, set) : set.offsite));
  const members = sets.flatMap((set) =>
    set.volumes.map((name): DataPlace => {
      const state = describeBackup(view, set, name);
      const item = addCopies(view, { name, node: "", ...state }, set, wall);
      return item.state === "uncovered" ? leaveOut(view, item) : { item, set };
    }),
  );
  const keys = new Set(sets.flatMap(listCopyKeys));
  const copies = view.volumes
    .list()
    .filter(({ id, name, isRetired }) => !isRetired && !isBindName(name) && !keys.has(id))
    .map((copy) => describeCopy(view, copy, wall));
  const found = [...members, ...copies, ...listReportedMounts(view)];
  const names = new Set(found.map(({ item }) => item.name));
  return [...found, ...listDeclaredMounts(view).filter(({ item }) => !names.has(item.name))];
}

function leaveOut(view: ClusterView, item: OffsiteVolume): DataPlace {
  const services = listVolumeServices(view, item.name);
  const isAtRisk = !services.some(({ spec }) => isOptedOut(spec));
  return { item, isLeftOut: true, isAtRisk, accept: services[0] && "ignore" };
}

/** A copy that no set backs up, or none yet. */
function describeCopy(view: ClusterView, copy: VolumeCopy, wall: number): DataPlace {
  const { name, nodeId, hasData, identity, isMissing } = copy;
  const { node, nodeState } = describePlace(view, copy);
  const set = findSetOfCopy(view, name, nodeId);
  const toItem = (state: OffsiteItem): OffsiteVolume => {
    const item = { name, node, nodeId, ...(!hasData && { bytes: 0 }), ...state };
    return set ? addCopies(view, item, set, wall) : item;
  };
  if (!getOffsitePlan(view)) return { item: toItem({ state: "off" }) };
  const isPresent = hasData && !isMissing && nodeState !== "removed";
  if (isPresent && identity === undefined) {
    const state = nodeState === "down" ? "waiting" : "pending";
    return { item: toItem({ state, reason: "its node has not reported it yet" }) };
  }
  const reason = explainNoCoverage(view, copy);
  const item = toItem(reason ? { state: "uncovered", reason } : { state: "pending" });
  return reason && isPresent ? leaveOut(view, item) : { item };
}

function addCopies(
  view: ClusterView,
  item: OffsiteVolume,
  set: VolumeSet,
  wall: number,
): OffsiteVolume {
  const { owner, standby, offsite } = set;
  const snapshot = standby?.volumes?.includes(item.name) && standby.snapshot;
  const notes = [
    item.reason,
    describeLoss(set, wall),
    explainBarredStandby(view, set)?.join("\n"),
    snapshot && standby?.nodeId === owner?.nodeId && explainSameDisk(view, set),
  ];
  const reason = notes.filter(Boolean).join("\n");
  const stored = item.state === "ok" ? offsite?.stored : undefined;
  return {
    ...item,
    ...(owner && { node: describePlace(view, owner).node, nodeId: owner.nodeId }),
    ...(offsite && isVolumeSaved(set, item.name) && { takenAt: offsite.takenAt }),
    // A snapshot has one size for all its volumes.
    ...(stored?.volumes.length === 1 && { bytes: stored.bytes }),
    ...(snapshot && { standbyAt: snapshot.takenAt }),
    ...(reason && { reason }),
  };
}

export function describeLoss({ offsiteLoss: loss }: VolumeSet, wall: number): string | undefined {
  return loss && getRemainingMs(loss.at, LOSS_SHOWN_MS, wall) > 0
    ? `damage or lost history: ${loss.error}`
    : undefined;
}

function describeBackup(view: ClusterView, set: VolumeSet, name: string): OffsiteItem {
  const plan = getOffsitePlan(view);
  if (plan === undefined) return { state: "off" };
  const item = decideBackupState({
    set,
    volume: name,
    planId: plan.id,
    readsInPlace: findBackupSource(view, set) === "owner",
    canCapture: findCaptureFault(view, set) === undefined,
    deferral: explainDeferral(view, set),
  });
  const remedy = item.state === "failed" && adviseDownOwner(view, set);
  return remedy ? { ...item, reason: `${item.reason}\n${remedy}` } : item;
}

/** What gets a set backed up again while its own node is down. Another attempt would not. */
export function adviseDownOwner(view: ClusterView, set: VolumeSet): string | undefined {
  const owner = set.owner && describePlace(view, set.owner);
  if (owner?.nodeState !== "down") return undefined;
  const job = listSetServices(view, set).find(({ spec }) => isFailoverJob(view, spec));
  const other = job
    ? `run its job on another node: skein service run ${job.spec.name}`
    : "recover the volume as skein status says";
  return `bring ${owner.node} back, or ${other}`;
}

/** Why a backup that is due does not begin. */
export function explainDeferral(view: ClusterView, set: VolumeSet): string | undefined {
  if (set.operation !== undefined) return `it waits for its ${set.operation.kind} to end`;
  if (findBackupSource(view, set) !== "owner") return undefined;
  const task = listSetTasks(view, set).find(({ spec }) => listWritableSources(spec).length > 0);
  return task && `it waits until ${task.serviceName} no longer writes to it`;
}
