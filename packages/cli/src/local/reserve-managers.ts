/**
 * Reserves the managers of a new local cluster for the services that ask for them. Other tasks stay
 * on the workers, so that killing the leader kills none of them.
 *
 * A cluster that resumes keeps its nodes as they are. So its managers stay drained if the first
 * `skein up` was interrupted before this step.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type ApiCallError, ApiClient, simplifyErrorMessage } from "../api/client.ts";
import { tryCallRoute } from "../api/typed-call.ts";
import { type ClusterFile, type LocalClusterNode, toSocketPath } from "./cluster-file.ts";

/** An update fails if the leader changes meanwhile, so it is tried this many times. */
const ATTEMPTS_MAX = 5;
const RETRY_MS = 500;
const REQUEST_TIMEOUT_MS = 5000;

/**
 * The managers have joined as drained nodes (layout.ts), because a node cannot label itself.
 * Returns a warning for each one that stays drained.
 */
export async function reserveManagers(
  { api, nodes }: ClusterFile,
  added: readonly LocalClusterNode[] = nodes,
): Promise<readonly string[]> {
  if (nodes.every(({ role }) => role === "manager")) return [];
  const managers = added.filter(({ role }) => role === "manager");
  const client = new ApiClient([toSocketPath(api)]);
  const warnings = await Promise.all(managers.map((node) => reserveWithRetries(client, node)));
  return warnings.flat();
}

async function reserveWithRetries(
  client: ApiClient,
  { id, name }: LocalClusterNode,
): Promise<readonly string[]> {
  for (let attempt = 1; ; attempt += 1) {
    const error = await reserve(client, id);
    if (error === undefined) return [];
    if (attempt === ATTEMPTS_MAX) {
      const flags = "--availability pause --label-add skein.reserved=true";
      const why = simplifyErrorMessage(error);
      return [`${name} stays drained: ${why}\nRun: skein node update ${flags} ${name}`];
    }
    await sleep(RETRY_MS);
  }
}

/** Returns the error, if any. */
async function reserve(client: ApiClient, id: string): Promise<ApiCallError | undefined> {
  const target = { id, timeoutMs: REQUEST_TIMEOUT_MS };
  const found = await tryCallRoute(client, "GET /nodes/{id}", target);
  if (!found.ok) return found.error;
  const { Spec, Version } = found.value;
  const Labels = { ...Spec.Labels, "skein.reserved": "true" };
  const updated = await tryCallRoute(client, "POST /nodes/{id}/update", {
    ...target,
    query: { version: String(Version.Index) },
    body: { ...Spec, Labels, Availability: "pause" },
  });
  return updated.ok ? undefined : updated.error;
}
