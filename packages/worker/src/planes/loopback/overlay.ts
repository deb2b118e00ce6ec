/**
 * The data plane's part of overlay networks: it serves DNS and watches which ports tasks listen on.
 * On the loopback plane it also listens on virtual addresses. On other planes the kernel handles
 * them.
 */
import type { NodeId, TaskId } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { Random } from "@skein/common/io/random";
import type { PlaneName } from "@skein/common/model/cluster";
import type { RouteBackend, ServiceRoute } from "@skein/common/model/routes";
import { type Instant, untilTickMs } from "@skein/common/time";
import {
  getGatewayAddress,
  isInSubnet,
  sharesNodeNetwork,
  toLoopbackAddress,
} from "../../agent/address.ts";
import type {
  DnsClientMessage,
  LocalTask,
  MessageFromDataPlane,
  MessageToDataPlane,
} from "../../dataplane/protocol.ts";
import type { Conn, TcpBackend } from "../../dataplane/shell/conn.ts";
import { listPortsByAddress, listPortsInNamespace } from "../../dataplane/shell/proc-sockets.ts";
import type { StreamDialer } from "../../dataplane/shell/stream-dialer.ts";
import { DnsClients } from "../../dns/clients.ts";
import { type AddressMapper, DnsNameTable, IDENTITY_ADDRESS_MAPPER } from "../../dns/name-table.ts";
import { DnsForwarder, readSystemDnsUpstreams } from "../../dns/shell/forwarder.ts";
import { DnsServer } from "../../dns/shell/server.ts";
import type { EgressDestination } from "../kernel/egress-rules.ts";
import type { SocketBroker } from "../rootless/socket-broker.ts";
import type { LoopbackPlaneConnector } from "./loopback-connector.ts";
import { VipServer } from "./vip-server.ts";
import { InnerNetworkView, VipTable } from "./vip-table.ts";

/** Listening sockets that one host opens on the virtual addresses of services. */
const VIP_PORTS_MAX = 2000;
/** How often listening sockets are scanned while a task on an overlay network has none yet. */
const LISTEN_SCAN_FAST_MS = 100;
/** How often listening sockets are scanned once every task on an overlay network has one. */
const LISTEN_SCAN_SLOW_MS = 1000;
/** A task that listens on no port for this long no longer makes its node scan sockets fast. */
const LISTEN_SCAN_FAST_FOR_MS = 30_000;
/** Listening ports reported per task. Only peer-to-peer programs open more. */
const LISTEN_SCAN_PORTS_MAX = 32;

