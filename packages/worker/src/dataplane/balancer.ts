/**
 * Picks the task for the next connection or request on a published port. The service's policy
 * chooses among the port's least suspect tasks on all nodes. Tasks that failed recently come last
 * (docs/internals/data-plane.md).
 *
 * Invariants:
 * B1. `pick` returns each backend at most once per round: it skips those in `tried`.
 * B2. Health only orders backends and never removes them: healthy ones come first, then ejected
 *     ones, then those on silent nodes. If all have failed, all are tried.
 * B3. The round-robin position survives a change of the table.
 * B4. If more than half of the reachable backends are ejected, this node is probably at fault, or
 *     all are overloaded. Ejections are then ignored (panic mode), so that the remaining few do not
 *     get all the load.
 * B5. Nodes start their round robin at different backends.
 * B6. A port that is served stays served while it is in the table, however many ports are added.
 * B7. Under every policy, tasks on trial get their part of the new clients, up to TRIAL_SHARE_MAX.
 */

import { compareIds, type NodeId, type ServiceId, type TaskId } from "@skein/common/ids";
import { PUBLISHED_PORTS_MAX } from "@skein/common/limits";
import { DEFAULT_INGRESS, type IngressOptions } from "@skein/common/model/ingress-options";
import { matchRoutingRule, type RequestTarget } from "@skein/common/model/request-rules";
import {
  type RouteBackend,
  type ServiceRoute,
  selectBackendsForPort,
  type Transport,
} from "@skein/common/model/routes";
import { type Instant, later } from "@skein/common/time";
import { selectWithinLimit } from "@skein/common/within-limit";
import { BALANCING_POLICIES, hashText } from "./balancing-policies.ts";
import { resolveHostModeOptions } from "./host-mode.ts";
import { addRedirectRules, listDomainRules } from "./host-rules.ts";
import { findCookie } from "./http/http-rewrite.ts";
import { listRoutedPorts } from "./loopback-ports.ts";
import { planSuccessorWait, type SuccessorWait } from "./successor-wait.ts";

/** A failed backend is tried last for this long. The time doubles with each further failure. */
export const EJECT_MIN_MS = 250;
/** Longest time that a failed backend is tried last, so that a recovered one is found soon. */
export const EJECT_MAX_MS = 5000;
/**
 * With `prefer-local`, a task on another node counts as having this many more open requests. So a
 * local task gets every request until it is this far ahead, and heavier traffic uses every replica.
 */
export const LOCAL_LEAD_MAX = 16;
/** The largest share of a route's clients that a version on trial can harm. */
const TRIAL_SHARE_MAX = 1 / 4;
/**
 * The fractions of its multiples are spread evenly and have no period. With every fourth request, a
 * client that cycles through four paths would show only one of them to the task on trial.
 */
const GOLDEN_RATIO = 1.618033988749895;

/** A backend with the port to reach it at. */
export interface PickedBackend {
  readonly backend: RouteBackend;
  readonly targetPort: number;
}

/** Identifies one service on one port. The key stays valid when the table changes. */
export type RouteKey = string;

/** What the balancer knows about the client. */
export interface ClientInfo {
  /** The client's address. */
  readonly source?: string;
  /** The request's Cookie headers. A sticky cookie among them identifies the client's task. */
  readonly cookies?: string;
  /** The host and path of an HTTP request. Absent for a plain connection. */
  readonly request?: RequestTarget;
  /** A task that lacks the requested file. Healthy tasks of the other version come first. */
  readonly missedAt?: TaskId;
}

