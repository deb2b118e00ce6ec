/** Finds the addresses that the kernel delivers to the machine itself. */
import { parseSubnet, type Subnet } from "@skein/common/ipv4";

/**
 * The local routes in the text of `/proc/net/fib_trie`. Unlike the list of interfaces, they include
 * the addresses of interfaces without a carrier, and whole local ranges.
 */
export function parseLocalRoutes(trie: string): readonly Subnet[] {
  const found: Subnet[] = [];
  let isLocalTable = false;
  let address = "";
  for (const line of trie.split("\n")) {
    if (/^\S/.test(line)) isLocalTable = line === "Local:";
    if (!isLocalTable) continue;
    const [first = "", second = "", third] = line.trim().split(" ");
    if (first === "|--") address = second;
    const subnet = third === "LOCAL" ? parseSubnet(`${address}${first}`) : undefined;
    if (subnet !== undefined) found.push(subnet);
  }
  return found;
}
