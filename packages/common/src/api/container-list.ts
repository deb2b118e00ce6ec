/** GET /containers/json: filters containers and builds the rows. */

import { compareIds } from "../ids.ts";
import { isContainerImage } from "../image/reference.ts";
import { deriveIpv6Address } from "../ipv6.ts";
import type { Mount } from "../model/mount.ts";
import type { AttachedNetwork } from "../model/network.ts";
import { ok } from "../result.ts";
import { badRequest, type Checked } from "./api-error.ts";
import type { ContainerInfo, ContainerState } from "./container.ts";
import {
  buildContainerLabels,
  containerId,
  containerName,
  containerState,
  deriveHexId,
  displayedContainerState,
  getContainerCommand,
  getContainerHealth,
  HOST_IMAGE_ID,
  hasContainerIdPrefix,
} from "./container.ts";
import { getTaskNetworkMode } from "./container-config.ts";
import type { BridgeEndpoint } from "./container-standalone.ts";
import {
  getEndpointAddresses,
  listStandalonePorts,
  portBindingKey,
} from "./container-standalone.ts";
import { type ListFilters, matchesFilter, matchesLabels, parseFilters } from "./filters.ts";
import { findContainer } from "./find-container.ts";
import { formatHumanDuration } from "./human-duration.ts";
import { isTruthyParameter } from "./query.ts";

export const CONTAINER_FILTERS = [
  "ancestor",
  "before",
  "exited",
  "expose",
  "health",
  "id",
  "is-task",
  "isolation",
  "label",
  "name",
  "network",
  "publish",
  "since",
  "status",
  "volume",
] as const;

const STATES = ["created", "dead", "exited", "paused", "removing", "restarting", "running"];

export interface ContainerListContext {
  /** The current wall time in milliseconds, for texts such as "Up 3 minutes". */
  readonly now: number;
  /** Id of the network that every task is on. Empty on nodes that are not managers. */
  readonly networkId: string;
  readonly withSize: boolean;
}

/** The containers to show, the newest first; `toContainerSummary` gives each its shape. */
export function listContainers(
  rows: readonly ContainerInfo[],
  query: URLSearchParams,
): Checked<readonly ContainerInfo[]> {
  const filters = parseFilters(query.get("filters") ?? undefined, CONTAINER_FILTERS);
  if (!filters.ok) return filters;
  const states = filters.value.get("status") ?? [];
  const invalid = states.find((state) => !STATES.includes(state));
  if (invalid !== undefined) return badRequest(`invalid filter 'status=${invalid}'`);
  const limit = Number(query.get("limit") ?? "0");
  const span = buildRangeFilter(rows, filters.value);
  if (!span.ok) return span;
  const all =
    isTruthyParameter(query.get("all") ?? undefined) || limit > 0 || filtersByState(filters.value);
  const wanted = rows.filter((row) => {
    const state = containerState(row.status);
    const isUp = state === "running" || row.standalone?.isRestarting === true;
    if (state === undefined || (!all && !isUp)) return false;
    return span.value(row) && matches(row, filters.value);
  });
  const shown = wanted.toSorted(newestFirst);
  return ok(limit > 0 ? shown.slice(0, limit) : shown);
}

function newestFirst(a: ContainerInfo, b: ContainerInfo): number {
  return b.createdAt - a.createdAt || compareIds(a.taskId, b.taskId);
}

/** As in Docker, a filter on state, exit code or order also shows stopped containers. */
function filtersByState(filters: ListFilters): boolean {
  return ["status", "exited", "before", "since"].some((key) => filters.has(key));
}

function buildRangeFilter(
  rows: readonly ContainerInfo[],
  filters: ListFilters,
): Checked<(row: ContainerInfo) => boolean> {
  const tests: ((row: ContainerInfo) => boolean)[] = [];
  for (const key of ["before", "since"] as const) {
    for (const reference of filters.get(key) ?? []) {
      const found = findContainer(rows, reference);
      if (!found.ok) return found;
      const sign = key === "before" ? 1 : -1;
      // The order is newest first, so a container created earlier sorts later.
      tests.push((row) => newestFirst(row, found.value) * sign > 0);
    }
  }
  return ok((row) => tests.every((test) => test(row)));
}

