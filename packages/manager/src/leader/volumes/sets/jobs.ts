/**
 * Derives each node's jobs from the table. Their IDs are stored, so a new leader lists the same.
 */
import type { LogIndex, NodeId } from "@skein/common/ids";
import { readLabel } from "@skein/common/model/labels/read";
import { getSetRepository } from "@skein/common/model/offsite";
import type { Service } from "@skein/common/model/service";
import { SNAPSHOT_KEEP_DEFAULT } from "@skein/common/model/snapshot-labels";
import type { VolumeJob, VolumeJobOf } from "@skein/common/model/volume-job";
import type { Standby, VolumeOperation, VolumeSet } from "@skein/common/model/volume-set";
import type { ClusterView } from "../../../store/view.ts";
import { isSetLabeled } from "./coverage.ts";
import { isSetLocked } from "./holds.ts";
import { findMissingImages, findSetFault, findSnapshotKeep, listSetServices } from "./members.ts";
import { type Place, runsVolumeJobs } from "./rows.ts";
import { isRetiredCopyInUse, isSetSound, isStandbyAwaited, mayGetFiles } from "./standbys.ts";
import { listTargetVolumes } from "./switch.ts";

type PlacedJob = readonly [Place | undefined, VolumeJob];

interface Known {
  readonly index: LogIndex;
  readonly jobs: ReadonlyMap<NodeId, readonly VolumeJob[]>;
}

/** The jobs of all nodes are listed together, once for each state of the store. */
const known = new WeakMap<ClusterView, Known>();
const NO_JOBS: readonly VolumeJob[] = [];

export function listNodeJobs(view: ClusterView, nodeId: NodeId): readonly VolumeJob[] {
  const node = view.nodes.get(nodeId);
  if (view.volumeSets.size === 0 || node === undefined || !runsVolumeJobs(node)) return NO_JOBS;
  const last = known.get(view);
  if (last?.index === view.index) return last.jobs.get(nodeId) ?? NO_JOBS;
  const jobs = new Map<NodeId, VolumeJob[]>();
  for (const [place, job] of view.volumeSets.list().flatMap((set) => listSetJobs(view, set))) {
    if (place && jobs.get(place.nodeId)?.push(job) === undefined) jobs.set(place.nodeId, [job]);
  }
  known.set(view, { index: view.index, jobs });
  return jobs.get(nodeId) ?? NO_JOBS;
}

function listSetJobs(view: ClusterView, set: VolumeSet): readonly PlacedJob[] {
  const { operation } = set;
  return [
    ...listReceives(view, set),
    ...(operation ? listOperationJobs(view, set, operation) : listRecurringJobs(view, set)),
    ...listDiscards(view, set),
  ];
}

function head({ id: setId, epoch }: VolumeSet, id: string) {
  return { id, setId, epoch };
}

function listReceives(view: ClusterView, set: VolumeSet): readonly PlacedJob[] {
  const { owner, operation, standby, nextStandby } = set;
  const isMoving = operation?.kind === "move" && operation.previous === undefined;
  // A promotion still takes what the owner has sent, until the standby is sealed.
  const isOpen = operation === undefined || operation.phase === "fencing";
  const open = isOpen
    ? [standby, nextStandby].filter((one) => one && mayGetFiles(view, set, one))
    : [];
  return (isMoving ? [operation.target] : open).flatMap((one): PlacedJob[] => {
    if (one === undefined || owner === undefined) return [];
    const id = `${one.id}/receive/${set.epoch}`;
    return [[one, { ...head(set, id), kind: "receive", standbyId: one.id, from: owner.nodeId }]];
  });
}

/** The labels of the first service that has this one. */
function findLabels(services: readonly Service[], label: string): Readonly<Record<string, string>> {
  return services.find(({ spec }) => label in spec.labels)?.spec.labels ?? {};
}

function listCapture(
  view: ClusterView,
  set: VolumeSet,
  standby: Standby | undefined,
  { id, ...how }: Pick<VolumeJobOf<"capture">, "id" | "mode" | "verifies" | "isAutomatic">,
): readonly PlacedJob[] {
  const node = standby && view.nodes.get(standby.nodeId);
  if (standby === undefined || node === undefined || findSetFault(view, set) !== undefined)
    return [];
  const to = {
    standbyId: standby.id,
    nodeId: node.id,
    controlAddress: node.description.controlAddress,
  };
  const maxPauseMs = readLabel(
    findLabels(listSetServices(view, set), "skein.snapshot.max-pause"),
    "skein.snapshot.max-pause",
  );
  const sequences = set.standby?.snapshot?.sequences;
  const job = { ...head(set, id), volumes: set.directories, to, maxPauseMs, ...how };
  return [[set.owner, { ...job, kind: "capture", ...(sequences && { sequences }) }]];
}

