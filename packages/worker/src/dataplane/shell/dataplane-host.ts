/** Performs the data plane's effects with real sockets. Each data plane has one instance. */

import { unreachable } from "@skein/common/assert";
import { StateMachineDriver } from "@skein/common/host/driver";
import { taskId as toTaskId } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { LinkAcceptor, Listener, Network } from "@skein/common/io/network";
import { getListenHost, type NodeConfig } from "@skein/common/model/node-config";
import type { MetricsRegistry } from "@skein/common/system/telemetry/metrics";
import type { PoolMonitor } from "../../pools/pool-monitor.ts";
import type { BufferBudget } from "../../pools/shell/buffer-budget.ts";
import { reportPoolShortages } from "../../pools/shell/report-shortages.ts";
import { ClusterClients } from "../cluster-clients.ts";
import {
  DataPlane,
  type DataPlaneEffect,
  type DataPlaneInput,
  type DataPlaneStats,
} from "../dataplane.ts";
import { ECHO_QUERY, EchoReceiver } from "../echo-receiver.ts";
import type { PortProbe } from "../probe.ts";
import type { MessageFromDataPlane, MessageToDataPlane, SiteQuery } from "../protocol.ts";
import { SERVICE_COUNTERS, type ServiceCounter, type ServiceTraffic } from "../service-counters.ts";
import type { DataPlaneExtension, OverlayExtension } from "./extension.ts";
import { type AccessLogs, openAccessLogs } from "./http/access-logs.ts";
import { SiteProber } from "./http/site-prober.ts";
import { Ingress } from "./ingress.ts";
import type { IngressDeps } from "./ingress-context.ts";
import { ListenAddressWatcher } from "./listen-addresses.ts";
import { PasswordThread } from "./passwords/password-thread.ts";
import { PortProbes } from "./probes/port-probes.ts";
import type { TcpBackend } from "./sockets/conn.ts";
import { dialUdp } from "./sockets/udp-conn.ts";
import { StreamDialer } from "./streams/stream-dialer.ts";
import { StreamServer, type StreamServerOptions } from "./streams/stream-server.ts";

/** The old data plane serves its open connections this long, with routes that grow stale. */
const RETIRED_DRAIN_MS = 60_000;
/** It stays this long after it last saw a transfer in progress, up to `RETIRED_DRAIN_MS_MAX`. */
const RETIRED_DOWNLOAD_MS = 10_000;
const RETIRED_DRAIN_MS_MAX = 60 * 60_000;
/**
 * How often a replaced data plane checks for open connections. It also waits this long before the
 * first check, for streams that arrive late.
 */
const RETIRED_POLL_MS = 2000;

export interface DataPlaneOptions {
  readonly config: Pick<NodeConfig, "nodeId" | "address" | "listenAddress" | "dataPort">;
  readonly network: Network;
  readonly tcp: TcpBackend;
  /** Without an extension, only published ports are served, and no overlay networks. */
  readonly extension?: DataPlaneExtension;
  /** Where access logs are written. */
  readonly accessDirectory: string;
  /** See `IngressDeps`. */
  readonly stateDirectory: string;
  /** See `IngressDeps`. */
  readonly roundRobinPath?: string;
  /** See `PasswordThread`. */
  readonly passwordProgram?: URL;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: MetricsRegistry;
  readonly monitor: PoolMonitor;
  readonly buffers: BufferBudget;
  readonly post: (message: MessageFromDataPlane) => void;
  /** Called once everything is closed. */
  readonly ended: () => void;
}

/** A running data plane. It receives messages through `handle` and reports through `post`. */
/** The inputs after which a published port may have failed or recovered. */
const PORT_INPUTS: ReadonlySet<DataPlaneInput["kind"]> = new Set([
  "addresses",
  "port-opened",
  "port-failed",
]);

