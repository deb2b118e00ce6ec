/**
 * The site is what a stack answers at its published HTTP ports and domains. A deployment stores
 * what the leader has seen of it (docs/guides/trials.md). Needs command version 17.
 */
import * as v from "valibot";
import { count, type Decoded, flag, shortText } from "../schema.ts";
import { requestTallySchema } from "./trial.ts";

/** The site in the minutes before a deployment. */
export const siteBaselineSchema = v.object({
  /** How long a new task may need to warm up. With 0, the site fails no deployment. */
  trialMs: count,
  /** The ports and domains that are known to speak HTTP. */
  entries: v.array(
    v.object({
      /** "port 8080", "shop.example" */
      name: shortText,
      before: requestTallySchema,
      /** `GET /` succeeded here, so probes count as evidence. */
      isProbed: flag,
    }),
  ),
});
export type SiteBaseline = Decoded<typeof siteBaselineSchema>;

/** The site during a deployment or its automatic rollback. */
export const siteReportSchema = v.object({
  /** Identifies the versions that served. The report says nothing about other versions. */
  stamp: count,
  /** When those versions were first seen, on the store's replicated clock. */
  since: count,
  entries: v.array(
    v.object({
      name: shortText,
      recent: requestTallySchema,
      /** Further requests would not change the picture. */
      isEnough: flag,
    }),
  ),
  /** All requests while only the new versions ran. */
  tried: requestTallySchema,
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
