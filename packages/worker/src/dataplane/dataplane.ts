/**
 * The data plane of one node, as a state machine. Its inputs are agent messages, socket events and
 * timers. Its effects say what to open, connect, probe and report. The shell (`shell/`) and the
 * simulator perform them (docs/internals/data-plane.md).
 *
 * Parts: balancer.ts (choice of task), connections.ts (clients), published-ports.ts (listening
 * sockets), probe.ts (rotation), drain-monitor.ts (open requests). Each has its own invariants.
 */

import { must, unreachable } from "@skein/common/assert";
import type { Machine, Wake } from "@skein/common/host/machine";
import type { NodeId, TaskId } from "@skein/common/ids";
import type { IngressOptions } from "@skein/common/model/ingress-options";
import type { RouteBackend, ServiceRoute, Transport } from "@skein/common/model/routes";
import { listAddressedTasks, selectBackendsForPort } from "@skein/common/model/routes";
import { earliest, type Instant } from "@skein/common/time";
import { Balancer, type PickedBackend, type PortRoute } from "./balancer.ts";
import { type ConnectionEffect, type ConnectTarget, ProxyConnections } from "./connections.ts";
import { type DrainEffect, DrainMonitor, type RelayedStream } from "./drain-monitor.ts";
import { indexServiceIds } from "./http/access-log.ts";
import { indexDomainRules, type PortRules } from "./http/domain-response.ts";
import { indexLoopbackAddresses } from "./loopback-ports.ts";
import type { ClientRequest } from "./pending-connection.ts";
import { type ProbeEffect, type ProbeResult, ReadinessProber } from "./probe.ts";
import type { LocalTask, MessageToDataPlane } from "./protocol.ts";
import { type PortEffect, PublishedPorts, type PublishedSocketId } from "./published-ports.ts";
import { ServiceCounters, type ServiceTraffic } from "./service-counters.ts";
import { StoppingTasks } from "./stopping-tasks.ts";
import type { StreamErrorCode } from "./stream-frame.ts";

/** A request needs another task. */
interface RequestMove {
  /**
   * `lost`: its backend failed before the client got a byte from it, and it is retryable. `hedge`:
   * it is safe, and waits for a response from a silent node. That is repeated while it lasts.
   */
  readonly kind: "lost" | "hedge";
  readonly id: number;
  /** The move does not count against the retry budget (connections.ts, C8). */
  readonly isFree?: boolean;
}

export type DataPlaneInput =
  | Exclude<MessageToDataPlane, { readonly kind: "handed-connection" }>
  /** The addresses on which every published port listens. */
  | { readonly kind: "addresses"; readonly hosts: readonly string[] }
  | ({ readonly kind: "port-opened" } & PublishedSocketId)
  | ({ readonly kind: "port-failed"; readonly error: string } & PublishedSocketId)
  /** A client connected to a published port, or sent a request on such a connection. */
  | ({ readonly kind: "asked" } & ClientRequest)
  | { readonly kind: "connected"; readonly id: number; readonly attempt: number }
  | { readonly kind: "connect-failed"; readonly id: number; readonly attempt: number }
  | { readonly kind: "closed"; readonly id: number }
  /** The task answered a request with 101. */
  | { readonly kind: "upgraded"; readonly id: number }
  | RequestMove
  /** No byte of the request was written to its task, so it needs a backend again. */
  | { readonly kind: "unsent"; readonly id: number }
  /** The task answered with 5xx, here or at another node. */
  | { readonly kind: "server-error"; readonly taskId: TaskId }
  /** The task lacks the requested file, and another version serves too. */
  | { readonly kind: "missed"; readonly id: number }
  /** The task of a hedged request has responded after all. */
  | { readonly kind: "cancel-hedge"; readonly id: number }
  /** A linked node stopped responding, or responds again. */
  | { readonly kind: "node-silent"; readonly nodeId: NodeId }
  | { readonly kind: "node-answers"; readonly nodeId: NodeId }
  /** The round-robin position for the next client of a socket that several nodes accept on. */
  | { readonly kind: "turn"; readonly publishedPort: number; readonly turn: number }
  /** Bytes forwarded since the last such input, for metrics. */
  | {
      readonly kind: "carried";
      readonly service: string;
      readonly bytesIn: number;
      readonly bytesOut: number;
    }
  | ({ readonly kind: "probed" } & ProbeResult)
  /** Another node asks for a stream to a task of this one. */
  | {
      readonly kind: "stream";
      readonly id: number;
      /** Numbers the link that carries the stream. */
      readonly link: number;
      readonly taskId: TaskId;
      readonly port: number;
      readonly transport: Transport;
    }
  | { readonly kind: "stream-closed"; readonly id: number }
  /** The answer to `ask-requests`. */
  | ({ readonly kind: "link-requests"; readonly count: number } & RelayedStream);

