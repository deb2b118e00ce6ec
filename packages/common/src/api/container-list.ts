/** GET /containers/json: filters containers and builds the rows. */

import { compareIds } from "../ids.ts";
import { isContainerImage } from "../image/reference.ts";
import type { Mount } from "../model/mount.ts";
import { ok } from "../result.ts";
import type { Checked } from "./api-error.ts";
import { badRequest } from "./api-error.ts";
import type { ContainerFacts, ContainerState } from "./container.ts";
import {
  containerCommand,
  containerId,
  containerLabels,
  containerName,
  containerState,
  HOST_IMAGE_ID,
  hasIdPrefix,
  shownState,
} from "./container.ts";
import type { BridgeEndpoint } from "./container-single.ts";
import { bindingKey, endpointAddresses, singlePortRows } from "./container-single.ts";
import type { Filters } from "./filters.ts";
import { allLabels, anyOf, parseFilters } from "./filters.ts";
import { findContainer } from "./find-container.ts";
import { humanDuration } from "./human-duration.ts";
import { isSet } from "./query.ts";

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

export interface ListContext {
  /** The current wall time in milliseconds, for texts such as "Up 3 minutes". */
  readonly now: number;
  /** Id of the network that every task is on. Empty on nodes that are not managers. */
  readonly networkId: string;
  readonly withSize: boolean;
}

/** The containers to show, the newest first; `containerRow` gives each its shape. */
export function listContainers(
  rows: readonly ContainerFacts[],
  query: URLSearchParams,
): Checked<readonly ContainerFacts[]> {
  const filters = parseFilters(query.get("filters") ?? undefined, CONTAINER_FILTERS);
  if (!filters.ok) return filters;
  const states = filters.value.get("status") ?? [];
  const wrong = states.find((state) => !STATES.includes(state));
  if (wrong !== undefined) return badRequest(`invalid filter 'status=${wrong}'`);
  const limit = Number(query.get("limit") ?? "0");
  const span = boundsOf(rows, filters.value);
  if (!span.ok) return span;
  const all = isSet(query.get("all") ?? undefined) || limit > 0 || asksForState(filters.value);
  const wanted = rows.filter((row) => {
    const state = containerState(row.status);
    const isUp = state === "running" || row.single?.isRestarting === true;
    if (state === undefined || (!all && !isUp)) return false;
    return span.value(row) && matches(row, filters.value);
  });
  const shown = wanted.toSorted(newestFirst);
  return ok(limit > 0 ? shown.slice(0, limit) : shown);
}

function newestFirst(a: ContainerFacts, b: ContainerFacts): number {
  return b.createdAt - a.createdAt || compareIds(a.taskId, b.taskId);
}

/** As in Docker, a filter on state, exit code or order also shows stopped containers. */
function asksForState(filters: Filters): boolean {
  return ["status", "exited", "before", "since"].some((key) => filters.has(key));
}

