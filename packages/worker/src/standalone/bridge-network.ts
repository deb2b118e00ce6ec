/** Validates requests for a node's bridge networks, and allocates their subnets and addresses. */

import { getAllocatableRange, type IpamRules } from "@skein/common/address-range";
import { apiError, badRequest, type Checked } from "@skein/common/api/api-error";
import { getBridgeGateway } from "@skein/common/api/container-standalone";
import {
  type EngineAddressPool,
  type EngineNetworkCreate,
  validateAddressRange,
} from "@skein/common/api/network-request";
import { must } from "@skein/common/assert";
import { chooseUnroutedSubnet } from "@skein/common/hidden-routes";
import {
  formatAddress,
  formatSubnet,
  parseAddress,
  parseSubnet,
  type Subnet,
  subnetsOverlap,
} from "@skein/common/ipv4";
import { classifyBridgeOption } from "@skein/common/model/network-options";
import { ok } from "@skein/common/result";
import { count, type Decoded, flag } from "@skein/common/schema";
import * as v from "valibot";
import { bridgeIpv6Schema } from "./bridge-ipv6.ts";

export const bridgeNetworkSchema = v.object({
  id: v.string(),
  name: v.string(),
  driver: v.picklist(["bridge", "host", "null"]),
  /** Empty for `host` and `none`. */
  subnet: v.string(),
  gateway: v.exactOptional(v.string()),
  /** `--ip-range` and `--aux-address`. */
  range: v.exactOptional(v.string()),
  reserved: v.exactOptional(v.record(v.string(), v.string())),
  ipv6: v.exactOptional(bridgeIpv6Schema),
  options: v.exactOptional(v.record(v.string(), v.string())),
  internal: flag,
  attachable: flag,
  labels: v.record(v.string(), v.string()),
  createdAt: count,
});
export type BridgeNetwork = Decoded<typeof bridgeNetworkSchema>;

