/** `GET /skein/v1/machines/{id}/volume-changes`: whether a service's new tasks changed any file. */
import * as v from "valibot";
import type { Decoded } from "../schema.ts";

export const volumeChangesSchema = v.object({
  /** `unused`: no such task with a writable volume or bind mount has started on the node. */
  state: v.picklist(["unused", "untouched", "changed", "unknown"]),
});
export type VolumeChangeState = Decoded<typeof volumeChangesSchema>["state"];
