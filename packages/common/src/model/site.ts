/**
 * The site is what a stack answers at its published HTTP ports and domains. A deployment stores
 * what the leader has seen of it (docs/reference/deployments.md). Needs command version 17.
 */
import * as v from "valibot";
import { count, type Decoded, flag, shortText } from "../schema.ts";
import { requestTallySchema } from "./trial.ts";

/** A published port or a domain that is known to speak HTTP, in the minutes before a deployment. */
const siteEntrySchema = v.object({
  port: count,
  host: v.exactOptional(shortText),
  before: requestTallySchema,
  /** Most requests succeeded, also in the last seconds. Only then can it fail a deployment. */
  wasUp: flag,
  /** `GET /` succeeded, so probes count as evidence. */
  isProbed: flag,
  /** So did the page that `/` redirects to, and probes go by that. Since command version 18. */
  isPageProbed: v.exactOptional(v.literal(true)),
  /** Requests waited long, so that is no sign of a fault here. */
  hasLongPolls: flag,
});
export type SiteEntry = Decoded<typeof siteEntrySchema>;

export const siteBaselineSchema = v.object({
  /** How long a new task may need to warm up. With 0, the site decides nothing. */
  trialMs: count,
  entries: v.array(siteEntrySchema),
  /** Where the changed services listened. Before command version 18, only the unpublished ones. */
  backends: v.exactOptional(v.array(v.object({ service: shortText, ports: v.array(count) }))),
});
export type SiteBaseline = Decoded<typeof siteBaselineSchema>;

const entryReportSchema = v.object({
  recent: requestTallySchema,
  /** Further requests would not change the picture. */
  isEnough: flag,
});
export type EntryReport = Decoded<typeof entryReportSchema>;

/** The site during a deployment or its automatic rollback. */
export const siteReportSchema = v.object({
  /** Identifies the versions that served. The report says nothing about other versions. */
  stamp: count,
  /** When those versions were first seen, on the store's replicated clock. */
  since: count,
  /** When a backend's task was last seen before it listened. */
  bootingAt: v.exactOptional(count),
  /** In the order of the baseline's entries. */
  entries: v.array(entryReportSchema),
  /** All requests while only the new versions ran, and those to new tasks beside old ones. */
  tried: requestTallySchema,
  /** All visitors' requests since the deployment began. Since command version 18. */
  total: v.exactOptional(requestTallySchema),
});
export type SiteReport = Decoded<typeof siteReportSchema>;

/** The site when the cluster stopped supervising a deployment. */
export const siteResultSchema = v.object({
  /** `unseen`: Skein saw no response, so it judged only crashes and health checks. */
  state: v.picklist(["answers", "fails", "unseen"]),
  /** "8 of 8 requests to port 80 failed" */
  seen: shortText,
});
export type SiteResult = Decoded<typeof siteResultSchema>;
