/**
 * Messages about a node's volumes. They use the link of its session. A node sends them only to a
 * leader whose `welcome` has `volumes`, and gets only responses, so no older version receives one.
 */
import * as v from "valibot";
import type { SessionId } from "../ids.ts";
import { volumeNamesSchema, volumeReportSchema } from "../model/volume.ts";
import { count, type Decoded, flag, id, variant } from "../schema.ts";

export const volumeCallSchema = variant("kind", [
  v.object({
    kind: v.literal("report-volumes"),
    sequence: count,
    session: id<SessionId>(),
    report: volumeReportSchema,
  }),
  /** Asks which of these volumes the cluster does not need. */
  v.object({ kind: v.literal("find-unused-volumes"), sequence: count, names: volumeNamesSchema }),
]);
export type VolumeCall = Decoded<typeof volumeCallSchema>;

export const volumeResponseSchema = v.object({
  kind: v.literal("volume-response"),
  sequence: count,
  ok: flag,
  unused: v.exactOptional(volumeNamesSchema),
});
export type VolumeResponse = Decoded<typeof volumeResponseSchema>;
