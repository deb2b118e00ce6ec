/** Asks the workers what they see of the site: their request counts, and probes of their tasks. */
import {
  ENTRY_COUNTS_PATH,
  type EntryCounts,
  entryCountsResponseSchema,
  type ProbeResult,
  probeResultSchema,
  SITE_PROBE_PATH,
  type SiteProbe,
} from "@skein/common/api/site";
import type { NodeId } from "@skein/common/ids";
import { SITE_PROBE_TIMEOUT_MS } from "@skein/common/limits";
import type { Result } from "@skein/common/result";
import { decodeWith } from "@skein/common/schema";
import type { ApiBackend } from "../backend.ts";
import { pollNode, requestNode } from "./request.ts";

/** How long the leader waits for a node's counts. */
const COUNTS_TIMEOUT_MS = 1000;
/** A late request goes on for this long, so that a slow handshake still serves the next poll. */
const COUNTS_ABORT_MS = 5000;
/** Size of a node's counts: about 20,000 ports and domains. */
const COUNTS_RESPONSE_BYTES_MAX = 4 * 1024 * 1024;
/** The probe's own timeout, and a second to reach its node. */
const PROBE_QUERY_TIMEOUT_MS = SITE_PROBE_TIMEOUT_MS + 1000;
/** The response is two words. */
const PROBE_RESPONSE_BYTES_MAX = 4096;

/** The counts of the ready nodes, by node id. A node that is too old or silent is left out. */
export async function readEntryCounts(
  backend: ApiBackend,
): Promise<ReadonlyMap<string, readonly EntryCounts[]>> {
  const ready = backend.view.nodes.list().filter(({ status }) => status.state === "ready");
  const nodes = await Promise.all(
    ready.map(async ({ id }) => {
      const request = pollNode(backend, id, {
        path: ENTRY_COUNTS_PATH,
        timeoutMs: COUNTS_TIMEOUT_MS,
        signal: AbortSignal.timeout(COUNTS_ABORT_MS),
        bytesMax: COUNTS_RESPONSE_BYTES_MAX,
      });
      const counts = decodeWith(
        entryCountsResponseSchema,
        await waitForBody(request, COUNTS_TIMEOUT_MS),
      );
      return counts.ok ? [[id, counts.value.entries] as const] : [];
    }),
  );
  return new Map(nodes.flat());
}

/** Has a node send `GET /` to one of its tasks. Never rejects. */
export async function probeTask(
  backend: ApiBackend,
  nodeId: NodeId,
  probe: SiteProbe,
): Promise<ProbeResult> {
  const request = requestNode(backend, nodeId, {
    method: "POST",
    path: SITE_PROBE_PATH,
    body: JSON.stringify(probe),
    timeoutMs: PROBE_QUERY_TIMEOUT_MS,
    signal: AbortSignal.timeout(PROBE_QUERY_TIMEOUT_MS),
    bytesMax: PROBE_RESPONSE_BYTES_MAX,
  });
  const body = await waitForBody(request, PROBE_QUERY_TIMEOUT_MS);
  const response = decodeWith(probeResultSchema, body);
  return response.ok ? response.value : { outcome: "unknown" };
}

/** Undefined after an error or a timeout. A signal does not end a request that still dials. */
function waitForBody(
  request: Promise<Result<unknown, unknown>>,
  timeoutMs: number,
): Promise<unknown> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => resolve(undefined), timeoutMs);
    void request
      .then((response) => (response.ok ? response.value : undefined))
      .then(resolve, () => resolve(undefined))
      .finally(() => clearTimeout(timer));
  });
}
