/**
 * IPv6 addresses as numbers. On a dual-stack network the IPv6 address is derived from the IPv4
 * address: a host has the same number in both subnets.
 */
import { parseSubnet } from "./ipv4.ts";

const BITS = 128;
const GROUPS = 8;

/** A prefix as numbers. */
export interface Ipv6Subnet {
  readonly base: bigint;
  readonly bits: number;
}

/** Returns undefined unless `text` is an IPv6 address in hexadecimal groups. */
export function parseIpv6(text: string): bigint | undefined {
  const parts = text.split("::").map((part) => (part === "" ? [] : part.split(":")));
  const [head = [], tail, ...more] = parts;
  const missing = GROUPS - head.length - (tail?.length ?? 0);
  if (more.length > 0 || (tail === undefined ? missing !== 0 : missing < 1)) return undefined;
  const groups = [...head, ...Array.from({ length: missing }, () => "0"), ...(tail ?? [])];
  if (!groups.every((group) => /^[\da-f]{1,4}$/i.test(group))) return undefined;
  return groups.reduce((value, group) => value * 0x1_00_00n + BigInt(`0x${group}`), 0n);
}

/** Undefined when `cidr` is no IPv6 prefix; host bits are cut off. */
export function parseIpv6Subnet(cidr: string): Ipv6Subnet | undefined {
  const [text = "", length = "", ...more] = cidr.split("/");
  const address = parseIpv6(text);
  const bits = Number(length);
  if (address === undefined || more.length > 0) return undefined;
  if (!/^\d{1,3}$/.test(length) || bits > BITS) return undefined;
  return { base: address - (address % subnetSize(bits)), bits };
}

export function formatIpv6Subnet({ base, bits }: Ipv6Subnet): string {
  return `${formatIpv6(base)}/${bits}`;
}

/** As the kernel and Node write it (RFC 5952): the longest run of zero groups is "::". */
export function formatIpv6(address: bigint): string {
  const groups = Array.from({ length: GROUPS }, (_, at) => {
    return BigInt.asUintN(16, address >> BigInt(16 * (GROUPS - 1 - at))).toString(16);
  });
  const text = groups.join(":");
  const runs = text.match(/(?:^|(?<=:))0(?::0)+(?=:|$)/g) ?? [];
  const longest = runs.reduce((best, run) => (run.length > best.length ? run : best), "");
  if (longest === "") return text;
  const at = text.search(new RegExp(`(?:^|(?<=:))${longest}(?=:|$)`));
  const before = text.slice(0, at).replace(/:$/, "");
  return `${before}::${text.slice(at + longest.length).replace(/^:/, "")}`;
}

export function ipv6Overlaps(a: Ipv6Subnet, b: Ipv6Subnet): boolean {
  return a.base < b.base + subnetSize(b.bits) && b.base < a.base + subnetSize(a.bits);
}

/** The distinct prefixes, of one family, that contain none of the others. */
export function listInnermostSubnets(cidrs: readonly string[]): readonly string[] {
  const sorted = [...new Set(cidrs)]
    .map((cidr) => {
      const { base = 0, bits = 32 } = parseSubnet(cidr) ?? {};
      return { cidr, ...(parseIpv6Subnet(cidr) ?? { base: BigInt(base), bits: 96 + bits }) };
    })
    .sort((a, b) => Number(a.base - b.base) || a.bits - b.bits);
  return sorted
    .filter(({ base, bits }, at) => base + subnetSize(bits) <= (sorted[at + 1]?.base ?? Infinity))
    .map(({ cidr }) => cidr);
}

/** A network's subnets: "10.65.128.0/23", and "fd12:3456:789a::/64" where it has IPv6. */
export interface DualStackSubnets {
  readonly subnet?: string;
  readonly subnet6?: string;
  /** A standalone container's address on a bridge network, which is chosen and not derived. */
  readonly address6?: string;
}

/** The IPv6 address that matches an IPv4 address, or undefined if the network has no IPv6. */
export function deriveIpv6Address(
  { subnet, subnet6, address6 }: DualStackSubnets,
  address: string,
): string | undefined {
  if (address6 !== undefined) return address6;
  const parsed = subnet6 === undefined ? undefined : parseIpv6Subnet(subnet6);
  if (subnet === undefined || parsed === undefined) return undefined;
  const hosts = 2 ** (32 - Number(subnet.split("/")[1]));
  const value = address.split(".").reduce((sum, octet) => sum * 256 + Number(octet), 0);
  return formatIpv6(parsed.base + BigInt(value % hosts));
}

function subnetSize(bits: number): bigint {
  return 2n ** BigInt(BITS - bits);
}
