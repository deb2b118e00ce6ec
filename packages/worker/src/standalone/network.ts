/** Puts running standalone containers on their networks, and opens their published ports. */
import type { Socket } from "node:net";
import { containerId, deriveHexId } from "@skein/common/api/container";
import type { BridgeEndpoint, PortBinding } from "@skein/common/api/container-standalone";
import type { TaskId } from "@skein/common/ids";
import { isAttachmentName } from "@skein/common/model/attachment";
import { formatMachineFault } from "@skein/common/model/machine-fault";
import type { AttachedNetwork } from "@skein/common/model/network";
import type { ServiceRoute } from "@skein/common/model/routes";
import type { ConfinementMessage } from "../dataplane/protocol.ts";
import type { DnsClientConfig } from "../dns/clients.ts";
import type { RunSpec } from "../engine/engine.ts";
import { describeSystemError } from "../engine/process/resolve.ts";
import { parseLink } from "./links.ts";
import type { BridgeNetworkStore } from "./network-store.ts";
import type { OverlayAttachments, OverlayWish } from "./overlays.ts";
import {
  type ContainerUdpSocket,
  openTcpProxy,
  openUdpProxy,
  type PortProxy,
} from "./port-proxy.ts";
import type { ContainerRecord } from "./store.ts";

interface Member {
  readonly taskId: TaskId;
  readonly networks: readonly MemberNetwork[];
  readonly overlays: readonly AttachedNetwork[];
  readonly dns: Omit<DnsClientConfig, "networks">;
}

interface MemberNetwork
  extends Pick<
    BridgeEndpoint,
    "id" | "subnet" | "address" | "internal" | "ipv6" | "mac" | "linkLocal" | "mtu"
  > {
  readonly names: readonly string[];
}

/** The packet forwarding, implemented in planes/bridge. */
export interface BridgeBackend {
  attach(member: Member): Promise<Partial<RunSpec>>;
  connect(taskId: TaskId, port: number, client?: string): Promise<Socket>;
  udp(address: string, client: string): Promise<ContainerUdpSocket>;
  detach(taskId: TaskId): Promise<void>;
  /** Takes the cluster's serving table, which has the names on overlay networks. */
  setClusterRoutes(routes: readonly ServiceRoute[]): void;
  confine(message: ConfinementMessage): void;
  /** Returns the containers whose network is lost. */
  adopt(members: readonly Member[]): Promise<readonly TaskId[]>;
  close(keep: boolean): Promise<void>;
}

/** Its methods throw errors whose messages are meant for the user. */
export class StandaloneNetwork {
  /** Undefined if the machine is in no cluster. */
  readonly overlays: OverlayAttachments | undefined;
  readonly #bridges: BridgeBackend;
  readonly #networks: BridgeNetworkStore;
  readonly #members = new Map<TaskId, Member>();
  readonly #proxies = new Map<TaskId, PortProxy[]>();
  /** The last pending change of each container. It may exit while it is being connected. */
  readonly #changes = new Map<TaskId, Promise<unknown>>();
  #isConfined = false;

  constructor(bridges: BridgeBackend, networks: BridgeNetworkStore, overlays?: OverlayAttachments) {
    this.overlays = overlays;
    this.#bridges = bridges;
    this.#networks = networks;
  }

