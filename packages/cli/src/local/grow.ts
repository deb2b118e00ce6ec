/**
 * Adds nodes to a running local cluster. Each gets its certificate with a join token, and so a new
 * identity, even if it takes the name of a lost node.
 */

import { join } from "node:path";
import type { NodeConfig } from "@skein/common/model/node-config";
import { toMappedAddress } from "@skein/common/model/port-map";
import { fail, ok, type Result } from "@skein/common/result";
import { storeKeyFromJson } from "@skein/common/system/crypto/store-key";
import { writeStoreKey } from "@skein/common/system/crypto/store-key-file";
import { pollUntil } from "@skein/common/system/poll";
import type { IssuedIdentity } from "@skein/common/system/tls/ca-client";
import { writeNodeIdentity } from "@skein/common/system/tls/identity";
import { ApiClient, simplifyErrorMessage } from "../api/client.ts";
import { tryCallRoute } from "../api/typed-call.ts";
import { CLUSTER_READY_TIMEOUT_MS, LOCAL_NODES_MAX, READY_POLL_MS } from "../limits.ts";
import { checkEndpointsFree } from "./address-claim.ts";
import { buildClusterFile, type ClusterFile, toSocketPath } from "./cluster-file.ts";
import { readAnyNodeConfig, writeNodeConfig } from "./create.ts";
import type { Launcher } from "./launcher.ts";
import {
  findFreeEndpoint,
  getPortPlan,
  listNodePorts,
  type NewNode,
  planNewNodes,
} from "./layout.ts";
import { listLostNodes } from "./lost-nodes.ts";
import { hasMachineAddress } from "./machine-addresses.ts";
import { killNode } from "./nodes.ts";
import { formatShortfall, getReadyTimeoutMs, waitForNodesReady } from "./nodes-ready.ts";
import { getNodeDirectory, getNodeSocketPath, makePrivateDirectory } from "./paths.ts";
import { checkDiskSpace } from "./requirements.ts";
import { reserveManagers } from "./reserve-managers.ts";
import { listNodeDirectories, resolveSocketDirectory } from "./state-directory.ts";

/** Takes the lost nodes that the cluster has removed out of `cluster.json`. Returns notices. */
export async function dropRemovedNodes(
  launcher: Launcher,
  stateDir: string,
): Promise<readonly string[]> {
  const lost = listLostNodes(stateDir, launcher.file);
  if (lost.length === 0) return [];
  const rows = await tryCallRoute(new ApiClient([toSocketPath(launcher.file.api)]), "GET /nodes");
  if (!rows.ok) return [];

  const removed = lost.filter(({ id }) => !rows.value.some(({ ID }) => ID === id));
  for (const node of removed) await killNode({ stateDir, node });
  launcher.removeNodes(removed);
  return removed.map(({ name }) => `Dropped ${name}, which was lost and has been removed.`);
}

/** Returns notices for the user. */
export async function growCluster(
  launcher: Launcher,
  stateDir: string,
  size: Parameters<typeof planNewNodes>[1],
): Promise<Result<readonly string[], string>> {
  const before = launcher.file.nodes.length;
  const planned = planNewNodes(launcher.file.nodes, size, listNodeDirectories(stateDir));
  if (planned.length === 0) return ok([]);
  if (before + planned.length > LOCAL_NODES_MAX) {
    return fail(`a local cluster has at most ${LOCAL_NODES_MAX} managers and workers together`);
  }
  const managers = planned.filter(({ role }) => role === "manager").length;
  const noSpace = managers === 0 ? undefined : checkDiskSpace(stateDir, managers);
  if (noSpace !== undefined) return fail(noSpace);
  const sockets = resolveSocketDirectory(stateDir);
  for (const node of planned) {
    const config = await createNode(stateDir, launcher.file, node);
    if (!config.ok) return fail(`${node.name} cannot be added: ${config.error}`);
    launcher.addNodes(buildClusterFile(stateDir, sockets, [config.value]).nodes);
  }
  const added = launcher.file.nodes.slice(before);
  const failures = await launcher.ready(added, getReadyTimeoutMs(added.length));
  const cluster = { stateDir, file: { ...launcher.file, nodes: added } };
  const shortfall =
    failures.length > 0 ? { failures } : await waitForNodesReady(cluster, { isResumed: false });
  const failed = formatShortfall(shortfall);
  if (failed !== undefined) return fail(failed);
  const warnings = await reserveManagers(launcher.file, added);
  return ok([`Added ${added.map(({ name }) => name).join(", ")}.`, ...warnings]);
}

