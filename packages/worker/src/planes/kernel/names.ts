/**
 * Names of the kernel plane's objects. Several nodes and clusters may share one host, so each
 * name identifies its owner. An agent finds and cleans up only its own objects.
 */
import type { NodeId, TaskId } from "@skein/common/ids";
import { deriveIpv6Address } from "@skein/common/ipv6";

/** Interface names have 15 characters at most. */
const NODE_ID_LENGTH = 6;
const TASK_ID_LENGTH = 7;

/** Prefix of the task interfaces of all nodes, and of the tunnels. */
export const INTERFACE_PREFIX = "sk";

/** The device that carries frames to other hosts. */
export const TUNNEL_DEVICE = "skein0";
/** The device for encrypted networks, whose frames the node's own process carries. */
export const ENCRYPTED_DEVICE = "skein1";
/** Matches both tunnel devices. */
export const TUNNEL_PATTERN = "skein*";

/** Where a node sends and receives probes of the tunnel, and the source that its peers see. */
export const PROBE_ADDRESS = "169.254.64.255";
export const PROBE_SOURCE = "169.254.63.255";
/** A machine's firewall must already admit this port from the plane's interfaces. */
export const PROBE_PORT = 53;

/**
 * A pseudo-machine that stands for everything outside an inner network. Outbound datagrams are
 * tunnelled to it in frames, as to any other host.
 */
export const EGRESS_HOST = "240.255.255.254";

/** The link between an inner network and its machine: the inner end, and the machine's. */
export const HOST_LINK_DEVICE = "host0";
export const HOST_LINK_PREFIX = "veth-sk";
/** Each such link has one address in this range. Clouds use none of it. */
export const HOST_LINK_RANGE = "169.254.128.0/20";

/** Prefix of every interface of the node's tasks. */
export function interfacePrefix(node: NodeId): string {
  return `${INTERFACE_PREFIX}${node.slice(0, NODE_ID_LENGTH)}`;
}

export function taskInterfaceName(node: NodeId, task: TaskId): string {
  return `${interfacePrefix(node)}${task.slice(0, TASK_ID_LENGTH)}`;
}

/** Label of the node's addresses on `lo`. */
export function addressLabel(node: NodeId): string {
  return `lo:${interfacePrefix(node)}`;
}

/** Prefix of every namespace of the node's tasks. */
export function namespacePrefix(node: NodeId): string {
  return `skein-${node.slice(0, NODE_ID_LENGTH)}-`;
}

export function taskNamespaceName(node: NodeId, task: TaskId): string {
  return `${namespacePrefix(node)}${task}`;
}

export const NFT_TABLE_PREFIX = "skein_";

/** The node's table of nftables. */
export function nftTableName(node: NodeId): string {
  return `${NFT_TABLE_PREFIX}${node.slice(0, NODE_ID_LENGTH)}`;
}

/** The route metric that identifies this node's routes in shared routing tables. */
export function routeMetric(node: NodeId): number {
  return 1 + (hash(node) >>> 1);
}

const RULES_FROM = 20_000;
const RULES_NODES = 5000;

/** The first of the two preference numbers that identify the node's routing rules. */
export function rulePreference(node: NodeId): number {
  return RULES_FROM + 2 * (hash(node) % RULES_NODES);
}

/**
 * A host's address as a number. It is both the firewall mark of connections to that host and
 * the id of its routing table, so nothing has to be allocated or stored. Other programs use small
 * numbers or single high bits as marks, which are not machine addresses.
 */
export function firewallMark(host: string): number {
  return host.split(".").reduce((mark, octet) => mark * 256 + Number(octet), 0);
}

/**
 * The firewall mark for connections of encrypted networks. It collides with another host's mark
 * only in a cluster that has, say, both 10.0.0.1 and 138.0.0.1.
 */
export function encryptedFirewallMark(host: string): number {
  return (firewallMark(host) ^ 0x80_00_00_00) >>> 0;
}

/** A tunnel's MAC address. It is unique per machine, or tunnels would confuse their frames. */
export function tunnelMac(host: string): string {
  const octets = host.split(".").map((octet) => Number(octet).toString(16).padStart(2, "0"));
  return ["02", "53", ...octets].join(":");
}

/** Fixed MAC addresses for the ends of each task's veth pair, so that neither needs a lookup. */
export const NODE_MAC = "02:53:6b:65:69:01";
export const TASK_MAC = "02:53:6b:65:69:02";
/** A task's IPv6 next hop towards its node. No interface actually has this address. */
export const NODE_NEXT_HOP_IPV6 = "fe80::1";

/** The IPv6 gateway, made from the IPv4 gateway that tasks see ("Skein" behind `fd`). */
export function toIpv6Gateway(gateway: string): string {
  return deriveIpv6Address({ subnet: "0.0.0.0/0", subnet6: "fd53:6b65:696e::/96" }, gateway) ?? "";
}

/** The IPv6 next hop towards a host. No interface actually has this address. */
export function toIpv6NextHop(host: string): string {
  return deriveIpv6Address({ subnet: "0.0.0.0/0", subnet6: "fe80::/96" }, host) ?? "";
}

/** FNV-1a. */
function hash(text: string): number {
  let value = 0x81_1c_9d_c5;
  for (let at = 0; at < text.length; at += 1) {
    value = Math.imul(value ^ text.charCodeAt(at), 0x01_00_01_93);
  }
  return value >>> 0;
}