function listRecurringJobs(view: ClusterView, set: VolumeSet): readonly PlacedJob[] {
  const { captures, backups, standby } = set;
  const jobs: PlacedJob[] = [];
  if (captures?.jobId !== undefined) {
    // A label asks for no second copy on the owner's disk while the standby's node is down.
    const isStopgap = set.nextStandby?.nodeId === set.owner?.nodeId;
    const how = {
      id: captures.jobId,
      mode: "snapshot",
      ...(captures.verifies && { verifies: true as const }),
      ...((isStopgap || !isSetLabeled(view, set)) && { isAutomatic: true as const }),
    } as const;
    jobs.push(...listCapture(view, set, set.nextStandby ?? standby, how));
  }
  if (backups?.jobId === undefined || view.cluster === undefined) return jobs;
  const { jobId, standbyId } = backups;
  if (standbyId === undefined ? findSetFault(view, set) : standbyId !== standby?.id) return jobs;
  const held = listTargetVolumes(set, standbyId === undefined ? undefined : standby);
  const job: VolumeJob = {
    ...head(set, jobId),
    kind: "backup",
    repository: getSetRepository(view.cluster.id, set.id),
    ...(standbyId !== undefined && { standbyId }),
    volumes: set.directories.filter(({ name }) => held.includes(name)),
    keep: findSnapshotKeep(view, set) ?? SNAPSHOT_KEEP_DEFAULT,
    verifies: backups.verifies === true,
    ...(backups.verifiedAt === 0 && { readsAll: true }),
    ...(set.offsite?.settings !== backups.basis && { isRequested: true }),
    ...(backups.checksOnly && { checksOnly: true }),
  };
  return [...jobs, [standbyId === undefined ? set.owner : standby, job]];
}

function listOperationJobs(
  view: ClusterView,
  set: VolumeSet,
  operation: VolumeOperation,
): readonly PlacedJob[] {
  const { previous, target, round, phase } = operation;
  const isSwitched = phase === "installing";
  const lock: VolumeJob = {
    ...head(set, `${operation.id}/lock`),
    epoch: set.epoch - (isSwitched ? 1 : 0),
    kind: "lock",
    volumes: previous?.directories ?? set.directories,
  };
  const locks: PlacedJob[] = isSetLocked(set) ? [[isSwitched ? previous : set.owner, lock]] : [];
  const missing = phase === "copying" ? findMissingImages(view, set) : undefined;
  const fetch = { ...head(set, `${operation.id}/fetch`), kind: "fetch" } as const;
  const jobs: PlacedJob[] = missing ? [[target, { ...fetch, ...missing }]] : locks;
  if (target === undefined || round === undefined || round.isDone) return jobs;
  return [...jobs, ...listRoundJob(view, set, operation, target)];
}

function listRoundJob(
  view: ClusterView,
  set: VolumeSet,
  operation: VolumeOperation,
  target: Standby,
): readonly PlacedJob[] {
  const { phase, source } = operation;
  const id = `${operation.id}/${operation.round?.number}`;
  const common = { ...head(set, id), standbyId: target.id };
  if (phase === "finishing") return listCapture(view, set, target, { id, mode: "final" });
  if (phase === "sealing") return [[target, { ...common, kind: "seal" }]];
  if (phase === "installing") {
    const names = listTargetVolumes(set, target);
    const volumes = set.directories.filter(({ name }) => names.includes(name));
    return [[target, { ...common, kind: "install", volumes }]];
  }
  if (phase !== "copying") return [];
  if (source !== undefined) {
    const { repository, ...rest } = source;
    return [[target, { ...common, kind: "restore", repository, source: rest }]];
  }
  // Only a snapshot brings a standby that has one up to date. A move must work without one too.
  const mode = target.snapshot && set.snapshotFailure === undefined ? "snapshot" : "prepare";
  // The final capture does not read the standby again, so the first one checks it for damage.
  const isFirst = operation.round?.number === (operation.failure?.count ?? 0) + 1;
  const verifies = isFirst && target.snapshot && { verifies: true as const };
  return listCapture(view, set, target, { id, mode, ...verifies });
}

function listDiscards(view: ClusterView, set: VolumeSet): readonly PlacedJob[] {
  return set.retired.flatMap((copy): PlacedJob[] => {
    const { id, discard, standby, volumes } = copy;
    if (discard === undefined || isRetiredCopyInUse(view, copy)) return [];
    const mayBeNeeded = set.operation !== undefined || !isSetSound(view, set);
    if (discard === "automatic" && standby?.snapshot && mayBeNeeded) return []; // S5
    if (isStandbyAwaited(view, set, copy)) return [];
    const jobId = `${id}/discard/${copy.discardFailure?.at ?? 0}`;
    return [
      [copy, { ...head(set, jobId), kind: "discard", ...(standby && { standbyId: id }), volumes }],
    ];
  });
}
