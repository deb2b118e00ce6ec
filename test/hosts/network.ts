/** Simulates separate machines with network namespaces joined by a bridge. Needs root. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";

const exec = promisify(execFile);
const ip = (line: string) => exec("ip", line.split(" "));

/** Blocks all incoming connections, and all outgoing ones except to the managers' port. */
const FIREWALL = `
  add table inet skein
  add chain inet skein in { type filter hook input priority 0; policy drop; }
  add rule inet skein in iifname lo accept
  add rule inet skein in ct state established,related accept
  add chain inet skein out { type filter hook output priority 0; policy drop; }
  add rule inet skein out oifname lo accept
  add rule inet skein out ct state established,related accept
  add rule inet skein out tcp dport 2377 accept`;
const TRANSLATION = `
  add table ip skein
  add chain ip skein out { type nat hook postrouting priority 100; }
  add rule ip skein out oifname eth0 masquerade`;

/** A host keeps its hardware address when it boots, so its neighbors' caches stay right. */
function formatMac(at: number): string {
  return `02:00:00:00:00:${at.toString(16).padStart(2, "0")}`;
}

export class BridgedHosts {
  readonly #name: string;
  readonly #subnet: string;
  readonly #count: number;
  /** For each host, the hosts whose packets it does not receive. */
  readonly #blocked = new Map<number, readonly number[]>();

  constructor(count: number) {
    this.#count = count;
    this.#name = `sh${process.pid.toString(36)}`;
    this.#subnet = `10.200.${process.pid % 250}`;
  }

  async make(): Promise<void> {
    // Without an address of its own, a bridge changes it when a port is replaced.
    await ip(`link add ${this.#name} address ${formatMac(254)} type bridge`);
    await ip(`address add ${this.#subnet}.254/24 dev ${this.#name}`);
    await ip(`link set ${this.#name} up`);
    for (const at of this.#all()) await this.#add(at);
  }

  /** Removes everything, even if `make` failed halfway. */
  async remove(): Promise<void> {
    for (const at of this.#all()) await this.#delete(at);
    await ip(`link delete ${this.#name}`).catch(() => undefined);
  }

  address(at: number): string {
    return `${this.#subnet}.${at}`;
  }

  address6(at: number): string {
    return `fd00:200:${process.pid % 250}::${at}`;
  }

  /** Adds an address of the bridge's subnets. With IPv6, the bridge gets an address too. */
  async addAddress(at: number, address: string): Promise<void> {
    const device = (name: string) =>
      address.includes(":") ? `/64 dev ${name} nodad` : `/24 dev ${name}`;
    if (address.includes(":"))
      await ip(`address replace ${this.address6(254)}${device(this.#name)}`);
    await ip(`-n ${this.#space(at)} address add ${address}${device("eth0")}`);
  }

  /** Gives the bridge, and so the test's own process, another address. */
  async addOutsideAddress(address: string): Promise<void> {
    await ip(`address add ${address}/24 dev ${this.#name}`);
  }

  /** Translates the destination of the host's connections, as a NAT router on their way would. */
  async forward(at: number, { from, to }: { from: string; to: string }): Promise<void> {
    const rules = `
      add table ip router
      add chain ip router out { type nat hook output priority -100; }
      add rule ip router out ip daddr ${from} dnat to ${to}`;
    await this.#run(this.#space(at), "nft", rules);
  }

  /** Translates the source of connections that the host receives, as their sender's NAT would. */
  async translateSource(at: number, { from, to }: { from: string; to: string }): Promise<void> {
    const rules = `
      add table ip router
      add chain ip router in { type nat hook input priority 100; }
      add rule ip router in ip saddr ${from} snat to ${to}`;
    await this.#run(this.#space(at), "nft", rules);
  }

  /** The command prefix that runs a program on this host. */
  inside(at: number): readonly string[] {
    return ["nsenter", `--net=/var/run/netns/${this.#space(at)}`];
  }

  /** Installs the firewall on the host. */
  async shutIn(at: number): Promise<void> {
    await this.#run(this.#space(at), "nft", FIREWALL);
  }

  /** Moves the host behind a NAT router and returns its new, unreachable address. */
  async hideBehindRouter(at: number): Promise<string> {
    const space = this.#space(at);
    const router = `${this.#space(at)}r`;
    await ip(`netns add ${router}`);
    await ip(`-n ${space} link set eth0 netns ${router}`);
    await ip(`-n ${router} address add ${this.address(at)}/24 dev eth0`);
    await ip(`-n ${router} link set eth0 up`);
    await ip(`-n ${router} link add lan type veth peer name eth0 netns ${space}`);
    await ip(`-n ${router} address add 192.168.${at}.1/24 dev lan`);
    await ip(`-n ${router} link set lan up`);
    await ip(`-n ${space} address add 192.168.${at}.2/24 dev eth0`);
    await ip(`-n ${space} link set eth0 up`);
    await ip(`-n ${space} route add default via 192.168.${at}.1`);
    await this.#run(router, "sysctl", "net.ipv4.ip_forward=1");
    await this.#run(router, "nft", TRANSLATION);
    return `192.168.${at}.2`;
  }

  #run(space: string, command: string, argument: string): Promise<unknown> {
    return exec("nsenter", [`--net=/var/run/netns/${space}`, command, argument]);
  }

  /** Replaces the host's address with that of host `to`, as a new DHCP lease would. */
  async renumber(at: number, to: number): Promise<string> {
    await ip(`-n ${this.#space(at)} address flush dev eth0 scope global`);
    await ip(`-n ${this.#space(at)} address add ${this.address(to)}/24 dev eth0`);
    return this.address(to);
  }

  /** Makes the test's own process ask again which host has an address. */
  async forgetNeighbors(): Promise<void> {
    await ip(`neighbor flush dev ${this.#name}`);
  }

  /** Unplugs or reconnects the host's network link. */
  async setCable(at: number, state: "up" | "down"): Promise<void> {
    await ip(`link set ${this.#cable(at)} ${state}`);
  }

  /** Limits what the host sends, until `reset` or `removeRateLimit`. */
  async limitRate(at: number, megabits: number): Promise<void> {
    await this.#runTc(
      at,
      `qdisc add dev eth0 root tbf rate ${megabits}mbit burst 256k latency 20ms`,
    );
  }

