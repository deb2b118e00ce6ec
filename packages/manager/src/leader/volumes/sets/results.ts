/** Records the result of a node's job in its set. The controller decides what follows from it. */
import type { NodeId } from "@skein/common/ids";
import { isJob } from "@skein/common/model/service-mode";
import { volumeCopyKey } from "@skein/common/model/volume";
import type { VolumeJob, VolumeJobOf, VolumeJobResult } from "@skein/common/model/volume-job";
import type { Snapshot, Standby, VolumeOperation, VolumeSet } from "@skein/common/model/volume-set";
import type { Command } from "../../../store/command.ts";
import { isDeepEqual } from "../../../store/compare.ts";
import type { ClusterView } from "../../../store/view.ts";
import { isTaskWanted } from "../../orchestrator/slot-state.ts";
import { clearSnapshotFailure, completeAttempt, failAttempt, markDamaged } from "./attempts.ts";
import { listNodeJobs } from "./jobs.ts";
import { listSetServices, listSetTasks } from "./members.ts";
import { patchRow, requestCapture, retireStandby, retireStandbys, writeSets } from "./rows.ts";
import { abortOperation } from "./switch.ts";

const NO_SNAPSHOT = "the node reported no snapshot";
const OLDER_STANDBY =
  "the standby had an older snapshot than was shown; skein volume history may have a newer one";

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
  const set = recordResult(before, job, filterResult(view, before, result), wall);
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

/** Leaves out what the row must not store. */
function filterResult(view: ClusterView, set: VolumeSet, result: VolumeJobResult): VolumeJobResult {
  // A job's run or a stopping task ends, and the backup is then repeated.
  const isPassing = listSetTasks(view, set).some(
    (task) => task.iteration !== undefined || !isTaskWanted(task),
  );
  const hasJob = listSetServices(view, set).some(({ spec }) => isJob(spec.mode));
  return isPassing || hasJob ? patchRow(result, { writer: undefined }) : result;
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
  if (result.isOutdated) return recordOlderDisk(set, result.error ?? NO_SNAPSHOT, wall);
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

/** As for a replaced directory (S4): the standby is kept, and so is the epoch's last backup. */
function recordOlderDisk(before: VolumeSet, error: string, wall: number): VolumeSet {
  const set = retireStandbys(abortOperation(before, wall, error), wall, "keep");
  const retired = set.retired.map((copy) =>
    copy.id === before.standby?.id ? patchRow(copy, { isNewer: true, discard: undefined }) : copy,
  );
  return requestCapture({ ...set, retired });
}

function recordCapture(set: VolumeSet, result: VolumeJobResult, wall: number): VolumeSet {
  const { error, warning, snapshot } = result;
  const standby = set.nextStandby ?? set.standby;
  if (!standby || !set.captures) return set;
  const { [standby.nodeId]: failed, ...others } = set.standbyFailures ?? {};
  if (error !== undefined || !snapshot) {
    const own = { at: wall, count: (failed?.count ?? 0) + 1 };
    return {
      ...failAttempt(set, "captures", error ?? NO_SNAPSHOT, wall),
      ...(result.isStandbyFault && { standbyFailures: { ...others, [standby.nodeId]: own } }),
    };
  }
  return patchRow(clearSnapshotFailure(set, wall), {
    standby: withSnapshot(standby, snapshot, set.volumes),
    nextStandby: undefined,
    standbyFailures: set.standbyFailures && others,
    retired: [...set.retired, ...retireStandby(set.nextStandby && set.standby, wall, "discard")],
    captures: completeAttempt(set.captures, warning, wall),
  });
}

function recordBackup(
  before: VolumeSet,
  job: VolumeJobOf<"backup">,
  result: VolumeJobResult,
  wall: number,
): VolumeSet {
  const { backups, offsite: last } = before;
  const { error, warning, snapshot, stored } = result;
  const loss = result.loss ?? findLoss(last, job, result);

  // Only a job that reads the volumes in place can see who writes to them.
  const isInPlace = !job.standbyId && !job.checksOnly;
  const set = patchRow(before, {
    writer: isInPlace ? result.writer : before.writer,
    ...(loss && { offsiteLoss: { at: wall, error: loss } }),
  });

  // Neither a failed job nor a check has repaired a loss, so a backup that reads all must follow.
  if (error !== undefined) {
    return loss ? markDamaged(set, error, wall) : failAttempt(set, "backups", error, wall);
  }
  if (loss && job.checksOnly) return markDamaged(set, loss, wall);

  if (!snapshot || !backups) return failAttempt(set, "backups", NO_SNAPSHOT, wall);

  // A check has saved nothing, so the record of the last backup stays.
  const completed = { offsiteFailure: undefined, backups: completeAttempt(backups, warning, wall) };
  if (job.checksOnly) return patchRow(set, completed);

  // The standby's disk went back in time, and only a capture brings it up to date.
  if (snapshot.takenAt < (backups.takenAt ?? 0)) {
    const failed = failAttempt(set, "backups", "the standby has lost its newest snapshot", wall);
    return requestCapture(failed);
  }

  // An earlier leader's clock may have been ahead, and a backup from before a loss does not count.
  const savedAt = Math.max(wall, set.offsiteLoss?.at ?? 0);
  const saved = { repository: job.repository, takenAt: snapshot.takenAt, savedAt };
  // A backup that began before a request does not answer it.
  const settings = backups.isRequested ? last?.settings : backups.basis;
  const offsite = { ...saved, ...(settings && { settings }), ...(stored && { stored }) };
  return patchRow(set, { offsite, ...completed });
}

function findLoss(
  last: VolumeSet["offsite"],
  job: VolumeJobOf<"backup">,
  { stored, snapshot }: VolumeJobResult,
): string | undefined {
  if (stored === undefined || stored.location !== last?.stored?.location) return undefined;
  if (stored.repositoryId !== last.stored.repositoryId) {
    return "its repository had vanished, with all earlier snapshots";
  }
  const isGone = job.checksOnly && (snapshot?.takenAt ?? 0) < last.takenAt;
  return isGone ? "its newest snapshot had vanished from the repository" : undefined;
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
  const { error, snapshot } = result;
  const isOlder =
    job.kind === "seal" && snapshot && snapshot.takenAt < (before.target?.snapshot?.takenAt ?? 0);
  const { warning = isOlder ? OLDER_STANDBY : before.warning } = result;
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
