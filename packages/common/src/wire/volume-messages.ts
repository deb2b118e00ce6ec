/**
 * Messages about a node's volumes. They use the link of its session.
 */
import * as v from "valibot";
import type { SessionId } from "../ids.ts";
import { volumeNamesSchema, volumeReportSchema } from "../model/volume.ts";
import {
  volumeJobProgressSchema,
  volumeJobResultSchema,
  volumeJobSchema,
} from "../model/volume-job.ts";
import { count, type Decoded, flag, id, shortText, variant } from "../schema.ts";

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

/**
 * From a node, to a leader whose `welcome` has `volumeJobs`. The leader sends lists only after
 * `watch-volume-jobs`. See docs/internals/volumes.md.
 */
export const jobMessageSchema = variant("kind", [
  v.object({ kind: v.literal("watch-volume-jobs") }),
  v.object({ kind: v.literal("volume-job-result"), id: shortText, result: volumeJobResultSchema }),
  v.object({
    kind: v.literal("volume-job-progress"),
    id: shortText,
    progress: volumeJobProgressSchema,
  }),
]);
export type JobMessage = Decoded<typeof jobMessageSchema>;

/** All jobs of the node. It may hold credentials. */
export const jobListSchema = v.object({
  kind: v.literal("volume-jobs"),
  jobs: v.array(volumeJobSchema),
});
export type JobList = Decoded<typeof jobListSchema>;
