/**
 * Translates the address that `host-gateway` stands for in an inner network. As in Docker, it leads
 * to programs that listen on all addresses of the machine, and not to those on 127.0.0.1.
 */
import { networkInterfaces } from "node:os";
import { INNER_HOST_GATEWAY } from "../../engine/mounts/dns-files.ts";
import { MACHINE_ADDRESS_TTL_MS } from "../machine-addresses.ts";

export interface OutsideAddress {
  readonly address: string;
  /** The source address of datagrams that come back. */
  readonly repliesFrom: string;
}

/** For a machine without a network. No program binds this address. */
const WITHOUT_NETWORK: OutsideAddress = { address: "127.255.255.254", repliesFrom: "127.0.0.1" };

let machine = { until: Number.NEGATIVE_INFINITY, found: WITHOUT_NETWORK };

/** The address at which the node reaches what a task knows as `address`. */
export function toOutsideAddress(address: string): OutsideAddress {
  if (address !== INNER_HOST_GATEWAY) return { address, repliesFrom: address };
  const now = performance.now();
  if (now > machine.until) machine = { until: now + MACHINE_ADDRESS_TTL_MS, found: findMachine() };
  return machine.found;
}

/** Avoids loopback if it can, because servers such as Redis trust clients that come from there. */
function findMachine(): OutsideAddress {
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  const own = all.find(({ family, address }) => family === "IPv4" && !address.startsWith("127."));
  return own === undefined ? WITHOUT_NETWORK : { address: own.address, repliesFrom: own.address };
}