  /**
   * Takes over from a former worker. Returns the containers that cannot be reached any more.
   * `onLost` is called for those that lose an overlay network later.
   */
  async adopt(
    running: readonly ContainerRecord[],
    onLost: (taskId: TaskId) => void,
  ): Promise<readonly TaskId[]> {
    const wishes = running.flatMap(listOverlayWishes);
    this.overlays?.adopt(
      ({ container, network }) =>
        wishes.some((wish) => wish.container === container && wish.network === network),
      { lost: onLost, routes: (routes) => this.#bridges.setClusterRoutes(routes) },
    );
    const attached = running.filter(({ endpoints }) => endpoints !== undefined);
    for (const record of attached) this.#members.set(record.taskId, this.#toMember(record));
    const lost = [...(await this.#bridges.adopt([...this.#members.values()]))];
    for (const { taskId, published = [] } of attached) {
      await this.publish(taskId, published).catch(() => lost.push(taskId));
    }
    return lost;
  }

  confine(message: ConfinementMessage): void {
    this.#isConfined = message.isConfined;
    this.#bridges.confine(message);
  }

  /** Connects a container to its networks. Called again when its names or networks change. */
  async attach(record: ContainerRecord): Promise<Partial<RunSpec>> {
    const { taskId, endpoints, image } = record;
    if (endpoints !== undefined) return this.#serialize(taskId, () => this.#attach(record));
    if (image === undefined || !this.#isConfined) return {};
    throw new Error(
      "a rehearsal gives no container its node's network; use another network, or run: " +
        "skein swarm update --allow-outbound",
    );
  }

  /** The record, with the addresses that the container has on overlay networks. */
  withAddresses(record: ContainerRecord): ContainerRecord {
    const links = this.overlays?.list(record.taskId) ?? [];
    if (links.length === 0 || record.endpoints === undefined) return record;
    const endpoints = record.endpoints.map((endpoint) => {
      const link = links.find(({ request }) => request.network === endpoint.name);
      if (link === undefined) return endpoint;
      const { networkId: id, address, subnet = endpoint.subnet } = link.network;
      return { ...endpoint, id, address, subnet };
    });
    return { ...record, endpoints };
  }

  async #attach(record: ContainerRecord): Promise<Partial<RunSpec>> {
    const { overlays } = this;
    const wishes = listOverlayWishes(record);
    if (overlays === undefined && wishes[0] !== undefined) {
      throw new Error(
        `its network ${wishes[0].network} is an overlay, and this node is in no swarm`,
      );
    }
    await overlays?.acquire(record.taskId, wishes);
    this.#checkBridges(record);
    const member = this.#toMember(record);
    this.#members.set(record.taskId, member);
    const spec = await this.#bridges.attach(member);
    const { networkNamespace, userNamespace } = spec;
    if (overlays === undefined || wishes.length === 0 || networkNamespace === undefined)
      return spec;
    await overlays.plug(record.taskId, {
      networkNamespace,
      ...(userNamespace && { userNamespace }),
    });
    // A program that looks up its own name must get an address that its peers can reach.
    if (record.endpoints?.[0]?.overlay === undefined) return spec;
    return { ...spec, networks: overlays.list(record.taskId).map(({ network }) => network) };
  }

  #checkBridges(record: ContainerRecord): void {
    const others = [...this.#members.values()].filter(({ taskId }) => taskId !== record.taskId);
    const taken = new Set(others.flatMap(({ networks }) => networks.flatMap(listAddresses)));
    for (const endpoint of listBridgeEndpoints(record)) {
      const { name, subnet, ipv6 } = endpoint;
      const network = this.#networks.find(name);
      const { fault } = this.#networks;
      if (!network.ok && fault !== undefined) throw new Error(formatMachineFault(fault));
      if (
        !network.ok ||
        network.value.subnet !== subnet ||
        network.value.ipv6?.subnet !== ipv6?.subnet
      ) {
        throw new Error(`its network ${name} was removed; recreate the container`);
      }
      const address = listAddresses(endpoint).find((own) => taken.has(own));
      if (address !== undefined) {
        throw new Error(`Address already in use: another container has ${address}`);
      }
    }
  }

  #toMember(record: ContainerRecord): Member {
    const links = this.overlays?.list(record.taskId) ?? [];
    const overlays = links.map(({ network }) => network);
    const networks = listMemberNetworks(record);
    return { taskId: record.taskId, networks, overlays, dns: toDnsConfig(record) };
  }

  #serialize<T>(taskId: TaskId, change: () => Promise<T>): Promise<T> {
    const changed = (this.#changes.get(taskId) ?? Promise.resolve()).then(change);
    const settled: Promise<unknown> = changed
      .catch(() => undefined)
      .then(() => this.#changes.get(taskId) === settled && this.#changes.delete(taskId));
    this.#changes.set(taskId, settled);
    return changed;
  }

  /** Returns the bindings with the ports actually bound. */
  async publish(taskId: TaskId, bindings: readonly PortBinding[]): Promise<readonly PortBinding[]> {
    const open: PortProxy[] = [];
    this.#proxies.set(taskId, open);
    const address = () => this.#members.get(taskId)?.networks[0]?.address;
    for (const binding of bindings) {
      const opening =
        binding.protocol === "tcp"
          ? openTcpProxy(binding, (client) => this.#bridges.connect(taskId, binding.port, client))
          : openUdpProxy(binding, (target, client) => this.#bridges.udp(target, client), address);
      try {
        open.push(await opening);
      } catch (error) {
        const where = `${binding.hostIp}:${binding.hostPort}`;
        throw new Error(
          `Bind for ${where} failed: ${describeSystemError(error)}; publish another port`,
        );
      }
    }
    return open.map(({ binding }) => binding);
  }

  #unpublish(taskId: TaskId): void {
    for (const port of this.#proxies.get(taskId) ?? []) port.close();
    this.#proxies.delete(taskId);
  }

  /** A container that `willRestart` keeps its overlay addresses, so the restart needs no leader. */
  detach(taskId: TaskId, willRestart: () => boolean): Promise<void> {
    this.#unpublish(taskId);
    return this.#serialize(taskId, async () => {
      const wasMember = this.#members.delete(taskId);
      await (willRestart() ? this.overlays?.unplug(taskId) : this.overlays?.release(taskId));
      if (wasMember) await this.#bridges.detach(taskId);
    });
  }

  /** Releases the overlay addresses of a container that does not restart after all. */
  release(taskId: TaskId): Promise<void> {
    return this.#serialize(taskId, async () => this.overlays?.release(taskId));
  }

  async close(keep: boolean): Promise<void> {
    for (const taskId of this.#proxies.keys()) this.#unpublish(taskId);
    await Promise.all(this.#changes.values());
    return this.#bridges.close(keep);
  }
}

function listBridgeEndpoints({ endpoints = [] }: ContainerRecord): readonly BridgeEndpoint[] {
  return endpoints.filter(({ overlay }) => overlay === undefined);
}

function listAddresses({ address, ipv6, linkLocal = [] }: Omit<MemberNetwork, "names">) {
  return [address, ...linkLocal, ...(ipv6 ? [ipv6.address] : [])];
}

function listNames({ taskId, name, task }: ContainerRecord, { aliases }: BridgeEndpoint) {
  const own = [name, containerId(taskId).slice(0, 12), task.process.hostname ?? name];
  return [...new Set([...own, ...aliases])];
}

/** As in Docker, names resolve on the networks that users made, and not on `bridge`. */
function listMemberNetworks(record: ContainerRecord): readonly MemberNetwork[] {
  const networks = listBridgeEndpoints(record).map((endpoint) => ({
    ...endpoint,
    // The id of `bridge` changes when the node joins a cluster, so use the subnet instead.
    id: deriveHexId(endpoint.subnet),
    names: endpoint.name === "bridge" ? [] : listNames(record, endpoint),
  }));
  const overlays = (record.endpoints ?? []).filter(({ overlay }) => overlay !== undefined);
  const address = overlays[0]?.overlay?.bridgeAddress;
  const internal = overlays.every((endpoint) => endpoint.internal);
  const isServed = networks.some((network) => internal || !network.internal);
  if (address === undefined || isServed) return networks;
  // The container is alone in its subnet, so it reaches no other container through it.
  const subnet = `${address}/32`;
  return [...networks, { id: deriveHexId(subnet), subnet, address, internal, names: [] }];
}

function toDnsConfig({ task, endpoints = [] }: ContainerRecord): Member["dns"] {
  const links = endpoints
    .flatMap((endpoint) => (endpoint.name === "bridge" ? [] : endpoint.links.map(parseLink)))
    .map(({ alias, target }) => [alias.toLowerCase(), toDnsName(target)] as const);
  return { servers: task.process.dns?.servers, links: new Map(links) };
}

function listOverlayWishes(record: ContainerRecord): readonly OverlayWish[] {
  const { taskId: container, endpoints = [] } = record;
  return endpoints.flatMap((endpoint) => {
    if (endpoint.overlay === undefined) return [];
    const names = listNames(record, endpoint);
    const name = names.find(isAttachmentName) ?? "";
    const aliases = names.filter((other) => other !== name);
    return [{ container, name, aliases, network: endpoint.name }];
  });
}

/** A link may name its target by the full id, of which only the short form resolves. */
function toDnsName(target: string): string {
  return /^[\da-f]{64}$/.test(target) ? target.slice(0, 12) : target.toLowerCase();
}
