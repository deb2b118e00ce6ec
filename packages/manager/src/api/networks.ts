/** /networks: lists, resolves, creates and audits built-in and user-defined networks. */

import {
  apiError,
  badRequest,
  type Checked,
  invalidArgument,
  notFound,
} from "@skein/common/api/api-error";
import type { ApiNetwork } from "@skein/common/api/engine-responses";
import type { ListFilters } from "@skein/common/api/filters";
import { type ListedNetwork, matchesNetworkFilters } from "@skein/common/api/network-request";
import type { NetworkAudit } from "@skein/common/api/skein-responses";
import { type NetworkId, networkId } from "@skein/common/ids";
import { formatSubnet } from "@skein/common/ipv4";
import type { ContainerAttachment } from "@skein/common/model/attachment";
import type { Cluster } from "@skein/common/model/cluster";
import type { OverlayNetwork } from "@skein/common/model/network";
import { ok } from "@skein/common/result";
import type { CommandOf } from "../store/command.ts";
import { getAddressUse } from "../store/network-addresses.ts";
import { findNetworkViolations } from "../store/network-audit.ts";
import { getNetworkSubnetRange, getTaskAddressRange } from "../store/subnets.ts";
import type { ClusterView } from "../store/view.ts";
import {
  findLocalNetwork,
  INGRESS_NETWORK_NAME,
  ingressNetworkId,
  ingressNetworkToEngine,
  listLocalNetworks,
  listNetworkContainers,
  localNetworkToEngine,
  networkToEngine,
  networkToVerboseEngine,
} from "./engine/network.ts";
import { readNetworkSpec } from "./engine/network-spec.ts";
import { BRIDGE_NETWORK, HOST_NETWORK } from "./engine/service-spec.ts";

type Listed = ListedNetwork & { readonly shape: ApiNetwork };

export function listNetworks(view: ClusterView, filters: ListFilters): readonly ApiNetwork[] {
  const used = new Set(
    view.services
      .list()
      .filter(({ removed }) => removed !== true)
      .flatMap(({ spec }) => spec.task.networks ?? [])
      .map(({ networkId }) => networkId)
      .concat(listAttachments(view).map(({ networkId }) => networkId)),
  );
  const custom = listLiveNetworks(view).map(
    (network): Listed => ({
      id: network.id,
      name: network.spec.name,
      driver: "overlay",
      scope: "swarm",
      type: "custom",
      labels: network.spec.labels,
      inUse: used.has(network.id),
      shape: networkToEngine(network),
    }),
  );
  return [...listBuiltIn(view.cluster), ...custom, ...listLocal(view.cluster)]
    .filter((row) => matchesNetworkFilters(row, filters))
    .map(({ shape }) => shape);
}

function listBuiltIn(cluster: Cluster | undefined): readonly Listed[] {
  if (cluster === undefined) return [];
  const id = ingressNetworkId(cluster);
  const shape = ingressNetworkToEngine(cluster);
  const where = { driver: "overlay", scope: "swarm" } as const;
  return [
    { id, name: INGRESS_NETWORK_NAME, ...where, type: "builtin", labels: {}, inUse: false, shape },
  ];
}

function listLocal(cluster: Cluster | undefined): readonly Listed[] {
  if (cluster === undefined) return [];
  return listLocalNetworks(cluster).map((network) => ({
    ...network,
    scope: "local",
    type: "builtin",
    labels: {},
    inUse: true,
    shape: localNetworkToEngine(cluster, network),
  }));
}

function listAttachments(view: ClusterView): readonly ContainerAttachment[] {
  return view.nodes.list().flatMap(({ attachments = [] }) => attachments);
}

function listLiveNetworks(view: ClusterView): readonly OverlayNetwork[] {
  return view.networks.list().filter((network) => network.removedAt === undefined);
}

export function isIngressNetwork(cluster: Cluster, reference: string): boolean {
  const id = ingressNetworkId(cluster);
  return reference === INGRESS_NETWORK_NAME || (reference.length > 7 && id.startsWith(reference));
}

/** Matches a full id, then an exact name, then an id prefix. */
export function resolveNetwork(view: ClusterView, reference: string): Checked<OverlayNetwork> {
  const networks = listLiveNetworks(view);
  const exact = networks.find(({ id }) => id === reference) ?? view.networkByName(reference);
  if (exact !== undefined) return ok(exact);
  const [first, ...others] = networks.filter(({ id }) => id.startsWith(reference));
  if (first === undefined || reference === "") return notFound("network", reference);
  if (others.length === 0) return ok(first);
  return badRequest(`network ${reference} is ambiguous (${others.length + 1} matches found)`);
}

