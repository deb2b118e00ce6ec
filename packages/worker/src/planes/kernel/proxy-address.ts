/**
 * Lets the ingress reach a task from the proxy address, which programs trust because it is private.
 * That is the first host of the cluster's pool: the store allocates it to nothing, and no network
 * may contain it.
 *
 * The ingress connects to the task's alias, and NAT replaces both addresses. So any socket will do,
 * and the nodes of one host can share the address.
 *
 *     the node connects   169.254.65.3 -> 242.65.0.5:80
 *     the task sees          10.65.0.1 -> 10.65.0.5:80
 *
 * Invariants:
 * P1. No interface has the proxy address, so nothing accepts connections at it.
 * P2. Only a connection that the node opens gets it. The output hook sees no task's packets, and
 *     the egress proxy refuses aliases (bridge/cluster-filter.ts).
 * P3. The chains exist before the ingress connects, because a pooled connection keeps its source.
 *     So they depend on nothing else, and an upgraded agent adds them to the rules that it finds.
 */
import { formatAddress, parseSubnet } from "@skein/common/ipv4";
import { toTaskAlias } from "../../dataplane/task-alias.ts";
import { interfacePrefix } from "./names.ts";
import type { NodeNetworkConfig } from "./plan.ts";

/**
 * In an inner network most aliases are local addresses, and the chain `alias_to` translates those
 * (client-address.ts).
 */
export function buildNftProxyChains({ id, pool }: NodeNetworkConfig): string {
  const own = `"${interfacePrefix(id)}*"`;
  const aliases = toTaskAlias(pool);
  const proxy = formatAddress((parseSubnet(pool)?.base ?? 0) + 1);
  const first = Number.parseInt(pool, 10);
  return `
chain proxy_to {
  type nat hook output priority -102
  oifname ${own} ip daddr ${aliases} dnat to ip daddr & 0.255.255.255 | ${first}.0.0.0
}
chain proxy_from {
  type nat hook postrouting priority 98
  oifname ${own} ct status dnat ct original ip daddr ${aliases} snat to ${proxy}
}`;
}
