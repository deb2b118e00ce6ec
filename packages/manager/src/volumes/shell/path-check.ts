/** `POST /skein/v1/paths/check`: asks every node which of some paths it has. */
import {
  type NodePaths,
  PATH_CHECK_BYTES_MAX,
  PATH_CHECK_ROUTE,
  PATH_CHECK_TIMEOUT_MS,
  pathCheckSchema,
  readPathCheck,
} from "@skein/common/api/path-check";
import type { Node } from "@skein/common/model/node";
import { decodeWith } from "@skein/common/schema";
import { orThrow, typedJson } from "@skein/common/system/http/reply";
import type { ApiBackend } from "../../api/shell/backend.ts";
import { jsonBody } from "../../api/shell/request.ts";
import { skeinHandler } from "../../api/shell/routes/skein.ts";
import { requestNode, UNKNOWN_ROUTE_ERROR } from "../../api/shell/workers/request.ts";
import { MOUNT_SOURCES_COMMAND_VERSION } from "../../store/command-version.ts";
import { nodeName } from "../../store/node-name.ts";

/** Longer than a node's own deadline, so that its reason arrives. */
const NODE_TIMEOUT_MS = PATH_CHECK_TIMEOUT_MS + 2000;

export const pathCheckHandler = skeinHandler("check the paths", [], async (backend, request) => {
  const body = JSON.stringify({ Paths: orThrow(readPathCheck(orThrow(jsonBody(request)))) });
  const { nodes, cluster } = backend.view;
  return typedJson<"POST /skein/v1/paths/check">({
    Nodes: await Promise.all(nodes.list().map((node) => askNode(backend, node, body))),
    AcceptsMounts: (cluster?.clusterVersion ?? 0) >= MOUNT_SOURCES_COMMAND_VERSION,
  });
});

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
  if (!response.ok) {
    const isOld = response.error === UNKNOWN_ROUTE_ERROR;
    return failed(isOld ? "the node runs a version before 0.5.0" : response.error);
  }
  const decoded = decodeWith(pathCheckSchema, response.value);
  const own = decoded.ok ? decoded.value.Nodes[0] : undefined;
  return own === undefined ? failed("the node's response is invalid") : { ...own, ...names };
}
