/** Imitates rented networks: each host has a cable to one router, which plays all providers. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";

const GATEWAY = "192.0.2.254";
const ROUTER = 0;
const CHAINS = `
  add table net
  add chain net pre { type nat hook prerouting priority -100; }
  add chain net post { type nat hook postrouting priority 100; }
  add chain net path { type filter hook forward priority 0; }`;

export interface Site {
  /** The address on the host's interface, if it is not the public one. */
  readonly inner?: string;
  /** Each begins with its chain. */
  readonly rules?: readonly string[];
  /** That of the router's path to the host. The host's own stays 1500. */
  readonly mtu?: number;
}

export type Layout = (at: number, isLast: boolean) => Site;

export function toPublicAddress(at: number): string {
  return `203.0.113.${at}`;
}

export function toCloudAddress(at: number): string {
  return `172.31.5.${at}`;
}

function inCloud(at: number, ...rules: readonly string[]): Site {
  const [inner, outer] = [toCloudAddress(at), toPublicAddress(at)];
  const nat = [
    `pre ip daddr ${outer} dnat to ${inner}`,
    `post ct status dnat ip saddr ${inner} snat to ${outer}`,
  ];
  return { inner, rules: [...nat, ...rules] };
}

function atHome(at: number): Site {
  const inner = "192.168.1.10";
  const nat = `post ip saddr ${inner} snat to ${toPublicAddress(at)}`;
  return { inner, rules: [nat, `path ip daddr ${inner} ct state new drop`] };
}

export const LAYOUTS = {
  flat: () => ({}),
  "one VPC": (at) => inCloud(at, "path ct status dnat meta l4proto udp drop"),
  "two clouds": (at) => {
    const apart = ["iif", "oif"].map((end) => `path ${end} p${at} ct status & dnat == 0 drop`);
    return inCloud(at, ...(at === 1 ? apart : []));
  },
  "home NAT": (at, isLast) => (isLast ? atHome(at) : {}),
  "UDP closed": () => ({ rules: ["path meta l4proto udp drop"] }),
  "small MTU": () => ({ mtu: 1300 }),
  // As where a router lowers TCP's segment size, and silently drops other large packets.
  "UDP black hole": () => ({ rules: ["path meta l4proto udp meta length > 1400 drop"] }),
} as const satisfies Record<string, Layout>;

export class RoutedHosts {
  readonly #made: number[] = [];

  async make(sites: readonly Site[]): Promise<void> {
    await this.#add(ROUTER);
    await this.run(ROUTER, `sysctl net.ipv4.ip_forward=1; nft '${CHAINS}'`);
    await this.run(ROUTER, `ip address add ${GATEWAY} dev lo; ip route add blackhole default`);
    for (const [index, { inner, rules = [], mtu = 1500 }] of sites.entries()) {
      const at = index + 1;
      const address = inner ?? toPublicAddress(at);
      await this.#add(at);
      await this.run(
        ROUTER,
        `ip link add p${at} up type veth peer name eth0 netns ${toName(at)}
        ip route add ${address} dev p${at} mtu lock ${mtu}`,
      );
      await this.run(
        at,
        `sysctl net.ipv4.conf.all.rp_filter=1
        ip address add ${address} dev eth0
        ip link set eth0 up
        ip route add default via ${GATEWAY} dev eth0 onlink`,
      );
      for (const rule of rules) await this.addRule(rule);
    }
  }

  async remove(): Promise<void> {
    for (const at of this.#made) await run("ip", "netns", "delete", toName(at));
  }

  async addRule(rule: string): Promise<void> {
    await this.run(ROUTER, `nft 'add rule net ${rule}'`);
  }

  async openFirewall(): Promise<void> {
    await this.run(ROUTER, "nft flush chain net path");
  }

  inside(at: number): readonly [string, string] {
    return ["nsenter", `--net=/var/run/netns/${toName(at)}`];
  }

  run(at: number, script: string): Promise<string> {
    return run(...this.inside(at), "sh", "-ec", script);
  }

  async #add(at: number): Promise<void> {
    await run("ip", "netns", "add", toName(at));
    this.#made.push(at);
    await this.run(at, "ip link set lo up");
  }
}

function toName(at: number): string {
  return `layout-${process.pid}-${at}`;
}

async function run(program: string, ...args: readonly string[]): Promise<string> {
  return (await promisify(execFile)(program, args)).stdout;
}
