/** The networks that this machine reaches. A range of Skein's hides those that it overlaps. */
import { networkInterfaces } from "node:os";
import { parseSubnet, type Subnet } from "../../ipv4.ts";
import { runProbe } from "./run-probe.ts";

/** Shorter prefixes stand for the whole internet, as a VPN's 0.0.0.0/1 does. */
const ROUTE_BITS_MIN = 8;

/** Reads all tables, because VPNs often have their own. Without `ip`, only interfaces count. */
export async function listHostRoutes(): Promise<readonly Subnet[]> {
  const { output } = await runProbe("ip", ["-4", "-o", "route", "show", "table", "all"]);
  const own = Object.values(networkInterfaces()).flatMap((infos) => infos ?? []);
  // Routes that lead nowhere begin with their type, such as `blackhole`.
  return [
    ...(output.match(/^\d\S+/gm) ?? []),
    ...own.flatMap(({ cidr, address }) => [cidr ?? "", address]),
  ]
    .flatMap((text) => parseSubnet(text) ?? parseSubnet(`${text}/32`) ?? [])
    .filter(({ bits }) => bits >= ROUTE_BITS_MIN);
}
