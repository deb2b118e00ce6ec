/** Starts a set's captures and off-site backups when they are due, and records how they end. */

import { type CronSchedule, nextCronTime } from "@skein/common/cron";
import { hasFeature } from "@skein/common/model/features";
import { isJob } from "@skein/common/model/service-mode";
import type { Attempts, VolumeSet } from "@skein/common/model/volume-set";
import { type OffsitePlan, readOffsiteRequest } from "../../../store/backups/offsite-plan.ts";
import { findLastJobSuccess } from "../../../store/job-success.ts";
import type { ClusterView } from "../../../store/view.ts";
import { listWritableSources } from "../../../store/volumes/mounts.ts";
import {
  findBackupSource,
  getOffsitePlan,
  isSetLabeled,
  listSnapshotSchedules,
} from "./coverage.ts";
import { findSetFault, findSnapshotKeep, listSetServices, listSetTasks } from "./members.ts";
import {
  createAttempts,
  findNodeFault,
  getBackoffMs,
  isPlaceReady,
  type Place,
  patchRow,
  requestBackup,
  requestCapture,
  type SetContext,
  type SetStep,
  stopAttempt,
  toShortText,
} from "./rows.ts";

/** The wait after a first failure, and the longest one. Each attempt may pause the tasks. */
const RETRY_MS_FIRST = 15_000;
const RETRY_MS_MAX = 3_600_000;
/** An attempt that takes longer is given up, so that a hung one does not end all snapshots. */
const ATTEMPT_MS_MAX = 48 * 3_600_000;
const DAY_MS = 86_400_000;
/** How often a capture reads and compares everything. */
const VERIFY_INTERVAL_MS = 7 * DAY_MS;
/** A repository is checked without a backup after this long. A nightly backup comes first. */
const CHECK_INTERVAL_MS = 25 * 3_600_000;
/** How far the clocks of two leaders may differ before a time counts as being in the future. */
const CLOCK_SKEW_MS_MAX = 600_000;

export type AttemptKind = "captures" | "backups";

interface Recurrence {
  readonly kind: AttemptKind;
  readonly schedules: readonly CronSchedule[];
  /** An attempt is due when this changes. */
  readonly basis: string;
  /** The nodes that take part. */
  readonly places: readonly (Place | undefined)[];
  /** Why no attempt can succeed. */
  readonly fault: string | undefined;
  /** A due attempt waits, without failing. */
  readonly isDeferred: boolean;
  readonly standbyId?: string | undefined;
  /** When an attempt that only checks is due. */
  readonly checkAt?: number | undefined;
}

export function findCaptureFault(view: ClusterView, set: VolumeSet): string | undefined {
  const standby = set.nextStandby ?? set.standby;
  return (
    findSetFault(view, set) ??
    (set.owner && findNodeFault(view, set.owner)) ??
    (standby && findNodeFault(view, standby))
  );
}

export function stepCaptures(context: SetContext, set: VolumeSet): SetStep {
  const { view } = context;

  const schedules = listSnapshotSchedules(view, set);
  if (schedules.length === 0)
    return { set: patchRow(clearSnapshotFailure(set, context.wall), { captures: undefined }) };
  const services = isSetLabeled(view, set) ? listSetServices(view, set) : [];
  const runs = services.filter(({ spec }) => isJob(spec.mode));
  const lastRun = Math.max(0, ...runs.map((job) => findLastJobSuccess(view, job) ?? 0));
  // `skein backup --now` is to send the present data.
  const basis = `${lastRun}${readOffsiteRequest(view)}`;
  const places = [set.owner, set.nextStandby ?? set.standby];
  const fault = findCaptureFault(view, set);
  const rule = { kind: "captures", schedules, basis, places, fault, isDeferred: false } as const;
  const isOwnerDown = set.owner && findNodeFault(view, set.owner);
  if (!isOwnerDown || !set.captures || !set.standby?.snapshot?.sequences) {
    return stepAttempts(context, set, rule);
  }
  // The owner may return with an older disk, which a capture finds. That request waits for it.
  const captures = patchRow(set.captures, { isRequested: undefined });
  const step = stepAttempts(context, { ...set, captures }, rule);
  return { ...step, set: requestCapture(step.set) };
}

