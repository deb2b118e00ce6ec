/**
 * /networks on one node: its bridge networks, and the standalone containers on them. As in Docker,
 * an overlay network is shown while a container of the node is on it.
 */

import { notFound } from "@skein/common/api/api-error";
import { WORKER_NETWORK_MESSAGE } from "@skein/common/api/api-version";
import { containerId, deriveHexId } from "@skein/common/api/container";
import { getBridgeGateway } from "@skein/common/api/container-standalone";
import {
  addressRangeToEngine,
  matchesNetworkFilters,
  NETWORK_FILTERS,
  networkCreateShape,
} from "@skein/common/api/network-request";
import { formatWallTime } from "@skein/common/api/time";
import { describeHiddenRoute } from "@skein/common/hidden-routes";
import { networkId } from "@skein/common/ids";
import { empty, errorReply, json, orThrow, type Reply } from "@skein/common/system/http/reply";
import { type RouteRequest, requireBody, requireFilters } from "@skein/common/system/http/router";
import { listHostRoutes } from "@skein/common/system/preflight/host-routes";
import {
  type BridgeNetwork,
  findByReference,
  listIgnoredBridgeOptions,
} from "../standalone/bridge-network.ts";
import type { ContainerRecord } from "../standalone/store.ts";
import { requireContainer } from "./containers/lookup.ts";
import { allocateEndpoint, findJoinableNetwork } from "./create/networking.ts";
import { networkConnectShape } from "./create/shapes.ts";
import type { ContainerDeps } from "./deps.ts";
import { parsePruneFilter } from "./prune-filter.ts";
import { decodeGoBody } from "./request-shapes.ts";

const NO_OVERLAY_ON_WORKER = { status: 403, code: "not-manager", message: WORKER_NETWORK_MESSAGE };

type ShownNetwork = Omit<BridgeNetwork, "driver"> & {
  readonly driver: BridgeNetwork["driver"] | "overlay";
};

export function listBridgeNetworks(deps: ContainerDeps, request: RouteRequest): Reply {
  const filters = requireFilters(request, NETWORK_FILTERS);
  const { networks } = deps.standalone;
  const all = [...networks.list(), ...listAttachedOverlays(listRunning(deps))];
  const shown = all.filter((network) => {
    const type = networks.isBuiltIn(network) ? "builtin" : "custom";
    const inUse = type === "builtin" || listMembers(deps, network).length > 0;
    const row = {
      ...network,
      scope: getScope(network),
      type,
      inUse,
      shape: toEngine(network),
    } as const;
    return matchesNetworkFilters(row, filters);
  });
  return json(shown.map(toEngine));
}

export function inspectBridgeNetwork(deps: ContainerDeps, { subject, query }: RouteRequest): Reply {
  const local = deps.standalone.networks.find(subject);
  const network = local.ok
    ? local.value
    : findByReference(listAttachedOverlays(listRunning(deps)), subject);
  if (network === undefined || (query.get("scope") || getScope(network)) !== getScope(network)) {
    return orThrow(notFound("network", subject));
  }
  return json({ ...toEngine(network), Containers: Object.fromEntries(listMembers(deps, network)) });
}

export async function createBridgeNetwork(
  deps: ContainerDeps,
  request: RouteRequest,
): Promise<Reply> {
  const body = orThrow(decodeGoBody(networkCreateShape, await requireBody(request)));
  if (body.Driver === "overlay")
    return { kind: "error", error: deps.noOverlay ?? NO_OVERLAY_ON_WORKER };
  const routes = await listHostRoutes();
  const network = orThrow(deps.standalone.networks.create(body, routes));
  const hidden = describeHiddenRoute("The subnet", network.subnet, routes);
  const warnings = listIgnoredBridgeOptions(network).concat(hidden ?? []);
  return json({ Id: network.id, Warning: warnings.join("; ") }, 201);
}

export function removeBridgeNetwork(deps: ContainerDeps, { subject }: RouteRequest): Reply {
  const network = orThrow(deps.standalone.networks.find(subject));
  const message = checkRemovable(deps, network);
  if (message !== undefined) return errorReply(403, "network-in-use", message);
  deps.standalone.networks.remove(network);
  return empty(204);
}

export function pruneBridgeNetworks(deps: ContainerDeps, request: RouteRequest): Reply {
  const matches = parsePruneFilter(request);
  const { networks } = deps.standalone;
  const unused = networks
    .list()
    .filter((net) => matches(net.labels, net.createdAt) && checkRemovable(deps, net) === undefined);
  for (const network of unused) networks.remove(network);
  return json({ NetworksDeleted: unused.length === 0 ? null : unused.map(({ name }) => name) });
}

