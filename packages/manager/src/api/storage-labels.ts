/** Checks an update of the cluster's labels that control scheduled backups and image pruning. */
import { badRequest, type Checked } from "@skein/common/api/api-error";
import {
  BACKUP_DIRECTORY_LABEL,
  BACKUP_KEEP_LABEL,
  BACKUP_SCHEDULE_LABEL,
  BACKUP_SCHEDULE_OFF,
} from "@skein/common/model/backup-schedule";
import { type Cluster, REHEARSAL_LABEL, RESTORED_FROM_LABEL } from "@skein/common/model/cluster";
import { toStoredDuration } from "@skein/common/model/duration-label";
import { IMAGE_PRUNE_LABEL, parseImagePruneDelay } from "@skein/common/model/image-prune";
import { OFFSITE_REQUEST_LABEL, OFFSITE_SCHEDULE_LABEL } from "@skein/common/model/offsite";
import { ok } from "@skein/common/result";
import { parseBackupSettings } from "../backups/schedule.ts";
import { parseCron } from "../leader/orchestrator/cron-schedule.ts";
import { requireFeature } from "./require-feature.ts";

type Labels = Readonly<Record<string, string>>;

const BACKUP_KEYS = [BACKUP_SCHEDULE_LABEL, BACKUP_KEEP_LABEL, BACKUP_DIRECTORY_LABEL];
const KEYS = [
  ...BACKUP_KEYS,
  OFFSITE_SCHEDULE_LABEL,
  OFFSITE_REQUEST_LABEL,
  REHEARSAL_LABEL,
  RESTORED_FROM_LABEL,
  IMAGE_PRUNE_LABEL,
];

/**
 * Returns the labels to store. An update that omits these labels keeps them: Docker's libraries
 * send no labels unless they are given some, and that must not stop the backups, or end a
 * rehearsal.
 */
export function mergeStorageLabels(cluster: Cluster, sent: Labels): Checked<Labels> {
  const current = cluster.labels ?? {};
  const kept = Object.entries(current).filter(([key]) => KEYS.includes(key));
  const labels = { ...Object.fromEntries(kept), ...sent };
  const pruneAfter = sent[IMAGE_PRUNE_LABEL];
  if (pruneAfter !== undefined) labels[IMAGE_PRUNE_LABEL] = toStoredDuration(pruneAfter);
  const isKept = (key: string): boolean => labels[key] === current[key];
  const delay = parseImagePruneDelay(labels[IMAGE_PRUNE_LABEL]);
  if (!delay.ok && !isKept(IMAGE_PRUNE_LABEL)) {
    return badRequest(`Cannot set the pruning of images: ${delay.error}`);
  }
  const cron = labels[OFFSITE_SCHEDULE_LABEL] ?? BACKUP_SCHEDULE_OFF;
  if (cron !== BACKUP_SCHEDULE_OFF && !isKept(OFFSITE_SCHEDULE_LABEL)) {
    const checked = checkOffsiteSchedule(cluster, cron);
    if (!checked.ok) return checked;
  }
  if (BACKUP_KEYS.every(isKept)) return ok(labels);
  const supported = requireFeature(cluster, "backups", "schedule backups");
  if (!supported.ok) return supported;
  const backups = parseBackupSettings(labels);
  return backups.ok ? ok(labels) : badRequest(`Cannot schedule backups: ${backups.error}`);
}

export function checkOffsiteSchedule(cluster: Cluster, cron: string): Checked<void> {
  const action = "schedule off-site backups";
  const supported = requireFeature(cluster, "volumeSets", action);
  if (!supported.ok) return supported;
  const schedule = parseCron(cron);
  return schedule.ok
    ? ok(undefined)
    : badRequest(`Cannot ${action}: the schedule is invalid: ${schedule.error}`);
}