async function createNode(
  stateDir: string,
  file: ClusterFile,
  node: NewNode,
): Promise<Result<NodeConfig, string>> {
  const first = readAnyNodeConfig(stateDir, file);
  if (first === undefined) return fail("no node has its files");
  const { raftId: _raftId, bootstrap: _bootstrap, ...shared } = first;
  const endpoint = findFreeEndpoint(file.index, getPortPlan(shared), file.nodes);
  const own = listNodePorts({ ...node, ...endpoint }).map((port) => `${endpoint.address}:${port}`);
  const portMap = hasMachineAddress(shared.portMap?.address ?? "") ? shared.portMap : undefined;
  const mapped = own.flatMap((address) => toMappedAddress(portMap, address) ?? []);
  const taken = await checkEndpointsFree([...own, ...mapped]);
  if (taken !== undefined) return fail(`${taken}\nStop that process.`);
  const certified = await requestCertificate(file, node, endpoint.address);
  if (!certified.ok) return certified;
  const { issued, identity } = certified.value;
  const directory = join(getNodeDirectory(stateDir, node.name), "identity");
  makePrivateDirectory(directory);
  writeNodeIdentity(directory, identity);
  const key = issued.storeKey && storeKeyFromJson(issued.storeKey);
  if (key?.ok === true) writeStoreKey(directory, key.value);
  const apiSocket = getNodeSocketPath(resolveSocketDirectory(stateDir), node.name);
  const { nodeId, managers } = issued;
  const config = { ...shared, ...node, ...endpoint, nodeId, managers, apiSocket };
  writeNodeConfig(stateDir, config);
  return ok(config);
}

/** Tries the managers in turn, and again while they elect a leader. */
async function requestCertificate(
  { api }: ClusterFile,
  { name, role, availability }: NewNode,
  address: string,
): Promise<Result<IssuedIdentity, string>> {
  // Imported lazily, as in create.ts.
  const { requestJoinCertificate } = await import("@skein/common/system/tls/ca-client");
  const { generateNodeKey } = await import("@skein/common/system/tls/certificates");
  const client = new ApiClient([toSocketPath(api)]);
  const swarm = await tryCallRoute(client, "GET /swarm");
  if (!swarm.ok) return fail(simplifyErrorMessage(swarm.error));
  const nodes = await tryCallRoute(client, "GET /nodes");
  if (!nodes.ok) return fail(simplifyErrorMessage(nodes.error));
  const remotes = nodes.value.flatMap(({ ManagerStatus }) => ManagerStatus?.Addr ?? []);
  const token = swarm.value.JoinTokens[role === "manager" ? "Manager" : "Worker"];
  const request = { token, name, availability, addresses: [address], key: generateNodeKey() };
  let attempt = 0;
  const askNext = () =>
    requestJoinCertificate({ ...request, remote: remotes[attempt++ % remotes.length] ?? "" });
  const certified = await pollUntil(askNext, {
    timeoutMs: CLUSTER_READY_TIMEOUT_MS,
    intervalMs: READY_POLL_MS,
    isDone: (reply) => reply.ok || reply.error.code !== "unreachable",
  });
  return certified.ok ? certified : fail(certified.error.message);
}