function matches(row: ContainerInfo, filters: ListFilters): boolean {
  const state = listedContainerState(row);
  const exposed = () =>
    row.standalone?.exposed ?? row.ports.map((port) => `${port.targetPort}/${port.protocol}`);
  const published = () =>
    (row.standalone?.published ?? []).map((port) =>
      portBindingKey({ ...port, port: port.hostPort }),
    );
  const { mounts = [] } = row.spec.process;
  return (
    matchesFilter(filters, "id", (id) => hasContainerIdPrefix(row.taskId, id)) &&
    matchesFilter(filters, "name", (pattern) => matchesName(containerName(row), pattern)) &&
    matchesFilter(filters, "status", (wanted) => wanted === state) &&
    matchesFilter(
      filters,
      "exited",
      (code) => state === "exited" && Number(code) === row.status.exitCode,
    ) &&
    matchesFilter(filters, "ancestor", (image) => matchesImage(row, image)) &&
    matchesFilter(
      filters,
      "is-task",
      (value) => isTruthyParameter(value) === (row.standalone === undefined),
    ) &&
    matchesFilter(filters, "health", (health) => health === (getContainerHealth(row) ?? "none")) &&
    matchesFilter(filters, "network", (network) => isOnNetwork(row, network)) &&
    matchesFilter(filters, "expose", (port) => matchesPort(exposed(), port)) &&
    matchesFilter(filters, "publish", (port) => matchesPort(published(), port)) &&
    matchesFilter(filters, "volume", (name) =>
      mounts.some((mount) => [mount.source, mount.target].includes(name)),
    ) &&
    matchesFilter(filters, "isolation", (value) => value === "default") &&
    (!filters.has("label") || matchesLabels(filters, "label", buildContainerLabels(row)))
  );
}

/**
 * Docker accepts a regular expression, with or without the leading slash. Only anchors are
 * supported here, so that an untrusted pattern cannot be expensive to match.
 */