export class DataPlaneHost {
  readonly #options: DataPlaneOptions;
  readonly #driver: StateMachineDriver<DataPlaneInput, DataPlaneEffect>;
  readonly #plane: DataPlane;
  /** A report of the ports waits for a burst of changes to end. */
  #isPortReportDue = false;
  readonly #clients: ClusterClients;
  readonly #ingress: Ingress;
  readonly #accessLogs: AccessLogs;
  readonly #streams: StreamServer;
  readonly #dialer: StreamDialer;
  readonly #listener: Listener;
  readonly #metrics: DataPlaneMetrics;
  readonly #extension: DataPlaneExtension;
  readonly #overlay: OverlayExtension | undefined;
  readonly #probes: PortProbes;
  readonly #siteProber: SiteProber;
  readonly #addresses: ListenAddressWatcher;
  readonly #shortageReports: Timer;
  #lastId = 0;
  #hasSuspectNodes = false;

  constructor(options: DataPlaneOptions) {
    this.#options = options;
    const { config, network, log, metrics, clock, buffers } = options;
    const shared = {
      buffers,
      nextId: (): number => {
        this.#lastId += 1;
        return this.#lastId;
      },
      submit: (input: DataPlaneInput): void => {
        this.#driver.submit(input);
        if (PORT_INPUTS.has(input.kind)) this.#reportPorts();
      },
    };
    const plane = new DataPlane(config.nodeId);
    this.#plane = plane;
    this.#dialer = new StreamDialer(network, clock, {
      liveness: (nodeId, responds) => {
        this.#driver.submit({ kind: responds ? "node-answers" : "node-silent", nodeId });
        this.#reportUnreachable();
      },
      countRequests: (taskId) => plane.openRequests(taskId),
    });
    this.#extension = options.extension ?? {};
    const { connector } = this.#extension;
    const tcp = { ...options.tcp, ...(connector && { connect: connector.connect }) };
    const connectUdp = connector?.connectUdp ?? dialUdp;
    this.#probes = new PortProbes(tcp.connect);
    this.#accessLogs = openAccessLogs({ directory: options.accessDirectory, log, metrics });
    this.#clients = new ClusterClients(this.#extension.containers);
    this.#ingress = this.#createIngress({ tcp, connectUdp, ...shared });
    this.#streams = this.#createStreamServer({ tcp, connectUdp, ...shared });
    this.#siteProber = this.#createSiteProber(tcp);
    this.#metrics = new DataPlaneMetrics(metrics);
    this.#driver = new StateMachineDriver(
      plane,
      { timing: () => "now", perform: (effect) => this.#perform(effect) },
      options.clock,
    );
    const changed = (hosts: readonly string[]): void => shared.submit({ kind: "addresses", hosts });
    this.#addresses = new ListenAddressWatcher({ ...options, changed });
    this.#overlay = this.#extension.overlay?.(this.#dialer, (conn, task) =>
      conn.meter?.open(buffers, plane.findTaskService(task)),
    );
    this.#listener = this.#listen();
    this.#shortageReports = this.#reportShortages();
  }

  #createIngress(
    deps: Pick<IngressDeps, "tcp" | "connectUdp" | "buffers" | "nextId" | "submit">,
  ): Ingress {
    const { config, log, metrics, clock, monitor, post } = this.#options;
    const { passwordProgram, roundRobinPath, stateDirectory } = this.#options;
    const files = { accessLogs: this.#accessLogs, log, metrics, clock };
    return new Ingress({
      address: config.address,
      clients: this.#clients,
      dialer: this.#dialer,
      passwords: new PasswordThread(files, passwordProgram),
      stateDirectory,
      findRoute: (port, request) => this.#plane.findRoute(port, request),
      acceptsRequests: (task) => this.#plane.acceptsRequests(task),
      monitor,
      reportFailing: (services) => post({ kind: "fault", name: "requests", services }),
      ...files,
      ...deps,
      ...(roundRobinPath !== undefined && { roundRobinPath }),
    });
  }

  #createStreamServer(
    deps: Pick<StreamServerOptions, "tcp" | "connectUdp" | "nextId" | "submit">,
  ): StreamServer {
    return new StreamServer({
      ...this.#options,
      ...deps,
      acceptsRequests: (task) => this.#plane.acceptsRequests(task),
      findTaskService: (task) => this.#plane.findTaskService(task),
      findDirectTarget: (task) => this.#overlay?.findDirectTarget(task),
    });
  }

  #createSiteProber(tcp: TcpBackend): SiteProber {
    const { clock, config } = this.#options;
    return new SiteProber({
      tcp,
      clock,
      dialer: this.#dialer,
      describeNode: (task) => ({
        address: config.address,
        task: this.#plane.getLocalTask(toTaskId(task)),
        routes: this.#plane.listRoutes(),
        entries: this.#ingress.entries,
      }),
    });
  }

  handle(message: MessageToDataPlane | SiteQuery): void {
    if (message.kind === "read-entries" || message.kind === "probe-site") {
      return this.#answer(message);
    }
    if (message.kind === "scrape") this.#ingress.reportBytes();
    if (message.kind === "certificate") return this.#ingress.certificate(message);
    if (message.kind === "hosts") this.#clients.setNodes(message.hosts);
    if (message.kind === "task-gone") this.#probes.forget(message.taskId);
    if (message.kind === "handed-connection") return this.#ingress.adoptConnection(message);
    if (message.kind === "withdraw" && message.ports === undefined)
      void this.#ingress.drainHanded().then(() => this.#options.post({ kind: "withdrawn" }));
    this.#overlay?.handle(message);
    this.#addresses.handle(message);
    if (message.kind !== "routes") return this.#driver.submit(message);
    this.#ingress.policy.update(message);
    this.#extension.frames?.routes(message.routes);
    this.#hasSuspectNodes = message.suspectNodes !== undefined;
    this.#dialer.watch(message.suspectNodes ?? []);
    this.#driver.submit(message);
    this.#reportUnreachable();
    this.#reportPorts();
  }

  #answer(query: SiteQuery): void {
    const { clock, post } = this.#options;
    const answer = { kind: "site-answer", id: query.id } as const;
    if (query.kind === "read-entries") {
      return post({ entries: this.#ingress.entries.read(clock.now()), ...answer });
    }
    void this.#siteProber.probe(query.probe).then((result) => post({ result, ...answer }));
  }

  #reportPorts(): void {
    if (this.#isPortReportDue) return;
    this.#isPortReportDue = true;
    setImmediate(() => {
      this.#isPortReportDue = false;
      const cause = this.#plane.findPortFailure();
      this.#options.post({ kind: "fault", name: "ports", isPresent: cause !== undefined, cause });
    });
  }

  #reportShortages(): Timer {
    const { monitor, clock, post } = this.#options;
    return reportPoolShortages(monitor, clock, (shortages) =>
      post({ kind: "fault", name: "pools", shortages }),
    );
  }

  #reportUnreachable(): void {
    if (!this.#hasSuspectNodes) return;
    this.#options.post({ kind: "unreachable", nodes: this.#dialer.unreachable() });
  }

  /** Hands over to a successor: stops listening, and ends once open connections have drained. */
  retire(): void {
    this.#shortageReports.cancel();
    this.#listener.close();
    this.#addresses.close();
    this.#ingress.retire();
    this.#streams.retire();
    this.#extension.retire?.();
    const now = this.#options.clock.now();
    this.#drain(now, now + RETIRED_DRAIN_MS);
  }

  #drain(since: number, until: number): void {
    const { clock, log, ended } = this.#options;
    clock.after(RETIRED_POLL_MS, () => {
      const inner = this.#extension.connections?.() ?? 0;
      const open = this.#ingress.connections() + this.#streams.connections() + inner;
      const now = clock.now();
      // This process no longer learns which nodes and tasks are gone.
      if (now - since >= RETIRED_DRAIN_MS) this.#streams.refuseNewStreams();
      const isSending = this.#ingress.isSending() || this.#streams.isSending();
      const next = isSending ? Math.max(until, now + RETIRED_DOWNLOAD_MS) : until;
      if (open > 0 && now < Math.min(next, since + RETIRED_DRAIN_MS_MAX)) {
        return this.#drain(since, next);
      }
      this.#ingress.shut();
      this.#streams.shut();
      this.#accessLogs.close();
      log.write("info", "previous proxy drained", { connectionsCut: open });
      ended();
    });
  }

  #listen(): Listener {
    const { config, network, post } = this.#options;
    const address = `${getListenHost(config)}:${config.dataPort}`;
    const accept: LinkAcceptor = (peer, query) =>
      query.has(ECHO_QUERY)
        ? new EchoReceiver()
        : (this.#extension.frames?.accept(peer, query) ?? this.#streams.accept(peer, query));
    return network.listen(address, { "/stream": accept }, (error) => {
      if (error === undefined) post({ kind: "ready" });
      else post({ kind: "failed", error: `Cannot listen for streams on ${address}: ${error}` });
    });
  }

  #perform(effect: DataPlaneEffect): void {
    switch (effect.kind) {
      case "post":
        return this.#options.post(effect.message);
      case "open-port":
        return this.#ingress.open(effect);
      case "close-port":
        return this.#ingress.close(effect);
      case "adopt-socket":
        return this.#ingress.adopt(effect.publishedPort, effect.fd);
      case "drop-socket":
        return this.#ingress.drop(effect.fd);
      case "close-handed":
        return this.#ingress.closeHanded(effect.publishedPort);
      case "connect":
        return this.#ingress.requester(effect.id)?.connect(effect);
      case "abort":
        return this.#ingress.requester(effect.id)?.abort(effect.attempt);
      case "hold":
        return this.#ingress.requester(effect.id)?.hold?.();
      case "pipe":
        return this.#ingress.requester(effect.id)?.pipe(effect.attempt);
      case "reject":
        return this.#ingress.requester(effect.id)?.reject(effect);
      case "serve":
        this.#dialer.retain(effect.plan.nodes);
        this.#ingress.entries.serve(this.#options.clock.now(), this.#plane.listRoutes());
        return this.#ingress.serve(effect.plan);
      case "probe":
        return this.#probe(effect);
      case "relay":
        return this.#streams.relay(effect);
      case "refuse-stream":
        return this.#streams.reject(effect.id, effect.code, effect.reason);
      case "ask-requests":
        return this.#streams.askRequests(effect.link, effect.taskId);
      case "report-error":
        return this.#dialer.reportError(effect.backend);
      case "report":
        return this.#report(effect);
      case "shut":
        return this.#shut();
      default:
        return unreachable(effect);
    }
  }

  #probe(probe: PortProbe): void {
    const { taskId } = probe;
    this.#probes.run(probe).then(
      (result) => this.#driver.submit({ kind: "probed", ...result }),
      (error: unknown) => {
        this.#options.log.write("warn", "cannot probe a task's ports", { taskId, error });
        this.#driver.submit({ kind: "probed", taskId, ports: [] });
      },
    );
  }

  #report(effect: Extract<DataPlaneEffect, { kind: "report" }>): void {
    this.#metrics.report(effect.stats);
    this.#options.metrics.gauge("skein_proxy_buffered_bytes", this.#options.buffers.gate.pool.used);
    const { openByTask } = effect.stats;
    const requests = this.#ingress.requestMetrics((task) => openByTask.get(task) ?? 0);
    const text = this.#options.metrics.text() + requests;
    this.#options.post({ kind: "metrics", id: effect.id, text });
  }

  #shut(): void {
    this.#shortageReports.cancel();
    this.#addresses.close();
    this.#driver.close();
    this.#listener.close();
    this.#ingress.shut();
    this.#streams.shut();
    this.#dialer.shut();
    this.#overlay?.shut();
    this.#extension.frames?.shut();
    this.#extension.connector?.close();
    this.#accessLogs.close();
    this.#options.ended();
  }
}