export interface NetworkInspectOptions {
  readonly reference: string;
  readonly verbose: boolean;
  readonly scope: string;
  /** The node that the client is connected to. As in Docker, only its containers are listed. */
  readonly nodeId?: string;
}

export function inspectNetwork(
  view: ClusterView,
  options: NetworkInspectOptions,
): Checked<ApiNetwork> {
  const { reference, verbose, scope } = options;
  const local = view.cluster && findLocalNetwork(view.cluster, reference);
  // The docker CLI looks up a service's networks in the scope "swarm". Of the built-in local
  // networks, `host` and `bridge` are found in that scope, as in Swarm.
  const isInScope = scope !== "swarm" || local?.name !== "none";
  if (view.cluster !== undefined && local !== undefined && isInScope) {
    return ok(localNetworkToEngine(view.cluster, local));
  }
  if (scope !== "" && scope !== "swarm") return notFound("network", reference);
  if (view.cluster !== undefined && isIngressNetwork(view.cluster, reference)) {
    return ok(ingressNetworkToEngine(view.cluster));
  }
  const found = resolveNetwork(view, reference);
  if (!found.ok) return found;
  const shape = verbose ? networkToVerboseEngine(view, found.value) : networkToEngine(found.value);
  return ok({ ...shape, Containers: listNetworkContainers(view, found.value, options.nodeId) });
}

export interface NetworkWrite {
  readonly command: CommandOf<"create-network">;
  readonly warnings: readonly string[];
}

export function buildNetworkCreate(
  view: ClusterView,
  body: unknown,
  newId: string,
): Checked<NetworkWrite> {
  const read = readNetworkSpec(body, view.cluster ?? { plane: "loopback" });
  if (!read.ok) return read;
  const { spec, warnings } = read.value;
  return ok({ command: { kind: "create-network", networkId: networkId(newId), spec }, warnings });
}

/** Resolves a network name or id in a service's spec to the id, with Docker's errors and codes. */
export function createNetworkResolver(
  view: ClusterView,
): (reference: string) => Checked<NetworkId> {
  return (reference) => {
    if (view.cluster !== undefined && isIngressNetwork(view.cluster, reference)) {
      return invalidArgument(
        `Service cannot be explicitly attached to the ingress network "${INGRESS_NETWORK_NAME}"`,
      );
    }
    const local = view.cluster && findLocalNetwork(view.cluster, reference);
    if (local?.name === "host") return ok(HOST_NETWORK);
    if (local?.name === "bridge") return ok(BRIDGE_NETWORK);
    if (local !== undefined) {
      return badRequest(
        `network ${local.name} is local to each node, so services cannot attach to it\nOmit it, ` +
          "or create an overlay network: skein network create --driver overlay NAME",
      );
    }
    const found = resolveNetwork(view, reference);
    // As in Docker, the status is 500: a 404 would mean the service.
    return found.ok ? ok(found.value.id) : apiError(500, found.error.code, found.error.message);
  };
}

/** GET /skein/v1/networks/audit: how the address space is used, and any faults in it. */
export function auditNetworks(view: ClusterView): NetworkAudit {
  const pool = view.cluster?.taskPool ?? "";
  const range = getNetworkSubnetRange(pool);
  return {
    pool,
    tasks: getTaskAddressRange(pool),
    networksFrom: range === undefined ? "" : formatSubnet(range),
    networks: view.networks.list().map((network) => row(view, network)),
    findings: findNetworkViolations(view),
  };
}

function row(view: ClusterView, network: OverlayNetwork): NetworkAudit["networks"][number] {
  const isOn = ({ networkId }: { readonly networkId: string }) => networkId === network.id;
  const services = view.services.list().filter(({ removed }) => removed !== true);
  const { free, cooldowns } = getAddressUse(view, network, view.time);
  return {
    id: network.id,
    name: network.spec.name,
    subnet: network.subnet,
    ...(network.subnet6 === undefined ? {} : { subnet6: network.subnet6 }),
    removed: network.removedAt !== undefined,
    tasks: view.tasks.list().filter(({ networks = [] }) => networks.some(isOn)).length,
    services: services.filter(({ vips = [] }) => vips.some(isOn)).length,
    containers: listAttachments(view).filter(isOn).length,
    resting: cooldowns.length,
    free,
  };
}
