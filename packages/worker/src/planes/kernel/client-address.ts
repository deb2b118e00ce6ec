/**
 * Lets the node connect to a task in an inner network under a client's address.
 *
 * Node.js cannot bind a foreign address, so the addresses carry the request. Each task has an
 * alias, which is local to the inner network. The node connects from that alias to the client's
 * address. NAT turns this into a connection from the client to the task, and reverses replies.
 *
 * If the node cannot bind an alias, it connects from its own address. That happens while an
 * upgraded agent has not loaded its rules yet, and for two standalone containers whose addresses
 * differ only in the first byte. The task sees the node's source port, not the client's.
 *
 * Invariant:
 * S1. An alias exists only after the rule that translates it. So if the node can bind an alias, the
 *     connection reaches that alias's task.
 */
import { parseAddress } from "@skein/common/ipv4";
import { toTaskAlias } from "../../dataplane/task-alias.ts";
import { formatNftSet } from "./sets.ts";

const ALIAS_RANGE = "242.0.0.0/8";
const ALIAS_TABLE = 242;
/** After the main table, which has the routes to tasks that apply after the translation. */
const ALIAS_RULE_PREFERENCE = 40_000;

/** Each task's address by its alias. Tasks that would share an alias get none. */
export function listTaskAliases(
  tasks: readonly { readonly address: string }[],
): readonly (readonly [string, string])[] {
  const found = new Map<string, string | undefined>();
  for (const address of new Set(tasks.map((task) => task.address))) {
    const alias = toTaskAlias(address);
    found.set(alias, found.has(alias) ? undefined : address);
  }
  return [...found].flatMap(([alias, address]) => (address ? [[alias, address] as const] : []));
}

/** False for IPv6, loopback and multicast sources, and for the task's own address. */
export function canPassClientAddress(client: string, task: string): boolean {
  const first = Math.floor((parseAddress(client) ?? 0) / 2 ** 24);
  return first !== 0 && first !== 127 && first < 224 && client !== task;
}

/** A shell script. `connect` needs some route to the client, although no packet takes it. */
export const ALIAS_ROUTE_SCRIPT = `ip route replace default dev lo table ${ALIAS_TABLE}
test -n "$(ip rule show pref ${ALIAS_RULE_PREFERENCE})" ||
ip rule add pref ${ALIAS_RULE_PREFERENCE} from ${ALIAS_RANGE} table ${ALIAS_TABLE}`;

/** For the input hook. */
export const ALIAS_GUARD_RULE = `ip daddr ${ALIAS_RANGE} ct state established,related accept`;

export function buildNftAliasRules(
  tasks: readonly { readonly address: string }[],
): readonly string[] {
  const aliases = listTaskAliases(tasks).map(([alias, address]) => `${alias} : ${address}`);
  return [
    ...formatNftSet("map aliases", "type ipv4_addr : ipv4_addr", aliases),
    `chain alias_to {
  type nat hook output priority -101
  ip saddr ${ALIAS_RANGE} dnat to ip saddr map @aliases
  ip saddr ${ALIAS_RANGE} drop
}
chain alias_from {
  type nat hook postrouting priority 99
  ip saddr ${ALIAS_RANGE} snat to ct original ip daddr
}`,
  ];
}
