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
 */
import {
  type AllocatableRange,
  countAddresses,
  getAllocatableRange,
} from "@skein/common/address-range";
import type { NetworkId } from "@skein/common/ids";
import { formatAddress, parseAddress, parseSubnet } from "@skein/common/ipv4";
import type { OverlayNetwork, ReleasedAddress } from "@skein/common/model/network";
import { ADDRESS_COOLDOWN_MS } from "./limits.ts";

/** How many addresses of the network are available at `now`, given that `held` are in use. */
export function countFreeAddresses(network: OverlayNetwork, held: number, now: number): number {
  const resting = listQuarantinedAddresses(network, now).length;
  return Math.max(0, countNetworkAddresses(network) - held - resting);
}

export function countNetworkAddresses(network: OverlayNetwork): number {
  return countAddresses(getNetworkAllocatableRange(network));
}

/** When the next released address may be reused, or undefined if no address is waiting for that. */
export function nextAddressReusableAt(network: OverlayNetwork): number | undefined {
  const [first, ...others] = network.resting;
  if (first === undefined) return undefined;
  const since = others.reduce((least, entry) => Math.min(least, entry.since), first.since);
  return since + ADDRESS_COOLDOWN_MS;
}

/** Why a task waits, for `service ps`. */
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

export function listQuarantinedAddresses(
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

/** Whether the address may be allocated, provided that nothing holds it (N2, N3). */
export function isAllocatable(network: OverlayNetwork, address: string, now: number): boolean {
  const value = parseAddress(address);
  if (value === undefined || formatAddress(value) !== address) return false;
  const { first, last, barred } = getNetworkAllocatableRange(network);
  const host = value - (parseSubnet(network.subnet)?.base ?? 0);
  const isCooling = listQuarantinedAddresses(network, now).some((entry) => entry.host === host);
  return value >= first && value <= last && !barred.has(value) && !isCooling;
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
  readonly #counts = new Map<NetworkId, number>();

  holder(address: string): string | undefined {
    return this.#holders.get(address);
  }

  held(network: NetworkId): number {
    return this.#counts.get(network) ?? 0;
  }

  take(network: NetworkId, address: string, holder: string): void {
    if (!this.#holders.has(address)) this.#counts.set(network, this.held(network) + 1);
    this.#holders.set(address, holder);
  }

  /** Only the holder can release: in one commit, the next holder's row may be written first. */
  release(network: NetworkId, address: string, holder: string): void {
    if (this.#holders.get(address) !== holder) return;
    this.#holders.delete(address);
    const left = this.held(network) - 1;
    if (left > 0) this.#counts.set(network, left);
    else this.#counts.delete(network);
  }
}
