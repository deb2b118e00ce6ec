/**
 * Audits the address space by recounting every holder, which is slow but simple. Tests run it after
 * each command, and `skein network doctor` runs it on a live cluster.
 */

import { formatSubnet, parseAddress, parseSubnet } from "@skein/common/ipv4";
import {
  deriveIpv6Address,
  formatIpv6Subnet,
  ipv6Overlaps,
  parseIpv6Subnet,
} from "@skein/common/ipv6";
import type { NetworkAddress, OverlayNetwork } from "@skein/common/model/network";
import { getNetworkAllocatableRange } from "./network-addresses.ts";
import { getTaskAddressRange } from "./subnets.ts";
import type { ClusterView } from "./view.ts";

/** Checks N1, N3, U1 and the index of holders. */
export function findNetworkViolations(view: ClusterView): readonly string[] {
  const networks = view.networks.list();
  const current = networks.filter(({ removedAt }) => removedAt === undefined);
  const live = view.services.list().filter(({ removed }) => removed !== true);
  const attached = view.nodes.list().flatMap(({ attachments = [] }) => attachments);
  const held = [
    ...view.tasks.list().flatMap((task) => task.networks ?? []),
    ...live.flatMap(({ vips = [] }) => vips),
    ...attached,
  ];
  const subnets = [
    getTaskAddressRange(view.cluster?.taskPool ?? ""),
    ...current.map((network) => network.subnet),
  ]
    .flatMap((cidr) => parseSubnet(cidr) ?? [])
    .toSorted((a, b) => a.base - b.base);
  const names = current.map(({ spec }) => spec.name);
  const addresses = held.flatMap(({ networkId, address }) => [
    address,
    deriveIpv6Address(view.networks.get(networkId) ?? {}, address) ?? [],
  ]);
  return [
    ...repeated(addresses.flat()).map((address) => `address ${address} twice`),
    ...repeated(names).map((name) => `network name ${name} twice`),
    ...repeated(networks.map(({ vni }) => String(vni))).map((vni) => `network ${vni} twice`),
    ...subnets
      .filter((subnet, at) => subnet.base + subnet.size > (subnets[at + 1]?.base ?? Infinity))
      .map((subnet) => `subnet ${formatSubnet(subnet)} overlaps with the next`),
    ...held.flatMap((address) => strayAddress(view, address)),
    ...networks
      .filter(
        ({ id }) =>
          view.networkAddresses(id).size !== held.filter((h) => h.networkId === id).length,
      )
      .map(({ id }) => `network ${id} counts its addresses wrongly`),
    ...attached
      .filter(({ networkId }) => !isAttachable(view.networks.get(networkId)))
      .map(({ name }) => `container ${name} is on a network that is removed or not attachable`),
    ...ipv6Faults(current),
  ];
}

function isAttachable(network: OverlayNetwork | undefined): boolean {
  return network?.spec.attachable === true && network.removedAt === undefined;
}

function ipv6Faults(networks: readonly OverlayNetwork[]): readonly string[] {
  const subnets = networks
    .flatMap(({ subnet6 }) => parseIpv6Subnet(subnet6 ?? "") ?? [])
    .toSorted((a, b) => (a.base < b.base ? -1 : 1));
  return [
    ...networks
      .filter(({ spec, subnet6 }) => (spec.ipv6 === true) !== (subnet6 !== undefined))
      .map(({ spec }) => `network ${spec.name} has the wrong families of addresses`),
    ...subnets
      .filter((subnet, at) => at > 0 && ipv6Overlaps(subnets[at - 1] ?? subnet, subnet))
      .map((subnet) => `subnet ${formatIpv6Subnet(subnet)} overlaps with the one before`),
  ];
}

function strayAddress(view: ClusterView, { networkId, address }: NetworkAddress) {
  const network = view.networks.get(networkId);
  const span = network && getNetworkAllocatableRange(network);
  const value = parseAddress(address) ?? -1;
  const isInside = span !== undefined && value >= span.first && value <= span.last;
  return isInside && !span.barred.has(value) ? [] : [`address ${address} is in no network`];
}

function repeated(values: readonly string[]): readonly string[] {
  const seen = new Set<string>();
  return values.filter((value) => seen.size === seen.add(value).size);
}
