/** Starts a set's captures and off-site backups when they are due, and records how they end. */

import { type CronSchedule, nextCronTime } from "@skein/common/cron";
import { isJob } from "@skein/common/model/service-mode";
import type { Attempts, VolumeSet } from "@skein/common/model/volume-set";
import { type OffsitePlan, readOffsiteRequest } from "../../../store/backups/offsite-plan.ts";
import { findLastJobSuccess } from "../../../store/job-success.ts";
import type { ClusterView } from "../../../store/view.ts";
import { listWritableSources } from "../../../store/volumes/mounts.ts";
import { findUncoveredWriter } from "./groups.ts";
import {
  findSetFault,
  findSnapshotKeep,
  listCopyKeys,
  listSetServices,
  listSetTasks,
  listSnapshotSchedules,
} from "./members.ts";
import {
  createAttempts,
  findNodeFault,
  getBackoffMs,
  isPlaceReady,
  type Place,
  patchRow,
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
/** How often everything is read and compared. */
const VERIFY_INTERVAL_MS = 7 * 86_400_000;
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
  const services = listSetServices(view, set);
  const schedules = listSnapshotSchedules(services);
  if (schedules.length === 0)
    return { set: patchRow(set, { captures: undefined, snapshotFailure: undefined }) };
  const runs = services.filter(({ spec }) => isJob(spec.mode));
  const lastRun = Math.max(0, ...runs.map((job) => findLastJobSuccess(view, job) ?? 0));
  // `skein backup --now` is to send the present data.
  const basis = `${lastRun}${readOffsiteRequest(view)}`;
  const places = [set.owner, set.nextStandby ?? set.standby];
  const fault = findCaptureFault(view, set);
  return stepAttempts(context, set, {
    kind: "captures",
    schedules,
    basis,
    places,
    fault,
    isDeferred: false,
  });
}

/** Where a backup reads the set. Undefined if off-site backups leave it out. */
export function findBackupSource(
  view: ClusterView,
  set: VolumeSet,
): "standby" | "owner" | undefined {
  const services = listSetServices(view, set);
  if (listSnapshotSchedules(services).length > 0) return "standby";
  const isRemoved = listCopyKeys(set).every(
    (key) => view.volumes.get(key)?.isRetired ?? !view.volumes.get(key),
  );
  return isRemoved || findUncoveredWriter(services) ? undefined : "owner";
}

export function stepBackups(
  context: SetContext,
  before: VolumeSet,
  plan: OffsitePlan | undefined,
): SetStep {
  const { view } = context;
  const set = patchRow(before, { keep: findSnapshotKeep(view, before) });
  const source = plan && findBackupSource(view, set);
  if (plan === undefined || source === undefined) {
    return { set: patchRow(set, { backups: undefined, offsiteFailure: undefined }) };
  }
  const common = { kind: "backups", schedules: [plan.schedule], basis: plan.id } as const;
  const { owner, standby, captures, backups } = set;
  const standbyId = source === "standby" ? standby?.id : undefined;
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
  // A capture that is due at the same minute goes first, so that the backup has its snapshot.
  const isCapturing = captures?.jobId !== undefined && set.nextStandby === undefined;
  const noSnapshot = set.snapshotFailure && `there is no snapshot: ${set.snapshotFailure.error}`;
  const fault = standby?.snapshot ? findNodeFault(view, standby) : noSnapshot;
  const isDeferred = isCapturing || standby?.snapshot === undefined;
  return stepAttempts(context, set, { ...common, places: [standby], fault, isDeferred, standbyId });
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
  const waitMs = isAsked ? 0 : getDueTime(attempts, rule, failure?.at) - wall;
  const isClockWrong = attempts.startedAt > wall + CLOCK_SKEW_MS_MAX;
  if (waitMs > 0 && !isClockWrong) return Number.isFinite(waitMs) ? { set, waitMs } : { set };
  const begun = patchRow(attempts, { basis, startedAt: wall, isRequested: undefined });
  if (fault !== undefined) {
    // The attempt stays due, and begins as soon as the fault is gone.
    if (!isAsked && failure?.error === toShortText(fault)) return { set };
    return { set: failAttempt({ ...set, [kind]: { ...begun, failures: 0 } }, kind, fault, wall) };
  }
  if (rule.isDeferred || !rule.places.every((place) => isPlaceReady(view, place))) return { set };
  const verifies = Math.abs(wall - attempts.verifiedAt) >= VERIFY_INTERVAL_MS || undefined;
  const running = patchRow(begun, { jobId: newId(), verifies, standbyId: rule.standbyId });
  return { set: { ...set, [kind]: running } };
}

function getDueTime(attempts: Attempts, { schedules }: Recurrence, failedAt = 0): number {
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
