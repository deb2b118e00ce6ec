/** Listening sockets of published ports, and the clients they accept. Decides nothing. */

import { closeSync } from "node:fs";
import { join } from "node:path";
import type { Timer } from "@skein/common/io/clock";
import { mayRestrictMore } from "@skein/common/model/access";
import { ERROR_PAGE_DIRECTORY, readErrorPageDeliveryName } from "@skein/common/model/error-page";
import { readHtpasswdDeliveryName } from "@skein/common/model/htpasswd";
import { DEFAULT_INGRESS } from "@skein/common/model/ingress-options";
import { pollUntil } from "@skein/common/system/poll";
import { untilTickMs } from "@skein/common/time";
import { ArraySet } from "../array-set.ts";
import type { ServingPlan } from "../dataplane.ts";
import type { AccessLogRecord } from "../http/access-log.ts";
import { formatCombinedLogLine, formatJsonLogLine } from "../http/access-log.ts";
import { answerDomainRequest } from "../http/domain-response.ts";
import { EntryEvidence } from "../http/entry-evidence.ts";
import { FailingServices } from "../http/failing-services.ts";
import { LargeHeadBudget } from "../http/large-heads.ts";
import { RequestEvidence } from "../http/request-evidence.ts";
import {
  formatEvidenceMetrics,
  formatWaitingMetrics,
  REQUEST_WAITING_MS,
  RequestMetrics,
} from "../http/request-metrics.ts";
import { IdMap } from "../id-map.ts";
import { IngressPolicy } from "../ingress-policy.ts";
import type { MessageToDataPlane } from "../protocol.ts";
import type { ServerAddress } from "../proxy-header.ts";
import type { PublishedSocketId } from "../published-ports.ts";
import { BufferAdmission } from "./buffer-admission.ts";
import { Compressor } from "./http/compressor.ts";
import { ErrorPages } from "./http/error-pages.ts";
import { HttpConnection } from "./http/http-connection.ts";
import { Http2Connection } from "./http/http2-connection.ts";
import { LoadShedder, OVERLOADED } from "./http/load-shedder.ts";
import type { TaskSession } from "./http/task-session.ts";
import type { IngressClient, IngressContext, IngressDeps } from "./ingress-context.ts";
import { RequestGate } from "./passwords/request-gate.ts";
import { ProxyHeaderReader } from "./proxy-header-reader.ts";
import { SharedRoundRobinCounter } from "./shared-counter.ts";
import { type Conn, EMPTY, type TcpListener } from "./sockets/conn.ts";
import { openAcceptedSocket } from "./sockets/socket-tcp.ts";
import { TcpConnection } from "./tcp-connection.ts";
import { TlsPorts } from "./tls/tls-ports.ts";
import { UdpPorts } from "./udp-ports.ts";
import { type BackendRequester, HttpConnectionPool } from "./upstream.ts";

const TICK_MS = 1000;
/** An injected fault waits this long for the clients of withdrawn sockets. */
const DRAIN_POLL = { timeoutMs: 2000, intervalMs: 25 };

type HandedConnection = Extract<MessageToDataPlane, { kind: "handed-connection" }>;

