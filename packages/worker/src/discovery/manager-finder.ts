/** Sends the agent's dials to the managers that a search has found (trust/manager-search.ts). */
import { parseNodeHost } from "@skein/common/relay/node-address";
import { ManagerSearch, type ManagerSearchDeps } from "@skein/common/trust/manager-search";
import type { GossipHost } from "./gossip-host.ts";

export class ManagerFinder {
  readonly search: ManagerSearch;
  /** The next dials go to these addresses, whatever the agent chose. */
  readonly #found = new Set<string>();

  constructor(
    deps: Pick<ManagerSearchDeps, "config" | "network" | "clock">,
    session: () => { readonly connected: boolean; readonly managers: readonly string[] },
    gossip: GossipHost,
  ) {
    this.search = new ManagerSearch({
      ...deps,
      spreads: false,
      hasLeader: () => session().connected,
      managers: () => session().managers,
      nodes: () => [...gossip.members.values()].map(({ address }) => address),
      found: (node, address) => {
        if (!isDropped(node, gossip, session().managers)) this.#found.add(address);
      },
    });
  }

  /** The user's first address is dialled even if the members table has no manager for it. */
  hint(addresses: readonly string[]): void {
    this.search.hint(addresses);
    if (addresses[0] !== undefined) this.#found.add(addresses[0]);
  }

  takeAddress(chosen: string): string {
    const [address = chosen] = this.#found;
    this.#found.delete(address);
    return address;
  }

  sessionBegan(): void {
    this.#found.clear();
  }
}

/**
 * A forced new cluster leaves the old managers in the members table, but not in the leader's list.
 * They may lead another side. A list that has no manager of the table is from before a move, and
 * proves nothing.
 */
function isDropped(node: string, { members }: GossipHost, listed: readonly string[]): boolean {
  const hosts = listed.map(parseNodeHost);
  const current = [...members].filter(
    ([, { role, address }]) => role === "manager" && hosts.includes(parseNodeHost(address)),
  );
  return members.has(node) && current.length > 0 && !current.some(([id]) => id === node);
}