export interface PortRoute {
  readonly key: RouteKey;
  readonly transport: Transport;
  readonly port: number;
  readonly serviceId: ServiceId;
  readonly serviceName: string;
  readonly targetPort: number;
  readonly options: IngressOptions;
  readonly isHostMode: boolean;
  /** Present if the port answers at this loopback address only. */
  readonly hostAddress?: string;
  /** Present if the route is one of the service's domains. */
  readonly domain?: { readonly thumbprint: string | undefined };
  /** Present if requests are redirected to this host. */
  readonly redirectTo?: string;
  /** The least suspect tasks that listen on the target port, sorted by task id. */
  readonly backends: readonly RouteBackend[];
  /** The leader has announced a task that is starting. Datagrams do not wait for it. */
  readonly hasSuccessor: boolean;
  wait: SuccessorWait | undefined;
  /** The join time of each task that is still in slow start. */
  readonly joined: Map<TaskId, Instant>;
  /** The round-robin position: the index of the next backend. */
  next: number;
  /** The part of `backends` that is on trial, from 0 to 1. */
  readonly trialPart: number;
  /** Counts new clients during a trial. */
  trialTurn: number;
}

type BackendFilter = (backend: RouteBackend) => boolean;

const UNKNOWN_CLIENT: ClientInfo = {};
const ANY_BACKEND = (): boolean => true;

export class Balancer {
  #routes = new Map<RouteKey, PortRoute>();
  /** Routes by TCP port. Services with host or path rules can share a port. */
  #ports = new Map<number, readonly PortRoute[]>();
  /** Routes by UDP port. No two services share a UDP port. */
  #udpPorts = new Map<number, readonly PortRoute[]>();
  readonly #health = new EndpointHealth();
  readonly #load = new Map<TaskId, number>();
  /** The part of each task's load that is not HTTP requests. Requests thus need no counter. */
  readonly #plain = new Map<TaskId, number>();
  readonly #self: string;
  readonly #offset: number;
  #seed: number;

  /** `self` is this node's id. It sets where the round robin starts on this node (B5). */
  constructor(self = "") {
    this.#self = self;
    this.#offset = [...self].reduce((sum, char) => sum + (char.codePointAt(0) ?? 0), 0);
    this.#seed = hashText(self) | 1;
  }

