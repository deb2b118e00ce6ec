/**
 * Bridge networks and standalone containers (`docker run`) belong to one node and are not in the
 * store. That node's worker holds them, so its responses are merged with the cluster's. A container
 * that was started through a worker node's own socket is visible only there.
 */

import type { ServerResponse } from "node:http";
import { json as readJson } from "node:stream/consumers";
import { EXEC_ID_CONTAINER_DIGITS } from "@skein/common/api/find-container";
import { decodeGoStruct } from "@skein/common/api/go-decode";
import { FORWARDED_HEADER } from "@skein/common/api/manager-headers";
import { networkCreateShape } from "@skein/common/api/network-request";
import { type NodeId, nodeId } from "@skein/common/ids";
import { decodeWith } from "@skein/common/schema";
import { onceClosed } from "@skein/common/system/http/disconnect";
import { empty, errorReply, json, type Reply } from "@skein/common/system/http/reply";
import * as v from "valibot";
import {
  FORWARD_TIMEOUT_MS,
  STANDALONE_QUERY_TIMEOUT_MS,
  STANDALONE_RESPONSE_BYTES_MAX,
} from "../../../limits.ts";
import { resolveNetwork } from "../../networks.ts";
import type { ApiBackend } from "../backend.ts";
import { type ApiRequest, jsonBody } from "../request.ts";
import { openNodeRequest, pollNode, requestNode } from "./request.ts";

/** Connecting a container may wait for the leader twice, and then for the node's network. */
const CONNECT_TIMEOUT_MS = 60_000;

export function listsOwnContainers({ view }: ApiBackend, node: string): boolean {
  return view.nodes.get(nodeId(node))?.spec.labels["skein.containers"] === "local";
}

/** Tells the leader which node the client is connected to. */
export function withOriginNode({ config }: ApiBackend, request: ApiRequest): ApiRequest {
  const { route, headers, query, url } = request;
  const isMerged = ["events", "network-list", "network-inspect"].includes(route.name);
  if (!isMerged || headers[FORWARDED_HEADER] !== undefined) return request;
  query.set("asked", config.nodeId);
  return { ...request, url: `${url.split("?", 1)[0]}?${query}` };
}

/**
 * Lets this node's worker handle a bridge network, or a container's connection to any network,
 * or the list of containers if the node shows only its own.
 * Undefined means that the leader must respond.
 */
export async function serveBridgeNetwork(
  backend: ApiBackend,
  request: ApiRequest,
): Promise<Reply | undefined> {
  const { route, subject, url: path, method, body } = request;
  const isCreate = route.name === "network-create" && wantsBridge(request);
  const isNamed =
    route.path.startsWith("/networks/{id}") && !resolveNetwork(backend.view, subject).ok;
  const isConnect = route.name === "network-connect";
  const isList =
    route.name === "container-list" && listsOwnContainers(backend, backend.config.nodeId);
  const isOwn = isCreate || isList || isNamed || isConnect || route.name === "network-prune";
  if (!isOwn || request.headers[FORWARDED_HEADER] !== undefined) return undefined;
  try {
    const signal = AbortSignal.timeout(isConnect ? CONNECT_TIMEOUT_MS : FORWARD_TIMEOUT_MS);
    const host = backend.config.nodeId;
    const response = await openNodeRequest(backend, { host, method, path, signal, body });
    const { statusCode: status = 500, headers } = response;
    if (headers["content-type"] === undefined) {
      response.resume();
      return empty(status);
    }
    const payload = await readJson(response);
    // After a 404, ask the leader: it may be an overlay network that this manager has not seen yet.
    return status === 404 && !isConnect ? undefined : json(payload, status);
  } catch (error) {
    if (!isCreate && !isList) return undefined;
    const reason = `this node's worker is not responding (${error})\nRun: skein node ls`;
    const what = isList ? "list containers" : "create the network";
    return errorReply(503, "node-unreachable", `Cannot ${what}: ${reason}`);
  }
}

/**
 * For compatibility, a request without a driver creates an overlay network. `docker compose` also
 * names no driver but needs a bridge, so it is recognised by its label.
 */
function wantsBridge(request: ApiRequest): boolean {
  const body = jsonBody(request);
  const sent = body.ok ? decodeGoStruct(networkCreateShape, body.value) : body;
  if (!sent.ok) return false;
  const { Driver, Scope, Labels = {} } = sent.value.value;
  if (Driver !== undefined) return Driver === "bridge";
  return Scope === "local" || "com.docker.compose.network" in Labels;
}

const rowsSchema = v.array(v.looseObject({ Name: v.string(), Scope: v.string() }));

/**
 * Returns the user-defined networks of the node that the client is connected to, or none if that
 * node does not respond.
 */
