/**
 * The work on volume sets that the leader gives a node. The leader derives a node's jobs from the
 * table, and always sends all of them. The node runs each ID once, cancels a job that is no longer
 * listed, and repeats a result until its job is. A job may still run twice, after a crash.
 */
import * as v from "valibot";
import type { NodeId } from "../ids.ts";
import { count, type Decoded, flag, id, shortText, stringMap, variant } from "../schema.ts";
import {
  restoreSourceSchema,
  sequencesSchema,
  snapshotSchema,
  storedBackupSchema,
} from "./volume-set.ts";

/** A volume's directory on a node. A job fails if the directory has another identity. */
const directorySchema = v.object({ name: shortText, identity: id<string>() });
export type VolumeDirectory = Decoded<typeof directorySchema>;
const volumes = v.array(directorySchema);

/** How restic reaches one repository. These are secrets: never log, record or store them. */
export const repositoryAccessSchema = v.object({
  url: v.string(),
  password: v.string(),
  environment: stringMap,
});
export type RepositoryAccess = Decoded<typeof repositoryAccessSchema>;

const mark = v.exactOptional(v.literal(true));
const head = { id: shortText, setId: id<string>(), epoch: count };
const standbyId = id<string>();
/** `repository` is a path below the destination. The leader adds `access` as it sends the job. */
const offsite = { repository: shortText, access: v.exactOptional(repositoryAccessSchema) };

export const volumeJobSchema = variant("kind", [
  /** On the owner: brings a standby up to date. The result has the snapshot. */
  v.object({
    ...head,
    kind: v.literal("capture"),
    volumes,
    to: v.object({ standbyId, nodeId: id<NodeId>(), controlAddress: shortText }),
    /**
     * `snapshot` is consistent, or fails. `prepare` only saves a later capture work, and
     * never replaces a snapshot. `final` requires a lock and no writer.
     */
    mode: v.picklist(["snapshot", "prepare", "final"]),
    maxPauseMs: count,
    /** Trusts no index: both sides read everything, and a difference is a warning. */
    verifies: mark,
    /** Of the set's newest snapshot. An owner with a lower one has an older disk. */
    sequences: sequencesSchema,
    /** No label asks for this standby, so it leaves more of its disk free. */
    isAutomatic: mark,
  }),
  /**
   * On the owner: while this is listed, nothing new may use the volumes, also after a reboot. The
   * result comes when that is durable and no process uses them.
   */
  v.object({ ...head, kind: v.literal("lock"), volumes }),
  /** While this is listed, the standby accepts patches of this epoch from `from`. No result. */
  v.object({ ...head, kind: v.literal("receive"), standbyId, from: id<NodeId>() }),
  /** On a future owner: fetches what the tasks run, by digest, before they are stopped. */
  v.object({
    ...head,
    kind: v.literal("fetch"),
    images: v.array(shortText),
    bundles: v.array(shortText),
  }),
  /** The standby durably refuses this and earlier epochs, and applies its complete patches. */
  v.object({ ...head, kind: v.literal("seal"), standbyId }),
  /** Turns the standby into these volumes. Directories that are in the way are kept. */
  v.object({ ...head, kind: v.literal("install"), standbyId, volumes }),
  /** Deletes a standby, or the retired directories with these identities. */
  v.object({ ...head, kind: v.literal("discard"), standbyId: v.exactOptional(standbyId), volumes }),
  /**
   * Sends the standby off site, or without one the volumes themselves, which nothing may write to
   * meanwhile. Then applies the retention. The result has the snapshot.
   */
  v.object({
    ...head,
    ...offsite,
    kind: v.literal("backup"),
    standbyId: v.exactOptional(standbyId),
    volumes,
    /** As in the label `skein.snapshot.keep`. */
    keep: shortText,
    /** Also checks and prunes the repository, and reads back a part of it. */
    verifies: flag,
    /** The repository is known to be damaged, so all of it is read back. */
    readsAll: mark,
    /** A command asked for it. The repository is checked, and the snapshot stays for a week. */
    isRequested: mark,
    /** Sends nothing. The result has the newest snapshot in the repository. */
    checksOnly: mark,
  }),
  /** Fills a new standby from an off-site snapshot. The result has the snapshot. */
  v.object({
    ...head,
    ...offsite,
    kind: v.literal("restore"),
    standbyId,
    source: v.omit(restoreSourceSchema, ["repository"]),
  }),
]);
export type VolumeJob = Decoded<typeof volumeJobSchema>;
export type VolumeJobOf<Kind extends VolumeJob["kind"]> = Extract<VolumeJob, { kind: Kind }>;

export const volumeJobResultSchema = v.object({
  /** Absent if the job succeeded. It has the cause and the remedy. */
  error: v.exactOptional(shortText),
  /** The job succeeded, but found something wrong, such as a damaged standby that it repaired. */
  warning: v.exactOptional(shortText),
  snapshot: v.exactOptional(snapshotSchema),
  /** With a capture's error: the standby's node caused it. */
  isStandbyFault: mark,
  /** With a capture's error: the volumes are older than a snapshot of them. Nothing was sent. */
  isOutdated: mark,
  /** With a backup's error: what could write to the volumes while they were read in place. */
  writer: v.exactOptional(shortText),
  stored: storedBackupSchema,
  /** A backup found damage at the destination. It may come with or without an error. */
  loss: v.exactOptional(shortText),
});
export type VolumeJobResult = Decoded<typeof volumeJobResultSchema>;

/** Kept in the leader's memory only. `total` is absent while it is unknown. */
export const volumeJobProgressSchema = v.object({ bytes: count, total: v.exactOptional(count) });
export type VolumeJobProgress = Decoded<typeof volumeJobProgressSchema>;
