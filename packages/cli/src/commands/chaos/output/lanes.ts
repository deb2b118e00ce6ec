/** Sorts a run's requests into lanes, and a lane into the columns of a picture. Pure. */
import type { FaultSpan, WatchedSample } from "./progress.ts";
import type { Period } from "./record.ts";

/** What the picture shows. Its times are those of `performance.now()`. */
export interface Timeline {
  /** The zero of its clock. */
  readonly origin: number;
  readonly samples: readonly WatchedSample[];
  readonly spans: readonly FaultSpan[];
  readonly slowMs: number;
  /** The IDs of the lost writes. */
  readonly lost: ReadonlySet<string>;
  readonly staleReads: readonly {
    readonly replica?: string | undefined;
    readonly startedAt: number;
  }[];
}

/** A failure is `expected` at a replica that a fault has hit. */
export type Outcome = "ok" | "slow" | "failed" | "expected";

export interface Lane {
  readonly name: string;
  /** For each column, the longest time of a request that was open in it, or 0 without one. */
  readonly columns: Readonly<Record<Outcome, number[]>>;
  /** The column of each lost write and stale read. */
  readonly marks: { readonly lost: number[]; readonly stale: number[] };
  readonly counts: Record<Outcome, number>;
}

/** A picture's size depends on `columnCount`, and not on the number of requests. */
export function buildLanes(
  timeline: Timeline,
  period: Period,
  columnCount: number,
): readonly Lane[] {
  const { from, to } = period;
  const findColumn = (at: number): number =>
    Math.max(0, Math.min(columnCount - 1, Math.floor(((at - from) / (to - from)) * columnCount)));
  const lanes = new Map<string, Lane>();
  const getLane = (name: string): Lane => {
    const lane = lanes.get(name) ?? createLane(name, columnCount);
    lanes.set(name, lane);
    return lane;
  };

  for (const sample of timeline.samples) {
    const { startedAt, id } = sample;
    const endedAt = findEnd(sample);
    const outcome = classifySample(sample, timeline.slowMs);
    if (outcome === undefined || startedAt < from || startedAt > to) continue;

    const { columns, counts, marks } = getLane(nameLane(sample));
    const times = columns[outcome];
    counts[outcome] += 1;
    for (let at = findColumn(startedAt); at <= findColumn(endedAt); at += 1) {
      times[at] = Math.max(times[at] ?? 0, endedAt - startedAt, 1);
    }
    if (id !== undefined && timeline.lost.has(id)) marks.lost.push(findColumn(endedAt));
  }

  for (const { replica = "writes", startedAt } of timeline.staleReads) {
    if (startedAt >= from && startedAt <= to)
      getLane(replica).marks.stale.push(findColumn(startedAt));
  }
  return [...lanes.values()].sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
}

export function findEnd({ startedAt, endedAt, abortedAt }: WatchedSample): number {
  return endedAt ?? abortedAt ?? startedAt;
}

/** Undefined for a request that Skein gave up before it had shown anything. */
function classifySample(sample: WatchedSample, slowMs: number): Outcome | undefined {
  const isSlow = findEnd(sample) - sample.startedAt > slowMs;
  const isOpen = sample.endedAt === undefined;
  if (isOpen && !isSlow) return undefined;
  if (sample.isCutOff && (isOpen || sample.error !== undefined)) return "expected";
  if (sample.error !== undefined) return "failed";
  return isSlow ? "slow" : "ok";
}

function nameLane({ replica, url, isWrite }: WatchedSample): string {
  return replica ?? url ?? (isWrite ? "writes" : "checks");
}

function createLane(name: string, columnCount: number): Lane {
  const empty = (): number[] => Array(columnCount).fill(0);
  return {
    name,
    columns: { ok: empty(), slow: empty(), failed: empty(), expected: empty() },
    marks: { lost: [], stale: [] },
    counts: { ok: 0, slow: 0, failed: 0, expected: 0 },
  };
}
