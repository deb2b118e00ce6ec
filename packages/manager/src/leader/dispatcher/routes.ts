/**
 * The serving table: which ports are published and which tasks serve them.
 *
 * Invariants:
 *   D4. A task is a backend while it should run, is running and is in rotation, on a ready node. A
 *       task that must stop leaves the table in the same flush that tells its agent, and the table
 *       is sent first. A task that should run but is not in rotation is "expected": it gets traffic
 *       as soon as its own node announces it by gossip. A task that fails its health check, or
 *       has served on a node that is now down, is a "suspect": it gets traffic if no backend does.
 *       A task that its node may start again without a leader is expected too (stopped-tasks.ts).
 *       So is the last task of a service that ignores its stop signal (last-tasks.ts).
 *   D12. A blue-green service has two sets of tasks, and one set gets the traffic. A single message
 *        switches between them.
 */
import { compareIds, type ServiceId } from "@skein/common/ids";
import { isDomainPort } from "@skein/common/model/domain";
import {
  DEFAULT_INGRESS,
  type IngressOptions,
  parseIngressOptions,
} from "@skein/common/model/ingress-options";
import { readSetLabel } from "@skein/common/model/labels/read";
import type { Node } from "@skein/common/model/node";
import { readRedirects } from "@skein/common/model/redirect";
import {
  hasPublishedPorts,
  type RouteBackend,
  type ServiceDnsNames,
  type ServiceRoute,
  toRoutePorts,
} from "@skein/common/model/routes";
import type { PortSpec, Service } from "@skein/common/model/service";
import { splitRoute, toPortsRowId, toRowServiceId } from "@skein/common/model/split-route";
import { STACK_LABEL } from "@skein/common/model/stack";
import { hasWarningCode, type Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { expandTemplate } from "@skein/common/model/template";
import { listAcmeHosts, readAccountThumbprint } from "../../acme/records.ts";
import { awaitsPorts } from "../../store/ports.ts";
import { isTaskUpToDate } from "../../store/task-version.ts";
import type { ClusterView } from "../../store/view.ts";
import { isOnTrial } from "../orchestrator/trial.ts";
import { matchLocalPorts } from "../scheduler/joined-ports.ts";
import type { TableSource } from "./broadcast-table.ts";
import { isListedUntilKill } from "./last-tasks.ts";
import { hasStartingSuccessor } from "./starting-tasks.ts";
import { isStoppedWithNode, mayBootWithoutLeader } from "./stopped-tasks.ts";

export const routeTable: TableSource<ServiceId, ServiceRoute> = {
  listRows: (view) =>
    listRoutes(view)
      .flatMap(splitRoute)
      .toSorted((a, b) => compareIds(a.serviceId, b.serviceId)),
  findRow: (view, id) => {
    const service = view.services.get(toRowServiceId(id));
    if (service === undefined) return undefined;
    const route = buildRoute(view, service);
    return route && splitRoute(route).find(({ serviceId }) => serviceId === id);
  },
  listAffectedIds: (id) => [id, toPortsRowId(id)],
  getId: ({ serviceId }) => serviceId,
  message: (update) => ({ kind: "routes", ...update }),
};

/** Sorted by service id. */
export function listRoutes(view: ClusterView): readonly ServiceRoute[] {
  return view.services.list().flatMap((service) => {
    const route = buildRoute(view, service);
    return route === undefined ? [] : [route];
  });
}

/** Returns undefined if the service is removed, or has neither published ports nor DNS names. */
function buildRoute(view: ClusterView, service: Service): ServiceRoute | undefined {
  if (service.removed === true || awaitsPorts(service)) return undefined;
  const isLocal = matchLocalPorts(view, service.spec);
  const ports = toRoutePorts(listIngressPorts(service), isLocal);
  const names = buildDnsNames(view, service);
  const hasPorts = hasPublishedPorts(ports) || service.spec.domain !== undefined;
  if (!hasPorts && names === undefined) return buildLabelRoute(service);
  const { serving, entitled } = chooseSets(view, service);
  const as = (tasks: readonly Task[], role: TaskRoutingRole): readonly RouteBackend[] =>
    tasks.flatMap((task) => (resolveRouteRole(view, task) === role ? toBackend(view, task) : []));
  const expected = as(entitled, "expected");
  const suspects = as(serving, "suspect");
  const named = names === undefined ? {} : { names };
  const { name } = service.spec;
  const options = { ...domainField(view, service, isLocal), ...ingressField(service) };
  const base = { serviceId: service.id, name, ...ports, ...options, ...named };
  // The keys are in the schema's order, because the leader signs the route's JSON text.
  return {
    ...base,
    backends: as(serving, "backend"),
    ...(expected.length === 0 ? {} : { expected }),
    ...(suspects.length === 0 ? {} : { suspects }),
    ...(hasPorts && awaitsSuccessor(view, service, serving) && { hasSuccessor: true }),
  };
}

function awaitsSuccessor(view: ClusterView, service: Service, tasks: readonly Task[]): boolean {
  const servesAllPorts = (task: Task): boolean =>
    resolveRouteRole(view, task) === "backend" && !hasWarningCode(task.status, "partly-listening");
  return !tasks.some(servesAllPorts) && hasStartingSuccessor(view, service);
}

/** Each node adds its own host-mode ports. It needs only the service's options for them. */
function buildLabelRoute(service: Service): ServiceRoute | undefined {
  const { id: serviceId, spec, ports } = service;
  if (!ports.some(({ mode, protocol }) => mode === "host" && protocol === "tcp")) return undefined;
  return { serviceId, name: spec.name, ports: [], ...ingressField(service), backends: [] };
}

function domainField(
  view: ClusterView,
  service: Service,
  isLocal: (port: PortSpec) => boolean,
): Pick<ServiceRoute, "domain"> {
  const { domain } = service.spec;
  if (domain === undefined) return {};
  const thumbprint = listAcmeHosts(service).length > 0 ? readAccountThumbprint(view) : undefined;
  const mark = service.spec.ports.filter(isDomainPort).some(isLocal) && { isLocal: true as const };
  return { domain: { ...domain, ...(thumbprint === undefined ? {} : { thumbprint }), ...mark } };
}

function listIngressPorts(service: Service): readonly PortSpec[] {
  return service.ports
    .filter((port) => service.spec.domain === undefined || !isDomainPort(port))
    .filter(({ mode, publishedPort }) => mode === "ingress" && publishedPort !== 0);
}

/** A task's role in the serving table (D4). */
export type TaskRoutingRole = "backend" | "expected" | "suspect" | "none";

/** The task's role while its node is ready. */
export function getTaskRoutingRole({ desired, nodeId, address, status }: Task): TaskRoutingRole {
  if (desired !== "running" || nodeId === undefined || address === undefined) return "none";
  if (isTerminal(status.state)) return "none";
  if (status.state !== "running") return "expected";
  if (status.unhealthy === true) return "suspect";
  return status.inRotation === true ? "backend" : "expected";
}

function resolveRouteRole(view: ClusterView, task: Task): TaskRoutingRole {
  const role = getTaskRoutingRole(task);
  if (role === "none")
    return isStoppedWithNode(view, task) || isListedUntilKill(view, task) ? "expected" : role;
  if (isOnReadyNode(view, task))
    return hasFailedTrial(view, task) ? FAILED_TRIAL_ROLES[role] : role;
  // `inRotation: false` counts too: the task may only have been busy at its last report.
  const { state, inRotation } = task.status;
  const hasServed = state === "running" && inRotation !== undefined;
  if (hasServed || role === "suspect") return "suspect";
  return mayBootWithoutLeader(task.nodeId && view.nodes.get(task.nodeId)) ? "expected" : "none";
}

/** An expected task would get traffic by gossip, before the leader could suspect it. */
const FAILED_TRIAL_ROLES = { backend: "suspect", suspect: "suspect", expected: "none" } as const;

/** True if the task's update paused in its trial, and an old task can take its requests. */
function hasFailedTrial(view: ClusterView, task: Task): boolean {
  const service = view.services.get(task.serviceId);
  if (service?.updateStatus?.state !== "paused" || !isOnTrial(service, task)) return false;
  return view
    .tasksOfService(service.id)
    .some((other) => !isOnTrial(service, other) && getTaskRoutingRole(other) === "backend");
}

function isOnReadyNode(view: ClusterView, { nodeId }: Task): boolean {
  return nodeId !== undefined && view.nodes.get(nodeId)?.status.state === "ready";
}

/** Omits the options if they are the defaults. */
function ingressField({ spec, ports, programDefaults }: Service): Pick<ServiceRoute, "ingress"> {
  const ingress = readRouteOptions(spec.labels);
  const source = readSetLabel(spec.labels, "skein.http.proxy-address");
  const isPrivate = source === undefined ? programDefaults : source === "private";
  if (isPrivate && ports.length > 0) return { ingress: { ...ingress, usesProxyAddress: true } };
  return isSame(ingress, DEFAULT_INGRESS) ? {} : { ingress };
}

/**
 * Chooses the blue-green set of tasks that should get the traffic (D12). While none of its tasks is
 * ready for traffic, the other set serves: a response from the other version is better than none.
 */
function chooseSets(
  view: ClusterView,
  service: Service,
): { readonly serving: readonly Task[]; readonly entitled: readonly Task[] } {
  const tasks = view.tasksOfService(service.id);
  const { traffic } = service;
  if (traffic === undefined) return { serving: tasks, entitled: tasks };
  const entitled = tasks.filter(({ taskIndex }) => taskIndex === traffic.taskIndex);
  const serves = (task: Task): boolean => resolveRouteRole(view, task) === "backend";
  return { serving: entitled.some(serves) ? entitled : tasks, entitled };
}

function toBackend(view: ClusterView, task: Task): readonly RouteBackend[] {
  const { id: taskId, nodeId, address, status } = task;
  if (nodeId === undefined || address === undefined) return [];
  const node = view.nodes.get(nodeId);
  if (node === undefined) return [];
  const { dataAddress } = node.description;
  const { slot, networks } = task;
  const { listens } = status;
  const overlay = networks === undefined ? {} : { slot, networks };
  const named = networks === undefined ? {} : hostnameField(task, node);
  const listening = listens === undefined ? {} : { listens };
  const where = { taskId, nodeId, dataAddress, address };
  const service = view.services.get(task.serviceId);
  const trial = service && isOnTrial(service, task) && { trial: true as const };
  const outdated = service && isOutdated(view, service, task) && { outdated: true as const };
  const state = { ...outdated, ...suspectField(view, task) };
  return [{ ...where, ...overlay, ...named, ...listening, ...state, ...trial }];
}

/** A rollback keeps the tasks that have its spec, although an earlier version created them. */
function isOutdated(view: ClusterView, service: Service, task: Task): boolean {
  if (task.ports.length === 0 || task.taskIndex === service.taskIndex) return false;
  return !isTaskUpToDate(view, service, task);
}

/** The longest name in DNS. */
const HOSTNAME_LENGTH_MAX = 253;

/** A task's `--hostname`. Nodes derive its other names from the task's id. */
function hostnameField(task: Task, node: Node): Pick<RouteBackend, "hostname"> {
  const { hostname = "" } = task.spec.process;
  if (hostname === "") return {};
  const expanded = expandTemplate(hostname, {
    ...task,
    taskId: task.id,
    nodeId: node.id,
    nodeHostname: node.description.hostname,
    nodeLabels: node.spec.labels,
  });
  const name = expanded.ok ? expanded.value : "";
  return name === "" || name.length > HOSTNAME_LENGTH_MAX ? {} : { hostname: name };
}

/** `node` takes precedence, so that workers check whether they reach the node. */
function suspectField(view: ClusterView, task: Task): Pick<RouteBackend, "suspect"> {
  if (!isOnReadyNode(view, task)) return { suspect: "node" };
  return task.status.unhealthy === true || hasFailedTrial(view, task)
    ? { suspect: "unhealthy" }
    : {};
}

function isSame(a: object, b: object): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}

