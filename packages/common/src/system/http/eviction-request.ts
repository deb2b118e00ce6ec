/** The worker and the manager of a node share a disk, and ask each other to evict. */
import * as v from "valibot";
import type { EvictionRequest } from "../../disk-policy.ts";
import { tryParseJson } from "../../json.ts";
import { decodeWith } from "../../schema.ts";
import { sendHttpRequest } from "./client.ts";

/** After this time, the waiting write goes on with what is free by then. */
const EVICTION_WAIT_MS = 60_000;

const amount = v.pipe(v.number(), v.minValue(0));
const requestSchema = v.object({
  diskBytes: amount,
  bytes: v.exactOptional(amount),
  files: v.exactOptional(amount),
  priority: v.exactOptional(v.picklist(["optional", "normal", "urgent"])),
});

/** Never rejects: the other process may be down, or of an earlier release. */
export async function requestEviction(
  socketPath: string,
  target: "images" | "machines/self",
  request: EvictionRequest | undefined,
): Promise<void> {
  const query = new URLSearchParams(request && { write: JSON.stringify(request) });
  const path = `/skein/v1/${target}/evict?${query}`;
  const signal = AbortSignal.timeout(EVICTION_WAIT_MS);
  await sendHttpRequest({ socketPath, path, method: "POST", agent: false, signal }).then(
    (response) => response.resume(),
    () => undefined,
  );
}

/** Without a valid write, only the thresholds apply. */
export function parseEvictionRequest(query: URLSearchParams): EvictionRequest | undefined {
  const request = decodeWith(requestSchema, tryParseJson(query.get("write") ?? ""));
  return request.ok ? request.value : undefined;
}