const NAMES: Readonly<
  Record<ServiceCounter, readonly [string, Readonly<Record<string, string>>?]>
> = {
  connections: ["skein_ingress_connections_total"],
  requests: ["skein_ingress_requests_total"],
  retries: ["skein_ingress_retries_total"],
  failures: ["skein_ingress_failures_total"],
  connectionFailures: ["skein_ingress_connection_failures_total"],
  rejected: ["skein_ingress_rejected_total"],
  bytesIn: ["skein_ingress_bytes_total", { direction: "in" }],
  bytesOut: ["skein_ingress_bytes_total", { direction: "out" }],
};

export const DATA_PLANE_METRIC_HELP: Readonly<Record<string, string>> = {
  skein_ingress_connections_total: "Client connections of published ports.",
  skein_ingress_requests_total: "HTTP requests of published ports.",
  skein_ingress_retries_total: "Failed attempts that were retried on another backend.",
  skein_ingress_failures_total: "Connections and HTTP requests that no task accepted in time.",
  skein_ingress_connection_failures_total: "Connections that no task accepted in time.",
  skein_ingress_rejected_total:
    "Connections reset because the port's connection limit was reached.",
  skein_ingress_bytes_total: "Bytes from (in) and to (out) clients.",
  skein_ingress_ports: "Published ports this node listens on.",
  skein_ingress_open: "Client connections by state.",
  skein_ingress_ejected_tasks: "Tasks that are tried last because they failed recently.",
  skein_ingress_silent_nodes: "Unresponsive nodes, whose tasks are tried last.",
  skein_proxy_buffered_bytes: "Bytes that the proxy holds for slow readers and links.",
  skein_streams_relayed: "Streams from other nodes to tasks on this node.",
  skein_streams_refused_total: "Streams from other nodes that were rejected.",
  skein_dns_queries_total: "Queries to this node's DNS server, by outcome.",
  skein_vip_ports: "Ports of virtual addresses this node listens on.",
  skein_tasks_local: "Tasks on this node, by rotation state.",
};