/**
 * Builds a service's DNS names on its overlay networks. Returns undefined if the service is only on
 * the default network, which has no names.
 */
function buildDnsNames(view: ClusterView, service: Service): ServiceDnsNames | undefined {
  const { spec, vips = [] } = service;
  const networks = spec.task.networks ?? [];
  if (networks.length === 0) return undefined;
  const attachments = networks.flatMap(({ networkId, aliases }) => {
    const network = view.networks.get(networkId);
    if (network === undefined) return [];
    const vip = vips.find((each) => each.networkId === networkId)?.address;
    const { subnet, subnet6 } = network;
    const { name, encrypted } = network.spec;
    const encryption = encrypted ? { encrypted } : {};
    const subnets = subnet6 === undefined ? { subnet } : { subnet, subnet6 };
    const base = { networkId, network: name, ...subnets, aliases, ...encryption };
    return [vip === undefined ? base : { ...base, vip }];
  });
  const stack = Object.hasOwn(spec.labels, STACK_LABEL) ? spec.labels[STACK_LABEL] : undefined;
  const namedPorts = service.ports.flatMap(({ name, protocol, targetPort: port }) =>
    name === undefined || protocol !== "tcp" ? [] : [{ name, port }],
  );
  const base = { dnsrr: spec.endpointMode === "dnsrr", attachments, namedPorts };
  return stack === undefined ? base : { stack, ...base };
}

/**
 * The options for a service's route. They include a label that `parseIngressOptions` ignores:
 * `apply` calls that function, so managers of all releases must agree on its result.
 */
export function readRouteOptions(labels: Readonly<Record<string, string>>): IngressOptions {
  const options = parseIngressOptions(labels);
  if (!options.ok) return DEFAULT_INGRESS;
  const halfCloseTimeoutMs = readSetLabel(labels, "skein.half-close-timeout");
  const redirects = readRedirects(labels);
  // The keys are in the schema's order, because the leader signs the route's JSON text.
  const { http, ...rest } = options.value;
  return {
    ...rest,
    ...(halfCloseTimeoutMs !== undefined && { halfCloseTimeoutMs }),
    ...(http && { http }),
    ...(redirects.length > 0 && { redirects }),
  };
}
