/**
 * Indexes the names and addresses of a node's serving table for the resolver. It is rebuilt at
 * every change.
 */
import { containerId } from "@skein/common/api/container";
import type { NetworkId } from "@skein/common/ids";
import type { Ipv6Subnet } from "@skein/common/ipv6";
import { deriveIpv6Address, ipv6Overlaps, parseIpv6Subnet } from "@skein/common/ipv6";
import type { RouteBackend, ServiceAttachment, ServiceRoute } from "@skein/common/model/routes";
import type { DnsAddressData } from "./message.ts";

/** A service on one network. */
export interface DnsService {
  readonly service: string;
  readonly dnsrr: boolean;
  readonly attachment: ServiceAttachment;
  readonly namedPorts: readonly { readonly name: string; readonly port: number }[];
  readonly tasks: readonly RouteBackend[];
  /** The service's tasks that are not in rotation. */
  readonly expected?: readonly RouteBackend[];
}

/** Maps cluster IPv4 addresses to the addresses that this node's tasks use. */
export interface AddressMapper {
  vip(address: string): string;
  /** An address of this node that names resolve to instead of the virtual IP. */
  nodeVip?(address: string): string | undefined;
  task(backend: RouteBackend, network: NetworkId): string;
}

/**
 * Leaves addresses unmapped, for tasks with their own network namespace. A task resolves to its
 * address on the given network.
 */
export const IDENTITY_ADDRESS_MAPPER: AddressMapper = {
  vip: (address) => address,
  task: ({ address, networks = [] }, network) =>
    networks.find(({ networkId }) => networkId === network)?.address ?? address,
};

export interface AddressOwner {
  readonly service: string;
  readonly networkId: NetworkId;
  /** The task's slot. Absent if the address is the service's virtual address. */
  readonly slot?: number;
  /** Only for a standalone container: its name on that network. */
  readonly container?: string;
}

export class DnsNameTable {
  readonly #mapper: AddressMapper;
  /** Keys are in lower case. */
  readonly #byName = new Map<string, DnsService[]>();
  /** The owner of each address, keyed by the address as tasks see it. */
  readonly #owners = new Map<string, AddressOwner>();
  readonly #ipv6 = new Map<string, Ipv6Subnet>();
  readonly #routes: readonly ServiceRoute[];
  /** Built at the first question that needs it, since most tables are replaced before one comes. */
  #byTaskName: ReadonlyMap<string, readonly DnsService[]> | undefined;

  constructor(routes: readonly ServiceRoute[], mapper: AddressMapper) {
    this.#mapper = mapper;
    this.#routes = routes;
    for (const route of routes) this.#add(route);
  }

  /** The services with this name, with one entry per network. */
  services(name: string): readonly DnsService[] {
    return this.#byName.get(name) ?? [];
  }

  /** Like `services`, for a task's hostname, short id or name. Each entry has only those tasks. */
  tasks(name: string): readonly DnsService[] {
    this.#byTaskName ??= indexTaskNames(this.#routes);
    return this.#byTaskName.get(name) ?? [];
  }

  owner(address: string): AddressOwner | undefined {
    return this.#owners.get(address);
  }

  /** Whether the address is in the IPv6 subnet of a network that some service is attached to. */
  isInNetwork(address: string): boolean {
    const host = parseIpv6Subnet(`${address}/128`);
    return (
      host !== undefined && [...this.#ipv6.values()].some((subnet) => ipv6Overlaps(subnet, host))
    );
  }

  /** The service's virtual addresses on this network, if it has any. */
  vipAddresses(attachment: ServiceAttachment): readonly DnsAddressData[] {
    const { vip } = attachment;
    if (vip === undefined) return [];
    const address = this.#mapper.nodeVip?.(vip) ?? this.#mapper.vip(vip);
    return toAddressData(address, deriveIpv6Address(attachment, vip));
  }

  taskAddresses(attachment: ServiceAttachment, task: RouteBackend): readonly DnsAddressData[] {
    const { networkId } = attachment;
    const own = task.networks?.find((network) => network.networkId === networkId)?.address;
    const ipv6 = own === undefined ? undefined : deriveIpv6Address(attachment, own);
    return toAddressData(this.#mapper.task(task, networkId), ipv6);
  }

  #add({ name: service, names, backends, expected = [] }: ServiceRoute): void {
    if (names === undefined) return;
    for (const attachment of names.attachments) {
      const { networkId } = attachment;
      const tasks = backends.filter((backend) =>
        backend.networks?.some((n) => n.networkId === networkId),
      );
      const { dnsrr, namedPorts } = names;
      const named = { service, dnsrr, attachment, namedPorts, tasks, expected };
      for (const name of listNames(service, names.stack, attachment)) this.#put(name, named);
      const subnet6 = parseIpv6Subnet(attachment.subnet6 ?? "");
      if (subnet6 !== undefined) this.#ipv6.set(networkId, subnet6);
      for (const { address } of this.vipAddresses(attachment)) {
        this.#owners.set(address, { service, networkId });
      }
      if (attachment.vip)
        this.#owners.set(this.#mapper.vip(attachment.vip), { service, networkId });
      for (const task of tasks) {
        const owner = findTaskOwner(service, attachment, task);
        if (owner === undefined) continue;
        for (const { address } of this.taskAddresses(attachment, task)) {
          this.#owners.set(address, owner);
        }
      }
    }
  }

  #put(name: string, service: DnsService): void {
    const key = name.toLowerCase();
    const known = this.#byName.get(key);
    if (known === undefined) this.#byName.set(key, [service]);
    else if (!known.includes(service)) known.push(service);
  }
}