const POOL = must(parseSubnet("172.16.0.0/12"), "the pool of bridge networks");
/** Docker's own networks begin at 172.18.0.0, too. */
const FIRST = POOL.base + 2 * 2 ** 16;
const BITS = 20;
const RESERVED = parseAll(["0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "224.0.0.0/3"]);

/** By name, id, or the beginning of an id. A short name such as "db" is never taken for an id. */
export function findByReference<Network extends Pick<BridgeNetwork, "id" | "name">>(
  networks: readonly Network[],
  reference: string,
): Network | undefined {
  return (
    networks.find(({ name }) => name === reference) ??
    networks.find(({ id }) => reference.length >= 6 && id.startsWith(reference))
  );
}

/** Returns why the request is refused. The text follows "Cannot create network NAME: ". */
export function checkBridgeOptions(request: EngineNetworkCreate): string | undefined {
  const { Driver: driver = "bridge", IPAM: ipam = {} } = request;
  const { pool, pool6, hasMore } = splitBridgePools(request);
  if (!["bridge", "default"].includes(driver))
    return `there is no driver ${driver}: use bridge or overlay`;
  if (pool.Gateway !== undefined && pool.Subnet === undefined) {
    return "a gateway requires --subnet";
  }
  if (pool6 !== undefined && request.EnableIPv6 !== true) {
    return `the subnet ${pool6.Subnet} is an IPv6 subnet, which requires --ipv6`;
  }
  for (const [key, value] of Object.entries(request.Options ?? {})) {
    const support = classifyBridgeOption(key, value);
    if (support.kind === "refused") return support.reason;
  }
  const options = {
    "--ipv4=false": request.EnableIPv4 === false,
    "an IPv6 --aux-address": pool6?.AuxiliaryAddresses !== undefined,
    "--ingress": request.Ingress === true,
    "--scope swarm": request.Scope === "swarm",
    "--config-only": request.ConfigOnly === true,
    "--config-from": request.ConfigFrom?.Network !== undefined,
    "--ipam-driver": (ipam.Driver ?? "default") !== "default",
    "--ipam-opt": ipam.Options !== undefined,
    "a second --subnet": hasMore,
  };
  const [option] = Object.entries(options).find(([, isSet]) => isSet) ?? [];
  return option === undefined
    ? validateAddressRange(pool)
    : `bridge networks do not support ${option}`;
}

/** The first address pool of each IP family. */
export function splitBridgePools({ IPAM }: EngineNetworkCreate) {
  const isIpv6 = ({ Subnet = "" }: EngineAddressPool): boolean => Subnet.includes(":");
  const [pool = {}, ...more] = (IPAM?.Config ?? []).filter((each) => !isIpv6(each));
  const [pool6, ...more6] = (IPAM?.Config ?? []).filter(isIpv6);
  return { pool, pool6, hasMore: more.length + more6.length > 0 };
}

/** The warnings for options that have no effect. */
export function listIgnoredBridgeOptions({ options = {} }: BridgeNetwork): readonly string[] {
  return Object.entries(options).flatMap(([key, value]) => {
    const support = classifyBridgeOption(key, value);
    return support.kind === "ignored" ? `option ${key} ignored: ${support.reason}` : [];
  });
}

/** `avoided` lists the machine's own networks, which an overlapping bridge would hide. */
export function chooseBridgeSubnet(
  requested: string | undefined,
  taken: readonly string[],
  avoided: readonly Subnet[],
): Checked<string> {
  if (requested !== undefined) {
    const subnet = parseSubnet(requested);
    if (subnet === undefined || subnet.bits < 8 || subnet.bits > 30 || overlaps(subnet, RESERVED)) {
      return badRequest(
        `invalid subnet ${requested}: expected a private IPv4 prefix from /8 to /30`,
      );
    }
    if (!overlaps(subnet, parseAll(taken))) return ok(formatSubnet(subnet));
    const message = "invalid pool request: Pool overlaps with other one on this address space";
    return apiError(403, "bad-request", message);
  }
  const used = parseAll(taken);
  const size = 2 ** (32 - BITS);
  const free: Subnet[] = [];
  for (let base = FIRST; base < POOL.base + POOL.size; base += size) {
    const subnet = { base, size, bits: BITS };
    if (!overlaps(subnet, used)) free.push(subnet);
  }
  const chosen = chooseUnroutedSubnet(free, avoided);
  if (chosen !== undefined) return ok(formatSubnet(chosen));
  return badRequest("all predefined address pools have been fully subnetted\nSpecify --subnet.");
}

type Addressed = Pick<BridgeNetwork, "name" | "subnet" | "gateway" | "range" | "reserved">;

export function bridgeAddressRules(network: Addressed): IpamRules {
  return { ...network, gateway: getBridgeGateway(network) };
}

/** Returns the requested address, even outside the range, or else the range's lowest free one. */
export function chooseBridgeAddress(
  network: Addressed,
  requested: string | undefined,
  taken: ReadonlySet<string>,
): Checked<string> {
  const rules = bridgeAddressRules(network);
  const {
    first,
    last,
    barred: reserved,
  } = getAllocatableRange(requested === undefined ? rules : { ...rules, range: network.subnet });
  if (requested !== undefined) {
    const address = parseAddress(requested) ?? 0;
    if (reserved.has(address)) {
      return badRequest(
        `${requested} is the gateway or an auxiliary address of network ${network.name}`,
      );
    }
    if (address >= first && address <= last) return ok(formatAddress(address));
    return badRequest(
      `invalid address ${requested}: network ${network.name} has ${network.subnet}`,
    );
  }
  for (let address = first; address <= last; address += 1) {
    if (reserved.has(address) || taken.has(formatAddress(address))) continue;
    return ok(formatAddress(address));
  }
  return badRequest(`network ${network.name} has no free address\nRemove stopped containers.`);
}

/** Has an address for each container that a node may hold. No bridge network can overlap it. */
const GATEWAY_BRIDGE = { name: "docker_gwbridge", subnet: "169.254.252.0/22" };

/** Chooses the `bridgeAddress` of a container on an overlay network. */
export function chooseGatewayBridgeAddress(taken: ReadonlySet<string>): Checked<string> {
  return chooseBridgeAddress(GATEWAY_BRIDGE, undefined, taken);
}

/** Has an address for each running build. No bridge network can overlap it either. */
const BUILD_BRIDGE = { name: "builds", subnet: "169.254.251.224/27" };

export function chooseBuildAddress(taken: ReadonlySet<string>): string {
  const address = chooseBridgeAddress(BUILD_BRIDGE, undefined, taken);
  if (!address.ok) throw new Error("all addresses for builds are in use");
  return address.value;
}

const LINK_LOCAL = parseAll(["169.254.0.0/16"]);
/** The node's own: the gateways of inner networks, and the two bridges above. */
const LINK_LOCAL_RESERVED = [
  "169.254.0.0/24",
  "169.254.65.0/24",
  BUILD_BRIDGE.subnet,
  GATEWAY_BRIDGE.subnet,
];

/** Returns why a container cannot have this `--link-local-ip`. */
export function checkLinkLocalAddress(text: string): string | undefined {
  const host = { base: parseAddress(text) ?? 0, size: 1, bits: 32 };
  const isValid = formatAddress(host.base) === text && overlaps(host, LINK_LOCAL);
  if (isValid && !overlaps(host, parseAll(LINK_LOCAL_RESERVED))) return undefined;
  const reserved = LINK_LOCAL_RESERVED.join(", ");
  return `invalid link-local address ${text}: use one of 169.254.0.0/16 outside ${reserved}`;
}

function overlaps(subnet: Subnet, others: readonly Subnet[]): boolean {
  return others.some((other) => subnetsOverlap(other, subnet));
}

function parseAll(texts: readonly string[]): readonly Subnet[] {
  return texts.flatMap((text) => parseSubnet(text) ?? []);
}