type StreamRequest = Extract<DataPlaneInput, { kind: "stream" }>;
type PortChange = Extract<
  DataPlaneInput,
  { kind: "addresses" | "launcher" | "handed-port" | "withdraw" | "port-opened" | "port-failed" }
>;
type LinkChange = Extract<DataPlaneInput, { kind: "stream" | "stream-closed" | "link-requests" }>;
type TaskChange = Extract<DataPlaneInput, { kind: "task" | "task-gone" }>;

export type DataPlaneEffect =
  | PortEffect
  | ConnectionEffect
  | ProbeEffect
  | DrainEffect
  /** Connect to the task, then answer the other node with `accepted` or `unreachable`. */
  | {
      readonly kind: "relay";
      readonly id: number;
      readonly address: string;
      readonly port: number;
      readonly transport: Transport;
    }
  | {
      readonly kind: "refuse-stream";
      readonly id: number;
      readonly code: StreamErrorCode;
      readonly reason: string;
    }
  /** Pass `server-error` on to the task's node. */
  | { readonly kind: "report-error"; readonly backend: RouteBackend }
  /** How ports and services are to be served; sent with every table. */
  | { readonly kind: "serve"; readonly plan: ServingPlan }
  | { readonly kind: "report"; readonly id: number; readonly stats: DataPlaneStats }
  | { readonly kind: "shut" };

export interface ServingPlan {
  /** The protocol of each port. With `auto`, a client's first bytes show whether it is HTTP. */
  readonly ports: ReadonlyMap<number, IngressOptions["protocol"]>;
  /** The TLS ports, each with the certificate names of all services that share the port. */
  readonly certificates: ReadonlyMap<number, readonly string[]>;
  /** The ports that have domains or redirects, each with all its routing rules. */
  readonly domains: ReadonlyMap<number, PortRules>;
  /** The ports on which a service has `http` or `bufferBodyBytes`, each with all its rules. */
  readonly gated: ReadonlyMap<number, readonly PortRoute[]>;
  /** Host-mode ports that pass bytes untouched. Their tasks should see the client's address. */
  readonly transparent: Readonly<Record<Transport, ReadonlySet<number>>>;
  readonly services: ReadonlyMap<string, IngressOptions>;
  /** The ID of each service in the table, by name. */
  readonly serviceIds: ReadonlyMap<string, string>;
  /** The services that have a task in rotation. */
  readonly running: ReadonlySet<string>;
  /** The services of which two versions serve. */
  readonly mixed: ReadonlySet<string>;
  /** Tasks in rotation. Pooled connections to any other task are useless. */
  readonly tasks: ReadonlySet<TaskId>;
  /** Also the suspect tasks, which get no clients while there are better ones. */
  readonly listedTasks: ReadonlySet<TaskId>;
  /** Nodes that run a task in rotation. */
  readonly nodes: ReadonlySet<NodeId>;
}

