/** Where the settings of scheduled backups are stored, and what each manager reports. */
import * as v from "valibot";
import { count, type Decoded, shortText } from "../schema.ts";

/** The value of the schedule label that stops the backups. */
export const BACKUP_SCHEDULE_OFF = "off";

/** The secret whose value encrypts scheduled backups. */
export const BACKUP_PASSPHRASE_SECRET = "skein.backup-passphrase";

const savedBackupSchema = v.object({ at: count, file: shortText, bytes: count });

/** The result of a manager's latest scheduled backup. */
export const backupReportSchema = v.object({
  /** Identifies the settings and the passphrase that the attempt used. */
  settings: shortText,
  /** The newest file that the manager wrote, in this attempt or an earlier one. */
  saved: v.exactOptional(savedBackupSchema),
  /** Why the attempt failed. */
  error: v.exactOptional(shortText),
  /** A bundle or image whose files are not all in the saved file. */
  missing: v.exactOptional(shortText),
});
export type BackupReport = Decoded<typeof backupReportSchema>;

/** A manager's latest use of the off-site destination. The leader uploads, and others open it. */
export const offsiteReportSchema = v.object({
  /** The ID of the plan that the attempt used. */
  settings: shortText,
  error: v.exactOptional(shortText),
  /** The newest backup of the cluster that this manager uploaded. */
  saved: v.exactOptional(
    v.object({
      settings: shortText,
      at: count,
      /** The store's index. It orders the backups of managers whose clocks differ. */
      index: count,
      /** A hash of the sets that it lists. */
      sets: count,
      /** When the repository was last pruned and checked. 0 if it is known to be damaged. */
      verifiedAt: count,
      /** A hash of the repository's URL. */
      location: v.exactOptional(shortText),
      /** When history was lost there. `warning` says what. */
      lostAt: v.exactOptional(count),
      warning: v.exactOptional(shortText),
    }),
  ),
});
export type OffsiteReport = Decoded<typeof offsiteReportSchema>;

/** The response of `GET /skein/v1/backup/schedule`. */
export const backupScheduleResponseSchema = v.object({
  /** Null if no backups are scheduled. */
  schedule: v.nullable(v.object({ cron: v.string(), keep: count, nextAt: count })),
  managers: v.array(
    v.object({
      name: v.string(),
      /** `pending` until the manager has tried the current settings. */
      state: v.picklist(["ok", "failed", "pending", "unreachable", "off"]),
      saved: v.exactOptional(savedBackupSchema),
      error: v.exactOptional(v.string()),
    }),
  ),
});
export type BackupScheduleResponse = Decoded<typeof backupScheduleResponseSchema>;
