/**
 * The rules of scheduled backups: their settings, when one is due, and which files expire. Every
 * manager backs up its own replica to its own disk (docs/internals/volumes.md).
 *
 * Invariants:
 *   B1. A manager deletes only files that it wrote under its current node id.
 *   B2. A failed backup never costs an earlier one: the newest `keep` files always stay.
 */

import { BACKUP_PASSPHRASE_SECRET, type BackupReport } from "@skein/common/model/backup-schedule";
import { findValueError, readLabel } from "@skein/common/model/labels/read";
import type { Secret } from "@skein/common/model/secret";
import { fail, ok, type Result } from "@skein/common/result";
import { findZoneError, lastScheduleTime, type Schedule } from "@skein/common/schedule";
import { isAhead } from "@skein/common/time";
import { isRehearsal } from "../rehearsal.ts";
import type { ClusterView } from "../view.ts";

export interface BackupSettings {
  readonly cron: string;
  readonly schedule: Schedule;
  readonly keep: number;
  /** Undefined means `backups` in the manager's state directory. */
  readonly directory: string | undefined;
}

export interface BackupPlan extends BackupSettings {
  readonly passphrase: Secret;
  /** Changes with the settings and with the passphrase. */
  readonly id: string;
}

/** Reads the cluster's labels. The value is undefined if no backups are scheduled. */
export function parseBackupSettings(
  labels: Readonly<Record<string, string>>,
): Result<BackupSettings | undefined, string> {
  const error =
    findValueError(labels, "skein.backup.keep") ??
    findValueError(labels, "skein.backup.directory") ??
    findValueError(labels, "skein.backup.schedule");
  if (error !== undefined) return fail(error);
  const cron = labels["skein.backup.schedule"] ?? "";
  const schedule = readLabel(labels, "skein.backup.schedule");
  const keep = readLabel(labels, "skein.backup.keep");
  const directory = readLabel(labels, "skein.backup.directory");
  return ok(schedule && { cron, schedule, keep, directory });
}

/** What the managers are to do, or why they cannot. Undefined if no backups are scheduled. */
export function readBackupPlan(view: ClusterView): Result<BackupPlan | undefined, string> {
  const { labels = {} } = view.cluster ?? {};
  if (isRehearsal(view)) return ok(undefined);
  const settings = parseBackupSettings(labels);
  if (!settings.ok) return settings;
  if (settings.value === undefined) return ok(undefined);
  const passphrase = view.secretByName(BACKUP_PASSPHRASE_SECRET);
  if (passphrase === undefined) return fail(`the secret ${BACKUP_PASSPHRASE_SECRET} is missing`);
  const { cron, keep, directory = "" } = settings.value;
  // Storing the same passphrase again keeps its ciphertext, and so causes no backup.
  const sealed = passphrase.spec.data.box.subarray(0, 16).join(".");
  const id = [sealed, keep, cron, directory].join("|");
  return ok({ ...settings.value, passphrase, id });
}

/**
 * New settings are tried at once, so that a mistake shows today and not in the night. A manager
 * that missed several times of the schedule makes up for them with one backup.
 */
export function isBackupDue(
  plan: Pick<BackupPlan, "id" | "schedule">,
  report: BackupReport | undefined,
  wall: number,
): boolean {
  if (report?.settings !== plan.id || report.saved === undefined) return true;
  if (report.error !== undefined) return true;
  // The attempt fails, and so reports the zone.
  if (findZoneError(plan.schedule.zone) !== undefined) return true;
  return hasScheduleFired(plan.schedule, report.saved.at, wall);
}

/** Whether a time of the schedule has come since the backup of `at`. */
export function hasScheduleFired(schedule: Schedule, at: number, wall: number): boolean {
  const due = lastScheduleTime(schedule, wall) ?? 0;
  return at < due || isAhead(at, wall);
}

/** First pause after a failure, and after a start. It doubles with each further failure. */
const BACKUP_RETRY_MS = 30_000;
const BACKUP_RETRY_MS_MAX = 15 * 60_000;

export function getBackupRetryMs(failures: number): number {
  return Math.min(BACKUP_RETRY_MS * 2 ** (failures - 1), BACKUP_RETRY_MS_MAX);
}

/** "skein-20260131T030000Z-NODE.bak". The node id keeps managers apart in a shared directory. */
export function formatBackupName(isoTime: string, nodeId: string): string {
  return `skein-${isoTime.replace(/[-:]|\.\d+/g, "")}-${nodeId}.bak`;
}

const BACKUP_NAME = /^skein-\d{8}T\d{6}Z-(.+)\.bak(\.new-\d+)?$/;

/**
 * Selects the files to delete: old backups, and partial ones left by a crash. `latest` is the name
 * for the present time. Files dated later do not count, or they would displace every new backup.
 */
export function listExpiredBackups(
  names: readonly string[],
  { latest, keep }: { readonly latest: string; readonly keep: number },
): readonly string[] {
  const ownerOf = (name: string) => BACKUP_NAME.exec(name)?.[1];
  const own = names.filter((name) => ownerOf(name) === ownerOf(latest)); // B1
  const complete = own.filter((name) => name.endsWith(".bak") && name <= latest).sort();
  return [...own.filter((name) => !name.endsWith(".bak")), ...complete.slice(0, -keep)]; // B2
}
