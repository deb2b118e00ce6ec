/** Asks every node which of some paths it has. */
import {
  type NodePaths,
  PATH_CHECK_BYTES_MAX,
  PATH_CHECK_ROUTE,
  PATH_CHECK_TIMEOUT_MS,
  pathCheckSchema,
} from "@skein/common/api/path-check";
import type { Node } from "@skein/common/model/node";
import { decodeWith } from "@skein/common/schema";
import { nodeName } from "../../../store/node-name.ts";
import type { ApiBackend } from "../../shell/backend.ts";
import { requestNode } from "../../shell/workers/request.ts";
import { planBindReports } from "../locate-binds.ts";

/** Longer than a node's own deadline, so that its reason arrives. */
const NODE_TIMEOUT_MS = PATH_CHECK_TIMEOUT_MS + 2000;

export function askForPaths(backend: ApiBackend, paths: readonly string[]): Promise<NodePaths[]> {
  const body = JSON.stringify({ Paths: paths });
  return Promise.all(backend.view.nodes.list().map((node) => askNode(backend, node, body)));
}

/** A failure only costs a first task that its node rejects, so it does not fail the command. */
export async function locateBinds(backend: ApiBackend, paths: readonly string[]): Promise<void> {
  const reports = planBindReports(backend.view, paths, await askForPaths(backend, paths));
  await Promise.all(reports.map((report) => backend.propose(report, undefined)));
}

async function askNode(backend: ApiBackend, node: Node, body: string): Promise<NodePaths> {
  const names = { ID: node.id, Hostname: nodeName(node) };
  const failed = (reason: string): NodePaths => ({ ...names, Found: [], Error: reason });
  if (node.status.state === "down") return failed("the node is down");
  const response = await requestNode(backend, node.id, {
    method: "POST",
    path: PATH_CHECK_ROUTE,
    body,
    signal: AbortSignal.timeout(NODE_TIMEOUT_MS),
    timeoutMs: NODE_TIMEOUT_MS,
    bytesMax: PATH_CHECK_BYTES_MAX,
  });
  if (!response.ok) return failed(response.error);
  const decoded = decodeWith(pathCheckSchema, response.value);
  const own = decoded.ok ? decoded.value.Nodes[0] : undefined;
  return own === undefined ? failed("the node's response is invalid") : { ...own, ...names };
}
