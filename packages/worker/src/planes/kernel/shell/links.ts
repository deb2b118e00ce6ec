/**
 * Reads a node's links from the kernel, keyed like the plan's objects, and manages its two VXLAN
 * devices to other hosts: one plain, one for encryption.
 */

import type { NodeId } from "@skein/common/ids";
import { VXLAN_OVERHEAD_BYTES } from "@skein/common/model/network-options";
import {
  addressLabel,
  ENCRYPTED_DEVICE,
  interfacePrefix,
  routeMetric,
  rulePreference,
  TUNNEL_DEVICE,
  toIpv6Gateway,
  tunnelMac,
} from "../names.ts";
import { type NodeNetworkConfig, planLinkUp } from "../plan.ts";
import { ENCRYPTED_PORT, TUNNEL_PORT } from "../rules.ts";
import type { NetTools } from "./net-tools.ts";

/** MTU of task interfaces when the MTU of the path to other hosts is unknown. */
const KERNEL_MTU_DEFAULT = 1450;

/** Maps `kind key` to the `ip` command that removes the link. */
export type KernelLinks = ReadonlyMap<string, string>;

export async function readKernelLinks(
  tools: NetTools,
  node: NodeNetworkConfig,
): Promise<KernelLinks> {
  const links = new Map<string, string>();
  readAddresses(links, node, await tools.ipJson("addr", "show", "dev", "lo"));
  readNeighbours(links, node, await tools.ipJson("neigh", "show", "nud", "permanent"));
  // Parsed as text, because in JSON the tunnel's destination overwrites the route's.
  const routes = await tools.ip("-4", "-o", "route", "show", "table", "all");
  readRoutes(links, node.id, { option: "", text: routes });
  readRules(links, node.id, { option: "", found: await tools.ipJson("-4", "rule", "show") });
  // A host may have no IPv6 at all.
  const text = await tools.ip("-6", "-o", "route", "show", "table", "all").catch(() => "");
  readRoutes(links, node.id, { option: "-6 ", text });
  const found = await tools.ipJson("-6", "rule", "show").catch(() => []);
  readRules(links, node.id, { option: "-6 ", found });
  return links;
}

/** A JSON field as a string. Empty unless it is a string or a number. */
function readJsonField(row: unknown, key: string): string {
  const value: unknown =
    typeof row === "object" && row !== null ? Reflect.get(row, key) : undefined;
  return typeof value === "string" || typeof value === "number" ? String(value) : "";
}

function rows(row: unknown, key: string): readonly unknown[] {
  const value: unknown =
    typeof row === "object" && row !== null ? Reflect.get(row, key) : undefined;
  return Array.isArray(value) ? value : [];
}

type Found = Map<string, string>;

function readAddresses(links: Found, node: NodeNetworkConfig, found: readonly unknown[]): void {
  // IPv6 addresses have no labels, so the gateway is recognized by its address.
  const ipv6Gateway = toIpv6Gateway(node.gateway);
  for (const info of found.flatMap((link) => rows(link, "addr_info"))) {
    const address = readJsonField(info, "local");
    if (readJsonField(info, "label") !== addressLabel(node.id) && address !== ipv6Gateway) continue;
    const bits = address === ipv6Gateway ? 128 : 32;
    links.set(`address ${address}`, `addr del ${address}/${bits} dev lo`);
  }
}

function readNeighbours(links: Found, { id }: NodeNetworkConfig, found: readonly unknown[]): void {
  for (const row of found) {
    const to = readJsonField(row, "dst");
    const mac = readJsonField(row, "lladdr");
    const device = readJsonField(row, "dev");
    const isTunnel = device === TUNNEL_DEVICE || device === ENCRYPTED_DEVICE;
    if (!isTunnel && !device.startsWith(interfacePrefix(id))) continue;
    links.set(`neighbour ${to} ${mac} ${device}`, `neigh del ${to} dev ${device}`);
  }
}

interface Listed {
  /** The prefix of `ip` commands for this address family. */
  readonly option: "" | "-6 ";
}

function readRoutes(
  links: Found,
  node: NodeId,
  { option, text }: Listed & { readonly text: string },
): void {
  const metric = String(routeMetric(node));
  for (const line of text.split("\n")) {
    const after = (key: string): string => new RegExp(` ${key} (\\S+)`).exec(line)?.[1] ?? "";
    if (after("metric") !== metric) continue;
    const [to = ""] = line.split(" ");
    const table = after("table") || "main";
    const remove = `${option}route del ${to} table ${table} metric ${metric}`;
    links.set(`route ${option}${to} table ${table} ${after("dev")} ${after("dst")}`.trim(), remove);
  }
}

function readRules(
  links: Found,
  node: NodeId,
  { option, found }: Listed & { readonly found: readonly unknown[] },
): void {
  const first = rulePreference(node);
  for (const row of found) {
    const preference = Number(readJsonField(row, "priority"));
    if (preference !== first && preference !== first + 1) continue;
    const device = readJsonField(row, "iif");
    const which =
      device === "" ? `fwmark ${Number(readJsonField(row, "fwmark"))}` : `iif ${device}`;
    const text = `pref ${preference} ${which} table ${readJsonField(row, "table")}`;
    links.set(`rule ${option}${text}`, `${option}rule del ${text}`);
  }
}

/** The MTU for tasks: the largest packet whose frame fits the interface to other hosts. */
export async function detectTaskMtu(tools: NetTools, address: string): Promise<number> {
  const [link] = await tools.ipJson("addr", "show", "to", address);
  const mtu = Number(readJsonField(link, "mtu"));
  const isReal = mtu > 0 && !address.startsWith("127.");
  return isReal ? mtu - VXLAN_OVERHEAD_BYTES : KERNEL_MTU_DEFAULT;
}

interface Tunnel {
  readonly device: string;
  /** The node's address. */
  readonly address: string;
  readonly mtu: number;
}

export async function createTunnel(
  tools: NetTools,
  { device, address, mtu }: Tunnel,
): Promise<void> {
  const [link] = await tools.ipJson("link", "show", "dev", device).catch(() => []);
  const mac = tunnelMac(address);
  if (readJsonField(link, "address") === mac) return;
  const port = device === TUNNEL_DEVICE ? TUNNEL_PORT : ENCRYPTED_PORT;
  const create = `link add ${device} type vxlan external dstport ${port} nolearning`;
  const set = `${planLinkUp(device, mtu)} address ${mac} mtu ${mtu}`;
  await tools.ipBatch(link === undefined ? [create, set] : [set]);
  // A client's packets arrive through the tunnel from the node that it connected to. The reverse
  // path filter must use their firewall mark to accept them.
  await tools.setSysctl(`conf/${device}/src_valid_mark`, 1);
}

export async function removeTunnels(tools: NetTools, address: string): Promise<void> {
  for (const device of [TUNNEL_DEVICE, ENCRYPTED_DEVICE]) {
    const [link] = await tools.ipJson("link", "show", "dev", device).catch(() => []);
    if (readJsonField(link, "address") === tunnelMac(address))
      await tools.ip("link", "del", device);
  }
}
