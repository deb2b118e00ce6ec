/** Waits until a local cluster is up: a leader responds, and every node that started is ready. */

import { setTimeout as sleep } from "node:timers/promises";
import type { ApiNode } from "@skein/common/api/objects";
import type { ManagerStatusResponse } from "@skein/common/api/status-response";
import { quorumSize } from "@skein/common/model/manager-count";
import { type Decoded, text } from "@skein/common/schema";
import * as v from "valibot";
import { ApiClient, simplifyErrorMessage } from "../api/client.ts";
import { tryCallRoute } from "../api/typed-call.ts";
import { CLUSTER_READY_TIMEOUT_MS, READY_POLL_MS } from "../limits.ts";
import {
  type ClusterFile,
  findManagerPid,
  type LocalClusterNode,
  toSocketPath,
} from "./cluster-file.ts";
import { listLostNodes } from "./lost-nodes.ts";
import { fetchManagerStatus } from "./manager-status.ts";
import { rejoinExpiredNodes } from "./rejoin-expired.ts";

/** A larger cluster gets this long for each node, since all of them start on the same cores. */
const UP_NODE_READY_MS = 10_000;
/** A node counts as removed if the managers of a resumed cluster do not list it for this long. */
const NODE_UNLISTED_MS = 3000;
/** `up` stops waiting for a manager that it did not start after this long. */
const MANAGER_AWAY_MS = 10_000;

export interface NodeReadiness {
  /** Names of nodes that are not ready yet. */
  readonly waiting: readonly string[];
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
  const unready = nodes.filter(({ id }) => states.get(id) !== true).map(({ name }) => name);
  return { waiting: unready.filter((name) => !removed.includes(name)), removed };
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

const startFailureSchema = v.object({ node: text, reason: text });
export type StartFailure = Decoded<typeof startFailureSchema>;

/** What a start has left undone. Lost nodes are not listed, because their files show them. */
export const shortfallSchema = v.object({
  failures: v.pipe(v.array(startFailureSchema), v.readonly()),
  /** Set if the start has failed, although some nodes run: the cluster has no leader. */
  error: v.exactOptional(text),
});
export type Shortfall = Decoded<typeof shortfallSchema>;

/** For a caller that needs every node. Undefined if nothing is missing. */
export function formatShortfall({ failures: [first], error }: Shortfall): string | undefined {
  return error ?? (first && `${first.node}: ${first.reason}`);
}

export interface AwaitedCluster {
  readonly stateDir: string;
  readonly file: ClusterFile;
}

export interface ReadyWaitOptions {
  /** True if the cluster existed before, so that each of its nodes has already joined once. */
  readonly isResumed: boolean;
  /** The nodes that did not start. They are not waited for. */
  readonly failures?: readonly StartFailure[];
  readonly isStopping?: () => boolean;
  readonly warn?: (line: string) => void;
}

/** Waits until a leader lists the running nodes as ready, or until that cannot be expected. */
export async function waitForNodesReady(
  cluster: AwaitedCluster,
  { isResumed, failures = [], isStopping, warn }: ReadyWaitOptions,
): Promise<Shortfall> {
  const { stateDir, file } = cluster;
  const lost = listLostNodes(stateDir, file);
  const nodes = file.nodes.filter(
    (node) => !lost.includes(node) && !failures.some((failure) => failure.node === node.name),
  );
  const client = new ApiClient([toSocketPath(file.api)]);
  const timeoutMs = getReadyTimeoutMs(file.nodes.length);
  const deadline = performance.now() + timeoutMs;
  let managerSeenAt = performance.now();
  let respondedAt: number | undefined;
  let mayBeExpired = isResumed;

  for (; ; await sleep(READY_POLL_MS)) {
    if (isStopping?.()) return { failures, error: "the cluster was stopped during startup" };
    const isLate = performance.now() > deadline;

    if (!file.nodes.some(({ name }) => findManagerPid(stateDir, name) !== undefined)) {
      if (await hasJoinedLeader(nodes)) return { failures };
      if (performance.now() - managerSeenAt < MANAGER_AWAY_MS) continue;
      return { failures, error: "no manager runs on this machine, and no other one responds" };
    }
    managerSeenAt = performance.now();

    const response = await tryCallRoute(client, "GET /nodes", { timeoutMs: 5000 });
    if (!response.ok) {
      const error = simplifyErrorMessage(response.error);
      if (isLate) return { failures, error: `not ready after ${timeoutMs / 1000} s: ${error}` };
      const status = await fetchManagerStatus(file, 1000);
      if (status && isMajorityAway(status, nodes)) return { failures, error: "it has no leader" };
      continue;
    }

    if (mayBeExpired) {
      // This comes first, because the store lists an expired node as ready for a while.
      const error = await rejoinExpiredNodes({ ...file, nodes }, response.value);
      if (error !== undefined && isLate) return { failures, error };
      mayBeExpired = error !== undefined;
      continue;
    }

    respondedAt ??= performance.now();
    const isSettled = isResumed && performance.now() - respondedAt >= NODE_UNLISTED_MS;
    const { waiting, removed } = checkNodeReadiness(response.value, nodes, isSettled);
    if (waiting.length > 0 && !isLate) continue;

    for (const name of removed) warn?.(`${name} was removed from the cluster`);
    const reason = `the leader does not list it as ready after ${timeoutMs / 1000} s`;
    const silent = waiting.map((node) => ({ node, reason: `${reason}\nCheck its log.` }));
    return { failures: [...failures, ...silent] };
  }
}

/** True if the managers that are missing are too many, and none of them is starting here. */
export function isMajorityAway(
  { quorum, members }: Pick<ManagerStatusResponse, "quorum" | "members">,
  starting: readonly Pick<LocalClusterNode, "id">[],
): boolean {
  const away = members.filter(
    ({ nodeId, silentMs = 0 }) =>
      silentMs >= MANAGER_AWAY_MS && !starting.some(({ id }) => id === nodeId),
  );
  const needed = quorumSize(quorum.voters);
  return away.length > 0 && Math.max(quorum.contact, quorum.voters - away.length) < needed;
}

/** Without a manager on this machine, only the workers know whether there is a leader. */
async function hasJoinedLeader(nodes: readonly LocalClusterNode[]): Promise<boolean> {
  for (const { api } of nodes) {
    const client = new ApiClient([toSocketPath(api)]);
    const options = { once: true, timeoutMs: 1000 };
    const status = await tryCallRoute(client, "GET /skein/v1/status", options);
    if (status.ok && "connected" in status.value && status.value.connected) return true;
  }
  return false;
}
