/**
 * The nftables table that ends the flows of ended tasks (docs/internals/overlay.md). Its sets hold
 * state, so it is apart from the node's main table, which is replaced at every change.
 *
 * Invariants:
 * R1. A TCP connection is reset only if conntrack has an ended address at one end, and the
 *     connection is older than that knowledge. The address may already be in use again.
 * R2. A probe changes nothing on a connection whose two ends exist.
 */
import type { NodeId } from "@skein/common/ids";
import { ENDED_ADDRESS_MS } from "../../discovery/limits.ts";
import { nftTableName, TUNNEL_PATTERN } from "./names.ts";
import type { TcpConnection } from "./tcp-connections.ts";

export type NftFamily = "ip" | "ip6";

const ADDRESS_TYPES = { ip: "ipv4_addr", ip6: "ipv6_addr" } as const;
/** The highest conntrack zone. Other traffic is in zone 0. */
export const CONNTRACK_ZONE_MAX = 65_535;
/** Elements of a set that packets fill. Further UDP senders stay with the ended task. */
const DYNAMIC_SET_MAX = 65_536;
const TIMEOUT = `timeout ${ENDED_ADDRESS_MS / 1000}s`;
const DYNAMIC = `flags dynamic,timeout; ${TIMEOUT}; size ${DYNAMIC_SET_MAX}`;

export function flowTableName(node: NodeId): string {
  return `${nftTableName(node)}_flows`;
}

export function getNftFamily(address: string): NftFamily {
  return address.includes(":") ? "ip6" : "ip";
}

export interface FlowTable {
  readonly node: NodeId;
  readonly family: NftFamily;
}

/** Answers each packet of a connection with an ended task with a reset (R1). */
export function buildResetRules(table: FlowTable, ended: readonly string[]): string {
  const { family } = table;
  const ends = [`ct original ${family} saddr @ended`, `ct reply ${family} saddr @ended`];
  const reset = [
    "meta l4proto != tcp accept",
    "ct state new accept",
    "tcp flags & rst == rst accept",
    ...ends.map((end) => `${end} ct id != @fresh reject with tcp reset`),
  ];
  // After NAT, when both ends are known.
  const note = ends.map((end) => `ct state new tcp flags & syn == syn ${end} add @fresh { ct id }`);
  // Without an ended address, packets meet no rule.
  const toChain = (name: string, hook: string, rules: readonly string[]) =>
    replaceChain(name, hook, ended.length > 0 ? rules : []);
  return formatCommands(table, [
    ...replaceSet("set ended", `typeof ${family} saddr; ${TIMEOUT}`, ended),
    `add set TABLE fresh { typeof ct id; ${DYNAMIC}; }`,
    // The sender's own node resets it. A reset from here would have no route into the tunnel.
    ...toChain("reset_in", "prerouting priority -160", [
      `iifname "${TUNNEL_PATTERN}" accept`,
      ...reset,
    ]),
    ...toChain("reset_out", "output priority -160", reset),
    ...toChain("note_new", "postrouting priority 110", note),
  ]);
}

/**
 * Balances a UDP sender again if conntrack leads it to an ended task. nftables cannot delete a
 * conntrack entry, so the sender gets another conntrack zone, in which it has none. The zone
 * applies to one direction, so replies need no rule.
 */
export function buildRebalanceRules(table: FlowTable, ended: readonly string[]): string {
  const { family } = table;
  // nft 1.0 cannot update a map whose key is longer than 16 bytes. An IPv6 address ends in the
  // task's host number, which is enough.
  const [from, to] = family === "ip" ? ["ip saddr", "ip daddr"] : ["@nh,160,32", "@nh,288,32"];
  const flow = `${from} . udp sport . ${to} . udp dport`;
  const isStale = `ct reply ${family} saddr @gone`;
  const zone = [`ct original zone set ${flow} map @moved`];
  const newZone = `numgen random mod ${CONNTRACK_ZONE_MAX} offset 1`;
  const move = [
    "meta l4proto != udp accept",
    "ct status & dnat == 0 accept",
    "ct direction reply accept",
    // An update renews an element's timeout, but keeps its value.
    `${isStale} delete @moved { ${flow} : 0 }`,
    `${isStale} update @moved { ${flow} : ${newZone} } accept`,
    `ct original zone != 0 update @moved { ${flow} : ct original zone }`,
  ];
  return formatCommands(table, [
    ...replaceSet("set gone", `typeof ${family} saddr; ${TIMEOUT}`, ended),
    `add map TABLE moved { typeof ${flow} : ct zone; ${DYNAMIC}; }`,
    ...["prerouting", "output"].flatMap((hook) => [
      ...replaceChain(`zone_${hook}`, `${hook} priority raw`, zone),
      ...replaceChain(`move_${hook}`, `${hook} priority -160`, move),
    ]),
  ]);
}

/** A SYN that the node sends from `port` of its gateway address. */
export interface FlowProbe extends TcpConnection {
  readonly port: number;
}

/**
 * Makes each probe look like a SYN of its connection's peer. The socket answers with an
 * acknowledgment (RFC 5961, section 4), which has the sequence number that a reset needs (R2).
 *
 * NAT changes the source, because Linux may forbid other changes to packets in a user namespace.
 * In a conntrack zone of their own, the probes collide with neither those connections nor earlier
 * probes.
 */
export function buildProbeRules(
  table: FlowTable,
  { gateway, zone }: { readonly gateway: string; readonly zone: number },
  probes: readonly FlowProbe[],
): string {
  const { family } = table;
  const key = `tcp sport . ${family} daddr . tcp dport`;
  const keyType = `type inet_service . ${ADDRESS_TYPES[family]} . inet_service`;
  const toKey = ({ port, local }: FlowProbe): string =>
    `${port} . ${local.address} . ${local.port}`;
  const peers = probes.map((one) => `${toKey(one)} : ${one.peer.address} . ${one.peer.port}`);
  const toRules = (rule: string): readonly string[] =>
    probes.length > 0 ? [`${family} saddr ${gateway} ${rule}`] : [];
  const snat = toRules(`snat ${family} to ${key} map @peers`);
  return formatCommands(table, [
    ...replaceSet("set probes", keyType, probes.map(toKey)),
    ...replaceSet("map peers", `${keyType} : ${ADDRESS_TYPES[family]} . inet_service`, peers),
    ...replaceChain("probe", "output priority raw", toRules(`${key} @probes ct zone set ${zone}`)),
    ...replaceChain("probe_from", "postrouting priority 90", snat, "nat"),
  ]);
}

/** Every script can be run again, and restores what another program has flushed. */
function formatCommands({ node, family }: FlowTable, commands: readonly string[]): string {
  const text = ["add table TABLE", ...commands, ""].join("\n");
  return text.replaceAll("TABLE", `${family} ${flowTableName(node)}`);
}

function replaceSet(what: string, type: string, elements: readonly string[]): readonly string[] {
  const [kind, name] = what.split(" ");
  return [
    `add ${kind} TABLE ${name} { ${type}; }`,
    `flush ${kind} TABLE ${name}`,
    ...(elements.length === 0 ? [] : [`add element TABLE ${name} { ${elements.join(", ")} }`]),
  ];
}

function replaceChain(
  name: string,
  hook: string,
  rules: readonly string[],
  type = "filter",
): readonly string[] {
  return [
    `add chain TABLE ${name} { type ${type} hook ${hook}; }`,
    `flush chain TABLE ${name}`,
    ...rules.map((rule) => `add rule TABLE ${name} ${rule}`),
  ];
}
