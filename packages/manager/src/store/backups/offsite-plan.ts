/** What the cluster's settings say about off-site backups (docs/internals/volumes.md). */

import { BACKUP_SCHEDULE_OFF, type OffsiteReport } from "@skein/common/model/backup-schedule";
import { getSetRepository, OFFSITE_SECRET } from "@skein/common/model/offsite";
import { parseSchedule, type Schedule } from "@skein/common/schedule";
import { crc32 } from "@skein/common/wire/crc32";
import { isRehearsal } from "../rehearsal.ts";
import type { ClusterView } from "../view.ts";
import { hasScheduleFired } from "./schedule.ts";

export interface OffsitePlan {
  readonly cron: string;
  readonly schedule: Schedule;
  /**
   * Changes with the destination, its credentials and the cluster, and when the user asks for a
   * backup now. Whatever was last tried under another ID is due at once.
   */
  readonly id: string;
  /** The path below the destination where this cluster writes the set. */
  repositoryOf(setId: string): string;
}

/** Undefined if off-site backups are off, and in a rehearsal. */
export function readOffsitePlan(view: ClusterView): OffsitePlan | undefined {
  const { cluster } = view;
  const cron = cluster?.labels?.["skein.backup.offsite"] ?? BACKUP_SCHEDULE_OFF;
  if (cluster === undefined || cron === BACKUP_SCHEDULE_OFF || isRehearsal(view)) return undefined;
  const [schedule, secret] = [parseSchedule(cron), view.secretByName(OFFSITE_SECRET)];
  if (!schedule.ok || secret === undefined) return undefined;
  return {
    cron,
    schedule: schedule.value,
    id: [cluster.id, secret.version, readOffsiteRequest(view)].join("."),
    repositoryOf: (setId) => getSetRepository(cluster.id, setId),
  };
}

/** Changes each time that the user asks for a backup now. */
export function readOffsiteRequest({ cluster }: ClusterView): string {
  return cluster?.labels?.["skein.backup.offsite-request"]?.slice(0, 32) ?? "";
}

export type ClusterUpload = NonNullable<OffsiteReport["saved"]>;

/** The newest one, whichever manager led then. One of a cluster before a restore does not count. */
export function findLastUpload(view: ClusterView): ClusterUpload | undefined {
  return view.nodes
    .list()
    .flatMap(({ offsite }) => offsite?.saved ?? [])
    .filter(({ settings }) => settings.startsWith(`${view.cluster?.id}.`))
    .sort((a, b) => b.index - a.index)[0];
}

/** restic cannot list repositories, so a restore finds only the sets that the backup lists. */
export function hashSets(view: ClusterView): number {
  const sets = view.volumeSets.list();
  const text = JSON.stringify(sets.map((set) => [set.id, set.epoch, set.volumes, set.slots]));
  return crc32(new TextEncoder().encode(text));
}

/** Under a rare schedule, an upload is due for the check that comes with it. */
const CHECK_INTERVAL_MS = 25 * 3_600_000;

export function isUploadDue(view: ClusterView, plan: OffsitePlan, wall: number): boolean {
  const saved = findLastUpload(view);
  if (saved?.settings !== plan.id || saved.sets !== hashSets(view)) return true;
  return (
    wall - saved.verifiedAt > CHECK_INTERVAL_MS || hasScheduleFired(plan.schedule, saved.at, wall)
  );
}
