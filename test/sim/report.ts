/**
 * The results of simulator runs. The counts include a zero for every kind of event that should
 * occur but did not, because such a kind went untested.
 */

export type Counts = Readonly<Record<string, number>>;

export interface SeedReport {
  readonly seed: number;
  /** Equal seeds give equal traces. */
  readonly trace: readonly string[];
  readonly events: number;
  readonly virtualMs: number;
  /** The clients' answered reads plus their writes. */
  readonly operations: number;
  readonly counts: Counts;
  readonly excuses?: ExcuseReport;
}

/** What a run made of the exceptions to its checks (excuses.ts). */
export interface ExcuseReport {
  /** How often each was used. A zero is no fault here. */
  readonly counts: Counts;
  /** Each of these was the only excuse for some breach, so the run fails without it. */
  readonly needed: readonly string[];
}

/** A failed seed, with its trace up to the failure. `cause` is the check that failed. */
export class SeedError extends Error {
  override readonly name = "SeedError";
  readonly trace: readonly string[];

  constructor(cause: unknown, trace: readonly string[]) {
    super(cause instanceof Error ? cause.message : String(cause), { cause });
    this.trace = trace;
  }
}

/** The minimum virtual duration of a seed, and the minimum number of client operations. */
export const VIRTUAL_MS_MIN = 60_000;
export const OPERATIONS_MIN = 100;

export function sumCounts(reports: readonly Pick<SeedReport, "counts">[]): Counts {
  const sum: Record<string, number> = {};
  for (const { counts } of reports) {
    for (const [kind, count] of Object.entries(counts)) sum[kind] = (sum[kind] ?? 0) + count;
  }
  return sum;
}

/** The kinds of event that never occurred. */
export function zeros(counts: Counts): readonly string[] {
  return Object.keys(counts).filter((kind) => counts[kind] === 0);
}

export function sumExcuses(reports: readonly Pick<SeedReport, "excuses">[]): Counts {
  return sumCounts(reports.flatMap(({ excuses }) => excuses ?? []));
}

export function describeCounts(counts: Counts): string {
  return Object.entries(counts)
    .map(([kind, count]) => `${count} ${kind}`)
    .join(", ");
}
