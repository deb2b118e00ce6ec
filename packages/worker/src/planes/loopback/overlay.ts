/**
 * The data plane's part of overlay networks: it serves DNS and watches which ports tasks listen on.
 * On the loopback plane it also listens on virtual addresses. On other planes the kernel handles
 * them.
 */
import type { NodeId, TaskId } from "@skein/common/ids";
import type { Clock } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { Random } from "@skein/common/io/random";
import type { PlaneName } from "@skein/common/model/cluster";
import { listAddressedTasks, type ServiceRoute } from "@skein/common/model/routes";
import { getGatewayAddress, isInSubnet, sharesNodeNetwork } from "../../agent/address.ts";
import { toServiceName } from "../../agent/service-name.ts";
import type {
  DnsClientMessage,
  LocalTask,
  MessageFromDataPlane,
  MessageToDataPlane,
  OverlayOptionsMessage,
} from "../../dataplane/protocol.ts";
import type { ChargeToTask } from "../../dataplane/shell/extension.ts";
import type { Conn, PendingDial, TcpBackend } from "../../dataplane/shell/sockets/conn.ts";
import type { StreamDialer } from "../../dataplane/shell/streams/stream-dialer.ts";
import { dialUpstream } from "../../dataplane/shell/upstream.ts";
import { listListenAddresses, toHostVariable } from "../../dataplane/task-addresses.ts";
import { DnsClients, type DnsDecision } from "../../dns/clients.ts";
import type { DnsQuestion } from "../../dns/message.ts";
import { DnsNameTable, IDENTITY_ADDRESS_MAPPER } from "../../dns/name-table.ts";
import { DnsForwarder, readSystemDnsUpstreams } from "../../dns/shell/forwarder.ts";
import { DnsServer, type DnsServerOptions } from "../../dns/shell/server.ts";
import { DnsSources } from "../../dns/sources.ts";
import type { PoolMonitor } from "../../pools/pool-monitor.ts";
import type { EgressDestination } from "../kernel/egress-rules.ts";
import { HOST_LINK_RANGE } from "../kernel/names.ts";
import type { DialCallback } from "../links/task-links.ts";
import { isMachineAddress } from "../machine-addresses.ts";
import type { SocketBroker } from "../rootless/socket-broker.ts";
import type { LoopbackPlaneConnector } from "./loopback-connector.ts";
import { ListeningPortWatcher } from "./port-watcher.ts";
import { SharedNetwork, type SharedNetworkOptions } from "./shared-network.ts";
import { VipServer } from "./vip-server.ts";
import { InnerNetworkView, type VipTarget } from "./vip-table.ts";

const REFUSED = "connect ECONNREFUSED";

export interface OverlayOptions extends Pick<SharedNetworkOptions, "node" | "directory" | "links"> {
  readonly self: NodeId;
  /** The node's advertised address. */
  readonly address: string;
  /** Where DNS is answered in the machine's network. */
  readonly dns: { readonly address: string; readonly port: number };
  readonly claim?: DnsServerOptions["claim"];
  readonly plane: PlaneName;
  readonly tcp: TcpBackend;
  readonly dialer: StreamDialer;
  readonly charge: ChargeToTask;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly monitor: PoolMonitor;
  readonly post: (message: MessageFromDataPlane) => void;
  /** Set when the tasks run in a different network namespace from the node. */
  readonly broker?: SocketBroker | undefined;
  /**
   * Set on the loopback plane, where most tasks share the host's network but some have their own.
   */
  readonly connector?: LoopbackPlaneConnector | undefined;
  /** The cluster's addresses: "10.65.0.0/16". */
  readonly pool: string;
}

