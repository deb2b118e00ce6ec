/**
 * Finds the best node by a linear scan. For a few tasks this is cheaper than building the spread
 * tree, and the filters run only on a node that would be the best so far. The scan chooses exactly
 * the same nodes as the tree (spread.ts); scan.test.ts compares the two.
 */
import type { NodeCandidate } from "./filter.ts";
import { compareFitness, getSpreadValue, isBetterNode } from "./spread.ts";

/** The number of the service's active tasks on the nodes with one value of a spread label. */
interface Count {
  tasks: number;
}

interface Entry {
  readonly candidate: NodeCandidate;
  /** The counts of the node's branches, outermost first. Empty without spread preferences. */
  readonly branches: readonly Count[];
}

export class NodeScan {
  readonly #entries: readonly Entry[];

  constructor(candidates: readonly NodeCandidate[], labels: readonly string[]) {
    const root = new Branches();
    this.#entries = candidates.map((candidate) => ({
      candidate,
      branches: root.walk(candidate, labels),
    }));
  }

  /** Picks the best admissible node and adds one task to the counts of its branches. */
  take(admissible: (candidate: NodeCandidate) => boolean): NodeCandidate | undefined {
    let found: Entry | undefined;
    for (const entry of this.#entries) {
      if (found !== undefined && !isBefore(entry, found)) continue;
      if (admissible(entry.candidate)) found = entry;
    }
    for (const count of found?.branches ?? NO_BRANCHES) count.tasks += 1;
    return found?.candidate;
  }
}

const NO_BRANCHES: readonly Count[] = [];

function isBefore(a: Entry, b: Entry): boolean {
  const fitness = compareFitness(a.candidate, b.candidate);
  if (fitness !== 0) return fitness < 0;
  for (let level = 0; level < a.branches.length; level += 1) {
    const difference = (a.branches[level]?.tasks ?? 0) - (b.branches[level]?.tasks ?? 0);
    if (difference !== 0) return difference < 0;
  }
  return isBetterNode(a.candidate, b.candidate);
}

/** One level of the spread tree: a branch for each value of a spread label, such as each zone. */
class Branches {
  readonly #below = new Map<string, { readonly count: Count; readonly branches: Branches }>();

  /** Adds the candidate's tasks to each branch on its path, and returns those branches' counts. */
  walk(candidate: NodeCandidate, labels: readonly string[]): readonly Count[] {
    const [label, ...rest] = labels;
    if (label === undefined) return NO_BRANCHES;
    const value = getSpreadValue(candidate.info.node, label);
    const below = this.#below.get(value) ?? { count: { tasks: 0 }, branches: new Branches() };
    this.#below.set(value, below);
    below.count.tasks += candidate.serviceTasks;
    return [below.count, ...below.branches.walk(candidate, rest)];
  }
}
