/** Records the result of a node's job in its set. The controller decides what follows from it. */
import type { NodeId } from "@skein/common/ids";
import { volumeCopyKey } from "@skein/common/model/volume";
import type { VolumeJob, VolumeJobOf, VolumeJobResult } from "@skein/common/model/volume-job";
import type { Snapshot, Standby, VolumeOperation, VolumeSet } from "@skein/common/model/volume-set";
import type { Command } from "../../../store/command.ts";
import { isDeepEqual } from "../../../store/compare.ts";
import type { ClusterView } from "../../../store/view.ts";
import { completeAttempt, failAttempt } from "./attempts.ts";
import { listNodeJobs } from "./jobs.ts";
import { patchRow, retireStandby, writeSets } from "./rows.ts";
import { abortOperation } from "./switch.ts";

const NO_SNAPSHOT = "the node reported no snapshot";

/** Undefined if the node has no such job, or if the result is recorded already. */
export function planJobResult(
  view: ClusterView,
  nodeId: NodeId,
  { jobId, result }: { readonly jobId: string; readonly result: VolumeJobResult },
  wall: number,
): Command | undefined {
  const job = listNodeJobs(view, nodeId).find(({ id }) => id === jobId);
  const before = job && view.volumeSets.get(job.setId);
  if (job === undefined || before === undefined) return undefined;
  const set = recordResult(before, job, result, wall);
  if (isDeepEqual(set, before)) return undefined;
  // The node reports no removal, since a late one could be taken for that of a newer directory.
  const copies = (job.kind === "discard" && result.error === undefined ? job.volumes : []).flatMap(
    ({ name, identity }) => {
      const copy = view.volumes.get(volumeCopyKey(name, nodeId));
      return copy?.identity === identity ? { id: copy.id, version: copy.version } : [];
    },
  );
  return { ...writeSets(set), copies };
}

function recordResult(
  set: VolumeSet,
  job: VolumeJob,
  result: VolumeJobResult,
  wall: number,
): VolumeSet {
  const { operation } = set;
  if (job.kind === "receive") return set;
  if (job.kind === "discard") return recordDiscard(set, job, result, wall);
  if (job.kind === "backup") return recordBackup(set, job, result, wall);
  if (operation === undefined) return recordCapture(set, result, wall);
  if (job.kind === "fetch") {
    if (result.error === undefined) return { ...set, operation: { ...operation, hasImages: true } };
    const node = operation.target?.nodeName;
    return abortOperation(set, wall, `node ${node} cannot fetch the image: ${result.error}`);
  }
  if (job.kind === "lock") return { ...set, operation: recordLock(operation, result, wall) };
  return recordRound(set, operation, { job, result, wall });
}

function withSnapshot(standby: Standby, snapshot: Snapshot, volumes: readonly string[]): Standby {
  return { ...standby, snapshot, volumes: [...volumes] };
}

function recordCapture(set: VolumeSet, result: VolumeJobResult, wall: number): VolumeSet {
  const { error, warning, snapshot } = result;
  const standby = set.nextStandby ?? set.standby;
  if (error !== undefined || !snapshot || !standby || !set.captures) {
    return failAttempt(set, "captures", error ?? NO_SNAPSHOT, wall);
  }
  return patchRow(set, {
    standby: withSnapshot(standby, snapshot, set.volumes),
    nextStandby: undefined,
    retired: [...set.retired, ...retireStandby(set.nextStandby && set.standby, wall, "discard")],
    captures: completeAttempt(set.captures, warning, wall),
    snapshotFailure: undefined,
  });
}

function recordBackup(
  set: VolumeSet,
  { repository }: VolumeJobOf<"backup">,
  { error, warning, snapshot }: VolumeJobResult,
  wall: number,
): VolumeSet {
  const { backups } = set;
  if (error !== undefined || !snapshot || !backups)
    return failAttempt(set, "backups", error ?? NO_SNAPSHOT, wall);
  return patchRow(set, {
    offsite: { repository, takenAt: snapshot.takenAt, savedAt: wall, settings: backups.basis },
    offsiteFailure: undefined,
    backups: completeAttempt(backups, warning, wall),
  });
}

/** A failed discard is not repeated. The copy stays listed, and the user can ask again. */
function recordDiscard(
  set: VolumeSet,
  job: VolumeJob,
  { error }: VolumeJobResult,
  wall: number,
): VolumeSet {
  const retired = set.retired.flatMap((copy) => {
    if (!job.id.startsWith(`${copy.id}/discard/`)) return copy;
    if (error === undefined) return [];
    // The time is part of the next job's ID, so it must differ.
    const at = Math.max(wall, (copy.discardFailure?.at ?? 0) + 1);
    // Some of its files may be gone, so it can no longer be promoted.
    return patchRow(copy, {
      discard: undefined,
      discardFailure: { at, error },
      standby: copy.standby && {},
    });
  });
  return { ...set, retired };
}

/** A result counts only while the operation waits for it. */
function recordLock(
  operation: VolumeOperation,
  { error }: VolumeJobResult,
  at: number,
): VolumeOperation {
  const { phase, failure } = operation;
  if ((phase !== "stopping" && phase !== "fencing") || failure !== undefined) return operation;
  return error === undefined
    ? { ...operation, isLocked: true }
    : { ...operation, failure: { at, error, count: 1 } };
}

interface Outcome {
  readonly job: VolumeJob;
  readonly result: VolumeJobResult;
  readonly wall: number;
}

function recordRound(
  set: VolumeSet,
  before: VolumeOperation,
  { job, result, wall }: Outcome,
): VolumeSet {
  const { error, snapshot, warning = before.warning } = result;
  const mode = job.kind === "capture" ? job.mode : undefined;
  const round = before.round && { ...before.round, isDone: true as const };
  if (error !== undefined) {
    const failure = { at: wall, error, count: (before.failure?.count ?? 0) + 1 };
    const operation = patchRow(before, { round, failure });
    return {
      ...set,
      operation,
      ...(mode === "snapshot" && { snapshotFailure: { at: wall, error } }),
    };
  }
  let { target } = before;
  if (target && snapshot && mode !== "prepare") {
    target = withSnapshot(target, snapshot, mode ? set.volumes : (target.volumes ?? set.volumes));
  }
  return patchRow(set, {
    operation: patchRow(before, { round, target, warning, failure: undefined }),
    standby: set.standby?.id === target?.id ? target : set.standby,
  });
}
