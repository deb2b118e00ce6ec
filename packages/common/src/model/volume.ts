/** A copy of a named volume: its directory on one node (docs/internals/volumes.md). */
import * as v from "valibot";
import type { NodeId } from "../ids.ts";
import { count, type Decoded, id, shortText, strings } from "../schema.ts";
import { NODE_VOLUMES_MAX } from "./limits.ts";
import { type Task, taskName } from "./task.ts";

const mark = v.exactOptional(v.literal(true));
export const VOLUME_NAME_MAX = 255;
const volumeName = v.pipe(v.string(), v.maxLength(VOLUME_NAME_MAX));
export const volumeNamesSchema = v.pipe(v.array(volumeName), v.maxLength(NODE_VOLUMES_MAX));

/** The row outlives the services that use the copy, and its node. */
export const volumeCopySchema = v.object({
  /** See `volumeCopyKey`. */
  id: shortText,
  version: count,
  createdAt: count,
  updatedAt: count,
  /** Or the path of a bind source, since command version 10. */
  name: volumeName,
  nodeId: id<NodeId>(),
  /** For messages, once the node has been removed. */
  nodeName: shortText,
  /** Also on the node's disk. Absent until the node has reported the directory. */
  identity: v.exactOptional(id<string>()),
  /** The replicas whose data this is, sorted: "db.1". */
  slots: strings,
  /** A task has started on it, or its node has found files in it. */
  hasData: mark,
  /** It has data, but its node lacks the directory, or has one with another identity. */
  isMissing: mark,
  /** The user has given it up or replaced it. Its files remain, and no task waits for them. */
  isRetired: mark,
});
export type VolumeCopy = Decoded<typeof volumeCopySchema>;

export function volumeCopyKey(name: string, nodeId: NodeId): string {
  return `${name}/${nodeId}`;
}

/** A directory as its node finds it. It lacks an identity only while none can be written. */
const foundVolumeSchema = v.pick(volumeCopySchema, ["name", "identity", "hasData"]);
export type FoundVolume = Decoded<typeof foundVolumeSchema>;

export const volumeReportSchema = v.object({
  found: v.pipe(v.array(foundVolumeSchema), v.maxLength(NODE_VOLUMES_MAX)),
  /** The volumes that the user has removed or replaced since the last stored report. */
  removed: volumeNamesSchema,
  /** The node has more than `NODE_VOLUMES_MAX`, so one that is not listed may still be there. */
  isPartial: mark,
});
export type VolumeReport = Decoded<typeof volumeReportSchema>;

/** A copy that must exist before a task may start. */
export const requiredVolumeSchema = v.pick(volumeCopySchema, ["name", "identity"]);
export type RequiredVolume = Decoded<typeof requiredVolumeSchema>;

type Replica = Pick<Task, "serviceName" | "slot" | "pinnedTo" | "desired">;

/**
 * Whether `task` may be the successor of `other`. A renamed service and a job's next run have no
 * slot in common with what they replace, but the tasks that they replace are being removed.
 */
export function maySucceed(task: Replica, other: Replica): boolean {
  return other.desired === "remove" || taskName(other) === taskName(task);
}
