/** Takes a node out of its cluster. */
import type { Result } from "@skein/common/result";
import type { ApiCallError, ApiClient } from "../api/client.ts";

/** Resolves when the node has left. It has no timeout, because each task gets its grace period. */
export async function leaveSwarm(
  api: ApiClient,
  isForced: boolean,
): Promise<Result<unknown, ApiCallError>> {
  const query: Record<string, string> = isForced ? { force: "1" } : {};
  const left = await api.call({ method: "POST", path: "/swarm/leave", query, timeoutMs: 0 });

  // A manager responds before it has left. Its worker holds later requests until it has.
  if (left.ok) await api.call({ method: "GET", path: "/version", timeoutMs: 0, once: true });
  return left;
}
