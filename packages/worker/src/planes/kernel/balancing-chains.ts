/**
 * Round robin in the kernel: nftables chains and maps that list the tasks behind each virtual
 * address and port, and behind each published port. On a port that no task is known to listen on,
 * a virtual address leads to all tasks, so the port works as soon as it is open. Without a task
 * that serves, it leads to those that start. A published port that needs more than plain
 * forwarding, or has no tasks, is left to the node's listener (docs/internals/data-plane.md).
 */
import type { NetworkId } from "@skein/common/ids";
import { DEFAULT_INGRESS } from "@skein/common/model/ingress-options";
import { expectsProxyHeader } from "@skein/common/model/ingress-settings";
import type { RouteBackend, ServiceRoute } from "@skein/common/model/routes";
import { selectBackendsForPort, selectPreferredBackends } from "@skein/common/model/routes";
import { isRelayed, RELAY_RULE } from "./egress-rules.ts";
import { listLocalNetworks, type NftRulesInput } from "./plan.ts";
import { formatNftSet } from "./sets.ts";

/** Forgets a connection whose task is silent, so that its next SYN is balanced again. */
export const HASTY_TIMEOUT =
  "ct timeout hasty {\nprotocol tcp\nl3proto ip\npolicy = { syn_sent : 1 }\n}";

export class NftBalancingChains {
  readonly #chains = new Map<string, string>();
  readonly #virtual: string[] = [];
  readonly #listened: string[] = [];
  readonly #anyPort: string[] = [];
  readonly #published: string[] = [];
  /** Host-mode ports are also forwarded for clients on this host, so that the task sees them. */
  readonly #hostPorts: string[] = [];
  readonly #vips: string[] = [];
  readonly #input: NftRulesInput;
  readonly #fronts: readonly string[];
  readonly #networks: ReadonlySet<NetworkId>;

