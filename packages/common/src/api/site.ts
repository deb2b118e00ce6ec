/** What the leader asks the workers while it supervises a deployment (model/site.ts). */
import * as v from "valibot";
import { refusalCounts, requestTallySchema } from "../model/trial.ts";
import { count, type Decoded, shortText } from "../schema.ts";

/** These are not in `API_ROUTES`. A worker serves them to managers only, and on no socket. */
export const ENTRY_COUNTS_PATH = "/skein/v1/site/entries";
export const SITE_PROBE_PATH = "/skein/v1/site/probe";

/** One node's requests at one port or domain. A row shows that HTTP is spoken there. */
export const entryCountsSchema = v.object({
  /** The service's name. */
  service: shortText,
  /** The published port. It is 443 for a domain. */
  port: count,
  /** The domain or host rule that matched, as the service states it. Never a client's own text. */
  host: v.exactOptional(shortText),
  /** These grow while the data plane runs. A request that finds no task has failed. */
  answered: count,
  failed: count,
  ...refusalCounts,
  /** Requests that have waited long for a response, and still wait. No tally has them yet. */
  stalled: count,
  /** All ended requests, and those that failed, evidence or not. */
  requests: count,
  errors: count,
  /** The last five minutes. */
  minutes: requestTallySchema,
  /** The last ten to twenty seconds. */
  seconds: requestTallySchema,
});
export type EntryCounts = Decoded<typeof entryCountsSchema>;

export const entryCountsResponseSchema = v.object({ entries: v.array(entryCountsSchema) });

/** A `GET /` that a node sends to one of its tasks, as its ingress would forward it. */
export const siteProbeSchema = v.object({
  taskId: shortText,
  /** The published port. It is 443 for a domain. */
  port: count,
  /** As in `EntryCounts`. Absent if the service answers every host name at that port. */
  host: v.exactOptional(shortText),
});
export type SiteProbe = Decoded<typeof siteProbeSchema>;

/** `unknown` is no evidence: other 4xx statuses, a task that has ended, or a silent node. */
const probeOutcomeSchema = v.picklist(["answered", "failed", "unknown", "denied", "missing"]);
export type ProbeOutcome = Decoded<typeof probeOutcomeSchema>;

export const probeResultSchema = v.object({
  /** Of the first response. Never a refusal. */
  outcome: probeOutcomeSchema,
  /** Of the last response, after any redirects. Absent if nothing was sent or received. */
  page: v.exactOptional(probeOutcomeSchema),
});
export type ProbeResult = Decoded<typeof probeResultSchema>;
