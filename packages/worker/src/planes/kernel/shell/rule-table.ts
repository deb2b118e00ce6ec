import type { NodeId } from "@skein/common/ids";
import { NFT_TABLE_PREFIX, nftTableName } from "../names.ts";
import type { NetTools } from "./net-tools.ts";

/**
 * The node's nftables tables, one per address family. They are replaced whole in one transaction,
 * and restored if another program changes them.
 */
export class NftRuleTable {
  readonly #tools: NetTools;
  readonly #name: string;
  #text = "";
  /** The `nft` listing of the loaded rules. Undefined until the first check after a load. */
  #listing: string | undefined;
  #needsCheck = false;

  constructor(tools: NetTools, node: NodeId) {
    this.#tools = tools;
    this.#name = nftTableName(node);
  }

  /** Makes the next `load` check the kernel's table for changes. */
  invalidate(): void {
    this.#needsCheck = true;
  }

  /** Returns true if another program had changed the table. */
  async load(text: string): Promise<boolean> {
    const isModified = text === this.#text && this.#needsCheck && (await this.#isModified());
    this.#needsCheck = false;
    if (text === this.#text && !isModified) return false;
    await this.#tools.run({ program: "nft", args: ["-f", "-"], input: text });
    this.#text = text;
    this.#listing = undefined;
    return isModified;
  }

  async remove(): Promise<void> {
    for (const family of ["ip", "ip6"]) {
      const args = ["delete", "table", family, this.#name];
      await this.#tools.run({ program: "nft", args }).catch(() => undefined);
    }
  }

  /** Whether any node of the machine has rules. */
  async isAnyLoaded(): Promise<boolean> {
    const tables = await this.#tools.run({ program: "nft", args: ["list", "tables", "ip"] });
    return tables.includes(` ${NFT_TABLE_PREFIX}`);
  }

  /** Empty if the table is missing. */
  listCounters(): Promise<string> {
    const args = ["list", "counters", "table", "ip", this.#name];
    return this.#tools.run({ program: "nft", args }).catch(() => "");
  }

  async #isModified(): Promise<boolean> {
    const now = await this.list();
    const before = this.#listing;
    this.#listing = now;
    return now === "" || (before !== undefined && before !== now);
  }

  /** Lists the tables without counters, also a previous agent's. Empty if any is missing. */
  async list(): Promise<string> {
    const families = this.#text.includes("table ip6") ? ["ip", "ip6"] : ["ip"];
    const listings = families.map((family) => {
      const args = ["-s", "list", "table", family, this.#name];
      return this.#tools.run({ program: "nft", args }).catch(() => "");
    });
    const found = await Promise.all(listings);
    return found.includes("") ? "" : found.join("");
  }
}
