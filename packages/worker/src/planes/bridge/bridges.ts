/**
 * Bridge networks for standalone containers: an inner network with DNS and outbound access. It
 * needs no cluster, and is created only when the first container needs it.
 */

import { mkdirSync } from "node:fs";
import type { Socket } from "node:net";
import { isDeepStrictEqual } from "node:util";
import { must } from "@skein/common/assert";
import type { NodeId, TaskId } from "@skein/common/ids";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { ServiceRoute } from "@skein/common/model/routes";
import { readUsableMemoryBytes } from "@skein/common/system/process/cgroups";
import { systemClock } from "@skein/common/system/system-clock";
import { systemRandom } from "@skein/common/system/system-random";
import { getGatewayAddress } from "../../agent/address.ts";
import type { ConfinementMessage } from "../../dataplane/protocol.ts";
import { DnsClients, type DnsDecision } from "../../dns/clients.ts";
import type { DnsQuestion } from "../../dns/message.ts";
import { DnsNameTable, IDENTITY_ADDRESS_MAPPER } from "../../dns/name-table.ts";
import { DnsForwarder, readSystemDnsUpstreams } from "../../dns/shell/forwarder.ts";
import type { RunSpec } from "../../engine/engine.ts";
import { chooseBudgetBytes } from "../../pools/buffer-allowance.ts";
import { PoolMonitor } from "../../pools/pool-monitor.ts";
import { BufferBudget } from "../../pools/shell/buffer-budget.ts";
import { InnerGateway } from "../rootless/gateway.ts";
import { LazyNetworkPlane } from "../rootless/lazy-plane.ts";
import type { TaskUdpSocket } from "../rootless/socket-broker.ts";
import { ClusterFilter } from "./cluster-filter.ts";
import { type BridgeMember, toServiceRoute, toTaskNetworkConfig } from "./members.ts";

export interface BridgeNetworksOptions {
  readonly id: NodeId;
  /** A directory that nothing else uses. */
  readonly directory: string;
  /** The directory of the inner network of the node's tasks. */
  readonly sibling?: string;
  /** The URL of the worker's program. */
  readonly entry: string;
  readonly skipsOutboundTimeout?: boolean | undefined;
  /** The cluster's pool, if its tasks are on the kernel plane. */
  readonly kernelPool?: string | undefined;
  readonly log: Log;
  readonly metrics: Metrics;
}

export type BridgeNamespaces = Pick<
  RunSpec,
  "networkNamespace" | "userNamespace" | "nameServer" | "hostAddress"
>;

/** Below the node's directory. */
export const BRIDGES_DIRECTORY = "bridges";

const ADDRESS = "127.0.0.1";
const GATEWAY = getGatewayAddress(ADDRESS);

export class BridgeNetworks {
  readonly #options: BridgeNetworksOptions;
  readonly #plane: LazyNetworkPlane;
  readonly #filter: ClusterFilter | undefined;
  readonly #members = new Map<TaskId, BridgeMember>();
  readonly #dnsClients = new DnsClients({ networks: [] });
  #names = new DnsNameTable([], IDENTITY_ADDRESS_MAPPER);
  readonly #overlayClients = new DnsClients({ networks: [] });
  #clusterRoutes: readonly ServiceRoute[] = [];
  /** Built at the first question after a change, so a node without containers pays nothing. */
  #clusterNames: DnsNameTable | undefined;
  #gateway: InnerGateway | undefined;
  #changes: Promise<unknown> = Promise.resolve();