  constructor(input: NftRulesInput) {
    this.#input = input;
    this.#fronts = listForwardedAddresses(input);
    this.#networks = listLocalNetworks(input.tasks);
    for (const route of input.routes) {
      const backends = route.backends.filter((backend) => this.#isServing(backend));
      this.#addVirtual(route, backends);
      if (this.#fronts.length > 0 && isPlain(route)) this.#addPublished(route, backends);
    }
  }

  lines(): readonly string[] {
    const chains = [...this.#chains].flatMap(([body, name]) => [`chain ${name} {`, body, "}"]);
    const port = "type ipv4_addr . inet_proto . inet_service : verdict";
    return [
      ...(this.#input.hasCtTimeout === true ? [HASTY_TIMEOUT] : []),
      ...chains,
      ...formatNftSet("set vips", "type ipv4_addr", this.#vips),
      ...formatNftSet("map virtual", port, this.#virtual),
      ...formatNftSet("set listened", "type ipv4_addr . inet_service", this.#listened),
      // Balances the ports of a virtual address that no task is known to listen on.
      ...formatNftSet("map anyport", "type ipv4_addr . inet_proto : verdict", this.#anyPort),
      ...formatNftSet("map published", port, this.#published),
      ...formatNftSet("map hostports", port, this.#hostPorts),
    ];
  }

  /** A node is the first to know that its own tasks drain, or are gone. */
  #isServing(backend: RouteBackend): boolean {
    const { node, tasks } = this.#input;
    if (backend.nodeId !== node.id || isRelayed(this.#input, backend)) return true;
    return tasks.some((task) => task.taskId === backend.taskId && !task.draining);
  }

  #addVirtual({ names, expected = [] }: ServiceRoute, backends: readonly RouteBackend[]): void {
    const starting =
      backends.length > 0
        ? []
        : this.#listDirect(expected.filter((task) => task.starting && this.#isServing(task)));
    for (const { networkId, vip } of names?.attachments ?? []) {
      if (vip === undefined || !this.#networks.has(networkId)) continue;
      this.#vips.push(vip);
      const at = (serving: readonly RouteBackend[]): readonly string[] =>
        serving.flatMap(({ networks = [] }) =>
          networks
            .filter((network) => network.networkId === networkId)
            .map(({ address }) => address),
        );
      const ports = new Set(backends.flatMap(({ listens = [] }) => listens));
      for (const port of [...ports].toSorted((a, b) => a - b)) {
        const chosen = selectPreferredBackends(
          backends.filter(({ listens = [] }) => listens.includes(port)),
        );
        // The node's process chooses among the relayed tasks.
        const direct = this.#listDirect(chosen);
        const relayed = chosen.length - direct.length;
        const share = `numgen inc mod ${chosen.length} < ${relayed} ${RELAY_RULE} accept`;
        const chain = this.#chain("tcp", at(direct), relayed > 0 ? [share] : []);
        this.#virtual.push(`${vip} . tcp . ${port} : goto ${chain}`);
        this.#listened.push(`${vip} . ${port}`);
      }
      const all = at([...selectPreferredBackends(this.#listDirect(backends)), ...starting]);
      // A starting task that looks for peers to join must not find itself (R6 in resolve.ts).
      const seekers = at(
        starting.filter(({ nodeId }) => all.length > 1 && nodeId === this.#input.node.id),
      );
      for (const protocol of all.length === 0 ? [] : ["tcp", "udp"]) {
        const first = seekers.map((own) => {
          const others = all.filter((address) => address !== own);
          return `ip saddr ${own} goto ${this.#chain(protocol, others)}`;
        });
        this.#anyPort.push(`${vip} . ${protocol} : goto ${this.#chain(protocol, all, first)}`);
      }
    }
  }

  #listDirect(backends: readonly RouteBackend[]): readonly RouteBackend[] {
    return backends.filter((backend) => !isRelayed(this.#input, backend));
  }

  #addPublished(route: ServiceRoute, backends: readonly RouteBackend[]): void {
    for (const transport of ["tcp", "udp"] as const) {
      const ports = transport === "tcp" ? route.ports : (route.udpPorts ?? []);
      for (const { publishedPort, targetPort } of ports) {
        const isIngressTcp = transport === "tcp" && route.hostMode !== true;
        if (isIngressTcp && expectsProxyHeader(this.#input.ingress, publishedPort)) continue;
        const chosen = selectBackendsForPort(backends, transport, targetPort);
        if (chosen.length === 0) continue;
        const targets = chosen.map(({ address }) => `${address} . ${targetPort}`);
        const chain = this.#chain(transport, targets);
        for (const address of this.#fronts) {
          const element = `${address} . ${transport} . ${publishedPort} : goto ${chain}`;
          this.#published.push(element);
          if (route.hostMode === true) this.#hostPorts.push(element);
        }
      }
    }
  }

  /** Returns a round-robin chain over `targets`, after the rules `first`. Equal ones are shared. */
  #chain(protocol: string, targets: readonly string[], first: readonly string[] = []): string {
    const entries = targets.map((target, index) => `${index} : ${target}`).join(", ");
    const isHasty = protocol === "tcp" && this.#input.hasCtTimeout === true;
    const choice = `numgen inc mod ${targets.length} map { ${entries} }`;
    const rules = [
      ...first,
      ...(isHasty ? ['ct timeout set "hasty"'] : []),
      `meta l4proto ${protocol} dnat ip to ${choice}`,
    ];
    const body = targets.length === 0 ? RELAY_RULE : rules.join("\n");
    const name = this.#chains.get(body) ?? `turn${this.#chains.size}`;
    this.#chains.set(body, name);
    return name;
  }
}

/**
 * The addresses at which the kernel forwards published ports. It cannot pass the address of a
 * loopback or IPv6 client on to a task.
 */
function listForwardedAddresses({ node, listenAddresses }: NftRulesInput): readonly string[] {
  if (node.isInner === true) return [];
  const addresses = listenAddresses ?? [node.address];
  return addresses.filter((address) => !address.startsWith("127.") && !address.includes(":"));
}

/** True if plain round robin per connection is enough. Otherwise the node's listener serves. */
function isPlain({ ingress }: ServiceRoute): boolean {
  if (ingress === undefined || ingress.protocol === "http") return ingress === undefined;
  const {
    protocol: _protocol,
    accessLog: _accessLog,
    answerWithinMs: _within,
    halfCloseTimeoutMs: _halfClose,
    bufferBodyBytes: _buffer,
    usesProxyAddress: _usesProxyAddress,
    compress = "off",
    ...options
  } = ingress;
  if (compress !== "off") return false;
  return Object.entries(options).every(([name, value]) => PLAIN.get(name) === value);
}

const PLAIN = new Map<string, unknown>(Object.entries(DEFAULT_INGRESS));