function boundsOf(
  rows: readonly ContainerFacts[],
  filters: Filters,
): Checked<(row: ContainerFacts) => boolean> {
  const tests: ((row: ContainerFacts) => boolean)[] = [];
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

function matches(row: ContainerFacts, filters: Filters): boolean {
  const state = listedState(row);
  const exposed = () =>
    row.single?.exposed ?? row.ports.map((one) => `${one.targetPort}/${one.protocol}`);
  const published = () =>
    (row.single?.published ?? []).map((one) => bindingKey({ ...one, port: one.hostPort }));
  const { mounts = [] } = row.spec.process;
  return (
    anyOf(filters, "id", (id) => hasIdPrefix(row.taskId, id)) &&
    anyOf(filters, "name", (pattern) => matchesName(containerName(row), pattern)) &&
    anyOf(filters, "status", (wanted) => wanted === state) &&
    anyOf(
      filters,
      "exited",
      (code) => state === "exited" && Number(code) === row.status.exitCode,
    ) &&
    anyOf(filters, "ancestor", (image) => matchesImage(row, image)) &&
    anyOf(filters, "is-task", (value) => isSet(value) === (row.single === undefined)) &&
    anyOf(filters, "health", (health) => health === (row.single?.health?.Status ?? "none")) &&
    anyOf(filters, "network", (network) => isOnNetwork(row, network)) &&
    anyOf(filters, "expose", (port) => matchesPort(exposed(), port)) &&
    anyOf(filters, "publish", (port) => matchesPort(published(), port)) &&
    anyOf(filters, "volume", (name) =>
      mounts.some((one) => [one.source, one.target].includes(name)),
    ) &&
    anyOf(filters, "isolation", (value) => value === "default") &&
    (!filters.has("label") || allLabels(filters, "label", containerLabels(row)))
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

function matchesImage({ single, spec }: ContainerFacts, wanted: string): boolean {
  const plain = (name: string): string =>
    name.replace(/(:latest)?(@.*)?$/, "").replace(/^process$/, "host");
  return wanted === single?.image?.id || plain(wanted) === plain(spec.process.image);
}

function isOnNetwork({ single, address }: ContainerFacts, wanted: string): boolean {
  if (single === undefined) return wanted === "ingress" && address !== undefined;
  return single.endpoints.some(({ id, name }) => name === wanted || id.startsWith(wanted));
}

export function containerRow(row: ContainerFacts, context: ListContext): object {
  return {
    Id: containerId(row.taskId),
    Names: [`/${containerName(row)}`],
    Image: row.single?.image?.name ?? row.spec.process.image,
    ImageID: (row.single ?? row).image?.id ?? HOST_IMAGE_ID,
    Command: containerCommand(row).join(" "),
    Created: Math.floor(row.createdAt / 1000),
    Ports: row.single === undefined ? row.ports.map(portOf) : singlePortRows(row.single),
    ...(context.withSize ? { SizeRw: 0, SizeRootFs: 0 } : {}),
    Labels: containerLabels(row),
    State: listedState(row),
    Status: statusText(row, context.now),
    HostConfig: { NetworkMode: row.single?.networkMode ?? "ingress" },
    NetworkSettings: { Networks: containerNetworks(row, context.networkId) },
    Mounts: mountPoints(row),
  };
}

/** As in Docker, an ingress port has no public port here: the nodes publish it, not the task. */
function portOf(port: ContainerFacts["ports"][number]): object {
  const target = { PrivatePort: port.targetPort, Type: port.protocol };
  if (port.mode !== "host" || port.publishedPort === 0) return target;
  return { IP: "0.0.0.0", PublicPort: port.publishedPort, ...target };
}

export function mountPoints({ spec: { process } }: ContainerFacts): readonly object[] {
  const isHost = !isContainerImage(process.image);
  return (process.mounts ?? []).map((mount) => {
    return mountPoint(mount, mount.slave ?? (isHost && mount.private !== true));
  });
}

/** A volume's `Source` is empty. Only its node knows the path: see `docker volume inspect`. */
function mountPoint({ kind, source, target, readOnly = false }: Mount, isSlave: boolean): object {
  const propagation = isSlave ? "rslave" : "rprivate";
  return {
    Type: kind,
    ...(kind === "volume" ? { Name: source, Driver: "local" } : {}),
    Source: kind === "bind" ? source : "",
    Destination: target,
    Mode: "",
    RW: !readOnly,
    Propagation: kind === "bind" ? propagation : "",
  };
}

export function containerNetworks(row: ContainerFacts, networkId: string): object {
  if (row.single !== undefined) {
    return Object.fromEntries(row.single.endpoints.map((one) => [one.name, bridgeSettings(one)]));
  }
  if (row.address === undefined) return {};
  return {
    ingress: {
      ...NO_ENDPOINT,
      IPAMConfig: { IPv4Address: row.address },
      NetworkID: networkId,
      IPAddress: row.address,
      IPPrefixLen: TASK_PREFIX_BITS,
    },
  };
}

function bridgeSettings(endpoint: BridgeEndpoint): object {
  return {
    ...NO_ENDPOINT,
    ...endpointAddresses(endpoint),
    IPAMConfig: { IPv4Address: endpoint.address },
    NetworkID: endpoint.id,
    Aliases: endpoint.aliases,
    Links: endpoint.links,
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

export function listedState({ status, single }: ContainerFacts): string | undefined {
  return single?.isRestarting === true ? "restarting" : shownState(status);
}

/** Prefix length of the pool that a cluster takes its tasks' addresses from. */
const TASK_PREFIX_BITS = 16;

/** "Up 3 minutes", "Exited (1) 2 seconds ago", "Created". */
function statusText(row: ContainerFacts, now: number): string {
  const state: ContainerState | undefined = containerState(row.status);
  const since = humanDuration(now - row.status.at);
  if (state === "running") {
    const up = `Up ${humanDuration(now - (row.startedAt ?? row.status.at))}`;
    if (row.status.paused === true) return `${up} (Paused)`;
    const health = row.single?.health?.Status;
    if (health === undefined) return up;
    return health === "starting" ? `${up} (health: starting)` : `${up} (${health})`;
  }
  if (row.single?.isRestarting === true) return `Restarting (${row.status.exitCode}) ${since} ago`;
  return state === "exited" ? `Exited (${row.status.exitCode ?? 0}) ${since} ago` : "Created";
}