export interface OverlayOptions {
  readonly self: NodeId;
  /** The node's own address, and the port DNS is answered on. */
  readonly address: string;
  readonly dnsPort: number;
  readonly plane: PlaneName;
  readonly tcp: TcpBackend;
  readonly dialer: StreamDialer;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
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

/** Maps 10.x.y.z to 127.x.y.z. A task has the same address on all its networks. */
const LOOPBACK: AddressMapper = {
  vip: toLoopback,
  task: ({ address }) => toLoopback(address),
};

export class OverlayServices {
  readonly #options: OverlayOptions;
  readonly #tasks = new Map<TaskId, LocalTask>();
  readonly #dnsClients = new DnsClients();
  readonly #vips = new VipTable({
    mapAddress: toLoopback,
    proxyAddresses: (backend) => this.#proxyAddresses(backend),
    portsMax: VIP_PORTS_MAX,
  });
  readonly #inner = new InnerNetworkView();
  readonly #server: VipServer;
  readonly #watcher: ListeningPortWatcher;
  readonly #dns: readonly DnsServer[];
  readonly #mapper: AddressMapper;
  readonly #isShared: boolean;
  #names: DnsNameTable;
  #table: readonly ServiceRoute[] = [];

  constructor(options: OverlayOptions) {
    this.#options = options;
    const { clock, address, plane, dnsPort: port, random, log, metrics, post, broker } = options;
    this.#isShared = plane === "loopback";
    this.#mapper = this.#isShared ? LOOPBACK : IDENTITY_ADDRESS_MAPPER;
    this.#names = new DnsNameTable([], this.#mapper);
    this.#server = new VipServer({
      ...options,
      tcp: { ...options.tcp, ...(options.connector && { connect: options.connector.connect }) },
      next: (key, tried) => (sharesNodeNetwork(key) ? this.#vips : this.#inner).next(key, tried),
      local: (taskId) => this.#localAddress(taskId),
    });
    this.#watcher = new ListeningPortWatcher(clock, (taskId, ports) =>
      post({ kind: "listens", taskId, ports }),
    );
    const forwarder = new DnsForwarder(readSystemDnsUpstreams(address), random);
    options.connector?.serve({
      answer: ({ question }, source) =>
        this.#dnsClients.decide(this.#inner.names(), question, source),
      forwarder,
      relay: (client, to, onClosed) => this.#relay(client, to, onClosed),
    });
    // Tasks with a network of their own know their node by another address.
    const addresses = this.#isShared ? [address] : [address, getGatewayAddress(address)];
    this.#dns = addresses.map(
      (bindAddress) =>
        new DnsServer({
          address: bindAddress,
          // In the tasks' own namespace, port 53 is always available.
          ...(broker === undefined || bindAddress === address
            ? { port }
            : { port: 53, sockets: broker }),
          answer: ({ question }, source) => this.#dnsClients.decide(this.#names, question, source),
          forwarder,
          log,
          count: (outcome) => metrics.count("skein_dns_queries_total", 1, { outcome }),
        }),
    );
  }

  handle(message: MessageToDataPlane): void {
    if (message.kind === "routes") this.#routes(message.routes);
    else if (message.kind === "task") this.#task(message.task);
    else if (message.kind === "task-gone") this.#gone(message.taskId);
    else if (message.kind === "scrape") {
      this.#options.metrics.gauge("skein_vip_ports", this.#server.count());
    }
  }

  setDnsClient({ address, client }: DnsClientMessage): void {
    this.#dnsClients.set(address, client);
  }

  connections(): number {
    return this.#server.connections();
  }

  retire(): void {
    for (const server of this.#dns) server.close();
    this.#watcher.close();
    this.#server.reconcile([]);
  }

  shut(): void {
    this.retire();
    this.#server.shut();
  }

  #routes(routes: readonly ServiceRoute[]): void {
    this.#names = new DnsNameTable(routes, this.#mapper);
    this.#table = routes;
    this.#inner.replace(routes);
    this.#listen();
  }

  #listen(): void {
    if (this.#isShared) this.#server.reconcile(this.#vips.replace(this.#table));
  }

  /** The node listens at 127.x.y.z for each of its tasks that has a network of its own. */
  #proxyAddresses({ taskId }: RouteBackend): readonly string[] {
    const address = this.#tasks.get(taskId)?.hostAddress;
    return address === undefined || sharesNodeNetwork(address) ? [] : [toLoopback(address)];
  }

  /** A connection to the cluster's address pool is never sent outside, even if its task is gone. */
  #relay(client: Conn, { address, port }: EgressDestination, onClosed: () => void): boolean {
    if (!isInSubnet(address, this.#options.pool)) return false;
    this.#server.accept({ key: `${address}:${port}`, address, port }, client, onClosed);
    return true;
  }

  #task(task: LocalTask): void {
    this.#tasks.set(task.taskId, task);
    const { networks = [], dnsServers: servers } = task;
    this.#dnsClients.set(task.hostAddress, { networks, servers });
    if (task.networks !== undefined) {
      this.#watcher.put(task.taskId, { address: task.hostAddress, pid: task.pid });
      // After adoption, the table may have come before the task.
      if (!sharesNodeNetwork(task.hostAddress)) this.#listen();
    }
  }

  #gone(taskId: TaskId): void {
    const task = this.#tasks.get(taskId);
    this.#tasks.delete(taskId);
    this.#watcher.remove(taskId);
    if (task !== undefined) this.#dnsClients.set(task.hostAddress, undefined);
  }

  #localAddress(taskId: TaskId): string | undefined {
    const task = this.#tasks.get(taskId);
    return task === undefined || task.draining ? undefined : task.hostAddress;
  }
}

