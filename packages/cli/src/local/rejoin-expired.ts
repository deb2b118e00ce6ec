/** Rejoins the nodes of a local cluster whose certificates have expired. */
import { dirname, join } from "node:path";
import type { ApiNode } from "@skein/common/api/objects";
import { isValidAt } from "@skein/common/trust/expiry";
import { ApiClient, simplifyErrorMessage } from "../api/client.ts";
import { tryCallRoute } from "../api/typed-call.ts";
import { type ClusterFile, toSocketPath } from "./cluster-file.ts";

/** `rows` are the cluster's members. Returns the first failure. */
export async function rejoinExpiredNodes(
  { api, nodes }: ClusterFile,
  rows: readonly ApiNode[],
): Promise<string | undefined> {
  const { readNodeIdentity } = await import("@skein/common/system/tls/identity");
  const expired = nodes.filter(({ id, log }) => {
    const identity = readNodeIdentity(join(dirname(log), "identity"));
    return identity.ok && !isValidAt(identity.value, Date.now()) && rows.some((r) => r.ID === id);
  });
  if (expired.length === 0) return undefined;
  const swarm = await tryCallRoute(new ApiClient([toSocketPath(api)]), "GET /swarm");
  if (!swarm.ok) return simplifyErrorMessage(swarm.error);
  const managers = rows.flatMap(({ ManagerStatus }) => ManagerStatus?.Addr ?? []);
  // The managers' token works for both roles, and changes neither.
  const body = { RemoteAddrs: managers, JoinToken: swarm.value.JoinTokens.Manager };
  const failures = await Promise.all(
    expired.map(async (node) => {
      const own = new ApiClient([toSocketPath(node.api)]);
      const joined = await own.call({ method: "POST", path: "/swarm/join", body, once: true });
      return joined.ok ? [] : [`${node.name} cannot rejoin: ${simplifyErrorMessage(joined.error)}`];
    }),
  );
  return failures.flat()[0];
}
