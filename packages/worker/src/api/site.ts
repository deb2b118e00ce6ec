/** Answers the leader's questions about the site. Only the managers' tunnel serves these routes. */
import type { IncomingMessage } from "node:http";
import {
  ENTRY_COUNTS_PATH,
  type EntryCounts,
  type ProbeResult,
  SITE_PROBE_PATH,
  type SiteProbe,
  siteProbeSchema,
} from "@skein/common/api/site";
import { tryParseJson } from "@skein/common/json";
import { decodeWith } from "@skein/common/schema";
import { readBody } from "@skein/common/system/http/http-server";
import { errorReply, json, orThrow, type Reply } from "@skein/common/system/http/reply";

/** A probe has an id, a port and a host name. */
const PROBE_BODY_BYTES_MAX = 4096;

export interface SiteBackend {
  /** Undefined if the data plane does not respond in time. */
  readEntries(): Promise<readonly EntryCounts[] | undefined>;
  probeSite(probe: SiteProbe): Promise<ProbeResult>;
}

type SiteHandler = (site: SiteBackend, incoming: IncomingMessage) => Promise<Reply>;

const HANDLERS: ReadonlyMap<string, SiteHandler> = new Map([
  [`GET ${ENTRY_COUNTS_PATH}`, serveEntryCounts],
  [`POST ${SITE_PROBE_PATH}`, serveProbe],
]);

export function findSiteHandler({ method, url }: IncomingMessage): SiteHandler | undefined {
  return HANDLERS.get(`${method} ${url}`);
}

async function serveEntryCounts(site: SiteBackend): Promise<Reply> {
  const entries = await site.readEntries();
  if (entries !== undefined) return json({ entries });
  return errorReply(503, "node-unreachable", "Cannot count requests: the proxy does not respond");
}

async function serveProbe(site: SiteBackend, incoming: IncomingMessage): Promise<Reply> {
  const body = orThrow(await readBody(incoming, PROBE_BODY_BYTES_MAX));
  const probe = decodeWith(siteProbeSchema, tryParseJson(body.toString("utf8")));
  if (!probe.ok) return errorReply(400, "bad-request", "Cannot probe the task: invalid request");
  return json(await site.probeSite(probe.value));
}