/** The payload of `report`. Counters never decrease while their service exists. */
export interface DataPlaneStats {
  readonly services: readonly ServiceTraffic[];
  /** This node's open connections and requests, by task. */
  readonly openByTask: ReadonlyMap<string, number>;
  readonly openPorts: number;
  readonly waiting: number;
  readonly connecting: number;
  readonly active: number;
  readonly relayed: number;
  readonly refusedStreams: number;
  readonly ejectedTasks: number;
  readonly silentNodes: number;
  readonly localTasks: number;
  readonly localTasksInRotation: number;
}

export class DataPlane implements Machine<DataPlaneInput, DataPlaneEffect> {
  readonly #self: NodeId;
  readonly #balancer: Balancer;
  readonly #counters = new ServiceCounters();
  readonly #ports = new PublishedPorts();
  readonly #udpPorts = new PublishedPorts("udp");
  readonly #prober = new ReadinessProber((task, port) => this.#isServedElsewhere(task, port));
  readonly #connections: ProxyConnections;
  readonly #stopping = new StoppingTasks((id) => this.#connections.isOpen(id));
  /** Streams from other nodes to tasks on this node. */
  readonly #relayed = new Map<number, RelayedStream>();
  readonly #drains = new DrainMonitor({
    streams: () => this.#relayed.values(),
    localRequests: (taskId) => this.openRequests(taskId),
    isServedElsewhere: (task) =>
      task.targetPorts.some((port) => this.#isServedElsewhere(task, port)),
  });
  #table: readonly ServiceRoute[] = [];
  /** The service of each task in the table, by its id and its address. Built at the first use. */
  #taskServices: ReadonlyMap<string, string> | undefined;
  #refusedStreams = 0;

  constructor(self: NodeId) {
    this.#self = self;
    this.#balancer = new Balancer(self);
    this.#connections = new ProxyConnections(this.#balancer, this.#counters, {
      picked: (now, pick, client) =>
        this.#stopping.admit(now, pick.backend.taskId, client) ? this.#resolve(pick) : undefined,
      pinned: (route, taskId) => this.#resolvePinned(route, taskId),
    });
  }

  findPortFailure(): string | undefined {
    return this.#ports.findFailure() ?? this.#udpPorts.findFailure();
  }

  step(now: Instant, input: DataPlaneInput | Wake): readonly DataPlaneEffect[] {
    switch (input.kind) {
      case "routes":
        return this.#routes(now, input.routes);
      case "task":
      case "task-gone":
        return this.#taskChanged(now, input);
      case "hosts":
      case "confinement":
      case "certificate":
        return []; // The shell handles these.
      case "addresses":
      case "launcher":
      case "handed-port":
      case "withdraw":
      case "port-opened":
      case "port-failed":
        return this.#portChanged(now, input);
      case "asked":
        return this.#connections.begin(now, input);
      case "connected":
        return this.#connections.connected(now, input.id, input.attempt);
      case "connect-failed":
        return this.#connectFailed(now, input.id, input.attempt);
      case "upgraded":
        return this.#connections.upgraded(input.id);
      case "cancel-hedge":
        return this.#connections.stopConnecting(input.id);
      case "lost":
      case "hedge":
        return this.#move(now, input);
      case "server-error":
        return this.#serverError(input.taskId);
      case "closed":
      case "unsent":
      case "missed":
        return this.#connections[input.kind](now, input.id);
      case "turn":
        return this.#turn(input);
      case "node-silent":
      case "node-answers":
        return this.#setResponsive(input.nodeId, input.kind === "node-answers");
      case "carried":
        return this.#countBytes(input);
      case "probed":
        return this.#prober.probed(now, input);
      case "stream":
      case "stream-closed":
      case "link-requests":
        return this.#linkChanged(input);
      case "wake":
        return this.#wake(now);
      case "scrape":
        return [{ kind: "report", id: input.id, stats: this.#stats(now) }];
      case "close":
        return [{ kind: "shut" }];
      default:
        return unreachable(input);
    }
  }

  wakeAt(): Instant | undefined {
    const tasks = earliest(this.#prober.wakeAt(), this.#drains.wakeAt());
    const part = earliest(this.#connections.wakeAt(), tasks);
    return earliest(part, earliest(this.#ports.wakeAt(), this.#udpPorts.wakeAt()));
  }

  /** The HTTP requests that entered at this node and are open with the task. */
  openRequests(taskId: TaskId): number {
    return this.#balancer.openRequests(taskId);
  }

  /** The route that a connection or a request would take. */
  findRoute(port: number, request: ClientRequest["request"]): PortRoute | undefined {
    return this.#balancer.find(port, request);
  }

  listRoutes(): Iterable<PortRoute> {
    return this.#balancer.routes();
  }

  getLocalTask(taskId: TaskId): LocalTask | undefined {
    return this.#prober.get(taskId);
  }

  /** `task` is an id or an address. A task that no table lists yet counts as its own service. */
  findTaskService(task: string): string {
    this.#taskServices ??= indexTaskServices(this.#table);
    return this.#taskServices.get(dropFirstByte(task)) ?? task;
  }

  /** Whether a task of this node may get another request on an open stream. */
  acceptsRequests(taskId: TaskId): boolean {
    return this.#prober.get(taskId)?.draining === false;
  }

  #taskChanged(now: Instant, input: TaskChange): readonly DataPlaneEffect[] {
    if (input.kind === "task-gone") {
      this.#drains.remove(input.taskId);
      return this.#prober.remove(input.taskId);
    }
    this.#drains.put(now, input.task);
    return this.#prober.put(now, input.task);
  }

  #turn({ publishedPort, turn }: Extract<DataPlaneInput, { kind: "turn" }>): readonly never[] {
    this.#balancer.setPosition(publishedPort, turn);
    return [];
  }

  #linkChanged(input: LinkChange): readonly DataPlaneEffect[] {
    if (input.kind === "stream") return this.#stream(input);
    if (input.kind === "link-requests")
      return this.#drains.answered(input.link, input.taskId, input.count);
    this.#relayed.delete(input.id);
    return [];
  }

  #portChanged(now: Instant, input: PortChange): readonly DataPlaneEffect[] {
    if (input.kind === "addresses")
      return [...this.#ports.setHosts(input.hosts), ...this.#udpPorts.setHosts(input.hosts)];
    if (input.kind === "launcher") return this.#ports.setLauncher(input.bindsLoopback);
    if (input.kind === "handed-port") return this.#ports.handed(input.publishedPort, input.fd);
    if (input.kind === "withdraw") return this.#ports.withdraw(input.ports);

    const ports = input.transport === "udp" ? this.#udpPorts : this.#ports;
    if (input.kind === "port-opened") return ports.opened(input);
    return ports.failed(now, input, input.error);
  }

  #routes(now: Instant, routes: readonly ServiceRoute[]): readonly DataPlaneEffect[] {
    this.#table = routes;
    this.#taskServices = undefined;
    this.#stopping.replace(routes);
    const published = this.#balancer.replace(routes, now);
    this.#counters.retain(new Set(routes.map((route) => route.name)));
    const loopback = indexLoopbackAddresses(this.#balancer.routes());
    const plan = buildServingPlan([...this.#balancer.routes()], routes);
    return [
      { kind: "serve", plan },
      ...this.#ports.reconcile(published, loopback.tcp),
      ...this.#udpPorts.reconcile(this.#balancer.udpPorts(), loopback.udp),
      ...this.#connections.tableChanged(now),
    ];
  }

  #isServedElsewhere({ taskId, serviceId }: LocalTask, port: number): boolean {
    const backends = this.#table.find((route) => route.serviceId === serviceId)?.backends ?? [];
    const others = backends.filter((backend) => backend.taskId !== taskId);
    return selectBackendsForPort(others, "tcp", port).length > 0;
  }

  #wake(now: Instant): readonly DataPlaneEffect[] {
    const connections = this.#connections.wake(now);
    const ports = [...this.#ports.wake(now), ...this.#udpPorts.wake(now)];
    return [...connections, ...this.#prober.wake(now), ...this.#drains.wake(now), ...ports];
  }

  #setResponsive(node: NodeId, responds: boolean): readonly DataPlaneEffect[] {
    if (responds) this.#balancer.nodeResponsive(node);
    else this.#balancer.nodeSilent(node);
    return [];
  }

  #connectFailed(now: Instant, id: number, attempt: number): readonly DataPlaneEffect[] {
    const task = this.#connections.trying(id, attempt);
    const effects = this.#connections.connectFailed(now, id, attempt);
    return task === undefined
      ? effects
      : [...effects, ...this.#prober.suspect(now, task, "refused")];
  }

  #move(now: Instant, { kind, id, isFree }: RequestMove): readonly DataPlaneEffect[] {
    if (kind === "hedge") return this.#connections.hedge(now, id, isFree);
    const task = this.#connections.serving(id);
    const effects = this.#connections.lost(now, id, isFree);
    return task === undefined ? effects : [...effects, ...this.#prober.suspect(now, task, "lost")];
  }

  /** This node drops a stopping task at once. Its own node then drains it for all others. */
  #serverError(taskId: TaskId): readonly DataPlaneEffect[] {
    const backend = this.#stopping.noteServerError(taskId);
    if (this.#prober.get(taskId)?.stopping)
      return [{ kind: "post", message: { kind: "server-error", taskId } }];
    return backend ? [{ kind: "report-error", backend }] : [];
  }

  /**
   * Local tasks are reached directly. This node knows that one drains or is gone before the serving
   * table says so.
   */
  #resolve({ backend, targetPort: port }: PickedBackend): ConnectTarget | undefined {
    const { taskId, nodeId, dataAddress } = backend;
    if (nodeId !== this.#self) return { kind: "remote", dataAddress, nodeId, taskId, port };
    const task = this.#prober.get(taskId);
    if (task === undefined || task.draining) return undefined;
    return { kind: "local", address: task.hostAddress, port };
  }

  /**
   * The task need not be in rotation. But it must be the route's own, because the request has
   * passed only that service's restrictions.
   */
  #resolvePinned(route: PortRoute, taskId: TaskId): ConnectTarget | undefined {
    const task = this.#prober.get(taskId);
    const isOwn = route.isHostMode
      ? route.backends.some((backend) => backend.taskId === taskId)
      : route.serviceId === task?.serviceId;
    if (task === undefined || !isOwn) return undefined;
    return { kind: "local", address: task.hostAddress, port: route.targetPort };
  }

  #stream(request: StreamRequest): readonly DataPlaneEffect[] {
    const { id, port, transport } = request;
    const error = this.#checkStream(request);
    if (error !== undefined) {
      this.#refusedStreams += 1;
      return [{ kind: "refuse-stream", id, ...error }];
    }
    this.#relayed.set(id, request);
    const task = must(this.#prober.get(request.taskId), "the task of an admitted stream");
    return [{ kind: "relay", id, address: task.hostAddress, port, transport }];
  }

  #checkStream(
    request: StreamRequest,
  ): { readonly code: StreamErrorCode; readonly reason: string } | undefined {
    const task = this.#prober.get(request.taskId);
    if (task === undefined) return { code: "unknown-task", reason: "no such task on this node" };
    // A task on an overlay network is reachable on every TCP port through its virtual address.
    const ports = request.transport === "udp" ? (task.udpPorts ?? []) : task.targetPorts;
    const anyPort = request.transport === "tcp" && task.networks !== undefined;
    if (!anyPort && !ports.includes(request.port)) {
      return { code: "unreachable", reason: `${task.name} does not publish port ${request.port}` };
    }
    if (task.draining) return { code: "draining", reason: `${task.name} is about to stop` };
    return undefined;
  }

  #countBytes(input: {
    readonly service: string;
    readonly bytesIn: number;
    readonly bytesOut: number;
  }): readonly DataPlaneEffect[] {
    this.#counters.add(input.service, "bytesIn", input.bytesIn);
    this.#counters.add(input.service, "bytesOut", input.bytesOut);
    return [];
  }

  #stats(now: Instant): DataPlaneStats {
    const { tasks, inRotation } = this.#prober.counts();
    const { ejected, silentNodes } = this.#balancer.counts(now);
    return {
      services: this.#counters.list(),
      openByTask: this.#balancer.loads(),
      openPorts: this.#ports.openCount() + this.#udpPorts.openCount(),
      ...this.#connections.counts(),
      relayed: this.#relayed.size,
      refusedStreams: this.#refusedStreams,
      ejectedTasks: ejected,
      silentNodes,
      localTasks: tasks,
      localTasksInRotation: inRotation,
    };
  }
}