/** Repeats a backup that had to send an old snapshot, or none. */
export function clearSnapshotFailure(set: VolumeSet, wall: number): VolumeSet {
  const { backups, offsite, offsiteFailure, standby, snapshotFailure } = set;
  const hasSentOld = offsite && offsite.takenAt >= (standby?.snapshot?.takenAt ?? 0);
  const isLate = snapshotFailure && backups && (backups.jobId || offsiteFailure || hasSentOld);
  return patchRow(isLate ? requestBackup(set, wall) : set, { snapshotFailure: undefined });
}

/** `earlier` has the captures as they were before this decision. */
export function stepBackups(
  context: SetContext,
  before: VolumeSet,
  earlier: Attempts | undefined,
): SetStep {
  const { view } = context;
  const plan = getOffsitePlan(view);
  const set = patchRow(before, { keep: findSnapshotKeep(view, before) });
  const source = plan && findBackupSource(view, set);
  if (plan === undefined || source === undefined) {
    // If backups resume, the set does not count as saved, and known damage is still repaired.
    const { offsite } = requestBackup(set, context.wall);
    const backups = set.backups?.verifiedAt === 0 ? createAttempts(0) : undefined;
    return { set: patchRow(set, { backups, offsite, offsiteFailure: undefined }) };
  }
  const { owner, standby, backups } = set;
  const checkAt = backups && set.offsite?.stored && backups.verifiedAt + CHECK_INTERVAL_MS;
  const common = { kind: "backups", schedules: [plan.schedule], basis: plan.id, checkAt } as const;
  const standbyId = source === "standby" ? standby?.id : undefined;
  // The writer that has failed the last backup is no obstacle to a standby.
  if (source === "standby" && set.writer && set.offsiteFailure && !earlier) {
    return { set: patchRow(requestBackup(set, context.wall), { offsiteFailure: undefined }) };
  }
  if (backups?.jobId && (backups.basis !== plan.id || backups.standbyId !== standbyId)) {
    return { set: { ...set, backups: { ...stopAttempt(backups), isRequested: true } } };
  }
  if (source === "owner") {
    const fault = findSetFault(view, set) ?? (owner && findNodeFault(view, owner));
    const isDeferred = listSetTasks(view, set).some(
      ({ spec }) => listWritableSources(spec).length > 0,
    );
    return stepAttempts(context, set, { ...common, places: [owner], fault, isDeferred });
  }
  const isCapturing = waitsForCapture(view, set, earlier, plan);
  const noSnapshot = set.snapshotFailure && `there is no snapshot: ${set.snapshotFailure.error}`;
  const obstacle = standby?.snapshot ? findNodeFault(view, standby) : noSnapshot;
  const fault = isCapturing ? undefined : obstacle;
  const isDeferred = isCapturing || standby?.snapshot === undefined;
  return stepAttempts(context, set, { ...common, places: [standby], fault, isDeferred, standbyId });
}

/**
 * A due backup waits for one capture that began no earlier, so that it sends the present data. It
 * does not wait for the next one too: slow captures follow each other without a gap.
 */
function waitsForCapture(
  view: ClusterView,
  set: VolumeSet,
  earlier: Attempts | undefined,
  plan: OffsitePlan,
): boolean {
  const { captures, backups } = set;
  if (backups?.jobId !== undefined) return false;
  const isRequested = set.offsite?.settings !== plan.id;
  const isBehind = (one: Attempts | undefined): boolean =>
    !one?.basis.endsWith(readOffsiteRequest(view));
  const isInterrupted = isRequested && captures?.isRequested === true && !set.snapshotFailure;
  if (captures?.jobId === undefined) return isBehind(captures) || isInterrupted;
  // The first copy to another standby may take hours.
  if (set.nextStandby !== undefined && !isRequested) return false;
  if (!earlier || earlier.jobId || earlier.isRequested || isBehind(earlier)) return true;
  if (isRequested || !backups || backups.isRequested) return false;
  return earlier.startedAt < getDueTime(backups, [plan.schedule], set.offsiteFailure?.at);
}

