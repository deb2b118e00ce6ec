/**
 * Chooses networks' IPv6 subnets. Each cluster derives its own prefix from its id (RFC 4193: `fd`
 * plus 40 bits that are probably unique). A network gets a /64 of that prefix, or the subnet that
 * the user requested. IPv6 addresses are not stored. Each derives from an IPv4 address
 * (`deriveIpv6Address`) and shares its holder and its cool-down.
 *
 * Invariants, as for IPv4 (subnets.ts):
 *   I1. Subnets of networks that are not removed are disjoint.
 *   I2. The lowest free subnet is chosen, so the result depends only on the state.
 */
import type { Ipv6Subnet } from "@skein/common/ipv6";
import { formatIpv6Subnet, ipv6Overlaps, parseIpv6Subnet } from "@skein/common/ipv6";
import type { OverlayNetwork } from "@skein/common/model/network";
import { fail, ok, type Result } from "@skein/common/result";
import { StateHash } from "./digest.ts";

/** Prefix length of a network's largest IPv6 subnet: the usual allocation for one site. */
const SUBNET6_BITS_MIN = 48;
/** Prefix length of a network's smallest IPv6 subnet: room for every IPv4 host number. */
const SUBNET6_BITS_MAX = 96;
/** Prefix length of a subnet that the cluster chooses. */
const NETWORK_BITS = 64;
/** Matches global (2000::/3) and unique local (fc00::/7) unicast addresses. */
const UNICAST = /^([23][\da-f]{3}|f[cd][\da-f]{2}):/;

/** The error completes "Cannot create network NAME: …". */
export function chooseSubnet6(
  clusterId: string,
  networks: readonly OverlayNetwork[],
  requested: string | undefined,
): Result<string, string> {
  const taken = networks.flatMap(({ subnet6, spec }) => {
    const subnet = parseIpv6Subnet(subnet6 ?? "");
    return subnet === undefined ? [] : [{ subnet, name: spec.name }];
  });
  const holder = (subnet: Ipv6Subnet) => taken.find((other) => ipv6Overlaps(other.subnet, subnet));
  if (requested === undefined) return ok(formatIpv6Subnet(firstFree(ownPrefix(clusterId), holder)));
  const subnet = parseIpv6Subnet(requested);
  if (subnet === undefined) return fail(`invalid subnet ${requested}: an IPv6 prefix is needed`);
  const text = formatIpv6Subnet(subnet);
  if (subnet.bits < SUBNET6_BITS_MIN || subnet.bits > SUBNET6_BITS_MAX) {
    return fail(`subnet ${requested} is not between /${SUBNET6_BITS_MIN} and /${SUBNET6_BITS_MAX}`);
  }
  if (!UNICAST.test(text)) return fail(`subnet ${requested} is not for hosts: use one of fd00::/8`);
  const other = holder(subnet);
  if (other === undefined) return ok(text);
  return fail(`subnet ${requested} overlaps with that of network ${other.name}`);
}

/** Each iteration skips one network, so the number of networks bounds the loop. */
function firstFree(
  from: bigint,
  holder: (subnet: Ipv6Subnet) => { readonly subnet: Ipv6Subnet } | undefined,
): Ipv6Subnet {
  const size = 2n ** BigInt(128 - NETWORK_BITS);
  let free = { base: from, bits: NETWORK_BITS };
  for (let found = holder(free); found !== undefined; found = holder(free)) {
    const { base, bits } = found.subnet;
    const end = base + 2n ** BigInt(128 - bits);
    free = { base: ((end + size - 1n) / size) * size, bits: NETWORK_BITS };
  }
  return free;
}

function ownPrefix(clusterId: string): bigint {
  const hash = new StateHash();
  hash.add("prefix", clusterId);
  return (0xfdn << 120n) + (BigInt(`0x${hash.hex().slice(0, 10)}`) << 80n);
}
