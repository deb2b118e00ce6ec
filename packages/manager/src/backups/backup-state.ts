/** Decides whether a volume's off-site backup is "ok". The first case that applies wins. */
import type { OffsiteItem } from "@skein/common/model/offsite";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { COVER_ALL_COMMAND } from "../leader/volumes/sets/coverage.ts";

export interface BackupStateInput {
  readonly set: VolumeSet;
  readonly volume: string;
  /** A result counts only under this plan. Another one had another destination or request. */
  readonly planId: string;
  /** Backups read the volume itself, not a standby. */
  readonly readsInPlace: boolean;
  readonly canCapture: boolean;
  /** Why a backup that is due does not begin. */
  readonly deferral: string | undefined;
}

export function decideBackupState(input: BackupStateInput): OffsiteItem {
  const { set, planId, deferral } = input;
  const { backups, offsite, offsiteFailure, writer } = set;
  const failure = offsiteFailure?.settings === planId ? offsiteFailure.error : undefined;
  const isTried = failure || offsite?.settings === planId;
  const hasResult = backups && !backups.isRequested && isTried;

  // Every retry would meet the same writer, so this also holds while one runs.
  const isBlockedByWriter = failure && writer && input.readsInPlace;
  if (hasResult && isBlockedByWriter) {
    return { state: "uncovered", reason: `${writer} writes to it; run: ${COVER_ALL_COMMAND}` };
  }

  // A job that only checks sends nothing, so the last result stands.
  const isSending = backups?.jobId && !backups.checksOnly;
  if (isSending) return { state: "pending" };

  // The set is about to get a standby, and the backup is then repeated from there.
  const awaitsStandby = failure && isStoppedByWriter(set);
  if (!hasResult || awaitsStandby || isRetryingSnapshot(input)) {
    return deferral ? { state: "waiting", reason: deferral } : { state: "pending" };
  }

  const reason = failure ?? explainStaleBackup(input);
  if (reason) return { state: "failed", reason };

  return { state: "ok", ...(backups.warning && { reason: backups.warning.error }) };
}

/** A request for a capture stays while the owner is down, and nobody must wait for that. */
function isRetryingSnapshot({ set, canCapture }: BackupStateInput): boolean {
  const { snapshotFailure, captures } = set;
  if (!snapshotFailure || !captures) return false;
  return captures.jobId !== undefined || (captures.isRequested === true && canCapture);
}

/** Why a backup that succeeded does not have the volume's present data. */
function explainStaleBackup({ set, volume }: BackupStateInput): string | undefined {
  const { snapshotFailure } = set;
  if (snapshotFailure) return `a snapshot failed, so older data was sent: ${snapshotFailure.error}`;
  return isVolumeSaved(set, volume)
    ? undefined
    : "the newest backup lacks it\nRun: skein backup --now";
}

/** Earlier releases do not say what a snapshot has. */
export function isVolumeSaved({ offsite, offsiteLoss }: VolumeSet, name: string): boolean {
  if (offsite === undefined || offsite.savedAt < (offsiteLoss?.at ?? 0)) return false;
  return offsite.stored?.volumes.includes(name) ?? true;
}

/** That is no failure: the set gets a standby, or counts as not covered. */
export function isStoppedByWriter({ writer, captures }: VolumeSet): boolean {
  return writer !== undefined && captures === undefined;
}