function stepAttempts(
  { view, wall, newId }: SetContext,
  set: VolumeSet,
  rule: Recurrence,
): SetStep {
  const { kind, basis, fault } = rule;
  const attempts = set[kind] ?? createAttempts(wall);
  if (attempts.jobId !== undefined) {
    const waitMs = attempts.startedAt + ATTEMPT_MS_MAX - wall;
    const error = fault ?? (waitMs > 0 ? undefined : "it did not end within 48 hours");
    return error === undefined ? { set, waitMs } : { set: failAttempt(set, kind, error, wall) };
  }
  const failure = kind === "captures" ? set.snapshotFailure : set.offsiteFailure;
  const isAsked = attempts.isRequested === true || attempts.basis !== basis;
  const dueAt = isAsked ? wall : getDueTime(attempts, rule.schedules, failure?.at);
  const waitMs = Math.min(dueAt, failure ? dueAt : (rule.checkAt ?? dueAt)) - wall;
  const isClockWrong = attempts.startedAt > wall + CLOCK_SKEW_MS_MAX;
  if (waitMs > 0 && !isClockWrong) return Number.isFinite(waitMs) ? { set, waitMs } : { set };
  const begun = patchRow(attempts, { basis, startedAt: wall, isRequested: undefined });
  if (fault !== undefined) {
    // The attempt stays due, and begins as soon as the fault is gone.
    if (!isAsked && failure?.error === toShortText(fault)) return { set };
    return { set: failAttempt({ ...set, [kind]: { ...begun, failures: 0 } }, kind, fault, wall) };
  }
  if (rule.isDeferred || !rule.places.every((place) => isPlaceReady(view, place))) return { set };
  const verifies = isVerificationDue(kind, attempts, wall) || undefined;
  const checksOnly = (dueAt > wall && !isClockWrong) || undefined;
  const running = patchRow(begun, {
    jobId: newId(),
    verifies,
    checksOnly,
    standbyId: rule.standbyId,
    takenAt:
      rule.standbyId && hasFeature(view.cluster, "backupChecks")
        ? set.standby?.snapshot?.takenAt
        : undefined,
  });
  return { set: { ...set, [kind]: running } };
}

/** The first backup of each day checks the repository. */
function isVerificationDue(kind: AttemptKind, { verifiedAt }: Attempts, wall: number): boolean {
  if (kind === "captures") return Math.abs(wall - verifiedAt) >= VERIFY_INTERVAL_MS;
  return verifiedAt === 0 || Math.floor(wall / DAY_MS) !== Math.floor(verifiedAt / DAY_MS);
}

function getDueTime(attempts: Attempts, schedules: Recurrence["schedules"], failedAt = 0): number {
  const { failures, startedAt } = attempts;
  const retry =
    failures > 0 ? [failedAt + getBackoffMs(failures, RETRY_MS_FIRST, RETRY_MS_MAX)] : [];
  return Math.min(...retry, ...schedules.flatMap((one) => nextCronTime(one, startedAt) ?? []));
}

export function failAttempt(
  set: VolumeSet,
  kind: AttemptKind,
  text: string,
  at: number,
): VolumeSet {
  const before = set[kind] ?? createAttempts(at);
  const attempts = { ...stopAttempt(before), failures: before.failures + 1 };
  const failure = { at, error: toShortText(text) };
  return kind === "captures"
    ? { ...set, captures: attempts, snapshotFailure: failure }
    : { ...set, backups: attempts, offsiteFailure: { ...failure, settings: before.basis } };
}

/** Records damage that a verification found. The next backup reads everything, and repairs it. */
export function markDamaged(set: VolumeSet, error: string, wall: number): VolumeSet {
  const backups = set.backups && { ...set.backups, verifiedAt: 0 };
  return failAttempt(patchRow(set, { backups }), "backups", error, wall);
}

/** A warning stays until a job that verifies finds nothing. */
export function completeAttempt(
  attempts: Attempts,
  error: string | undefined,
  at: number,
): Attempts {
  const kept = attempts.verifies ? undefined : attempts.warning;
  return patchRow(stopAttempt(attempts), {
    failures: 0,
    verifiedAt: attempts.verifies ? at : attempts.verifiedAt,
    warning: error === undefined ? kept : { at, error },
  });
}