/**
 * A standalone container has no slot. On a bridge network its route is named by its id, and its
 * first alias is its name. It has no name on `bridge` itself.
 */
function findTaskOwner(
  service: string,
  { networkId, network, aliases }: ServiceAttachment,
  { taskId, slot }: RouteBackend,
): AddressOwner | undefined {
  if (slot !== undefined) return { service, networkId, slot };
  const name = service === taskId ? aliases[0] : service;
  return name === undefined ? undefined : { service, networkId, container: `${name}.${network}` };
}

function indexTaskNames(routes: readonly ServiceRoute[]): ReadonlyMap<string, DnsService[]> {
  const index = new Map<string, DnsService[]>();
  for (const { name: service, names, backends, expected = [] } of routes) {
    for (const attachment of names?.attachments ?? []) {
      for (const [name, tasks] of groupByName(service, attachment, [...backends, ...expected])) {
        const entry = { service, dnsrr: true, attachment, namedPorts: [], tasks };
        if (index.get(name)?.push(entry) === undefined) index.set(name, [entry]);
      }
    }
  }
  return index;
}

/** The tasks on this network by each of their names. Replicas may share a hostname. */
function groupByName(
  service: string,
  { networkId, network }: ServiceAttachment,
  tasks: readonly RouteBackend[],
): ReadonlyMap<string, readonly RouteBackend[]> {
  const groups = new Map<string, RouteBackend[]>();
  for (const task of tasks) {
    if (task.networks?.some((own) => own.networkId === networkId) !== true) continue;
    const names = listTaskNames(service, task).flatMap((name) => [name, `${name}.${network}`]);
    for (const name of new Set(names.map((each) => each.toLowerCase()))) {
      if (groups.get(name)?.push(task) === undefined) groups.set(name, [task]);
    }
  }
  return groups;
}

/** A standalone container has no slot, and its names are aliases of its route. */
function listTaskNames(service: string, task: RouteBackend): readonly string[] {
  const { taskId, nodeId, slot, hostname = [] } = task;
  if (slot === undefined) return [];
  // A global service's task has its node's id in place of a slot.
  const places = slot === 0 ? [slot, nodeId] : [slot];
  const names = places.map((place) => `${service}.${place}.${taskId}`);
  return [containerId(taskId).slice(0, 12), ...names, hostname].flat();
}

function toAddressData(address: string, ipv6: string | undefined): readonly DnsAddressData[] {
  const own = { type: "A", address } as const;
  return ipv6 === undefined ? [own] : [own, { type: "AAAA", address: ipv6 }];
}

/**
 * All names of a service: its name and aliases, each also with ".<network>". "shop_api" in the
 * stack "shop" is also "api.shop".
 */
function listNames(
  service: string,
  stack: string | undefined,
  { aliases, network }: ServiceAttachment,
): readonly string[] {
  const prefix = `${stack}_`;
  const short =
    stack !== undefined && service.startsWith(prefix) ? service.slice(prefix.length) : "";
  const plain = [service, ...aliases];
  return [
    ...plain,
    ...plain.map((name) => `${name}.${network}`),
    ...(short === "" ? [] : [`${short}.${stack}`]),
  ];
}