/** Serves `connect` and `disconnect`. */
export async function connectBridgeNetwork(
  deps: ContainerDeps,
  request: RouteRequest,
): Promise<Reply> {
  const { standalone } = deps;
  const body = orThrow(decodeGoBody(networkConnectShape, await requireBody(request)));
  const { taskId, serviceName: name } = requireContainer(deps, body.Container ?? "");
  const what = `Cannot change the networks of ${name}`;
  if (!standalone.has(taskId)) {
    const remedy = "Use skein service update --network-add.";
    return errorReply(501, "unsupported", `${what}: it is a service's task\n${remedy}`);
  }
  // A container can leave an overlay network without a leader.
  const network =
    findByReference(listAttachedOverlays([standalone.record(taskId)]), request.subject) ??
    orThrow(await findJoinableNetwork(standalone, request.subject));
  const { status } = requireContainer(deps, containerId(taskId));
  const { endpoints } = standalone.record(taskId);
  if (endpoints === undefined) {
    const remedy = "Recreate it with --network NAME.";
    return errorReply(400, "bad-request", `${what}: it uses the host network\n${remedy}`);
  }
  const next = endpoints.filter((endpoint) => endpoint.name !== network.name);
  const isConnected = next.length < endpoints.length;
  if (request.route.path.endsWith("/disconnect")) {
    const message = `container ${containerId(taskId)} is not connected to network ${network.name}`;
    if (!isConnected) return errorReply(400, "bad-request", message);
  } else {
    const message = `endpoint with name ${name} already exists in network ${network.name}`;
    if (isConnected && status.state === "running") return errorReply(403, "name-in-use", message);
    next.push(orThrow(allocateEndpoint(standalone, network, body.EndpointConfig ?? {}, next)));
  }
  orThrow(await standalone.change(taskId, { endpoints: next }));
  return empty();
}

function checkRemovable(deps: ContainerDeps, network: BridgeNetwork): string | undefined {
  const { name, id } = network;
  if (deps.standalone.networks.isBuiltIn(network))
    return `${name} is a pre-defined network and cannot be removed`;
  if (listMembers(deps, network).length === 0) return undefined;
  return `error while removing network: network ${name} id ${id} has active endpoints`;
}

/** The running containers, with their addresses on overlay networks. */
function listRunning({ standalone }: ContainerDeps): readonly ContainerRecord[] {
  return standalone
    .tasks()
    .flatMap((container) => (container.isRunning ? container.withAddresses() : []));
}

function listAttachedOverlays(records: readonly ContainerRecord[]) {
  const networks = records.flatMap(({ createdAt, endpoints = [] }) =>
    endpoints.flatMap(({ id, name, subnet, gateway = "", internal, overlay }) => {
      const fixed = { driver: "overlay", attachable: true, labels: {} } as const;
      return overlay
        ? [{ id: networkId(id), name, subnet, gateway, internal, createdAt, ...fixed }]
        : [];
    }),
  );
  return [...new Map(networks.map((network) => [network.name, network])).values()];
}

function getScope({ driver }: ShownNetwork): "local" | "swarm" {
  return driver === "overlay" ? "swarm" : "local";
}

/** The running containers on the network, as pairs of id and endpoint. */
function listMembers(deps: ContainerDeps, network: ShownNetwork) {
  return listRunning(deps).flatMap(({ taskId, name, endpoints }) => {
    const endpoint = endpoints?.find((other) => other.name === network.name);
    if (endpoint === undefined) return [];
    const member = {
      Name: name,
      EndpointID: deriveHexId(`${taskId}/${network.id}`),
      MacAddress: endpoint.mac ?? "",
      IPv4Address: network.subnet.replace(/^[^/]*/, endpoint.address),
      IPv6Address: endpoint.ipv6?.subnet.replace(/^[^/]*/, endpoint.ipv6.address) ?? "",
    };
    return [[containerId(taskId), member] as const];
  });
}

function toEngine(network: ShownNetwork): object {
  const { subnet, ipv6 } = network;
  const pool = {
    Subnet: subnet,
    Gateway: getBridgeGateway(network),
    ...addressRangeToEngine(network),
  };
  const pools6 = ipv6
    ? [{ Subnet: ipv6.subnet, Gateway: ipv6.gateway, ...addressRangeToEngine(ipv6) }]
    : [];
  const Config = subnet === "" ? [] : [pool, ...pools6];
  return {
    Name: network.name,
    Id: network.id,
    Created: formatWallTime(network.createdAt),
    Scope: getScope(network),
    Driver: network.driver,
    EnableIPv4: true,
    EnableIPv6: ipv6 !== undefined,
    IPAM: { Driver: "default", Options: null, Config },
    Internal: network.internal,
    Attachable: network.attachable,
    Ingress: false,
    ConfigFrom: { Network: "" },
    ConfigOnly: false,
    Containers: {},
    Options: network.options ?? {},
    Labels: network.labels,
  };
}
