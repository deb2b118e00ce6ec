/** Describes sets to clients. */
import type { ListedSet } from "@skein/common/api/volume-set-responses";
import type { Attempts, RetiredCopy, Standby, VolumeSet } from "@skein/common/model/volume-set";
import { isMovedByDrain } from "../../../leader/volumes/sets/holds.ts";
import { listSetServices } from "../../../leader/volumes/sets/members.ts";
import { explainKeptStandby } from "../../../leader/volumes/sets/removal.ts";
import { patchRow } from "../../../leader/volumes/sets/rows.ts";
import { findStandIn, toReportedSet } from "../../../leader/volumes/sets/standbys.ts";
import type { ClusterView } from "../../../store/view.ts";
import { describePlace } from "../../../store/volumes/place.ts";
import { needsNodeOff } from "./commands.ts";
import { explainUnavailableSet, listSetRecoveries } from "./recovery.ts";

export function describeVolumeSet(
  view: ClusterView,
  set: VolumeSet,
  { wall, progress }: { readonly wall: number; readonly progress: ListedSet["progress"] },
): ListedSet {
  const { id, volumes, slots, owner, offsite, lastOperation } = set;
  const { nextStandby, standby = nextStandby, retired } = toReportedSet(view, set);
  const fault = explainUnavailableSet(view, set);
  return {
    id,
    volumes: [...volumes],
    slots: [...slots],
    services: listSetServices(view, set).map(({ spec }) => spec.name),
    ...(owner && { owner: describePlace(view, owner) }),
    ...(fault !== undefined && { fault }),
    needsNodeOff: needsNodeOff(view, set),
    ...(standby && { standby: describeStandby(view, standby) }),
    ...(offsite && { offsite: { takenAt: offsite.takenAt, savedAt: offsite.savedAt } }),
    snapshots: describeAttempts(set.captures, set.snapshotFailure?.error),
    backups: describeAttempts(set.backups, set.offsiteFailure?.error),
    retired: retired.map((copy) => describeRetired(view, set, copy)),
    ...describeOperation(view, set),
    ...(lastOperation && { lastOperation }),
    progress,
    recovery: listSetRecoveries(view, set, wall),
    movesOnDrain: isMovedByDrain(view, set),
  };
}

function describeStandby(view: ClusterView, standby: Standby): NonNullable<ListedSet["standby"]> {
  const snapshot = standby.snapshot && patchRow(standby.snapshot, { sequences: undefined });
  return { id: standby.id, ...describePlace(view, standby), ...(snapshot && { snapshot }) };
}

function describeAttempts(attempts?: Attempts, error?: string): ListedSet["snapshots"] {
  const isPending = (attempts?.isRequested ?? attempts?.jobId) !== undefined;
  return { isPending, ...(error !== undefined && { error }) };
}

function describeRetired(
  view: ClusterView,
  set: VolumeSet,
  copy: RetiredCopy,
): ListedSet["retired"][number] {
  const { id, standby, volumes, retiredAt, discard, discardFailure } = copy;
  const keptBecause = standby && !discard && explainKeptStandby(view, set, copy);
  return {
    ...describeStandby(view, { ...copy, ...standby, volumes: [] }),
    volumes: standby ? [...(standby.volumes ?? set.volumes)] : volumes.map(({ name }) => name),
    identities: volumes.map(({ identity }) => identity),
    retiredAt,
    isStandby: standby !== undefined,
    isUnused: id === set.standby?.id,
    ...(id === findStandIn(view, set)?.id && { isStandIn: true }),
    isDiscarding: discard !== undefined,
    ...(keptBecause && { keptBecause }),
    ...(discardFailure && { error: discardFailure.error }),
  };
}

function describeOperation(view: ClusterView, set: VolumeSet): Pick<ListedSet, "operation"> {
  if (set.operation === undefined) return {};
  const { id, kind, phase, startedAt, target, waitingFor, failure } = set.operation;
  const { previous, source, isCancelled } = set.operation;
  const details = {
    ...(target && { target: describeStandby(view, target) }),
    ...(previous && { previous: describePlace(view, previous) }),
    ...(source && { source }),
    ...(isCancelled && { isCancelled }),
    ...(waitingFor !== undefined && { waitingFor }),
    ...(failure && { error: failure.error }),
  };
  return { operation: { id, kind, phase, startedAt, ...details } };
}