/** Copies the state machine's figures into the metrics registry. Counters are added as deltas. */
class DataPlaneMetrics {
  readonly #metrics: Metrics;
  #previous = new Map<string, ServiceTraffic>();
  #refusedStreams = 0;

  constructor(metrics: Metrics) {
    this.#metrics = metrics;
  }

  report(stats: DataPlaneStats): void {
    const { gauge, count } = this.#metrics;
    gauge("skein_ingress_ports", stats.openPorts);
    for (const state of ["waiting", "connecting", "active"] as const) {
      gauge("skein_ingress_open", stats[state], { state });
    }
    gauge("skein_ingress_ejected_tasks", stats.ejectedTasks);
    gauge("skein_ingress_silent_nodes", stats.silentNodes);
    gauge("skein_streams_relayed", stats.relayed);
    count("skein_streams_refused_total", stats.refusedStreams - this.#refusedStreams);
    this.#refusedStreams = stats.refusedStreams;
    const inRotation = stats.localTasksInRotation;
    gauge("skein_tasks_local", inRotation, { rotation: "in" });
    gauge("skein_tasks_local", stats.localTasks - inRotation, { rotation: "out" });
    this.#services(stats.services);
  }

  #services(services: readonly ServiceTraffic[]): void {
    for (const stats of services) {
      const previous = this.#previous.get(stats.service);
      for (const counter of SERVICE_COUNTERS) {
        const [name, labels] = NAMES[counter];
        // A service that was removed and recreated starts from zero.
        const before = previous?.[counter] ?? 0;
        const delta = stats[counter] >= before ? stats[counter] - before : stats[counter];
        this.#metrics.count(name, delta, { service: stats.service, ...labels });
      }
    }
    this.#previous = new Map(services.map((stats) => [stats.service, stats]));
  }
}
