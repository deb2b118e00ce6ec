/** The response of `GET /skein/v1/volumes`. */
import * as v from "valibot";
import type { Decoded } from "../schema.ts";

const names = v.array(v.string());

const listedCopySchema = v.object({
  volume: v.string(),
  node: v.string(),
  nodeId: v.string(),
  /** As in `GET /nodes`, or `removed`. */
  nodeState: v.string(),
  /** `present`, `missing` or `retired`. Not a closed list, so that a later release can add one. */
  copyState: v.string(),
  identity: v.exactOptional(v.string()),
  /** The replicas whose data this is: "db.1". */
  slots: names,
  /** The services that name the volume, on whichever node. */
  services: names,
  /** Those of them that wait if this copy is unavailable. */
  neededBy: names,
  /** Absent unless the copy is a row of the table. Every placement on it changes the version. */
  version: v.exactOptional(v.number()),
});
export type ListedCopy = Decoded<typeof listedCopySchema>;

export const volumeListSchema = v.object({
  copies: v.array(listedCopySchema),
  /** The services whose tasks and one-off commands the table places. */
  pinnedServices: names,
});
export type VolumeList = Decoded<typeof volumeListSchema>;
