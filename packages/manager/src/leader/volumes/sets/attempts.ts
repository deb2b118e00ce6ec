/** Starts a set's captures and off-site backups when they are due, and records how they end. */

import { isJob } from "@skein/common/model/service-mode";
import type { Attempts, VolumeSet } from "@skein/common/model/volume-set";
import { nextScheduleTime, type Schedule } from "@skein/common/schedule";
import { getRemainingMs, isAhead } from "@skein/common/time";
import { type OffsitePlan, readOffsiteRequest } from "../../../store/backups/offsite-plan.ts";
import type { ControllerContext } from "../../../store/decision.ts";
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
import { followOwnerBoot } from "./owner-boot.ts";
import {
  createAttempts,
  findNodeFault,
  getBackoffMs,
  isPlaceReady,
  type Place,
  patchRow,
  requestBackup,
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
/** The longest that a clock which went back delays an attempt. Snapshots may be minutes apart. */
const CLOCK_MARGIN_MS = 600_000;

export type AttemptKind = "captures" | "backups";

interface Recurrence extends Participants {
  readonly kind: AttemptKind;
  readonly schedules: readonly Schedule[];
  /** An attempt is due when this changes. */
  readonly basis: string;
  /** When an attempt that only checks is due. */
  readonly checkAt?: number | undefined;
}

/** The nodes that take part in an attempt, and whether they can begin. */
interface Participants {
  readonly places: readonly (Place | undefined)[];
  /** Why no attempt can succeed. */
  readonly fault: string | undefined;
  /** A due attempt waits, without failing. */
  readonly isDeferred: boolean;
  readonly standbyId?: string | undefined;
}

/** Why the set's own directories cannot be read. */
export function findOwnerFault(view: ClusterView, set: VolumeSet): string | undefined {
  return findSetFault(view, set) ?? (set.owner && findNodeFault(view, set.owner));
}

export function findCaptureFault(view: ClusterView, set: VolumeSet): string | undefined {
  const standby = set.nextStandby ?? set.standby;
  return findOwnerFault(view, set) ?? (standby && findNodeFault(view, standby));
}

export function stepCaptures(context: ControllerContext, before: VolumeSet): SetStep {
  const { view } = context;
  const schedules = listSnapshotSchedules(view, before);
  if (schedules.length === 0)
    return { set: patchRow(clearSnapshotFailure(before, context.wall), { captures: undefined }) };

  const services = isSetLabeled(view, before) ? listSetServices(view, before) : [];
  const runs = services.filter(({ spec }) => isJob(spec.mode));
  const lastRun = Math.max(0, ...runs.map((job) => findLastJobSuccess(view, job) ?? 0));
  const { set, boot } = followOwnerBoot(context, before);
  // `skein backup --now` is to send the present data.
  const basis = `${boot}${lastRun}${readOffsiteRequest(view)}`;

  const places = [set.owner, set.nextStandby ?? set.standby];
  const fault = findCaptureFault(view, set);
  const rule = { kind: "captures", schedules, basis, places, fault, isDeferred: false } as const;
  return stepAttempts(context, set, rule);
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
  if (plan === undefined || source === undefined) return { set: suspendBackups(set, context.wall) };

  // A writer has failed the last backup in place. It is no obstacle to the new standby.
  const hasNewStandby = source === "standby" && earlier === undefined;
  if (hasNewStandby && set.writer && set.offsiteFailure) {
    return { set: patchRow(requestBackup(set, context.wall), { offsiteFailure: undefined }) };
  }

  const { backups } = set;
  const reader =
    source === "owner" ? planOwnerBackup(view, set) : planStandbyBackup(view, set, earlier, plan);

  // A backup under an earlier plan, or of another directory, would not count. It starts again.
  const isCurrent = backups?.basis === plan.id && backups.standbyId === reader.standbyId;
  if (backups?.jobId && !isCurrent) {
    return { set: { ...set, backups: { ...stopAttempt(backups), isRequested: true } } };
  }

  const leftMs = getRemainingMs(backups?.verifiedAt ?? 0, CHECK_INTERVAL_MS, context.wall);
  const checkAt = backups && set.offsite?.stored && context.wall + leftMs;
  const timing = { schedules: [plan.schedule], basis: plan.id, checkAt };
  return stepAttempts(context, set, { kind: "backups", ...timing, ...reader });
}

/** True if a backup is running or due, or the last one has failed. A mere check does not count. */
export function isBackupDue(view: ClusterView, set: VolumeSet, wall: number): boolean {
  const plan = getOffsitePlan(view);
  const { backups } = set;
  if (plan === undefined) return false;
  if (backups === undefined || set.offsiteFailure) return true;
  if (backups.jobId !== undefined && !backups.checksOnly) return true;
  const timing = { schedules: [plan.schedule], basis: plan.id };
  return ["requested", "scheduled"].includes(decideDue(backups, timing, undefined, wall).kind);
}

/** If backups resume, the set does not count as saved, and known damage is still repaired. */
function suspendBackups(set: VolumeSet, wall: number): VolumeSet {
  const { offsite } = requestBackup(set, wall);
  const backups = set.backups?.verifiedAt === 0 ? createAttempts(0) : undefined;
  return patchRow(set, { backups, offsite, offsiteFailure: undefined });
}

/** Files that are read in place are consistent only while no task can write to them. */
function planOwnerBackup(view: ClusterView, set: VolumeSet): Participants {
  const isDeferred = listSetTasks(view, set).some(
    ({ spec }) => listWritableSources(spec).length > 0,
  );
  return { places: [set.owner], fault: findOwnerFault(view, set), isDeferred };
}

function planStandbyBackup(
  view: ClusterView,
  set: VolumeSet,
  earlier: Attempts | undefined,
  plan: OffsitePlan,
): Participants {
  const { standby, nextStandby, captures, snapshotFailure } = set;
  const waiting = { places: [standby], standbyId: standby?.id, fault: undefined, isDeferred: true };

  // The capture may yet succeed, so nothing counts as a fault until it has ended.
  if (waitsForCapture(view, set, earlier, plan)) return waiting;

  // An old snapshot is better than none, so it is sent even if the latest capture failed.
  const nodeFault = standby && findNodeFault(view, standby);
  if (standby?.snapshot && !nodeFault) return { ...waiting, isDeferred: false };

  // The standby's node is down, and its successor is taking a snapshot or about to.
  const isCapturing = captures?.jobId !== undefined || captures?.isRequested === true;
  if (nodeFault && isCapturing && !findCaptureFault(view, set)) return waiting;

  if (standby?.snapshot) {
    const cause = findOwnerFault(view, set) ?? (nextStandby && snapshotFailure?.error);
    const isOther = cause !== undefined && cause !== nodeFault;
    return {
      ...waiting,
      fault: isOther ? `${nodeFault}, and a new snapshot failed: ${cause}` : nodeFault,
    };
  }

  // A node that dies fails its first snapshot before it counts as down. The retry decides.
  const failed = standby && set.standbyFailures?.[standby.nodeId];
  if (failed?.count === 1 && failed.at === snapshotFailure?.at) return waiting;

  return { ...waiting, fault: snapshotFailure && `there is no snapshot: ${snapshotFailure.error}` };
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
  const isPlanUnanswered = set.offsite?.settings !== plan.id;
  const predatesRequest = (attempts: Attempts | undefined): boolean =>
    !attempts?.basis.endsWith(readOffsiteRequest(view));

  if (backups?.jobId !== undefined) return false;

  // No capture is running, but a request still needs one that has not begun or was interrupted.
  if (captures?.jobId === undefined) {
    const isInterrupted = captures?.isRequested === true && !set.snapshotFailure;
    return predatesRequest(captures) || (isPlanUnanswered && isInterrupted);
  }

  // The first copy to another standby may take hours.
  if (set.nextStandby !== undefined && !isPlanUnanswered) return false;

  // The backup can only start between two captures, and after one that has the requested data.
  const hasCaptureEnded = earlier && !earlier.jobId && !earlier.isRequested;
  if (!hasCaptureEnded || predatesRequest(earlier)) return true;

  // A scheduled backup also needs a capture that began after it was due.
  const isScheduled = backups && !backups.isRequested && !isPlanUnanswered;
  if (!isScheduled) return false;
  return earlier.startedAt < getDueTime(backups, [plan.schedule], set.offsiteFailure?.at);
}

function stepAttempts(context: SetContext, set: VolumeSet, rule: Recurrence): SetStep {
  const { view, wall, newId } = context;
  const { kind, basis, fault, standbyId } = rule;
  const attempts = set[kind] ?? createAttempts(wall);
  if (attempts.jobId !== undefined) return stepRunningAttempt(set, attempts, rule, wall);

  const failure = kind === "captures" ? set.snapshotFailure : set.offsiteFailure;
  const due = decideDue(attempts, rule, failure?.at, wall);
  if (due.kind === "never") return { set };
  if (due.kind === "later") return { set, waitMs: due.waitMs };

  const begun = patchRow(attempts, { basis, startedAt: wall, isRequested: undefined });
  if (fault !== undefined) {
    // A known fault is not written again. The attempt stays due, and begins once the fault is gone.
    if (due.kind !== "requested" && failure?.error === toShortText(fault)) return { set };
    return { set: failAttempt({ ...set, [kind]: { ...begun, failures: 0 } }, kind, fault, wall) };
  }

  // A node that is reconnecting, as after an election, is no reason to fail.
  if (rule.isDeferred || !rule.places.every((place) => isPlaceReady(view, place))) return { set };

  const running = patchRow(begun, {
    jobId: newId(),
    verifies: isVerificationDue(kind, attempts, wall) || undefined,
    checksOnly: due.kind === "check" || undefined,
    standbyId,
    takenAt: standbyId ? set.standby?.snapshot?.takenAt : undefined,
  });
  return { set: { ...set, [kind]: running } };
}

function stepRunningAttempt(
  set: VolumeSet,
  attempts: Attempts,
  { kind, fault }: Recurrence,
  wall: number,
): SetStep {
  if (fault !== undefined) return { set: failAttempt(set, kind, fault, wall) };
  if (isAhead(attempts.startedAt, wall)) {
    return { set: { ...set, [kind]: { ...attempts, startedAt: wall } } };
  }

  const waitMs = attempts.startedAt + ATTEMPT_MS_MAX - wall;
  if (waitMs > 0) return { set, waitMs };
  return { set: failAttempt(set, kind, "it did not end within 48 hours", wall) };
}

/** Why an attempt is due now, or when one will be. */
type Due =
  | { readonly kind: "requested" | "scheduled" | "check" | "never" }
  | { readonly kind: "later"; readonly waitMs: number };

function decideDue(
  attempts: Attempts,
  { basis, schedules, checkAt = Infinity }: Pick<Recurrence, "basis" | "schedules" | "checkAt">,
  failedAt: number | undefined,
  wall: number,
): Due {
  if (attempts.isRequested || attempts.basis !== basis) return { kind: "requested" };

  const lastAt = Math.max(attempts.startedAt, failedAt ?? 0);
  const dueAt = getDueTime(attempts, schedules, failedAt);
  if (dueAt <= wall || isAhead(lastAt, wall, CLOCK_MARGIN_MS)) return { kind: "scheduled" };

  // After a failure, a mere check would skip the backoff, and its success would hide the failure.
  const nextAt = failedAt === undefined ? Math.min(dueAt, checkAt) : dueAt;
  if (nextAt <= wall) return { kind: "check" };

  return Number.isFinite(nextAt) ? { kind: "later", waitMs: nextAt - wall } : { kind: "never" };
}

/** The first backup of each day checks the repository. */
function isVerificationDue(kind: AttemptKind, { verifiedAt }: Attempts, wall: number): boolean {
  if (isAhead(verifiedAt, wall)) return true;
  if (kind === "captures") return wall - verifiedAt >= VERIFY_INTERVAL_MS;
  return verifiedAt === 0 || Math.floor(wall / DAY_MS) !== Math.floor(verifiedAt / DAY_MS);
}

function getDueTime(attempts: Attempts, schedules: Recurrence["schedules"], failedAt = 0): number {
  const { failures, startedAt } = attempts;
  const retry =
    failures > 0 ? [failedAt + getBackoffMs(failures, RETRY_MS_FIRST, RETRY_MS_MAX)] : [];
  return Math.min(...retry, ...schedules.flatMap((one) => nextScheduleTime(one, startedAt) ?? []));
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
