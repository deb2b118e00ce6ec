/**
 * A set: the named volumes of one replica, which are captured, moved and restored together
 * (docs/internals/volumes.md). Its row outlives nodes and services.
 */
import * as v from "valibot";
import type { NodeId } from "../ids.ts";
import { count, type Decoded, id, shortText } from "../schema.ts";
import { volumeNamesSchema } from "./volume.ts";

const mark = v.exactOptional(v.literal(true));
const names = v.array(shortText);
const directories = v.array(v.object({ name: shortText, identity: id<string>() }));

/** `nodeName` is for messages, once the node has been removed. */
const place = { nodeId: id<NodeId>(), nodeName: shortText };

const failureSchema = v.object({ at: count, error: shortText });

/** By a directory's identity: a number that grows with each snapshot of it. */
export const sequencesSchema = v.exactOptional(v.record(shortText, count));

/** The files of a set at one instant. */
export const snapshotSchema = v.object({
  /** Wall time of that instant. */
  takenAt: count,
  /** How long the tasks were frozen, in all. */
  pauseMs: count,
  /** The size of the files. */
  bytes: count,
  sequences: sequencesSchema,
});
export type Snapshot = Decoded<typeof snapshotSchema>;

/** A directory that receives snapshots, and that no task uses. */
export const standbySchema = v.object({
  id: id<string>(),
  ...place,
  /** Absent until the first one is complete. */
  snapshot: v.exactOptional(snapshotSchema),
  /** The volumes in that snapshot. Absent: those of the set. */
  volumes: v.exactOptional(names),
});
export type Standby = Decoded<typeof standbySchema>;

/**
 * A copy that a task may have written to, or a standby that may hold the last of some data. Only
 * the user deletes it. Other standbys are listed here until their node has deleted them.
 */
export const retiredCopySchema = v.object({
  id: id<string>(),
  ...place,
  retiredAt: count,
  /** Finds the directories on the node, wherever they are by then. */
  volumes: directories,
  /** It is the standby with this `id`, and `volumes` is empty. Its snapshot can be promoted. */
  standby: v.exactOptional(v.pick(standbySchema, ["snapshot", "volumes"])),
  /** It was retired because the owner's disk was older than its snapshot. */
  isNewer: mark,
  /** It has writes that its successor lacks: after a promotion, or a restore without the owner. */
  hasLostWrites: mark,
  /** Its node is to delete it. `automatic` waits while the set's own copy is in doubt. */
  discard: v.exactOptional(v.picklist(["requested", "automatic"])),
  /** Why the latest attempt to delete it failed. */
  discardFailure: v.exactOptional(failureSchema),
});
export type RetiredCopy = Decoded<typeof retiredCopySchema>;

/** Which off-site snapshot to restore. */
export const restoreSourceSchema = v.object({
  /** A path below the backups' destination. */
  repository: shortText,
  /** restic's ID. Absent: the newest. */
  snapshotId: v.exactOptional(shortText),
  /** The volumes to restore, and the name that each gets. */
  volumes: v.array(v.object({ from: shortText, to: shortText })),
});
export type RestoreSource = Decoded<typeof restoreSourceSchema>;

export const OPERATION_PHASES = [
  "copying",
  "stopping",
  "finishing",
  "fencing",
  "sealing",
  "installing",
  "starting",
] as const;

/** The switch, which changes the owner and the epoch, is the command that begins `installing`. */
export const volumeOperationSchema = v.object({
  id: id<string>(),
  kind: v.picklist(["move", "promote", "restore"]),
  phase: v.picklist(OPERATION_PHASES),
  startedAt: count,
  /** The directory that becomes the volumes. Absent while a restore has no node yet. */
  target: v.exactOptional(standbySchema),
  source: v.exactOptional(restoreSourceSchema),
  /** The user has confirmed that the owner's machine is off. */
  isOwnerOff: mark,
  /** The owner did not respond when the user asked for this, or since `isOwnerOff` was set. */
  isOwnerSilent: mark,
  /** The user allows it to retire copies that the target's node has. */
  replaces: mark,
  /** The user has cancelled its install, and it puts the earlier directories back. */
  isCancelled: mark,
  /** A drain began it. */
  isDrain: mark,
  /**
   * It follows a cluster's restore. It gets no target until this many nodes are ready, or until
   * that wall time. It never gives up, and ends early if the original directories turn up.
   */
  rebuild: v.exactOptional(v.object({ nodes: count, until: count })),
  /** Counts the jobs that it has run on the target. `startedAt` is a wall time. */
  round: v.exactOptional(v.object({ number: count, startedAt: count, isDone: mark })),
  /** The latest job failed, as did `count` in a row. */
  failure: v.exactOptional(v.object({ ...failureSchema.entries, count })),
  /** The target's node has fetched the tasks' images and bundles. */
  hasImages: mark,
  /** A job succeeded, but found something wrong. */
  warning: v.exactOptional(shortText),
  /** The owner has confirmed that nothing uses the volumes, and that nothing will. */
  isLocked: mark,
  /** The end of the phase, on the cluster's clock. */
  deadline: v.exactOptional(count),
  /** What it waits for, if that is more than its job. */
  waitingFor: v.exactOptional(shortText),
  /** After the switch: the owner before it, and the directories there. */
  previous: v.exactOptional(v.object({ ...place, directories })),
});
export type VolumeOperation = Decoded<typeof volumeOperationSchema>;