export class Ingress {
  readonly policy: IngressPolicy;
  readonly entries = new EntryEvidence();
  readonly #deps: IngressDeps;
  readonly #context: IngressContext;
  /** Keyed by address and port. */
  readonly #own = new Map<string, TcpListener>();
  readonly #handed = new Map<number, TcpListener>();
  readonly #requesters = new IdMap<BackendRequester>();
  readonly #clients = new ArraySet<IngressClient>();
  readonly #pool: HttpConnectionPool;
  readonly #sessions: HttpConnectionPool<TaskSession>;
  readonly #requestMetrics = new RequestMetrics();
  readonly #evidence = new RequestEvidence();
  readonly #failing = new FailingServices();
  readonly #udp: UdpPorts;
  readonly #tls: TlsPorts;
  #timer: Timer | undefined;
  #bySource = false;
  #isRetired = false;
  /** Shared by the sockets that were handed over since the last withdrawal. */
  #withdrawn: { at?: number } = {};
  #plan: ServingPlan = {
    ports: new Map(),
    certificates: new Map(),
    domains: new Map(),
    gated: new Map(),
    transparent: { tcp: new Set(), udp: new Set() },
    services: new Map(),
    serviceIds: new Map(),
    running: new Set(),
    mixed: new Set(),
    tasks: new Set(),
    listedTasks: new Set(),
    nodes: new Set(),
  };

  constructor(deps: IngressDeps) {
    this.#deps = deps;
    this.#pool = new HttpConnectionPool(() => deps.clock.now());
    this.#sessions = new HttpConnectionPool(() => deps.clock.now());
    this.policy = new IngressPolicy(deps.log, () => deps.clock.now(), deps.clients);
    this.#tick();
    const { tcp, connectUdp, dialer, submit, nextId } = deps;
    this.#context = {
      tcp,
      connectUdp,
      dialer,
      submit,
      register: (requester) => {
        const id = nextId();
        this.#requesters.set(id, requester);
        return id;
      },
      forget: (id) => void this.#requesters.delete(id),
      add: (client) => void this.#clients.add(client),
      remove: (client) => void this.#clients.delete(client),
      options: (service) => this.#plan.services.get(service) ?? DEFAULT_INGRESS,
      hasTwoVersions: (service) => this.#plan.mixed.has(service),
      policy: this.policy,
      answer: (port, head, origin) => {
        if (this.policy.isHealthCheck(head))
          return { service: "", ...this.policy.answerHealthCheck() };
        const rules = this.#plan.domains.get(port);
        return rules === undefined ? undefined : answerDomainRequest(rules, head, origin);
      },
      isTransparent: (transport, port) => this.#plan.transparent[transport].has(port),
      choosesBySource: () => this.#bySource,
      isRetired: (server) => this.#isRetired || server.withdrawn?.at !== undefined,
      evidence: this.#evidence,
      entries: this.entries,
      shedder: new LoadShedder(deps, (requests) => {
        deps.metrics.count("skein_ingress_shed_requests_total", requests);
        this.policy.logAdvice(OVERLOADED, "");
      }),
      buffers: deps.buffers,
      admission: new BufferAdmission(deps),
      gate: new RequestGate(deps.log, deps.passwords),
      errorPages: new ErrorPages(join(deps.stateDirectory, ERROR_PAGE_DIRECTORY), deps.log),
      pool: this.#pool,
      sessions: this.#sessions,
      largeHeads: new LargeHeadBudget(),
      bodies: { directory: deps.stateDirectory, arriving: new Set(), diskBytes: 0 },
      compressor: new Compressor(deps.clock, deps.metrics),
      now: () => deps.clock.now(),
      finished: (record) => this.#finished(record),
      countBadRequest: (status) => {
        deps.metrics.count("skein_ingress_bad_requests_total", 1, { status: String(status) });
      },
    };
    this.#udp = new UdpPorts(this.#context);
    this.#tls = new TlsPorts(deps);
  }

  serve(plan: ServingPlan): void {
    const before = this.#plan.services;
    this.#plan = plan;
    this.#context.gate.serve(plan);
    this.#context.errorPages.serve(plan);
    if (
      [...plan.services].some(([name, { http }]) => mayRestrictMore(http, before.get(name)?.http))
    ) {
      for (const client of this.#clients) if (client.isUnchecked?.() === true) client.shut();
      for (const requester of this.#requesters.values()) requester.endIfRefused?.();
    }
    this.#bySource = [...plan.services.values()].some(({ policy }) => policy === "source-hash");
    this.#pool.retain(plan.tasks);
    this.#sessions.retain(plan.tasks);
    this.#udp.retain(plan.tasks);
    this.#tls.serve(plan);
    this.#requestMetrics.retain(plan.services, plan.tasks);
    this.#evidence.retain(plan.listedTasks);
  }

  certificate({ name, data }: { readonly name: string; readonly data: Uint8Array }): void {
    const secret = readHtpasswdDeliveryName(name);
    if (secret !== undefined) return this.#context.gate.putUsers(secret, data);
    const config = readErrorPageDeliveryName(name);
    if (config !== undefined) return this.#context.errorPages.put(config, data);
    this.#tls.put(name, data);
    this.policy.keyArrived();
  }

  /** Request metrics in the Prometheus text format. */
  requestMetrics(open: (task: string) => number): string {
    const labels = 'process="dataplane"';
    const evidence = this.#evidence.read(this.#deps.clock.now());
    const since = performance.now() - REQUEST_WAITING_MS;
    const awaited = [...this.#requesters.values()].map((it) => it.findAwaitedService?.(since));
    return (
      this.#requestMetrics.text(labels, open) +
      formatWaitingMetrics(labels, awaited) +
      formatEvidenceMetrics(labels, evidence)
    );
  }

  open({ publishedPort, host, transport }: PublishedSocketId): void {
    if (this.#isRetired) return;
    if (transport === "udp") return this.#udp.open(publishedPort, host);
    const { tcp, submit } = this.#deps;
    const key = `${host} ${publishedPort}`;
    const server = { address: host, port: publishedPort };
    let listening: TcpListener | undefined;
    const current = (): boolean => this.#own.get(key) === listening;
    listening = tcp.listen(
      { host, port: publishedPort },
      {
        accepted: (conn) => this.#accepted(server, conn),
        listening: () => {
          if (current()) submit({ kind: "port-opened", publishedPort, host });
        },
        failed: (error) => {
          if (!current()) return;
          this.#own.delete(key);
          listening?.close();
          submit({ kind: "port-failed", publishedPort, host, error });
        },
      },
    );
    this.#own.set(key, listening);
  }

  close({ publishedPort, host, transport }: PublishedSocketId): void {
    if (transport === "udp") return this.#udp.close(publishedPort, host);
    const key = `${host} ${publishedPort}`;
    this.#own.get(key)?.close();
    this.#own.delete(key);
  }

  /** Serves a listening socket that the launcher bound; it is ours from here on. */
  adopt(publishedPort: number, fd: number): void {
    const { address, log, submit } = this.#deps;
    const server = { address, port: publishedPort, withdrawn: this.#withdrawn };
    const shared = this.#openCounter(publishedPort);
    const listening = this.#deps.tcp.listen(
      { fd },
      {
        accepted: (conn) => {
          if (shared !== undefined) submit({ kind: "turn", publishedPort, turn: shared.next() });
          this.#accepted(server, conn);
        },
        listening: () => undefined,
        failed: (error) =>
          log.write("warn", "cannot listen on an inherited socket", { publishedPort, error }),
      },
    );
    this.#handed.set(publishedPort, {
      close: () => {
        listening.close();
        shared?.close();
      },
    });
  }

  /** Serves a client that the launcher accepted. It passes the same checks as any other. */
  adoptConnection({ publishedPort: port, fd, pinnedTo }: HandedConnection): void {
    if (this.#isRetired) return this.drop(fd);
    const { address, acceptsRequests, submit } = this.#deps;
    const conn = openAcceptedSocket(fd);
    if (pinnedTo !== undefined) {
      // A partition does not send such a client away. The end of its task does.
      const withdrawn = {
        get at(): number | undefined {
          return acceptsRequests(pinnedTo) ? undefined : -Infinity;
        },
      };
      return this.#accepted({ address, port, withdrawn, pinnedTo }, conn);
    }

    const shared = this.#openCounter(port);
    if (shared !== undefined) submit({ kind: "turn", publishedPort: port, turn: shared.next() });
    shared?.close();
    this.#accepted({ address, port, withdrawn: this.#withdrawn }, conn);
  }

  #openCounter(publishedPort: number): SharedRoundRobinCounter | undefined {
    const path = this.#deps.roundRobinPath;
    return path === undefined ? undefined : new SharedRoundRobinCounter(`${path}${publishedPort}`);
  }

  closeHanded(publishedPort: number): void {
    this.#handed.get(publishedPort)?.close();
    this.#handed.delete(publishedPort);
  }

  /** Makes the HTTP clients of the launcher's sockets connect again, between two requests. */
  async drainHanded(): Promise<void> {
    const withdrawn = this.#withdrawn;
    withdrawn.at = this.#deps.clock.now();
    this.#withdrawn = {};

    await pollUntil(() => {
      const left = [...this.#clients].filter(({ server }) => server?.withdrawn === withdrawn);
      for (const client of left) client.tick(this.#deps.clock.now());
      return left.length === 0;
    }, DRAIN_POLL);
  }

  drop(fd: number): void {
    try {
      closeSync(fd);
    } catch (error) {
      this.#deps.log.write("warn", "cannot close an inherited socket", { fd, error });
    }
  }

  /** The client that receives the effects for this id. Undefined if it has disconnected. */
  requester(id: number): BackendRequester | undefined {
    return this.#requesters.get(id);
  }

  /** Reports the bytes of connections that are still open, for metrics. */
  reportBytes(): void {
    for (const client of this.#clients) client.reportBytes();
  }

  connections(): number {
    return this.#clients.size + this.#tls.countQueued();
  }

  isSending(): boolean {
    return [...this.#clients].some((client) => client.isSending?.() === true);
  }

  /** Stops accepting clients. */
  retire(): void {
    this.#isRetired = true;
    for (const listening of [...this.#own.values(), ...this.#handed.values()]) listening.close();
    this.#own.clear();
    this.#handed.clear();
    this.#udp.shut();
  }

  shut(): void {
    this.retire();
    this.#tls.shut();
    this.#context.gate.shut();
    for (const client of this.#clients) client.shut();
    this.#timer?.cancel();
    this.#pool.shut();
    this.#sessions.shut();
  }

  #tick(): void {
    const { clock } = this.#deps;
    this.#timer = clock.after(untilTickMs(clock.now(), TICK_MS), () => {
      const now = clock.now();
      for (const client of this.#clients) client.tick(now);
      this.#context.admission.tick();
      this.#context.errorPages.tick(now);
      this.#evidence.tick(now);
      this.entries.tick(now);
      const failing = this.#failing.takeChange(now, this.#plan);
      if (failing !== undefined && !this.#isRetired) this.#deps.reportFailing(failing);
      this.#pool.sweep();
      this.#sessions.sweep();
      this.#tick();
    });
  }

  #finished(record: AccessLogRecord): void {
    const { service, task, status, durationMs } = record;
    if (service === "" && this.policy.isHealthCheck(record)) return;
    this.#requestMetrics.finished({ service, task, status, durationMs });
    this.#failing.finished(this.#deps.clock.now(), record);
    const format = (this.#plan.services.get(service) ?? DEFAULT_INGRESS).accessLog;
    if (format === "off" || service === "") return;
    this.#deps.accessLogs.write(
      service,
      this.#plan.serviceIds.get(service),
      format === "json" ? formatJsonLogLine(record) : formatCombinedLogLine(record),
    );
  }

  #accepted(server: ServerAddress, conn: Conn): void {
    this.#context.shedder.accepted();
    if (!this.policy.expectsProxyHeader(server, conn)) return this.#secure(server, conn, EMPTY);
    new ProxyHeaderReader(this.#context, conn, (header, early) =>
      this.#secure({ header, sender: conn.peer().address, ...server }, conn, early),
    );
  }

  #secure(server: ServerAddress, conn: Conn, early: Buffer): void {
    if (!this.#tls.usesTls(server.port)) return this.#begin(server, conn, early);
    const isTcp = this.#plan.ports.get(server.port) === "tcp";
    this.#tls.secure(server.port, conn, {
      early,
      secured: (secured) => this.#begin(server, secured, EMPTY),
      http2: isTcp ? undefined : (socket) => new Http2Connection(this.#context, socket, server),
    });
  }

  #begin(server: ServerAddress, conn: Conn, early: Buffer): void {
    const protocol = this.#plan.ports.get(server.port) ?? "tcp";
    if (protocol === "http") new HttpConnection(this.#context, conn, server).start(early);
    else new TcpConnection(this.#context, conn, { server, sniffs: protocol === "auto", early });
  }
}
