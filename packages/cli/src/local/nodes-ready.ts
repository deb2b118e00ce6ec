/** Waits until a local cluster is up: a leader responds, and every node is ready. */

import { setTimeout as sleep } from "node:timers/promises";
import type { ApiNode } from "@skein/common/api/objects";
import { ApiClient, simplifyErrorMessage } from "../api/client.ts";
import { tryCallRoute } from "../api/typed-call.ts";
import { CLUSTER_READY_TIMEOUT_MS, READY_POLL_MS } from "../limits.ts";
import { type ClusterFile, type LocalClusterNode, toSocketPath } from "./cluster-file.ts";
import { rejoinExpiredNodes } from "./rejoin-expired.ts";

/** A larger cluster gets this long for each node, since all of them start on the same cores. */
const UP_NODE_READY_MS = 10_000;
/** A node counts as removed if the managers of a resumed cluster do not list it for this long. */
const NODE_UNLISTED_MS = 3000;

export interface NodeReadiness {
  /** Describes what is still missing. Undefined if the cluster is ready. */
  readonly missing?: string;
  /** Names of nodes that the cluster does not know. */
  readonly removed: readonly string[];
}

/**
 * `rows` are the nodes as the API lists them. Once `isSettled`, a node that is not listed counts as
 * removed from the cluster, and is no longer waited for.
 */
export function checkNodeReadiness(
  rows: readonly ApiNode[],
  nodes: readonly Pick<LocalClusterNode, "id" | "name">[],
  isSettled: boolean,
): NodeReadiness {
  const states = new Map(rows.map((row) => [row.ID, isReady(row, isSettled)]));
  const unlisted = nodes.filter(({ id }) => !states.has(id)).map(({ name }) => name);
  const removed = isSettled ? unlisted : [];
  const ready = nodes.filter(({ id }) => states.get(id) === true).length;
  const wanted = nodes.length - removed.length;
  if (ready === wanted && ready > 0) return { removed };
  return { missing: `${ready} of ${wanted} nodes are ready`, removed };
}

/** Until the cluster has settled, a manager must also be a reachable member of Raft. */
function isReady({ Status, Spec, ManagerStatus }: ApiNode, isSettled: boolean): boolean {
  const isMissing = Spec.Role === "manager" && ManagerStatus?.Reachability !== "reachable";
  return Status.State === "ready" && (isSettled || !isMissing);
}

/** The ready nodes with their current roles. A node may have been removed, promoted or demoted. */
export function listReadyNodes<Node extends Pick<LocalClusterNode, "id" | "role">>(
  rows: readonly ApiNode[],
  nodes: readonly Node[],
): readonly Node[] {
  const byId = new Map(rows.map((row) => [row.ID, row]));
  return nodes.flatMap((node) => {
    const row = byId.get(node.id);
    if (row?.Status.State !== "ready") return [];
    return [{ ...node, role: row.Spec.Role }];
  });
}

/** How long `up` waits for the processes of a cluster, and then for the API to list them. */
export function getReadyTimeoutMs(nodes: number): number {
  return Math.max(CLUSTER_READY_TIMEOUT_MS, nodes * UP_NODE_READY_MS);
}

export interface ReadyWaitOptions {
  /** True if the cluster existed before, so that each of its nodes has already joined once. */
  readonly isResumed: boolean;
  readonly warn?: (line: string) => void;
}

/** Resolves to undefined once the API lists every node as ready, or else to the failure. */
export async function waitForNodesReady(
  cluster: { readonly file: ClusterFile; readonly stopping?: boolean },
  { isResumed, warn }: ReadyWaitOptions,
): Promise<string | undefined> {
  const { api, nodes } = cluster.file;
  const client = new ApiClient([toSocketPath(api)]);
  const deadline = performance.now() + getReadyTimeoutMs(nodes.length);
  let missing = "no response from the API";
  let respondedAt: number | undefined;
  let mayBeExpired = isResumed;
  while (performance.now() < deadline) {
    if (cluster.stopping) return "the cluster was stopped during startup";
    const response = await tryCallRoute(client, "GET /nodes", { timeoutMs: 5000 });
    if (!response.ok) missing = simplifyErrorMessage(response.error);
    else if (mayBeExpired) {
      // This comes first, because the store lists an expired node as ready for a while.
      const failed = await rejoinExpiredNodes(cluster.file, response.value);
      if (failed === undefined) {
        mayBeExpired = false;
        continue;
      }
      missing = failed;
    } else {
      respondedAt ??= performance.now();
      const isSettled = isResumed && performance.now() - respondedAt >= NODE_UNLISTED_MS;
      const readiness = checkNodeReadiness(response.value, nodes, isSettled);
      if (readiness.missing === undefined) {
        for (const name of readiness.removed) warn?.(`${name} was removed from the cluster`);
        return undefined;
      }
      missing = readiness.missing;
    }
    await sleep(READY_POLL_MS);
  }
  return `not ready after ${getReadyTimeoutMs(nodes.length) / 1000} s: ${missing}`;
}