export async function listOriginBridgeNetworks(
  backend: ApiBackend,
  { query }: ApiRequest,
): Promise<readonly object[]> {
  const node = query.get("asked");
  if (node === null) return [];
  const options = {
    path: `/networks?${query}`,
    timeoutMs: STANDALONE_QUERY_TIMEOUT_MS,
    bytesMax: STANDALONE_RESPONSE_BYTES_MAX,
  };
  const result = await requestNode(backend, node, options);
  const rows = result.ok ? decodeWith(rowsSchema, result.value) : result;
  return (rows.ok ? rows.value : []).filter(
    ({ Name, Scope }) => Scope === "local" && !["bridge", "host", "none"].includes(Name),
  );
}

/**
 * Writes the events of the standalone containers on the node that the client is connected to.
 * Resolves when no more will come.
 */
export async function relayStandaloneEvents(
  backend: ApiBackend,
  request: ApiRequest,
  response: ServerResponse,
): Promise<void> {
  const query = new URLSearchParams(request.query);
  const host = query.get("asked");
  if (host === null) return;
  query.set("single", "1");
  // The response begins before the node is reached. Set `since`, so that no event in between is
  // lost.
  if (!query.get("since")) query.set("since", (backend.wall() / 1000).toFixed(3));
  const path = `/events?${query}`;
  const closed = new AbortController();
  onceClosed(response, () => closed.abort());
  try {
    const input = await openNodeRequest(backend, { host, path, signal: closed.signal });
    // A worker cuts off a reader that is too far behind. The client must notice that gap.
    input.on("error", () => response.writableNeedDrain && response.destroy());
    if (input.statusCode !== 200) return void input.resume();
    let rest = "";
    for await (const chunk of input.setEncoding("utf8")) {
      // Write whole lines only, because the cluster's events go to the same response.
      const text = `${rest}${chunk}`;
      const end = text.lastIndexOf("\n") + 1;
      rest = text.slice(end);
      if (end > 0 && !response.writableEnded) response.write(text.slice(0, end));
      if (!(await request.budget.writable("events", response))) return;
    }
  } catch {
    // If the worker is unreachable, the cluster's events continue without it.
  }
}

const containerRowsSchema = v.array(
  v.looseObject({ Id: v.string(), Created: v.number(), Names: v.array(v.string()) }),
);

export interface StandaloneContainerRow {
  readonly nodeId: NodeId;
  /** The row as `/containers/json` returns it. */
  readonly row: {
    readonly Id: string;
    readonly Created: number;
    readonly Names: readonly string[];
  };
}

/** Lists this node's containers first. Skips a node that does not respond. */
export function listStandaloneContainers(
  backend: ApiBackend,
  query: URLSearchParams,
): Promise<readonly StandaloneContainerRow[]> {
  return listOnNodes(backend, [backend.config.nodeId, ...listOtherManagers(backend)], query);
}

/**
 * Matches a name, an id, an id prefix, or the id of an `exec` in the container. A name goes before
 * a prefix, and this node before the others.
 */
export async function findStandaloneContainer(
  backend: ApiBackend,
  reference: string,
  isExec: boolean,
): Promise<StandaloneContainerRow | undefined> {
  const wanted = isExec ? reference.slice(0, EXEC_ID_CONTAINER_DIGITS) : reference;
  const name = `/${wanted.replace(/^\//, "")}`;
  const hasName = ({ row }: StandaloneContainerRow): boolean => row.Names.includes(name);
  const hasPrefix = ({ row }: StandaloneContainerRow): boolean => row.Id.startsWith(wanted);
  const isWholeId = wanted.length >= EXEC_ID_CONTAINER_DIGITS;

  const query = new URLSearchParams({ all: "1", reference: wanted });
  // Every request about a container asks this node, so the link to it stays open.
  const own = await listOnNodes(backend, [backend.config.nodeId], query, pollNode);
  const certain = own.find(hasName) ?? (isWholeId ? own.find(hasPrefix) : undefined);
  if (certain !== undefined) return certain;

  const all = [...own, ...(await listOnNodes(backend, listOtherManagers(backend), query))];
  return all.find(hasName) ?? all.find(hasPrefix);
}

function listOtherManagers({ view, config }: ApiBackend): readonly NodeId[] {
  return view.nodes
    .list()
    .filter(({ spec, status }) => spec.role === "manager" && status.state === "ready")
    .map(({ id }) => id)
    .filter((id) => id !== config.nodeId);
}

async function listOnNodes(
  backend: ApiBackend,
  nodes: readonly NodeId[],
  query: URLSearchParams,
  send = requestNode,
): Promise<readonly StandaloneContainerRow[]> {
  const options = {
    path: `/containers/json?${new URLSearchParams([...query, ["single", "1"]])}`,
    timeoutMs: STANDALONE_QUERY_TIMEOUT_MS,
    bytesMax: STANDALONE_RESPONSE_BYTES_MAX,
  };
  const found = await Promise.all(
    nodes.map(async (node) => {
      const result = await send(backend, node, options);
      const rows = result.ok ? decodeWith(containerRowsSchema, result.value) : result;
      return rows.ok ? rows.value.map((row) => ({ nodeId: node, row })) : [];
    }),
  );
  return found.flat();
}