/** The attempts at one kind of recurring job. Times are the leader's wall times. */
const attemptsSchema = v.object({
  /** The attempt that is running. */
  jobId: v.exactOptional(id<string>()),
  verifies: mark,
  /** The running backup only checks the repository. */
  checksOnly: mark,
  /** The standby that the running backup reads. Absent: it reads the volumes in place. */
  standbyId: v.exactOptional(id<string>()),
  /** The time of that standby's snapshot. If the backup finds an older one, it has failed. */
  takenAt: v.exactOptional(count),
  /** What the latest attempt was for: the off-site plan, or the owner's boot and a job's run. */
  basis: shortText,
  /** When the latest attempt began. */
  startedAt: count,
  /** Another attempt is due, whatever the schedule says. */
  isRequested: mark,
  /** Failed attempts in a row. */
  failures: count,
  /** 0 if the repository is known to be damaged. */
  verifiedAt: count,
  /** What the latest job that verified, or a later one, found wrong. */
  warning: v.exactOptional(failureSchema),
});
export type Attempts = Decoded<typeof attemptsSchema>;

/** The ID of the off-site plan under which a backup was tried. */
const settings = v.exactOptional(shortText);

/** What a node found in the repository after a backup. */
export const storedBackupSchema = v.exactOptional(
  v.object({
    /** A hash of the repository's URL. */
    location: shortText,
    /** restic's ID. Another one at the same location means that the repository had vanished. */
    repositoryId: shortText,
    /** The volumes in the snapshot, and the size of their files. */
    volumes: names,
    bytes: count,
  }),
);

export const volumeSetSchema = v.object({
  id: id<string>(),
  version: count,
  createdAt: count,
  updatedAt: count,
  /** Sorted. */
  volumes: volumeNamesSchema,
  /** The owner's directories of those volumes. No other ones are ever captured. */
  directories,
  /** The replicas whose data this is, sorted: "db.1". */
  slots: names,
  /** Grows with every switch and every abort, and when the user replaces a directory. */
  epoch: count,
  /** Absent until a restore under a new name has switched, and once another set has replaced it. */
  owner: v.exactOptional(v.object(place)),
  standby: v.exactOptional(standbySchema),
  /** Takes the standby's place once it has a snapshot. */
  nextStandby: v.exactOptional(standbySchema),
  /** Only off-site backups asked for the standby, when it was last in use. */
  isAutomatic: mark,
  /** The identities of directories that the user removed, and that need no standby any more. */
  released: v.exactOptional(names),
  /** By node: the snapshots in a row that a standby there has failed to take. */
  standbyFailures: v.exactOptional(v.record(shortText, v.object({ at: count, count }))),
  captures: v.exactOptional(attemptsSchema),
  backups: v.exactOptional(attemptsSchema),
  /** Why the latest attempt to take a snapshot failed. A success removes it. */
  snapshotFailure: v.exactOptional(failureSchema),
  /** The newest snapshot that is off site. */
  offsite: v.exactOptional(
    v.object({
      repository: shortText,
      takenAt: count,
      savedAt: count,
      settings,
      stored: storedBackupSchema,
    }),
  ),
  offsiteFailure: v.exactOptional(v.object({ ...failureSchema.entries, settings })),
  /** The latest loss of history at the destination. */
  offsiteLoss: v.exactOptional(failureSchema),
  /** It writes to the volumes, but belongs to none of their slots: a standalone container, say. */
  writer: v.exactOptional(shortText),
  /** The retention that its service asked for. It outlives the service, as the history does. */
  keep: v.exactOptional(shortText),
  /** Repositories that hold older history and are only read, as after a cluster's restore. */
  earlierRepositories: v.exactOptional(names),
  retired: v.array(retiredCopySchema),
  operation: v.exactOptional(volumeOperationSchema),
  /** Moves that failed during the current drain of the owner. */
  drainFailures: v.exactOptional(count),
  /** How the latest operation ended. */
  lastOperation: v.exactOptional(
    v.object({
      ...v.pick(volumeOperationSchema, ["id", "kind", "warning"]).entries,
      endedAt: count,
      /** The user cancelled it. It then has an error, but is no problem. */
      isCancelled: mark,
      error: v.exactOptional(shortText),
    }),
  ),
});
export type VolumeSet = Decoded<typeof volumeSetSchema>;
