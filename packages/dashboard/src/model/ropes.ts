/**
 * Lays out each manager's Raft log as a rope, with one ply (a short stroke) per entry and one
 * colour per term. The ropes are aligned by index, so a log that is behind is visibly shorter.
 */
import type { PageManager, PageNode, State } from "../protocol.ts";
import { inNameOrder } from "./tables.ts";

export interface Strand {
  readonly term: number;
  /** Positions from the left, where 0 is the first log entry shown. `to` is inclusive. */
  readonly from: number;
  readonly to: number;
  /** Uncommitted entries can still be overwritten by another leader. */
  readonly committed: boolean;
}

export interface Rope {
  readonly manager: PageManager;
  readonly node: PageNode | undefined;
  readonly strands: readonly Strand[];
  /** Entries that others have and this one does not. */
  readonly missing: number;
}

export interface Ropes {
  readonly rows: readonly Rope[];
  /** The index of the first log entry shown. */
  readonly first: number;
  readonly plies: number;
}

export function ropesOf(
  { managers, nodes }: Pick<State, "managers" | "nodes">,
  plies: number,
): Ropes {
  const sorted = Object.values(managers).sort(inNameOrder);
  const last = Math.max(0, ...sorted.map((manager) => manager.last));
  const first = Math.max(1, last - plies + 1);
  const rows = sorted.map((manager) => ({
    manager,
    node: nodes[manager.id],
    strands: strandsOf(manager, first),
    missing: manager.hasEnded === true ? 0 : last - Math.max(first - 1, manager.last),
  }));
  return { rows, first, plies: last - first + 1 };
}

function strandsOf({ terms, last, commit }: PageManager, first: number): readonly Strand[] {
  return terms.flatMap(([begin, term], at) => {
    const end = Math.min(last, (terms[at + 1]?.[0] ?? last + 1) - 1);
    const from = Math.max(first, begin);
    const cut = Math.min(end, Math.max(from - 1, commit));
    const parts: Strand[] = [];
    if (cut >= from) parts.push({ term, from: from - first, to: cut - first, committed: true });
    if (end > cut) parts.push({ term, from: cut + 1 - first, to: end - first, committed: false });
    return parts;
  });
}

/** A manager's stream can end before or after its node's row changes. The later time counts. */
export function goneSince({ manager, node }: Rope): number {
  return Math.max(manager.toldAt, node?.since ?? 0);
}

/** Colours repeat after this many terms. */
export const TERM_COLOURS = 6;
export function colourOfTerm(term: number): number {
  return term % TERM_COLOURS;
}
