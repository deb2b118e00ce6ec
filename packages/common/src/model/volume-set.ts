/**
 * A set: the named volumes of one replica, which are captured, moved and restored together
 * (docs/internals/volume-sets.md). Its row outlives nodes and services.
 */
import * as v from "valibot";
import type { NodeId } from "../ids.ts";
import { count, type Decoded, id, shortText, strings } from "../schema.ts";
import { volumeNamesSchema } from "./volume.ts";

const mark = v.exactOptional(v.literal(true));

/** `nodeName` is for messages, once the node has been removed. */
const place = { nodeId: id<NodeId>(), nodeName: shortText };

/** The files of a set at one instant. */
export const snapshotSchema = v.object({
  /** Wall time of that instant. */
  takenAt: count,
  /** How long the tasks were frozen, in all. */
  pauseMs: count,
  /** The size of the files. */
  bytes: count,
});
export type Snapshot = Decoded<typeof snapshotSchema>;

/** A directory that receives snapshots, and that no task uses. */
export const standbySchema = v.object({
  id: id<string>(),
  ...place,
  /** Absent until the first one is complete. */
  snapshot: v.exactOptional(snapshotSchema),
});
export type Standby = Decoded<typeof standbySchema>;

/** A copy that a task may have written to. Only the user deletes it. */
export const retiredCopySchema = v.object({
  id: id<string>(),
  ...place,
  retiredAt: count,
  /** Finds the directories on the node, wherever they are by then. */
  volumes: v.array(v.object({ name: shortText, identity: id<string>() })),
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
});
export type VolumeOperation = Decoded<typeof volumeOperationSchema>;

const failureSchema = v.object({ at: count, error: shortText });

export const volumeSetSchema = v.object({
  id: id<string>(),
  version: count,
  createdAt: count,
  updatedAt: count,
  /** Sorted. */
  volumes: volumeNamesSchema,
  /** The replicas whose data this is, sorted: "db.1". */
  slots: strings,
  /** Grows with every switch and every abort. */
  epoch: count,
  /** Absent until a restore under a new name has switched. */
  owner: v.exactOptional(v.object(place)),
  standby: v.exactOptional(standbySchema),
  /** Why the latest attempt to take a snapshot failed. A success removes it. */
  snapshotFailure: v.exactOptional(failureSchema),
  /** The newest snapshot that is off site. */
  offsite: v.exactOptional(v.object({ repository: shortText, takenAt: count, savedAt: count })),
  offsiteFailure: v.exactOptional(failureSchema),
  /** Repositories that hold older history and are only read, as after a cluster's restore. */
  earlierRepositories: v.exactOptional(strings),
  retired: v.array(retiredCopySchema),
  operation: v.exactOptional(volumeOperationSchema),
  /** How the latest operation ended. */
  lastOperation: v.exactOptional(
    v.object({
      ...v.pick(volumeOperationSchema, ["id", "kind"]).entries,
      endedAt: count,
      error: v.exactOptional(shortText),
    }),
  ),
});
export type VolumeSet = Decoded<typeof volumeSetSchema>;