  constructor(options: BridgeNetworksOptions) {
    this.#options = options;
    const { id, directory, sibling, kernelPool, log, metrics } = options;
    this.#filter = kernelPool === undefined ? undefined : new ClusterFilter(kernelPool);
    // Containers have addresses on their networks only, so the pool is one unused address.
    const node = { id, address: ADDRESS, gateway: GATEWAY, pool: "240.0.0.0/32" };
    this.#plane = new LazyNetworkPlane({
      node,
      directory,
      sibling,
      log,
      metrics,
      post: ({ command }) => this.#enter(command),
    });
    this.#plane.handle({ kind: "routes", routes: [] });
  }

  /** Call once, first, with the running containers. Returns those whose network is gone. */
  adopt(members: readonly BridgeMember[]): Promise<readonly TaskId[]> {
    return this.#serialize(async () => {
      await this.#plane.adopt(new Set(members.map(({ taskId }) => taskId)));
      const lost: TaskId[] = [];
      for (const member of members) {
        if (this.#plane.has(member.taskId)) await this.#attachMember(member);
        else lost.push(member.taskId);
      }
      return lost;
    });
  }

  /** Call again whenever the container's networks change. Errors name the cause and the remedy. */
  attach(member: BridgeMember): Promise<BridgeNamespaces> {
    return this.#serialize(() => this.#attachMember(member));
  }

  detach(taskId: TaskId): Promise<void> {
    return this.#serialize(() => {
      this.#members.delete(taskId);
      this.#rebuildNames();
      return this.#plane.remove(taskId);
    });
  }

  setClusterRoutes(routes: readonly ServiceRoute[]): void {
    this.#clusterRoutes = routes;
    this.#clusterNames = undefined;
    this.#filter?.setRoutes(routes);
  }

  confine(message: ConfinementMessage): void {
    this.#dnsClients.isConfined = message.isConfined;
    this.#plane.handle(message);
  }

  /** Connects to the container as `client`. The socket is paused and allows half-open use. */
  connect(taskId: TaskId, port: number, client?: string): Promise<Socket> {
    const member = this.#members.get(taskId);
    const address = member && toTaskNetworkConfig(member)?.address;
    return new Promise((done, failed) => {
      if (address === undefined || this.#gateway === undefined) {
        return failed(new Error("the container is not attached to a network"));
      }
      this.#gateway.broker.connect(
        address,
        port,
        (result) => {
          if ("error" in result) failed(new Error(result.error));
          else done(must(result.release?.(), "the socket of a TCP connection"));
        },
        client,
      );
    });
  }

  /** A socket for datagrams from `client` to the container at `address`. */
  async udp(address: string, client?: string): Promise<TaskUdpSocket> {
    if (this.#gateway === undefined) throw new Error("no container is attached to a network");
    return this.#gateway.broker.udpTo(address, client);
  }

  /** With `keep`, containers still reach each other. DNS and outbound access resume at `adopt`. */
  close(keep: boolean): Promise<void> {
    return this.#serialize(() => {
      this.#gateway?.close();
      this.#gateway = undefined;
      return this.#plane.close(keep);
    });
  }

  /** Serializes changes, because a new container may get the address that another just freed. */
  #serialize<T>(change: () => Promise<T>): Promise<T> {
    const changed = this.#changes.then(change);
    this.#changes = changed.catch(() => undefined);
    return changed;
  }

  async #attachMember(member: BridgeMember): Promise<BridgeNamespaces> {
    mkdirSync(this.#options.directory, { recursive: true, mode: 0o700 });
    const { taskId } = member;
    const link = toTaskNetworkConfig(member);
    const previous = this.#members.get(taskId);
    const hasMoved =
      previous !== undefined && !isDeepStrictEqual(toTaskNetworkConfig(previous), link);
    const namespaces =
      link === undefined || hasMoved
        ? await this.#plane.readdress(taskId, link)
        : await this.#plane.attach(link);
    this.#members.set(taskId, member);
    this.#rebuildNames();
    return { ...namespaces, nameServer: GATEWAY, ...(link && { hostAddress: link.address }) };
  }

  #rebuildNames(): void {
    const members = [...this.#members.values()];
    this.#names = new DnsNameTable(members.map(toServiceRoute), IDENTITY_ADDRESS_MAPPER);
    this.#dnsClients.clear();
    this.#overlayClients.clear();
    for (const member of members) {
      const link = toTaskNetworkConfig(member);
      if (link === undefined) continue;
      this.#dnsClients.set(link.address, { ...link, ...member.dns });
      this.#overlayClients.set(link.address, { networks: member.overlays ?? [], ...member.dns });
    }
  }

  /** A name on a container's bridge networks hides the same name on its overlay networks. */
  #answer(question: DnsQuestion, source: string): DnsDecision {
    const local = this.#dnsClients.decide(this.#names, question, source);
    if ("rcode" in local && local.rcode === "noerror") return local;
    this.#clusterNames ??= new DnsNameTable(this.#clusterRoutes, IDENTITY_ADDRESS_MAPPER);
    const remote = this.#overlayClients.decide(this.#clusterNames, question, source);
    return "rcode" in remote ? remote : local;
  }

  #enter(nsenterArgs: readonly string[]): void {
    this.#gateway?.close();
    const deps = { clock: systemClock(), random: systemRandom(), monitor: new PoolMonitor() };
    this.#gateway = new InnerGateway(nsenterArgs, {
      ...this.#options,
      ...deps,
      buffers: new BufferBudget({ limit: chooseBudgetBytes(readUsableMemoryBytes()), ...deps }),
      // Each container has an account of its own.
      findService: (address) => address,
      address: ADDRESS,
      isPrivate: this.#filter?.isPrivate,
      hasTimeout: () => this.#options.skipsOutboundTimeout !== true,
      answer: ({ question }, source) => this.#answer(question, source),
      forwarder: new DnsForwarder(readSystemDnsUpstreams(GATEWAY), deps),
    });
  }
}
