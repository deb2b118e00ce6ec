/** A set of IPv4 and IPv6 prefixes, and the addresses that are tested against it. */
import { formatAddress, parseAddress, parseSubnet } from "./ipv4.ts";
import { formatIpv6, parseIpv6, parseIpv6Subnet } from "./ipv6.ts";

/** IPv4 is a number, and IPv6 a bigint. */
export type IpAddress = number | bigint;

export interface IpRange {
  readonly first: IpAddress;
  readonly last: IpAddress;
}

/** An IPv4 address in IPv6 form, such as `::ffff:192.0.2.7`, counts as IPv4. */
export function parseIpAddress(text: string): IpAddress | undefined {
  const ipv4 = parseAddress(text.replace(/^::ffff:/i, ""));
  if (ipv4 !== undefined) return ipv4;
  const ipv6 = parseIpv6(text);
  return ipv6 === undefined ? undefined : unmapIpAddress(ipv6);
}

export function unmapIpAddress(ipv6: bigint): IpAddress {
  return ipv6 >> 32n === 0xff_ffn ? Number(BigInt.asUintN(32, ipv6)) : ipv6;
}

export function formatIpAddress(address: IpAddress): string {
  return typeof address === "number" ? formatAddress(address) : formatIpv6(address);
}

/** Takes a prefix, or a single address. */
export function parseIpRange(text: string): IpRange | undefined {
  const address = parseIpAddress(text);
  if (address !== undefined) return { first: address, last: address };
  const ipv4 = parseSubnet(text);
  if (ipv4 !== undefined) return { first: ipv4.base, last: ipv4.base + ipv4.size - 1 };
  const ipv6 = parseIpv6Subnet(text);
  return ipv6 && { first: ipv6.base, last: ipv6.base + 2n ** BigInt(128 - ipv6.bits) - 1n };
}

export function isInIpRanges(ranges: readonly IpRange[], address: IpAddress | undefined): boolean {
  if (address === undefined) return false;
  return ranges.some(
    ({ first, last }) => typeof first === typeof address && first <= address && address <= last,
  );
}

export function containsIpRange(outer: IpRange, { first, last }: IpRange): boolean {
  return isInIpRanges([outer], first) && isInIpRanges([outer], last);
}