export class OverlayServices {
  readonly #options: OverlayOptions;
  readonly #tasks = new Map<TaskId, LocalTask>();
  readonly #dnsClients = new DnsClients();
  readonly #dnsSources = new DnsSources();
  /** Only on the loopback plane. */
  readonly #shared: SharedNetwork | undefined;
  #isOverLimit: boolean | undefined;
  #lacksDns: boolean | undefined;
  readonly #inner = new InnerNetworkView();
  readonly #server: VipServer;
  readonly #watcher: ListeningPortWatcher;
  /** Finds what tasks with a forwarded localhost have on $HOST, which the machine reaches too. */
  readonly #hostWatcher: ListeningPortWatcher;
  readonly #onHost = new Map<TaskId, VipTarget>();
  /** The last one serves the tasks of the node's plane. */
  readonly #dns: readonly DnsServer[];
  readonly #isShared: boolean;
  #names = new DnsNameTable([], IDENTITY_ADDRESS_MAPPER);
  #table: readonly ServiceRoute[] = [];
  /** This node's addresses in `#table`. Built at the first use after a change. */
  #ownAddresses: ReadonlySet<string> | undefined;

  constructor(options: OverlayOptions) {
    this.#options = options;
    const { clock, address, plane, dns, claim, log, metrics, post, broker } = options;
    this.#isShared = plane === "loopback";
    const tcp = {
      ...options.tcp,
      ...(options.connector && { connect: options.connector.connect }),
    };
    this.#server = new VipServer({
      ...options,
      tcp,
      next: (key, tried) => (sharesNodeNetwork(key) ? this.#shared : this.#inner)?.next(key, tried),
      local: (taskId) => this.#localAddress(taskId),
    });
    const vips = this.#server;
    this.#shared = this.#isShared ? new SharedNetwork({ ...options, tcp, vips }) : undefined;
    this.#watcher = new ListeningPortWatcher(clock, (taskId, ports) =>
      post({ kind: "listens", taskId, ports }),
    );
    this.#hostWatcher = new ListeningPortWatcher(clock, (taskId, ports) =>
      this.#serveOnHost(taskId, ports),
    );
    const forwarder = new DnsForwarder(readSystemDnsUpstreams(dns.address), options);
    options.connector?.serve({
      answer: ({ question }, source) => this.#record(source, this.#answerInner(question, source)),
      forwarder,
      relay: (client, to, onClosed) => this.#relay(client, to, onClosed),
      localhost: {
        allows: (source) => this.#dnsClients.forwardsLocalhost(source),
        dial: (service, to, done) => this.#dialLocalhost(tcp, { ...to, service }, done),
        keep: (client, far, carryHere) => options.links?.keep(client, far, carryHere) === true,
      },
    });
    const shared: Omit<DnsServerOptions, "address" | "port"> = {
      answer: ({ question }, source) =>
        this.#record(source, this.#dnsClients.decide(this.#names, question, source)),
      claim,
      findService: (source) => this.findService(source),
      forwarder,
      log,
      count: (outcome) => metrics.count("skein_dns_queries_total", 1, { outcome }),
      changed: () => this.#reportDns(),
    };
    const own = new DnsServer({ ...shared, ...dns, allows: (source) => this.#mayQuery(source) });
    // Tasks with a network of their own know their node by an address that only they can reach.
    const gateway = { address: getGatewayAddress(address), port: 53, sockets: broker };
    this.#dns = this.#isShared ? [own] : [own, new DnsServer({ ...shared, ...gateway })];
  }

  handle(message: MessageToDataPlane): void {
    if (message.kind === "routes") this.#routes(message.routes);
    else if (message.kind === "task") this.#task(message.task);
    else if (message.kind === "task-gone") this.#gone(message.taskId);
    else if (message.kind === "hosts") this.#dnsSources.setNodes(message.hosts);
    else if (message.kind === "confinement") this.#dnsClients.isConfined = message.isConfined;
    else if (message.kind === "scrape") {
      this.#options.metrics.gauge("skein_vip_ports", this.#server.count());
    }
  }

  configure(message: DnsClientMessage | OverlayOptionsMessage): void {
    if (message.kind === "placed") return this.#place(message);
    this.#dnsSources.setRanges(message.dnsRanges);
    // A new agent sends this message, so a restart of the node tries a taken port again.
    for (const server of this.#dns) server.retry();
    this.#listen();
  }

  findService(address: string): string {
    return this.#dnsClients.findService(address);
  }

  /** True on the kernel plane for an address of this node's tasks and attached containers. */
  isRoutedTask(address: string): boolean {
    const { plane, self } = this.#options;
    if (plane !== "kernel" || sharesNodeNetwork(address)) return false;
    this.#ownAddresses ??= new Set(
      this.#table
        .flatMap(listAddressedTasks)
        .filter(({ nodeId }) => nodeId === self)
        .flatMap((task) => [task, ...(task.networks ?? [])].map((each) => each.address)),
    );
    return this.#dnsClients.has(address) || this.#ownAddresses.has(address);
  }

  findDirectTarget(address: string): string | undefined {
    return this.#shared?.findDirectTarget(address);
  }

  connections(): number {
    return this.#server.connections();
  }

  retire(): void {
    for (const server of this.#dns) server.close();
    this.#watcher.close();
    this.#hostWatcher.close();
    this.#table = [];
    this.#server.reconcile([]);
  }

  shut(): void {
    this.retire();
    this.#shared?.shut();
    this.#server.shut();
  }

  /** A task that a new agent has not announced yet may be on internal networks only. */
  #answerInner(question: DnsQuestion, source: string): DnsDecision {
    const decision = this.#dnsClients.decide(this.#inner.names(), question, source);
    const isWithheld = "upstreams" in decision && !this.#dnsClients.has(source);
    return isWithheld ? { upstreams: [] } : decision;
  }

  /** The data plane does not see a task with its own network connect, only look up a name. */
  #record(source: string, decision: DnsDecision): DnsDecision {
    const { links } = this.#options;
    if (links === undefined || sharesNodeNetwork(source) || !("answers" in decision))
      return decision;
    for (const record of decision.answers) {
      if (record.type === "A")
        links.record(links.toCluster(this.findService(source), record.address));
    }
    return decision;
  }

  #mayQuery(source: string): boolean {
    if (this.#dnsSources.has(source) || isMachineAddress(source)) return true;
    // Tasks of an inner network come through its host link, or as the machine.
    const isTask = this.#options.plane === "kernel" && this.#dnsClients.has(source);
    return isTask || isInSubnet(source, HOST_LINK_RANGE);
  }

  /** A task that starts is the occasion to try the ports that it needs, if they were in use. */
  #place({ address, client }: DnsClientMessage): void {
    this.#setClient(address, client);
    if (client === undefined || this.#isShared !== sharesNodeNetwork(address)) return;
    if (this.#isShared && client.networks.length === 0) return;
    this.#dns.at(-1)?.retry();
    this.#server.retry();
  }

  #setClient(address: string, client: DnsClientMessage["client"]): void {
    this.#dnsClients.set(address, client);
    const networks = client?.networks.map(({ networkId }) => networkId) ?? [];
    const isPlain = sharesNodeNetwork(address) || client?.forwardsLocalhost === true;
    if (this.#shared?.place(address, networks, isPlain) === true) this.#listen();
  }

  #routes(routes: readonly ServiceRoute[]): void {
    if (!this.#isShared) this.#names = new DnsNameTable(routes, IDENTITY_ADDRESS_MAPPER);
    this.#table = routes;
    this.#ownAddresses = undefined;
    this.#options.links?.addresses.replace(routes);
    this.#inner.replace(routes);
    this.#listen();
  }

  #listen(): void {
    this.#reportDns();
    if (this.#shared === undefined) return;
    this.#server.reconcile(this.#shared.replace(this.#table, [...this.#onHost.values()]));
    this.#names = this.#shared.buildNames(this.#table);

    const exceeded = this.#shared.isOverLimit;
    // The first report also replaces that of a previous data plane.
    if (exceeded === this.#isOverLimit) return;
    this.#isOverLimit = exceeded;
    this.#options.post({ kind: "fault", name: "virtual-ports", isPresent: exceeded });
  }

  /** On the loopback plane, containers have another DNS server. */
  #reportDns(): void {
    const isNeeded = this.#shared?.hasClients ?? true;
    const isPresent = isNeeded && this.#dns.at(-1)?.isFailing === true;
    if (isPresent !== this.#lacksDns) this.#options.post({ kind: "fault", name: "dns", isPresent });
    this.#lacksDns = isPresent;
  }

  /** A connection to the cluster's address pool is never sent outside, even if its task is gone. */
  #relay(client: Conn, { address, port }: EgressDestination, onClosed: () => void): boolean {
    if (!isInSubnet(address, this.#options.pool)) return false;
    this.#server.accept({ key: `${address}:${port}`, address, port }, { conn: client }, onClosed);
    return true;
  }

  /** Another task's $HOST is reached through that task's node, so that faults apply. */
  #dialLocalhost(
    tcp: TcpBackend,
    { address, port, service }: EgressDestination & { readonly service: string },
    done: (result: Conn | string) => void,
  ): PendingDial {
    const { links, pool, clock } = this.#options;
    const settle = (result: Conn | { readonly error: string }): void =>
      done("error" in result ? result.error : result);
    const isOfCluster = isInSubnet(address.replace(/^127\./, "10."), pool);
    if (links && !isOfCluster) return links.dialToKeep(service, address, port, settle);

    const open = (opened: DialCallback): PendingDial => {
      const target = this.#shared?.plan({ address, port, service }) ?? { kind: "refuse" };
      if (target.kind === "refuse") return clock.after(0, () => opened({ error: REFUSED }));
      if (target.kind === "direct" || target.kind === "service") {
        return this.#options.tcp.connect(target.address, port, opened);
      }
      return dialUpstream({ ...this.#options, tcp }, { target, asProxy: false }, (result) => {
        if (!("error" in result)) return opened(result);
        opened({ error: result.cause === "silent" ? "connect ETIMEDOUT" : REFUSED });
      });
    };
    return links?.dial(links.toCluster(service, address), open, settle) ?? open(settle);
  }

  #serveOnHost(taskId: TaskId, listens: readonly number[]): void {
    const { hostAddress: address = "" } = this.#tasks.get(taskId) ?? {};
    const backend = { taskId, nodeId: this.#options.self, address, dataAddress: "", listens };
    this.#onHost.set(taskId, { address: toHostVariable(address), backends: [backend] });
    this.#listen();
  }

  #task(task: LocalTask): void {
    const { taskId, hostAddress: address, pid, networks = [], forwardsLocalhost = false } = task;
    this.#tasks.set(taskId, task);
    const service = toServiceName(task.name);
    this.#setClient(address, { networks, servers: task.dnsServers, service, forwardsLocalhost });
    if (forwardsLocalhost) {
      const counts = (at: string): boolean => at === toHostVariable(address);
      this.#hostWatcher.put(taskId, { address, pid, counts });
    }
    if (task.networks === undefined) return;

    const reachable = listListenAddresses(address, true);
    const counts = (at: string): boolean => !at.startsWith("127.") || reachable.includes(at);
    this.#watcher.put(taskId, { address, pid, counts: forwardsLocalhost ? counts : undefined });
    // After adoption, the table may have come before the task.
    if (!sharesNodeNetwork(address)) this.#listen();
  }

  #gone(taskId: TaskId): void {
    const task = this.#tasks.get(taskId);
    this.#tasks.delete(taskId);
    this.#watcher.remove(taskId);
    this.#hostWatcher.remove(taskId);
    if (this.#onHost.delete(taskId)) this.#listen();
    if (task !== undefined) this.#setClient(task.hostAddress, undefined);
  }

  #localAddress(taskId: TaskId): string | undefined {
    const task = this.#tasks.get(taskId);
    return task === undefined || task.draining ? undefined : task.hostAddress;
  }
}
