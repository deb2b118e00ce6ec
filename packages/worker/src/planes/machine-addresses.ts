/** Tells the machine's own IPv4 addresses from those of other hosts. */
import { readFileSync } from "node:fs";
import { parseSubnet, type Subnet, subnetContains } from "@skein/common/ipv4";
import { listInterfaceAddresses } from "../dataplane/shell/listen-addresses.ts";
import { parseLocalRoutes } from "./local-routes.ts";

/** How long the machine's addresses are remembered. Listing them is too slow for each packet. */
export const MACHINE_ADDRESS_TTL_MS = 1000;

let known: readonly Subnet[] = [];
let knownUntil = Number.NEGATIVE_INFINITY;

export function isMachineAddress(address: string): boolean {
  if (address.startsWith("127.")) return true;
  const now = performance.now();
  if (now > knownUntil) {
    knownUntil = now + MACHINE_ADDRESS_TTL_MS;
    known = readLocalRanges() ?? known;
  }
  const wanted = parseSubnet(`${address}/32`);
  return wanted !== undefined && known.some((range) => subnetContains(range, wanted));
}

/** Undefined if the process is out of descriptors. */
function readLocalRanges(): readonly Subnet[] | undefined {
  try {
    return parseLocalRoutes(readFileSync("/proc/self/net/fib_trie", "latin1"));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") return undefined;
    // Some sandboxes lack the file.
    return listInterfaceAddresses().flatMap((address) => parseSubnet(`${address}/32`) ?? []);
  }
}