/** On this plane the store assigns only mappable addresses. Any other is returned unchanged. */
function toLoopback(address: string): string {
  const found = toLoopbackAddress(address);
  return found.ok ? found.value : address;
}

interface ListeningTask {
  /** The task's own address, on which no other program listens. */
  readonly address: string;
  readonly pid: number;
}

/** The listening ports of each task, in the order of `tasks`. Undefined where unknown. */
async function readListeningPorts(tasks: readonly ListeningTask[]) {
  // One read of the host's socket table covers all tasks that share its network.
  const shared = new Set(tasks.map(({ address }) => address).filter(sharesNodeNetwork));
  const found = shared.size === 0 ? undefined : await listPortsByAddress(shared);
  return Promise.all(
    tasks.map(async ({ address, pid }) =>
      shared.has(address) ? found && (found.get(address) ?? []) : listPortsInNamespace(pid),
    ),
  );
}

interface Watched extends ListeningTask {
  readonly since: Instant;
  reported: string;
}

/**
 * Finds out on which ports the tasks of overlay networks listen, so that their virtual addresses
 * can forward to them.
 */
class ListeningPortWatcher {
  readonly #clock: Clock;
  readonly #onChange: (taskId: TaskId, ports: readonly number[]) => void;
  readonly #tasks = new Map<TaskId, Watched>();
  #timer: Timer | undefined;
  #isPolling = false;

  constructor(clock: Clock, onChange: (taskId: TaskId, ports: readonly number[]) => void) {
    this.#clock = clock;
    this.#onChange = onChange;
  }

  put(taskId: TaskId, listener: ListeningTask): void {
    if (this.#tasks.get(taskId)?.pid === listener.pid) return;
    this.#tasks.set(taskId, { ...listener, since: this.#clock.now(), reported: "" });
    this.#schedule(LISTEN_SCAN_FAST_MS);
  }

  remove(taskId: TaskId): void {
    this.#tasks.delete(taskId);
  }

  close(): void {
    this.#tasks.clear();
    this.#timer?.cancel();
  }

  #schedule(ms: number): void {
    this.#timer?.cancel();
    this.#timer = this.#clock.after(ms, () => void this.#poll());
  }

  async #poll(): Promise<void> {
    this.#timer = undefined;
    if (this.#isPolling || this.#tasks.size === 0) return;
    this.#isPolling = true;
    const polled = [...this.#tasks];
    const found = await readListeningPorts(polled.map(([, watched]) => watched));
    this.#isPolling = false;
    for (const [at, [taskId, watched]] of polled.entries()) {
      if (this.#tasks.get(taskId) === watched) this.#compare(taskId, watched, found[at]);
    }
    if (this.#tasks.size === 0) return;
    const now = this.#clock.now();
    const isStarting = [...this.#tasks.values()].some(
      ({ reported, since }) => reported === "" && now - since < LISTEN_SCAN_FAST_FOR_MS,
    );
    this.#schedule(isStarting ? LISTEN_SCAN_FAST_MS : untilTickMs(now, LISTEN_SCAN_SLOW_MS));
  }

  #compare(taskId: TaskId, watched: Watched, found: readonly number[] | undefined): void {
    if (found === undefined) return;
    const ports = [...new Set(found)].toSorted((a, b) => a - b);
    const reported = ports.slice(0, LISTEN_SCAN_PORTS_MAX);
    if (reported.join() === watched.reported) return;
    watched.reported = reported.join();
    this.#onChange(taskId, reported);
  }
}
