/**
 * Allocates overlay network addresses: those of tasks, services and standalone containers.
 *
 * Invariants:
 *   N1. An address is held by at most one task, service or container.
 *   N2. A released address cools down for `ADDRESS_COOLDOWN_MS` of store time before reuse.
 *       By then no table, cache or connection on any node refers to its previous holder.
 *   N3. The subnet's first and last address and the gateway are never allocated. Neither are
 *       reserved addresses, nor those outside the network's range.
 *   N4. A task gets all its addresses or none. Otherwise it would be reachable under only some of
 *       its names.
 *   N5. A network inherits the held and cooling addresses of the removed networks that it overlaps,
 *       in either family. Only a virtual IP may take such a cooling address, if no other is free.
 */
import {
  type AllocatableRange,
  countAddresses,
  getAllocatableRange,
} from "@skein/common/address-range";
import type { NetworkId, NodeId } from "@skein/common/ids";
import { formatAddress, parseAddress, parseSubnet } from "@skein/common/ipv4";
import { parseIpv6Subnet } from "@skein/common/ipv6";
import type { OverlayNetwork, ReleasedAddress } from "@skein/common/model/network";
import type { Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { ADDRESS_COOLDOWN_MS } from "./limits.ts";
import { nodeName } from "./node-name.ts";
import type { ClusterView } from "./view.ts";

export interface AddressUse {
  /** When each address that cools down is free. Infinite while a removed network holds it. */
  readonly withheld: ReadonlyMap<number, number>;
  readonly free: number;
  /** The times in `withheld` that are finite. */
  readonly cooldowns: readonly number[];
}

export function getAddressUse(view: ClusterView, network: OverlayNetwork, now: number): AddressUse {
  const { first, last, barred } = getNetworkAllocatableRange(network);
  const own = view.networkAddresses(network.id);
  const withheld = new Map<number, number>();

  for (const other of [network, ...listRemovedNetworks(view)]) {
    for (const shift of other === network ? [0] : listShifts(other, network)) {
      const withhold = (address: number, until: number): void => {
        const value = address + shift;
        if (value < first || value > last || barred.has(value)) return;
        if (other !== network && own.has(formatAddress(value))) return;
        withheld.set(value, Math.max(until, withheld.get(value) ?? 0));
      };
      const base = parseSubnet(other.subnet)?.base ?? 0;
      for (const { host, since } of listQuarantinedAddresses(other, now)) {
        withhold(base + host, since + ADDRESS_COOLDOWN_MS);
      }
      const held = other === network ? [] : view.networkAddresses(other.id).keys();
      for (const address of held) withhold(parseAddress(address) ?? 0, Infinity);
    }
  }

  const free = Math.max(0, countNetworkAddresses(network) - own.size - withheld.size);
  return { withheld, free, cooldowns: [...withheld.values()].filter(Number.isFinite) };
}

const removedNetworks = new WeakMap<readonly OverlayNetwork[], readonly OverlayNetwork[]>();

function listRemovedNetworks(view: ClusterView): readonly OverlayNetwork[] {
  const all = view.networks.list();
  const removed = removedNetworks.get(all) ?? all.filter((row) => row.removedAt !== undefined);
  removedNetworks.set(all, removed);
  return removed;
}

/** For each family in which they share hosts: from an IPv4 address of `old` to its rival (N5). */
function listShifts(old: OverlayNetwork, network: OverlayNetwork): readonly number[] {
  const [from, to] = [old, network].map(({ subnet }) => parseSubnet(subnet));
  const [from6, to6] = [old, network].map(({ subnet6 = "" }) => parseIpv6Subnet(subnet6));
  if (!from || !to) return [];
  const offsets = [from.base - to.base, ...(from6 && to6 ? [Number(from6.base - to6.base)] : [])];
  return offsets
    .filter((offset) => offset > -from.size && offset < to.size)
    .map((offset) => offset + to.base - from.base);
}

/** For a network without a free address. `apply` stores this text, so a change needs a feature. */
export function explainAddressShortage(view: ClusterView, network: OverlayNetwork, now: number) {
  const { spec, subnet } = network;
  const cooling = getAddressUse(view, network, now).cooldowns.length;
  const full = `no address free in network ${spec.name} (${spec.range ?? subnet})`;
  const wait =
    cooling === 0 ? "" : `, ${cooling} in cooldown for up to ${ADDRESS_COOLDOWN_MS / 1000} s`;
  const problem = `${full}: ${countNetworkAddresses(network) - cooling} in use${wait}`;

  const related = [network, ...listRemovedNetworks(view)].filter(
    (old) => listShifts(old, network).length > 0,
  );
  const lost = view.nodes
    .list()
    .find(({ id, status }) => status.state === "down" && findTaskOnNetworks(view, id, related));
  if (lost === undefined) {
    return { problem, remedy: `${cooling === 0 ? "" : "wait, or "}use a larger subnet` };
  }
  const name = nodeName(lost);
  return {
    problem: `${problem}; node ${name} is down, and keeps its addresses for up to 24 hours`,
    remedy: `start ${name}, or remove it permanently: skein node rm --force ${name}`,
  };
}

/** A task of the node that has not ended, and is on one of the networks. */
export function findTaskOnNetworks(
  view: ClusterView,
  id: NodeId,
  among: readonly OverlayNetwork[],
) {
  return view
    .tasksOfNode(id)
    .find((task) => !isTerminal(task.status.state) && among.some((row) => isOnNetwork(task, row)));
}

export function isOnNetwork({ networks = [] }: Task, { id }: OverlayNetwork): boolean {
  return networks.some(({ networkId }) => networkId === id);
}

export function countNetworkAddresses(network: OverlayNetwork): number {
  return countAddresses(getNetworkAllocatableRange(network));
}

/** The text that commands before version 18 store. */
export function describeExhaustedNetwork(
  network: OverlayNetwork,
  held: number,
  now: number,
): string {
  const resting = listQuarantinedAddresses(network, now).length;
  const suffix = resting === 0 ? "" : `, ${resting} rest for ${ADDRESS_COOLDOWN_MS / 1000} s`;
  return (
    `no address free in network ${network.spec.name} (${network.spec.range ?? network.subnet}): ` +
    `${held} in use${suffix}`
  );
}

function listQuarantinedAddresses(
  network: OverlayNetwork,
  now: number,
): readonly ReleasedAddress[] {
  return network.resting.filter((entry) => entry.since + ADDRESS_COOLDOWN_MS > now);
}

/** The addresses that may be allocated (N3). */
export function getNetworkAllocatableRange({
  spec,
  subnet,
  gateway,
}: OverlayNetwork): AllocatableRange {
  return getAllocatableRange({ ...spec, subnet, gateway });
}

/** Whether the address may be allocated, unless it is held or cools down (N3). */
export function isAllocatable(network: OverlayNetwork, address: string): boolean {
  const value = parseAddress(address);
  if (value === undefined || formatAddress(value) !== address) return false;
  const { first, last, barred } = getNetworkAllocatableRange(network);
  return value >= first && value <= last && !barred.has(value);
}

export interface AddressLease {
  /** The network with its cursor advanced. */
  readonly network: OverlayNetwork;
  readonly address: string;
}

export function leaseAddress(
  network: OverlayNetwork,
  now: number,
  isHeld: (address: string) => boolean,
): AddressLease | undefined {
  const subnet = parseSubnet(network.subnet);
  if (subnet === undefined) return undefined;
  const resting = listQuarantinedAddresses(network, now);
  const cooling = new Set(resting.map(({ host }) => subnet.base + host));
  const { first, last, barred } = getNetworkAllocatableRange(network);
  const span = last - first + 1;
  const start = Math.max(0, subnet.base + network.cursor - first);
  for (let step = 0; step < span; step += 1) {
    const value = first + ((start + step) % span);
    const address = formatAddress(value);
    if (barred.has(value) || cooling.has(value) || isHeld(address)) continue;
    const cursor = (value === last ? first : value + 1) - subnet.base;
    return { network: { ...network, cursor, resting }, address };
  }
  return undefined;
}

/** Returns the network with the address recorded as released, which delays its reuse (N2). */
export function startAddressCooldown(
  network: OverlayNetwork,
  address: string,
  now: number,
): OverlayNetwork {
  const subnet = parseSubnet(network.subnet);
  const value = parseAddress(address);
  if (subnet === undefined || value === undefined) return network;
  const host = value - subnet.base;
  const others = listQuarantinedAddresses(network, now).filter((entry) => entry.host !== host);
  return { ...network, resting: [...others, { host, since: now }] };
}

/** An index from each address to its holder, across all networks. */
export class AddressHolders {
  readonly #holders = new Map<string, string>();
  readonly #byNetwork = new Map<NetworkId, Map<string, string>>();

  holder(address: string): string | undefined {
    return this.#holders.get(address);
  }

  held(network: NetworkId): ReadonlyMap<string, string> {
    return this.#byNetwork.get(network) ?? new Map();
  }

  take(network: NetworkId, address: string, holder: string): void {
    const held = this.#byNetwork.get(network) ?? new Map();
    this.#byNetwork.set(network, held.set(address, holder));
    this.#holders.set(address, holder);
  }

  /** Only the holder can release: in one commit, the next holder's row may be written first. */
  release(network: NetworkId, address: string, holder: string): void {
    if (this.#holders.get(address) === holder) this.#holders.delete(address);
    const held = this.#byNetwork.get(network);
    if (held?.get(address) === holder) held.delete(address);
    if (held?.size === 0) this.#byNetwork.delete(network);
  }
}