  async removeRateLimit(at: number): Promise<void> {
    await this.#runTc(at, "qdisc delete dev eth0 root");
  }

  #runTc(at: number, line: string): Promise<unknown> {
    return exec("tc", ["-n", this.#space(at), ...line.split(" ")]);
  }

  /** Silently drops all packets between the two groups, until `heal`. Both still reach the rest. */
  async partition(some: readonly number[], others: readonly number[]): Promise<void> {
    for (const at of [...some, ...others]) {
      const peers = some.includes(at) ? others : some;
      this.#blocked.set(at, [...(this.#blocked.get(at) ?? []), ...peers]);
    }
    await Promise.all([...some, ...others].map((at) => this.#applyPartition(at)));
  }

  async heal(): Promise<void> {
    const hosts = [...this.#blocked.keys()];
    this.#blocked.clear();
    await Promise.all(hosts.map((at) => this.#applyPartition(at)));
  }

  #applyPartition(at: number): Promise<unknown> {
    const rules = [
      "add table inet partition",
      "add chain inet partition in { type filter hook prerouting priority -500; }",
      "flush chain inet partition in",
      ...(this.#blocked.get(at) ?? []).map(
        (peer) => `add rule inet partition in iifname eth0 ether saddr ${formatMac(peer)} drop`,
      ),
    ];
    return this.#run(this.#space(at), "nft", rules.join("\n"));
  }

  /**
   * Gives the host the network of a machine that has just booted: its first address, and no
   * sockets, rules or tracked connections. A partition stays.
   */
  async reset(at: number): Promise<void> {
    await this.#delete(at);
    await this.#add(at);
  }

  async #delete(at: number): Promise<void> {
    // Deleting the namespace frees the veth only later, which would block the next one.
    await ip(`link delete ${this.#cable(at)}`).catch(() => undefined);
    await ip(`netns delete ${this.#space(at)}`).catch(() => undefined);
    await ip(`netns delete ${this.#space(at)}r`).catch(() => undefined);
  }

  async #add(at: number): Promise<void> {
    const space = this.#space(at);
    const cable = this.#cable(at);
    await ip(`netns add ${space}`);
    if (this.#blocked.has(at)) await this.#applyPartition(at);
    await ip(`link add ${cable} type veth peer name eth0 address ${formatMac(at)} netns ${space}`);
    await ip(`link set ${cable} master ${this.#name}`);
    await ip(`link set ${cable} up`);
    await ip(`-n ${space} address add ${this.address(at)}/24 dev eth0`);
    await ip(`-n ${space} link set eth0 up`);
    await ip(`-n ${space} link set lo up`);
  }

  #space(at: number): string {
    return `${this.#name}-${at}`;
  }

  #cable(at: number): string {
    return `${this.#name}v${at}`;
  }

  #all(): readonly number[] {
    return Array.from({ length: this.#count }, (_, index) => index + 1);
  }
}
