/**
 * The cluster setting that says on which addresses of a node published ports listen. Its entries
 * are `all`, `advertised`, IP addresses and prefixes.
 *
 * Invariant:
 * A1. Without the setting a node listens only where clients of its advertised address arrive, as in
 *     earlier releases. So an upgrade exposes no port on another address.
 */
import { formatAddress, formatSubnet, parseSubnet, subnetContains } from "../ipv4.ts";
import { formatIpv6, formatIpv6Subnet, ipv6Overlaps, parseIpv6Subnet } from "../ipv6.ts";
import { PUBLISH_ADDRESSES_MAX, PUBLISH_ENTRIES_MAX } from "../limits.ts";
import { fail, ok, type Result } from "../result.ts";
import { selectWithinLimit } from "../within-limit.ts";
import { getListenHost, type NodeConfig } from "./node-config.ts";

export type PublishAddresses = readonly string[];

export const PUBLISH_ALL = "all";
export const PUBLISH_ADVERTISED = "advertised";
const LOCALHOST = "127.0.0.1";

export type PublishingNode = Pick<NodeConfig, "address" | "listenAddress"> &
  Partial<Pick<NodeConfig, "local">>;

/** Returns the entries in canonical form, without duplicates. */
export function parsePublishAddresses(
  entries: readonly string[],
): Result<PublishAddresses, string> {
  const parsed = new Set<string>();
  for (const entry of entries) {
    const isKeyword = entry === PUBLISH_ALL || entry === PUBLISH_ADVERTISED;
    const canonical = isKeyword ? entry : toCanonicalPrefix(entry);
    if (canonical === undefined) {
      const expected = `${PUBLISH_ALL}, ${PUBLISH_ADVERTISED}, an IP address or a CIDR prefix`;
      return fail(`${JSON.stringify(entry)} is not ${expected}`);
    }
    if (canonical === "0.0.0.0" || canonical === "::") {
      return fail(`no host has the address ${canonical}: use ${PUBLISH_ALL} or ${canonical}/0`);
    }
    parsed.add(canonical);
  }
  if (parsed.size === 0 || parsed.size > PUBLISH_ENTRIES_MAX) {
    return fail(`expected 1 to ${PUBLISH_ENTRIES_MAX} entries, got ${parsed.size}`);
  }
  if (parsed.has(PUBLISH_ALL) && parsed.size > 1) {
    return fail(`${PUBLISH_ALL} cannot be combined with other entries`);
  }
  return ok([...parsed]);
}

/**
 * The setting as it applies to one node. A node at a loopback address other than 127.0.0.1 shares
 * its host with other nodes, so `all` does not give it the host's addresses.
 */
export function resolvePublishAddresses(
  setting: PublishAddresses | undefined,
  node: PublishingNode,
): PublishAddresses {
  if (setting === undefined || node.local === true) return [PUBLISH_ADVERTISED];
  const isShared = setting.includes(PUBLISH_ALL) && isLoopbackAlias(getListenHost(node));
  return isShared ? [PUBLISH_ADVERTISED] : setting;
}

export interface HostAddresses {
  /** The addresses of the host's interfaces. */
  readonly interfaces: readonly string[];
  /** The advertised addresses of the cluster's nodes. Several nodes may be on this host. */
  readonly nodes: readonly string[];
  /** The addresses on which the ports listen now. At the limit, these stay. */
  readonly listening?: readonly string[];
}

/** Where clients of the advertised address arrive. Behind NAT, that is the listen address. */
export function selectOwnAddress(node: PublishingNode, interfaces: readonly string[]): string {
  return interfaces.includes(node.address) ? node.address : getListenHost(node);
}

/** The addresses on which a node's published ports listen, its own first. */
export function selectListenAddresses(
  setting: PublishAddresses | undefined,
  node: PublishingNode,
  host: HostAddresses,
): readonly string[] {
  const matching = listMatchingAddresses(setting, node, host);
  return selectWithinLimit(matching, new Set(host.listening), PUBLISH_ADDRESSES_MAX);
}

/** The addresses that the setting selects, without regard to their limit. */
export function listMatchingAddresses(
  setting: PublishAddresses | undefined,
  node: PublishingNode,
  { interfaces, nodes }: HostAddresses,
): readonly string[] {
  const host = selectOwnAddress(node, interfaces);
  if (setting === undefined || node.local === true) return [host]; // A1
  const entries = resolvePublishAddresses(setting, node);
  const own = toCanonicalPrefix(host) ?? host;
  // Tasks reach their node at a link-local address, even those of an internal network.
  const others = interfaces.filter((address) => !isLinkLocal(address) && !nodes.includes(address));
  const isChosen = (address: string): boolean =>
    entries.some((entry) =>
      entry === PUBLISH_ADVERTISED ? address === own : containsAddress(entry, address),
    );
  return [...new Set([own, ...others.toSorted()])].filter(isChosen);
}

/** True for 127.x.y.z, except 127.0.0.1. */
export function isLoopbackAlias(address: string): boolean {
  return address.startsWith("127.") && address !== LOCALHOST;
}

function isLinkLocal(address: string): boolean {
  return containsAddress("169.254.0.0/16", address) || containsAddress("fe80::/10", address);
}

/** False if `address` is a host name. */
function containsAddress(entry: string, address: string): boolean {
  const [inner4, inner6] = [parseIpv4Prefix(address), parseIpv6Prefix(address)];
  if (entry === PUBLISH_ALL) return (inner4 ?? inner6) !== undefined;
  const [outer4, outer6] = [parseIpv4Prefix(entry), parseIpv6Prefix(entry)];
  if (outer4 !== undefined && inner4 !== undefined) return subnetContains(outer4, inner4);
  return outer6 !== undefined && inner6 !== undefined && ipv6Overlaps(outer6, inner6);
}

/** A single address is written without its length. Undefined if `text` is not a prefix. */
function toCanonicalPrefix(text: string): string | undefined {
  const ipv4 = parseIpv4Prefix(text);
  if (ipv4 !== undefined) return ipv4.bits === 32 ? formatAddress(ipv4.base) : formatSubnet(ipv4);
  const ipv6 = parseIpv6Prefix(text);
  if (ipv6 === undefined) return undefined;
  return ipv6.bits === 128 ? formatIpv6(ipv6.base) : formatIpv6Subnet(ipv6);
}

function parseIpv4Prefix(text: string) {
  return parseSubnet(text.includes("/") ? text : `${text}/32`);
}

function parseIpv6Prefix(text: string) {
  return parseIpv6Subnet(text.includes("/") ? text : `${text}/128`);
}
