/**
 * Lays out each manager's Raft log as a bar, with one short stroke per entry and one
 * colour per term. The bars are aligned by index, so a log that is behind is visibly shorter.
 */
import type { DashboardManager, DashboardNode, DashboardState } from "../protocol.ts";
import { compareByName } from "./tables.ts";

export interface LogBarSegment {
  readonly term: number;
  /** Positions from the left, where 0 is the first log entry shown. `to` is inclusive. */
  readonly from: number;
  readonly to: number;
  /** Uncommitted entries can still be overwritten by another leader. */
  readonly committed: boolean;
}

export interface RaftLogBar {
  readonly manager: DashboardManager;
  readonly node: DashboardNode | undefined;
  readonly segments: readonly LogBarSegment[];
  /** Entries that others have and this one does not. */
  readonly missing: number;
}

export interface RaftLogBars {
  readonly rows: readonly RaftLogBar[];
  /** The index of the first log entry shown. */
  readonly first: number;
  readonly length: number;
}

export function layoutLogBars(
  { managers, nodes }: Pick<DashboardState, "managers" | "nodes">,
  length: number,
): RaftLogBars {
  const sorted = Object.values(managers).sort(compareByName);
  const last = Math.max(0, ...sorted.map((manager) => manager.last));
  const first = Math.max(1, last - length + 1);
  const rows = sorted.map((manager) => ({
    manager,
    node: nodes[manager.id],
    segments: listSegments(manager, first),
    missing: manager.hasEnded === true ? 0 : last - Math.max(first - 1, manager.last),
  }));
  return { rows, first, length: last - first + 1 };
}

function listSegments(
  { terms, last, commit }: DashboardManager,
  first: number,
): readonly LogBarSegment[] {
  return terms.flatMap(([begin, term], at) => {
    const end = Math.min(last, (terms[at + 1]?.[0] ?? last + 1) - 1);
    const from = Math.max(first, begin);
    const cut = Math.min(end, Math.max(from - 1, commit));
    const parts: LogBarSegment[] = [];
    if (cut >= from) parts.push({ term, from: from - first, to: cut - first, committed: true });
    if (end > cut) parts.push({ term, from: cut + 1 - first, to: end - first, committed: false });
    return parts;
  });
}

/** A manager's stream can end before or after its node's row changes. The later time counts. */
export function getManagerLostAt({ manager, node }: RaftLogBar): number {
  return Math.max(manager.toldAt, node?.since ?? 0);
}

/** Colours repeat after this many terms. */
export const TERM_COLOURS = 3;
export function getTermColour(term: number): number {
  return term % TERM_COLOURS;
}
