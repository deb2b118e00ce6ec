/** The worker and the manager of a node share a disk, and ask each other to evict. */
import * as v from "valibot";
import type { EvictionRequest } from "../../disk-policy.ts";
import { tryParseJson } from "../../json.ts";
import { decodeJson, decodeWith } from "../../schema.ts";
import { fetchHttpText } from "./client.ts";

/** After this time, the waiting write goes on with what is free by then. */
const EVICTION_WAIT_MS = 60_000;

const amount = v.pipe(v.number(), v.minValue(0));
const requestSchema = v.object({
  disk: v.exactOptional(v.string()),
  diskBytes: amount,
  bytes: v.exactOptional(amount),
  files: v.exactOptional(amount),
  priority: v.exactOptional(v.picklist(["optional", "normal", "urgent"])),
});
const responseSchema = v.object({ deletedBytes: amount });

/**
 * Returns the bytes of the images that were deleted. `neededBytes` of them are enough. Never
 * rejects: the other process may be down.
 */
export async function requestEviction(
  socketPath: string,
  target: "images" | "machines/self",
  request: EvictionRequest | undefined,
  neededBytes?: number,
): Promise<number> {
  const query = new URLSearchParams(request && { write: JSON.stringify(request) });
  if (neededBytes !== undefined) query.set("needed", String(neededBytes));
  const path = `/skein/v1/${target}/evict?${query}`;
  const signal = AbortSignal.timeout(EVICTION_WAIT_MS);
  const sent = await fetchHttpText({ socketPath, path, method: "POST", agent: false, signal });
  return sent.ok ? (decodeJson(responseSchema, sent.value.text)?.deletedBytes ?? 0) : 0;
}

/** Without a valid write, only the thresholds apply. */
export function parseEvictionRequest(query: URLSearchParams): EvictionRequest | undefined {
  const request = decodeWith(requestSchema, tryParseJson(query.get("write") ?? ""));
  return request.ok ? request.value : undefined;
}
