/**
 * The trial of a service's new version (docs/reference/deployments.md). Needs command version 16.
 */
import * as v from "valibot";
import { count, type Decoded } from "../schema.ts";

/** Requests for pages that had succeeded before. Since command version 18. */
export const refusalCounts = {
  /** They got 401 or 403. */
  denied: v.exactOptional(count),
  /** They got 404. */
  missing: v.exactOptional(count),
};
export type Refusal = keyof typeof refusalCounts;

/** `requests` has the successes and the failures, and no request that got 4xx. */
export const requestTallySchema = v.object({ requests: count, failures: count, ...refusalCounts });
export type RequestTally = Decoded<typeof requestTallySchema>;

export const trialEvidenceSchema = v.object({
  /** The requests to the new tasks while old tasks served too. */
  new: requestTallySchema,
  /** The requests to the old tasks in the same seconds. */
  old: requestTallySchema,
  /** The requests to the new tasks while no old task served. They are only reported. */
  alone: requestTallySchema,
});
export type TrialEvidence = Decoded<typeof trialEvidenceSchema>;

export const trialSchema = v.object({
  /** When the trial was requested, on the store's replicated clock. */
  since: count,
  /** How long a new task must serve. */
  durationMs: count,
  evidence: v.exactOptional(trialEvidenceSchema),
  /** The other slots may follow. A trial that paused its update has not ended. */
  ended: v.exactOptional(v.literal(true)),
});
export type Trial = Decoded<typeof trialSchema>;

export function isTrialOpen(trial: Trial | undefined): trial is Trial & { ended?: never } {
  return trial !== undefined && trial.ended !== true;
}
