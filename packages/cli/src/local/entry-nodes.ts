/** Chooses the nodes through which clients of a local cluster's URLs enter, as a balancer would. */

export interface EntryCandidate {
  readonly name: string;
  /** How a partition names the node. */
  readonly address: string;
  /** The addresses from which it receives nothing. */
  readonly blocked: readonly string[];
  /** Whether it runs on this machine, and is neither dead nor frozen. */
  readonly canServe: boolean;
  /** Undefined for a worker. */
  readonly manager: "running" | "stopped" | undefined;
}

/**
 * Returns the majority's side, or all nodes if nothing serves there. Dead and frozen nodes stay in
 * the result: they accept no client, and serve again as soon as they run.
 */
export function chooseEntryNodes(nodes: readonly EntryCandidate[]): readonly string[] {
  const managers = nodes.filter(({ manager }) => manager !== undefined);
  const running = managers.filter(({ manager }) => manager === "running");
  const side = nodes.filter(
    (node) => running.filter((other) => areLinked(node, other)).length * 2 > managers.length,
  );

  const hasMajority = running.some((manager) => side.includes(manager));
  const chosen = hasMajority && side.some(({ canServe }) => canServe) ? side : nodes;
  return chosen.map(({ name }) => name);
}

/** A request needs both directions, so a one-way partition separates nodes too. */
function areLinked(a: EntryCandidate, b: EntryCandidate): boolean {
  return !a.blocked.includes(b.address) && !b.blocked.includes(a.address);
}
