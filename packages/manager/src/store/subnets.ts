/**
 * Divides the cluster's pool. The lower half holds the address that every task gets, and the upper
 * half holds the subnets of overlay networks. Where tasks share the host's network (the loopback
 * plane), subnets must be in the upper half. Otherwise any subnet that overlaps no other is valid.
 *
 * Invariants:
 *   U1. Network subnets are disjoint from each other and from the task addresses, so an address has
 *       one holder in the whole cluster. Only a removed network may overlap another (N5).
 *   U2. The lowest free subnet is chosen, so the result depends only on the state.
 */
import {
  formatAddress,
  formatSubnet,
  parseAddress,
  parseSubnet,
  type Subnet,
  subnetContains,
  subnetsOverlap,
} from "@skein/common/ipv4";
import type { OverlayNetwork } from "@skein/common/model/network";
import { fail, ok, type Result } from "@skein/common/result";
import { NETWORK_PREFIX_BITS } from "./limits.ts";

/** Prefix length of a network's largest subnet. Keeps the search for a free address short. */
const SUBNET_BITS_MIN = 16;
/** Prefix length of a network's smallest subnet: five usable addresses. */
const SUBNET_BITS_MAX = 29;
/** A pool is divided if its prefix is at most this long. A smaller pool holds only tasks. */
const DIVIDED_BITS_MAX = 20;

/** The part of the pool that tasks get their first address from, as a prefix. */
export function getTaskAddressRange(pool: string): string {
  const parsed = parseSubnet(pool);
  if (parsed === undefined || parsed.bits > DIVIDED_BITS_MAX) return pool;
  return formatSubnet({ base: parsed.base, size: parsed.size / 2, bits: parsed.bits + 1 });
}

/** The part of the pool for network subnets, or undefined if the pool is too small. */
export function getNetworkSubnetRange(pool: string): Subnet | undefined {
  const parsed = parseSubnet(pool);
  if (parsed === undefined || parsed.bits > DIVIDED_BITS_MAX) return undefined;
  const size = parsed.size / 2;
  return { base: parsed.base + size, size, bits: parsed.bits + 1 };
}

export interface AddressSpace {
  readonly pool: string;
  readonly plane: "loopback" | "rootless" | "kernel";
  /** The prefix length of a subnet that is not requested. */
  readonly subnetBits?: number | undefined;
  /** Those that the subnet must not overlap. */
  readonly networks: readonly OverlayNetwork[];
}

/** The error completes "Cannot create network NAME: …". */
export function chooseSubnet(space: AddressSpace, requested: string | undefined) {
  return requested === undefined ? firstFree(space) : checkRequested(space, requested);
}

function firstFree({ pool, networks, subnetBits }: AddressSpace): Result<Subnet, string> {
  const range = getNetworkSubnetRange(pool);
  if (range === undefined) return fail(`the cluster's pool ${pool} has no room for networks`);
  const bits = Math.max(subnetBits ?? NETWORK_PREFIX_BITS, range.bits);
  const size = 2 ** (32 - bits);
  const taken = networks.flatMap((network) => parseSubnet(network.subnet) ?? []);
  for (let base = range.base; base < range.base + range.size; base += size) {
    const candidate = { base, size, bits };
    if (!taken.some((other) => subnetsOverlap(other, candidate))) return ok(candidate);
  }
  const remedy = "remove a network, or give a smaller --subnet inside it";
  return fail(`no /${bits} is free in ${formatSubnet(range)}: ${remedy}`);
}

function checkRequested(space: AddressSpace, requested: string): Result<Subnet, string> {
  const subnet = parseSubnet(requested);
  if (subnet === undefined) return fail(`invalid subnet ${requested}: an IPv4 prefix is needed`);
  if (subnet.bits < SUBNET_BITS_MIN || subnet.bits > SUBNET_BITS_MAX) {
    return fail(`subnet ${requested} is not between /${SUBNET_BITS_MIN} and /${SUBNET_BITS_MAX}`);
  }
  const tasks = parseSubnet(getTaskAddressRange(space.pool));
  const range = getNetworkSubnetRange(space.pool);
  if (space.plane === "loopback" && (range === undefined || !subnetContains(range, subnet))) {
    const only = range === undefined ? "none" : formatSubnet(range);
    return fail(
      `subnet ${requested} cannot be realised on the loopback plane: ` +
        `only subnets of ${only} can, or leave --subnet out`,
    );
  }
  if (tasks !== undefined && subnetsOverlap(tasks, subnet)) {
    return fail(`subnet ${requested} overlaps with the addresses of tasks, ${formatSubnet(tasks)}`);
  }
  const other = space.networks.find((network) => {
    const taken = parseSubnet(network.subnet);
    return taken !== undefined && subnetsOverlap(taken, subnet);
  });
  if (other === undefined) return ok(subnet);
  const suffix = other.removedAt === undefined ? "" : ", whose addresses still rest";
  return fail(
    `Pool overlaps with other one on this address space: ${other.subnet} ` +
      `of network ${other.spec.name}${suffix}`,
  );
}

/** Returns the requested gateway if it is in the subnet. The default is the first host. */
export function chooseGateway(
  subnet: Subnet,
  requested: string | undefined,
): Result<string, string> {
  if (requested === undefined) return ok(formatAddress(subnet.base + 1));
  const gateway = parseAddress(requested);
  const isInside =
    gateway !== undefined && gateway > subnet.base && gateway < subnet.base + subnet.size - 1;
  if (!isInside) return fail(`no matching subnet for gateway ${requested}`);
  return ok(formatAddress(gateway));
}