function matchesName(name: string, pattern: string): boolean {
  const atStart = pattern.startsWith("^");
  const atEnd = pattern.endsWith("$") && !pattern.endsWith("\\$");
  const text = pattern
    .slice(atStart ? 1 : 0, atEnd ? -1 : undefined)
    .replace(/^\//, "")
    .replaceAll("\\.", ".");
  if (atStart && atEnd) return name === text;
  if (atStart) return name.startsWith(text);
  return atEnd ? name.endsWith(text) : name.includes(text);
}

/** `keys` are like "80/tcp"; `wanted` may be a range. */
function matchesPort(keys: readonly string[], wanted: string): boolean {
  const [numbers = "", protocol = "tcp"] = wanted.split("/");
  const [first = 0, last = first] = numbers.split("-").map(Number);
  return keys.some((key) => {
    const port = Number.parseInt(key, 10);
    return key.endsWith(`/${protocol}`) && port >= first && port <= last;
  });
}

function matchesImage({ standalone, spec }: ContainerInfo, wanted: string): boolean {
  const normalize = (name: string): string =>
    name.replace(/(:latest)?(@.*)?$/, "").replace(/^process$/, "host");
  return wanted === standalone?.image?.id || normalize(wanted) === normalize(spec.process.image);
}

function isOnNetwork(row: ContainerInfo, wanted: string): boolean {
  const { standalone, networks = [] } = row;
  const all = standalone?.endpoints ?? networks.map(({ networkId: id, name }) => ({ id, name }));
  if (all.some(({ id, name }) => name === wanted || id.startsWith(wanted))) return true;
  return wanted === "ingress" && standalone === undefined && isOnIngress(row);
}

/** As in Swarm, `ingress` is listed for published ports. A task without networks has no other. */
function isOnIngress({ address, networks = [], ports, spec }: ContainerInfo): boolean {
  const isListed = networks.length === 0 || ports.some(({ mode }) => mode === "ingress");
  return isListed && address !== undefined && !spec.hostNetwork;
}

export function toContainerSummary(row: ContainerInfo, context: ContainerListContext): object {
  return {
    Id: containerId(row.taskId),
    Names: [`/${containerName(row)}`],
    Image: row.standalone?.image?.name ?? row.spec.process.image,
    ImageID: (row.standalone ?? row).image?.id ?? HOST_IMAGE_ID,
    Command: getContainerCommand(row).join(" "),
    Created: Math.floor(row.createdAt / 1000),
    Ports: row.standalone === undefined ? listTaskPorts(row) : listStandalonePorts(row.standalone),
    ...(context.withSize ? { SizeRw: row.layerBytes ?? 0, SizeRootFs: 0 } : {}),
    Labels: buildContainerLabels(row),
    State: listedContainerState(row),
    Status: statusText(row, context.now),
    HostConfig: { NetworkMode: row.standalone?.networkMode ?? getTaskNetworkMode(row.spec) },
    NetworkSettings: { Networks: getContainerNetworks(row, context.networkId) },
    Mounts: listContainerMountPoints(row),
  };
}

/** The ports that the service publishes, and those that only its image exposes. */
function listTaskPorts({ ports, image }: ContainerInfo): readonly object[] {
  const published = new Set(ports.map((port) => `${port.targetPort}/${port.protocol}`));
  const exposed = Object.keys(image?.config.ExposedPorts ?? {})
    .map((key) => ({ PrivatePort: Number.parseInt(key, 10), Type: key.split("/")[1] ?? "tcp" }))
    .filter(({ PrivatePort, Type }) => PrivatePort > 0 && !published.has(`${PrivatePort}/${Type}`));
  return [...ports.map(toPortRow), ...exposed];
}

/** As in Docker, an ingress port has no public port here: the nodes publish it, not the task. */
function toPortRow(port: ContainerInfo["ports"][number]): object {
  const target = { PrivatePort: port.targetPort, Type: port.protocol };
  if (port.mode !== "host" || port.publishedPort === 0) return target;
  return { IP: port.hostAddress ?? "0.0.0.0", PublicPort: port.publishedPort, ...target };
}

/** `volumePaths` has the directory of each volume by name. Only the container's node knows them. */
export function listContainerMountPoints(
  { spec: { process } }: ContainerInfo,
  volumePaths?: ReadonlyMap<string, string>,
): readonly object[] {
  const isHost = !isContainerImage(process.image);
  return (process.mounts ?? []).map((mount) => {
    const path = mount.kind === "bind" ? mount.source : (volumePaths?.get(mount.source) ?? "");
    return mountPoint(mount, path, mount.slave ?? (isHost && mount.private !== true));
  });
}

function mountPoint(mount: Mount, path: string, isSlave: boolean): object {
  const { kind, source, target, readOnly = false } = mount;
  const propagation = isSlave ? "rslave" : "rprivate";
  return {
    Type: kind,
    ...(kind === "volume" ? { Name: source, Driver: "local" } : {}),
    Source: path,
    Destination: target,
    Mode: "",
    RW: !readOnly,
    Propagation: kind === "bind" ? propagation : "",
  };
}

export function getContainerNetworks(row: ContainerInfo, networkId: string): object {
  if (row.standalone !== undefined) {
    return Object.fromEntries(
      row.standalone.endpoints.map((network) => [network.name, bridgeSettings(network)]),
    );
  }
  const overlays = Object.fromEntries(
    (row.networks ?? []).map((network) => [
      network.name ?? network.networkId,
      overlaySettings(row, network),
    ]),
  );
  if (!isOnIngress(row)) return overlays;
  return {
    ...overlays,
    ingress: {
      ...NO_ENDPOINT,
      IPAMConfig: { IPv4Address: row.address },
      NetworkID: networkId,
      IPAddress: row.address,
      IPPrefixLen: TASK_PREFIX_BITS,
    },
  };
}

function overlaySettings(row: ContainerInfo, network: AttachedNetwork): object {
  const { networkId, address, subnet = "", subnet6 = "" } = network;
  const { aliases = [] } = row.spec.networks?.find((own) => own.networkId === networkId) ?? {};
  return {
    ...NO_ENDPOINT,
    IPAMConfig: { IPv4Address: address },
    Aliases: aliases.length === 0 ? null : aliases,
    NetworkID: networkId,
    EndpointID: deriveEndpointId(row.taskId, networkId),
    IPAddress: address,
    IPPrefixLen: Number(subnet.split("/")[1] ?? 0),
    GlobalIPv6Address: deriveIpv6Address(network, address) ?? "",
    GlobalIPv6PrefixLen: Number(subnet6.split("/")[1] ?? 0),
    DNSNames: [containerName(row), containerId(row.taskId).slice(0, 12)],
  };
}

export function deriveEndpointId(taskId: string, networkId: string): string {
  return deriveHexId(`${taskId}/${networkId}`);
}

function bridgeSettings(endpoint: BridgeEndpoint): object {
  return {
    ...NO_ENDPOINT,
    ...getEndpointAddresses(endpoint),
    IPAMConfig: {
      IPv4Address: endpoint.address,
      ...(endpoint.ipv6 && { IPv6Address: endpoint.ipv6.address }),
      ...(endpoint.linkLocal && { LinkLocalIPs: endpoint.linkLocal }),
    },
    DriverOpts: endpoint.options ?? null,
    NetworkID: endpoint.id,
    Aliases: endpoint.aliases.length === 0 ? null : endpoint.aliases,
    Links: endpoint.links.length === 0 ? null : endpoint.links,
  };
}

const NO_ENDPOINT = {
  Links: null,
  Aliases: null,
  MacAddress: "",
  DriverOpts: null,
  GwPriority: 0,
  EndpointID: "",
  Gateway: "",
  IPv6Gateway: "",
  GlobalIPv6Address: "",
  GlobalIPv6PrefixLen: 0,
  DNSNames: null,
} as const;

export function listedContainerState({ status, standalone }: ContainerInfo): string | undefined {
  return standalone?.isRestarting === true ? "restarting" : displayedContainerState(status);
}

/** Prefix length of the pool that a cluster takes its tasks' addresses from. */
const TASK_PREFIX_BITS = 16;

/** "Up 3 minutes", "Exited (1) 2 seconds ago", "Created". */
function statusText(row: ContainerInfo, now: number): string {
  const state: ContainerState | undefined = containerState(row.status);
  const since = formatHumanDuration(now - row.status.at);
  if (state === "running") {
    const up = `Up ${formatHumanDuration(now - (row.startedAt ?? row.status.at))}`;
    if (row.status.paused === true) return `${up} (Paused)`;
    const health = getContainerHealth(row);
    if (health === undefined) return up;
    return health === "starting" ? `${up} (health: starting)` : `${up} (${health})`;
  }
  if (row.standalone?.isRestarting === true)
    return `Restarting (${row.status.exitCode}) ${since} ago`;
  return state === "exited" ? `Exited (${row.status.exitCode ?? 0}) ${since} ago` : "Created";
}