  /** Replaces the whole serving table. Returns the published TCP ports, sorted. */
  replace(routes: readonly ServiceRoute[], now: Instant): readonly number[] {
    const previous = this.#routes;
    this.#ports = limitPorts(portRoutes(routes, "tcp"), this.#ports);
    this.#udpPorts = limitPorts(portRoutes(routes, "udp"), this.#udpPorts);
    this.#routes = new Map();
    for (const route of [...this.#ports.values(), ...this.#udpPorts.values()].flat()) {
      const before = previous.get(route.key);
      route.next = resumeAt(before, route) ?? this.#offset % route.backends.length;
      route.trialTurn = before?.trialTurn ?? this.#offset;
      route.wait = planSuccessorWait(now, before, route);
      recordJoinTimes(before, route, now);
      this.#routes.set(route.key, route);
    }
    this.#health.retain([...this.#routes.values()].flatMap((route) => route.backends));
    return [...this.#ports.keys()];
  }

  /** The published UDP ports, sorted. */
  udpPorts(): readonly number[] {
    return [...this.#udpPorts.keys()];
  }

  findUdp(port: number): PortRoute | undefined {
    return this.#udpPorts.get(port)?.[0];
  }

  /** The route that matches `target`. A port with one service and no rule needs no target. */
  find(port: number, target?: RequestTarget): PortRoute | undefined {
    const routes = this.#ports.get(port);
    if (routes === undefined) return undefined;
    const [only] = routes;
    if (routes.length === 1 && only !== undefined && !hasRoutingRule(only)) return only;
    return target === undefined ? undefined : matchRoutingRule(routes, target);
  }

  route(key: RouteKey): PortRoute | undefined {
    return this.#routes.get(key);
  }

  routes(): Iterable<PortRoute> {
    return this.#routes.values();
  }

  publishes(port: number): boolean {
    return this.#ports.has(port);
  }

  /** Sets the round-robin position of a port that several nodes serve together. */
  setPosition(port: number, position: number): void {
    for (const route of this.#ports.get(port) ?? []) {
      if (route.backends.length > 0) route.next = position % route.backends.length;
    }
  }

  /** The next backend that is not in `tried`; undefined when the round is over. */
  pick(
    key: RouteKey,
    now: Instant,
    tried: ReadonlySet<TaskId>,
    client: ClientInfo = UNKNOWN_CLIENT,
  ): PickedBackend | undefined {
    const route = this.#routes.get(key);
    if (route === undefined) return undefined;
    const index = this.#choose(route, { now, tried, asker: client });
    const backend = index === undefined ? undefined : route.backends[index];
    if (index === undefined || backend === undefined) return undefined;
    const isOutOfTurn =
      (backend.trial === true && route.trialPart < 1) || client.missedAt !== undefined;
    if (!isOutOfTurn) route.next = (index + 1) % route.backends.length;
    return { backend, targetPort: route.targetPort };
  }

  failed(task: TaskId, now: Instant): void {
    this.#health.failed(task, now);
  }

  succeeded(task: TaskId): void {
    this.#health.succeeded(task);
  }

  /** True if the route has a backend other than `task` whose node is not silent. */
  hasOtherReachable(key: RouteKey, task: TaskId, now: Instant): boolean {
    return (this.route(key)?.backends ?? []).some(
      (backend) => backend.taskId !== task && this.#health.get(backend, now) !== "silent",
    );
  }

  nodeSilent(node: NodeId): void {
    this.#health.nodeSilent(node);
  }

  nodeResponsive(node: NodeId): void {
    this.#health.nodeResponsive(node);
  }

  /** Counts a connection or request that begins or ends toward the task's load. */
  count(task: TaskId, isRequest: boolean, change: 1 | -1): void {
    addLoad(this.#load, task, change);
    if (!isRequest) addLoad(this.#plain, task, change);
  }

  loads(): ReadonlyMap<string, number> {
    return new Map(this.#load);
  }

  load(task: TaskId): number {
    return this.#load.get(task) ?? 0;
  }

  /** The HTTP requests that this node has open with the task. */
  openRequests(task: TaskId): number {
    return this.load(task) - (this.#plain.get(task) ?? 0);
  }

  counts(now: Instant): { readonly ejected: number; readonly silentNodes: number } {
    return this.#health.counts(now);
  }

  #choose(
    route: PortRoute,
    { now, tried, asker: client }: { now: Instant; tried: ReadonlySet<TaskId>; asker: ClientInfo },
  ): number | undefined {
    const allHealthy = tried.size === 0 && route.joined.size === 0 && this.#health.isAllHealthy();
    const { missedAt } = client;
    if (allHealthy && missedAt === undefined)
      return this.#chooseAmong(route, ANY_BACKEND, client, false);
    const untried = (backend: RouteBackend): boolean => !tried.has(backend.taskId); // B1
    const first = this.#isPanic(route, now) ? ["healthy", "ejected"] : ["healthy"];
    const getHealth = (backend: RouteBackend): BackendHealth => this.#health.get(backend, now);
    const best = (backend: RouteBackend): boolean =>
      untried(backend) && first.includes(getHealth(backend));
    const warm = (backend: RouteBackend): boolean =>
      best(backend) && this.#isWarm(route, backend, now);
    // A task that has left the table meanwhile was outdated.
    const missedCurrent = route.backends.some((it) => it.taskId === missedAt && !it.outdated);
    const otherVersion = (backend: RouteBackend): boolean =>
      best(backend) && (backend.outdated === true) === missedCurrent;
    const tiers = [
      ...(missedAt === undefined ? [] : [otherVersion]),
      ...(route.joined.size > 0 ? [warm] : []),
      best,
      (backend: RouteBackend) => untried(backend) && getHealth(backend) === "ejected",
      untried, // B2
    ];
    const isRetry = tried.size > 0 || missedAt !== undefined;
    for (const isEligible of tiers) {
      const index = this.#chooseAmong(route, isEligible, client, isRetry);
      if (index !== undefined) return index;
    }
    return undefined;
  }

  #chooseAmong(
    route: PortRoute,
    isEligible: BackendFilter,
    client: ClientInfo,
    isRetry: boolean,
  ): number | undefined {
    const { backends, trialPart } = route;
    const { stickyCookie } = route.options;
    const { cookies } = client;
    if (stickyCookie !== undefined && cookies !== undefined) {
      const sticky = findCookie(cookies, stickyCookie);
      const index = backends.findIndex((backend) => stickyCookieValue(backend.taskId) === sticky);
      const known = backends[index];
      if (known !== undefined && isEligible(known)) return index;
    }
    if (trialPart === 0 || trialPart === 1) return this.#byPolicy(route, isEligible, client);

    return (
      (isRetry ? undefined : this.#chooseOnTrial(route, isEligible, client)) ??
      this.#byPolicy(route, (backend) => !backend.trial && isEligible(backend), client) ??
      this.#byPolicy(route, isEligible, client)
    );
  }

  /** B7. Undefined if the client is not in the trial's share. */
  #chooseOnTrial(
    route: PortRoute,
    isEligible: BackendFilter,
    client: ClientInfo,
  ): number | undefined {
    const { backends, trialPart, options } = route;
    const share = Math.min(trialPart, TRIAL_SHARE_MAX);
    if (options.policy === "source-hash") {
      // Only clients that stay with the task after its trial move to it.
      const index = this.#byPolicy(route, isEligible, client);
      const isInShare = hashText(client.source ?? "") / 2 ** 32 < share / trialPart;
      return isInShare && index !== undefined && backends[index]?.trial ? index : undefined;
    }

    const isDue = (route.trialTurn * GOLDEN_RATIO) % 1 < share;
    const onTrial: BackendFilter = (backend) => backend.trial === true && isEligible(backend);
    const index = isDue ? this.#byPolicy(route, onTrial, client) : undefined;
    // A task that is ejected or in slow start keeps its turn, so that the trial is not starved.
    if (!isDue || index !== undefined) route.trialTurn += 1;
    return index;
  }

  #byPolicy(
    route: PortRoute,
    isEligible: BackendFilter,
    { source = "", request }: ClientInfo,
  ): number | undefined {
    const { backends, next } = route;
    const { policy, prefersLocal } = route.options;
    // Idle WebSockets are no reason to send a request to another node.
    const load = ({ taskId, nodeId }: RouteBackend): number =>
      (prefersLocal && request ? this.openRequests(taskId) : this.load(taskId)) +
      (prefersLocal && nodeId !== this.#self ? LOCAL_LEAD_MAX : 0);
    const random = (bound: number): number => this.#random(bound);
    const choose = BALANCING_POLICIES[prefersLocal ? "least-connections" : policy];
    return choose({ backends, next, isEligible, load, random, source });
  }

  /** True if so many backends are ejected that ejections are ignored (B4). */
  #isPanic(route: PortRoute, now: Instant): boolean {
    if (this.#health.isAllHealthy()) return false;
    let ejected = 0;
    let reachable = 0;
    for (const backend of route.backends) {
      const health = this.#health.get(backend, now);
      if (health !== "silent") reachable += 1;
      if (health === "ejected") ejected += 1;
    }
    return ejected * 2 > reachable;
  }

  /** Slow start: a task's chance to be eligible grows with its age, from 10% to 100%. */
  #isWarm(route: PortRoute, { taskId }: RouteBackend, now: Instant): boolean {
    const since = route.joined.get(taskId);
    if (since === undefined) return true;
    const age = now - since;
    const { slowStartMs } = route.options;
    if (age < slowStartMs) return this.#random(slowStartMs) < Math.max(age, slowStartMs / 10);
    route.joined.delete(taskId);
    return true;
  }

  /** xorshift32 with a fixed seed, so that every replay picks the same tasks. */
  #random(bound: number): number {
    this.#seed ^= this.#seed << 13;
    this.#seed ^= this.#seed >>> 17;
    this.#seed ^= this.#seed << 5;
    return bound < 1 ? 0 : (this.#seed >>> 0) % bound;
  }
}

function addLoad(loads: Map<TaskId, number>, task: TaskId, change: number): void {
  const load = (loads.get(task) ?? 0) + change;
  if (load > 0) loads.set(task, load);
  else loads.delete(task);
}

function hasRoutingRule({ options }: { readonly options: IngressOptions }): boolean {
  return options.host !== undefined || options.path !== undefined;
}

/** Services on one port share its sockets, so they must agree on its address. */
function canSharePort(a: PortRoute, b: PortRoute): boolean {
  return hasRoutingRule(a) && hasRoutingRule(b) && a.hostAddress === b.hostAddress;
}

/**
 * The store lets services share a port only if each has a host or path rule. If they conflict
 * anyway, the service with the lowest id gets the port.
 */
function portRoutes(
  routes: readonly ServiceRoute[],
  transport: Transport,
): Map<number, readonly PortRoute[]> {
  const found = new Map<number, PortRoute[]>();
  for (const route of [...routes].toSorted((a, b) => compareIds(a.serviceId, b.serviceId))) {
    const sorted = [...route.backends].toSorted((a, b) => compareIds(a.taskId, b.taskId));
    const { serviceId, name: serviceName, ingress = DEFAULT_INGRESS } = route;
    const isHostMode = route.hostMode === true;
    const options = isHostMode
      ? resolveHostModeOptions(
          routes.find(({ name, hostMode }) => name === serviceName && !hostMode),
        )
      : ingress;
    const listed = listRoutedPorts(route, transport).map(({ publishedPort: port, ...rest }) => {
      const key = transport === "tcp" ? `${port}/${serviceId}` : `${port}/udp/${serviceId}`;
      return { key, port, options, ...rest };
    });
    const rules =
      transport === "tcp"
        ? [...listed.flatMap(addRedirectRules), ...listDomainRules(route)]
        : listed;
    for (const entry of rules) {
      const { port } = entry;
      const backends = selectBackendsForPort(sorted, transport, entry.targetPort);
      const before = found.get(port) ?? [];
      const hasSuccessor = route.hasSuccessor === true && transport === "tcp";
      const service = { transport, serviceId, serviceName, isHostMode, hasSuccessor };
      const trialPart = backends.filter(({ trial }) => trial).length / (backends.length || 1);
      const state = { joined: new Map(), next: 0, trialTurn: 0, wait: undefined };
      const portRoute = { backends, trialPart, ...state, ...service, ...entry };
      if (before.length === 0) found.set(port, [portRoute]);
      else if (transport === "tcp" && before.every((other) => canSharePort(other, portRoute)))
        before.push(portRoute);
    }
  }
  return new Map([...found].toSorted(([a], [b]) => a - b));
}

/**
 * Applies the limit as the API does: to all ingress ports, and to each service's host-mode ports.
 * Only services from an earlier release exceed it, and the manager reports those (B6).
 */
function limitPorts(
  wanted: Map<number, readonly PortRoute[]>,
  served: ReadonlyMap<number, unknown>,
): Map<number, readonly PortRoute[]> {
  if (wanted.size <= PUBLISHED_PORTS_MAX) return wanted;
  const groups = new Map<string, number[]>();
  for (const [port, [route]] of wanted) {
    const name = route?.isHostMode === true ? route.serviceName : "";
    const ports = groups.get(name) ?? [];
    ports.push(port);
    groups.set(name, ports);
  }
  const kept = new Set(
    [...groups.values()].flatMap((ports) => selectWithinLimit(ports, served, PUBLISHED_PORTS_MAX)),
  );
  return new Map([...wanted].filter(([port]) => kept.has(port)));
}

/** Slow start applies only if the route already had backends: some task must carry the load. */
function recordJoinTimes(previous: PortRoute | undefined, route: PortRoute, now: Instant): void {
  if (route.options.slowStartMs === 0 || previous === undefined) return;
  if (previous.backends.length === 0) return;
  const known = new Set(previous.backends.map((backend) => backend.taskId));
  for (const { taskId } of route.backends) {
    const since = previous.joined.get(taskId);
    if (since !== undefined) route.joined.set(taskId, since);
    else if (!known.has(taskId)) route.joined.set(taskId, now);
  }
}

/**
 * B3: the index of the first backend at or after the one that was next in the previous table.
 * Undefined if there is no position to resume.
 */
function resumeAt(previous: PortRoute | undefined, route: PortRoute): number | undefined {
  const due = previous?.backends[previous.next]?.taskId;
  if (route.backends.length === 0) return 0;
  if (due === undefined) return undefined;
  const index = route.backends.findIndex((backend) => compareIds(backend.taskId, due) >= 0);
  return Math.max(index, 0);
}

interface Ejection {
  readonly until: Instant;
  readonly failures: number;
}

/** `ejected`: the task itself failed. `silent`: its whole node does not respond. */
type BackendHealth = "healthy" | "ejected" | "silent";

/**
 * Tracks what this node has observed about backends: failed connections and nodes that do not
 * answer. The serving table says which tasks may serve; this says which are likely to work. Other
 * sources, such as gossip, can also report through `nodeSilent` and `nodeResponsive`.
 *
 * Invariants:
 * E1. Only tasks and nodes in the table have an entry, so the table bounds the memory used.
 * E2. Simultaneous failures count as one, so that the backoff does not jump to its maximum.
 */
class EndpointHealth {
  #tasks: ReadonlySet<TaskId> = new Set();
  #nodes: ReadonlySet<NodeId> = new Set();
  readonly #ejections = new Map<TaskId, Ejection>();
  readonly #silent = new Set<NodeId>();

  /** Takes all backends of the table and drops the state of any others (E1). */
  retain(backends: Iterable<RouteBackend>): void {
    const tasks = new Set<TaskId>();
    const nodes = new Set<NodeId>();
    for (const { taskId, nodeId } of backends) {
      tasks.add(taskId);
      nodes.add(nodeId);
    }
    this.#tasks = tasks;
    this.#nodes = nodes;
    for (const task of this.#ejections.keys()) if (!tasks.has(task)) this.#ejections.delete(task);
    for (const node of this.#silent) if (!nodes.has(node)) this.#silent.delete(node);
  }

  /** A connection to the task failed. Other tasks are preferred for a backoff period. */
  failed(task: TaskId, now: Instant): void {
    if (!this.#tasks.has(task)) return;
    const previous = this.#ejections.get(task);
    if (previous !== undefined && now < previous.until) return; // E2
    const failures = (previous?.failures ?? 0) + 1;
    const backoffMs = Math.min(EJECT_MIN_MS * 2 ** (failures - 1), EJECT_MAX_MS);
    this.#ejections.set(task, { until: later(now, backoffMs), failures });
  }

  succeeded(task: TaskId): void {
    if (this.#ejections.size > 0) this.#ejections.delete(task);
  }

  nodeSilent(node: NodeId): void {
    if (this.#nodes.has(node)) this.#silent.add(node);
  }

  nodeResponsive(node: NodeId): void {
    this.#silent.delete(node);
  }

  /** True if no ejection and no silent node is recorded. */
  isAllHealthy(): boolean {
    return this.#ejections.size === 0 && this.#silent.size === 0;
  }

  get(backend: RouteBackend, now: Instant): BackendHealth {
    if (this.#silent.has(backend.nodeId)) return "silent";
    const ejection = this.#ejections.get(backend.taskId);
    return ejection !== undefined && now < ejection.until ? "ejected" : "healthy";
  }

  /** The number of ejected tasks and silent nodes, for metrics. */
  counts(now: Instant): { readonly ejected: number; readonly silentNodes: number } {
    let ejected = 0;
    for (const ejection of this.#ejections.values()) if (now < ejection.until) ejected += 1;
    return { ejected, silentNodes: this.#silent.size };
  }
}

/** The sticky cookie's value for a task. It is a hash, so that task ids are not exposed. */
export function stickyCookieValue(task: TaskId): string {
  const high = hashText(task);
  const low = hashText(`${task}#`);
  return high.toString(16).padStart(8, "0") + low.toString(16).padStart(8, "0");
}
