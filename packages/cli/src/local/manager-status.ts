/** Asks the socket of a local cluster, or of one of its nodes, for the cluster's status. */
import { isNonManagerStatus } from "@skein/common/api/status-response";
import { ApiClient } from "../api/client.ts";
import { tryCallRoute } from "../api/typed-call.ts";
import { toSocketPath } from "./cluster-file.ts";

/** Undefined unless the node responds in time, and as a manager. */
export async function fetchManagerStatus({ api }: { readonly api: string }, timeoutMs: number) {
  const client = new ApiClient([toSocketPath(api)]);
  const status = await tryCallRoute(client, "GET /skein/v1/status", { once: true, timeoutMs });
  return status.ok && !isNonManagerStatus(status.value) ? status.value : undefined;
}
