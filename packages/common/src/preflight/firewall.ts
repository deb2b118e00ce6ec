/** Recognizes a machine's firewall, and writes the rules that Skein needs in its language. */
import * as v from "valibot";
import { tryParseJson } from "../json.ts";
import type { MachineFault } from "../model/machine-fault.ts";
import { asRoot, createFault, type HostFacts } from "./host.ts";

type Hook = "input" | "forward";

export type Firewall =
  | { readonly kind: "ufw" | "firewalld" }
  /** `chains` has the chain that drops by default at each hook, such as "inet filter input". */
  | { readonly kind: "nftables"; readonly chains: Readonly<Partial<Record<Hook, string>>> };

const word = v.pipe(v.string(), v.regex(/^[\w-]{1,32}$/));
const droppingChainSchema = v.object({
  chain: v.object({
    family: v.picklist(["ip", "inet"]),
    table: word,
    name: word,
    hook: v.picklist(["input", "forward"]),
    policy: v.literal("drop"),
  }),
});

/** Reads the output of `nft -j list chains`. Undefined if no chain drops by default. */
export function parseNftFirewall(text: string): Firewall | undefined {
  const listed = v.safeParse(v.object({ nftables: v.array(v.unknown()) }), tryParseJson(text));
  const chains = (listed.success ? listed.output.nftables : []).flatMap((entry) => {
    if (!v.is(droppingChainSchema, entry)) return [];
    const { family, table, name, hook } = entry.chain;
    return [[hook, `${family} ${table} ${name}`] as const];
  });
  return chains.length === 0 ? undefined : { kind: "nftables", chains: Object.fromEntries(chains) };
}

/** Undefined if iptables manages the hook: it refuses a table with rules that it did not write. */
function findNftChain(firewall: Firewall | undefined, hook: Hook): string | undefined {
  const chain = firewall?.kind === "nftables" ? firewall.chains[hook] : undefined;
  return chain === `ip filter ${hook.toUpperCase()}` ? undefined : chain;
}

function suggestRules(host: HostFacts, firewall: Firewall | undefined, rules: readonly string[]) {
  const isSaved = firewall?.kind === "ufw" || firewall?.kind === "firewalld";
  const all = firewall?.kind === "firewalld" ? [...rules, "firewall-cmd --reload"] : rules;
  const commands = all.map((rule) => asRoot(host, rule)).join(" && ");
  return `${isSaved ? "Run" : "Run this, and save it in the firewall's settings"}: ${commands}`;
}

function allowPorts(firewall: Firewall | undefined, ports: readonly number[]): readonly string[] {
  if (firewall?.kind === "ufw") return [`ufw allow ${ports.join(",")}/tcp`];
  if (firewall?.kind === "firewalld") {
    return [`firewall-cmd --permanent ${ports.map((port) => `--add-port=${port}/tcp`).join(" ")}`];
  }
  const chain = findNftChain(firewall, "input");
  if (chain !== undefined) return [`nft 'insert rule ${chain} tcp dport { ${ports} } accept'`];
  return [`iptables -I INPUT -p tcp -m multiport --dports ${ports} -j ACCEPT`];
}

/** For a machine that is in no cluster yet, so that no other node can try its ports. */
export function explainFirewall(
  host: HostFacts,
  firewall: Firewall,
  ports: readonly number[],
): MachineFault | undefined {
  if (firewall.kind === "nftables" && firewall.chains.input === undefined) return undefined;
  const problem = `${firewall.kind} is active; other nodes need TCP ports ${ports.join(", ")}`;
  return createFault(
    "firewall",
    problem,
    suggestRules(host, firewall, allowPorts(firewall, ports)),
  );
}

export interface UnreachableNode {
  readonly address: string;
  readonly ports: readonly number[];
}

/** For a node that a manager could not dial. */
export function explainUnreachable(
  host: HostFacts,
  firewall: Firewall | undefined,
  { address, ports }: UnreachableNode,
  isKernelPlane = false,
): MachineFault {
  const where = `${address} on TCP port ${ports.join(" or ")}`;
  const effect = isKernelPlane ? "" : ", so managers relay its traffic";
  const problem = `other nodes cannot reach ${where}${effect}`;
  const behindNat = isKernelPlane ? "the kernel plane needs a VPN" : "relaying is expected";
  const isOwn = firewall !== undefined && (firewall.kind !== "nftables" || firewall.chains.input);
  const remedy = isOwn
    ? suggestRules(host, firewall, allowPorts(firewall, ports))
    : `Open these ports in the firewalls between the nodes. Behind NAT, ${behindNat}.`;
  return createFault("ports", problem, remedy);
}

/** What a firewall dropped of the traffic from an interface that is named like a task's. */
export interface DroppedTaskTraffic {
  readonly dns: boolean;
  readonly forwarded: boolean;
}

/** On the kernel plane, tasks' packets pass the machine's firewall. */
export function explainTaskTraffic(
  host: HostFacts,
  firewall: Firewall | undefined,
  { dns, forwarded }: DroppedTaskTraffic,
): MachineFault | undefined {
  if (!dns && !forwarded) return undefined;
  const dropped = [...(dns ? ["DNS queries"] : []), ...(forwarded ? ["connections"] : [])];
  const rules =
    firewall?.kind === "firewalld"
      ? ["firewall-cmd --permanent --zone=trusted --add-interface=sk+"]
      : [...(dns ? allowDns(firewall) : []), ...(forwarded ? allowForwarding(firewall) : [])];
  const problem = `the firewall drops the ${dropped.join(" and ")} of tasks`;
  return createFault("firewall", problem, suggestRules(host, firewall, rules));
}

function allowDns(firewall: Firewall | undefined): readonly string[] {
  if (firewall?.kind === "ufw") return ["ufw allow in on sk+ to any port 53"];
  const chain = findNftChain(firewall, "input");
  const match = 'iifname "sk*" meta l4proto { tcp, udp } th dport 53';
  if (chain !== undefined) return [`nft 'insert rule ${chain} ${match} accept'`];
  return ["udp", "tcp"].map((kind) => `iptables -I INPUT -i sk+ -p ${kind} --dport 53 -j ACCEPT`);
}

function allowForwarding(firewall: Firewall | undefined): readonly string[] {
  if (firewall?.kind === "ufw") return ["in", "out"].map((way) => `ufw route allow ${way} on sk+`);
  const chain = findNftChain(firewall, "forward");
  return ["i", "o"].map((way) =>
    chain === undefined
      ? `iptables -I FORWARD -${way} sk+ -j ACCEPT`
      : `nft 'insert rule ${chain} ${way}ifname "sk*" accept'`,
  );
}
