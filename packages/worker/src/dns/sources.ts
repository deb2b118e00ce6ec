/** Who may query the DNS server on a node's own address, which other machines can reach. */
import { parseSubnet, type Subnet, subnetContains } from "@skein/common/ipv4";
import { fail, ok, type Result } from "@skein/common/result";

export class DnsSources {
  #nodes: ReadonlySet<string> = new Set();
  #ranges: readonly Subnet[] = [];

  /** The addresses of the cluster's nodes. */
  setNodes(addresses: readonly string[]): void {
    this.#nodes = new Set(addresses);
  }

  /** The ranges of `--dns-allow`. */
  setRanges(ranges: readonly Subnet[]): void {
    this.#ranges = ranges;
  }

  has(source: string): boolean {
    if (this.#nodes.has(source)) return true;
    const address = parseSubnet(`${source}/32`);
    return address !== undefined && this.#ranges.some((range) => subnetContains(range, address));
  }
}

/** Parses the value of `--dns-allow`: IPv4 addresses and ranges, separated by commas. */
export function parseDnsRanges(text: string): Result<readonly Subnet[], string> {
  const ranges: Subnet[] = [];
  for (const item of text.split(",").map((part) => part.trim())) {
    if (item === "") continue;
    const range = parseSubnet(item.includes("/") ? item : `${item}/32`);
    if (range === undefined) {
      const remedy = "give IPv4 addresses or ranges, such as 10.0.0.0/24";
      return fail(`invalid --dns-allow ${JSON.stringify(item)}: ${remedy}`);
    }
    ranges.push(range);
  }
  return ok(ranges);
}