/** A task's overlay address and its loopback address differ only in that byte. */
function dropFirstByte(address: string): string {
  return address.replace(/^\d+\./, ".");
}

function indexTaskServices(table: readonly ServiceRoute[]): ReadonlyMap<string, string> {
  const services = new Map<string, string>();
  for (const route of table) {
    for (const { taskId, address } of listAddressedTasks(route)) {
      services.set(taskId, route.name).set(dropFirstByte(address), route.name);
    }
  }
  return services;
}

function buildServingPlan(
  routes: readonly PortRoute[],
  table: readonly ServiceRoute[],
): ServingPlan {
  const ports = new Map<number, IngressOptions["protocol"]>();
  const certificates = new Map<number, readonly string[]>();
  const services = new Map<string, IngressOptions>();
  const running = new Set<string>();
  const mixed = new Set<string>();
  const tasks = new Set<TaskId>();
  const nodes = new Set<NodeId>();
  const transparent = { tcp: new Set<number>(), udp: new Set<number>() };
  for (const { transport, port, serviceName, options, isHostMode, backends } of routes) {
    if (isHostMode && (transport === "udp" || options.protocol === "tcp")) {
      transparent[transport].add(port);
    }
    if (transport === "tcp") ports.set(port, options.protocol);
    if (transport === "tcp" && options.certificates !== undefined) {
      certificates.set(port, [...(certificates.get(port) ?? []), ...options.certificates]);
    }
    // A service may publish in both modes. Its ingress ports need all its options.
    if (!isHostMode || !services.has(serviceName)) services.set(serviceName, options);
    if (backends.some(({ outdated }) => outdated !== backends[0]?.outdated)) mixed.add(serviceName);
    for (const { taskId, nodeId } of backends) {
      running.add(serviceName);
      tasks.add(taskId);
      nodes.add(nodeId);
    }
  }
  const domains = indexDomainRules(routes.filter(({ transport }) => transport === "tcp"));
  const gated = indexGatedPorts(routes);
  const listedTasks = new Set(
    table.flatMap(({ backends }) => backends.map(({ taskId }) => taskId)),
  );
  return {
    ports,
    certificates,
    domains,
    gated,
    transparent,
    services,
    serviceIds: indexServiceIds(table),
    running,
    mixed,
    tasks,
    listedTasks,
    nodes,
  };
}

function indexGatedPorts(routes: readonly PortRoute[]): ServingPlan["gated"] {
  const tcp = routes.filter(({ transport }) => transport === "tcp");
  const gated = tcp.filter(
    ({ options }) => (options.http ?? options.bufferBodyBytes) !== undefined,
  );
  const ports = new Set(gated.map(({ port }) => port));
  return new Map([...ports].map((port) => [port, tcp.filter((route) => route.port === port)]));
}
