/** Sorts a run's requests into lanes, and a lane into the columns of a picture. Pure. */
import type { Read } from "../comparison.ts";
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
  readonly staleReads: readonly Pick<Read, "replica" | "startedAt">[];
}

/** The lane of the writes and lists that went to the balanced URL, or astray. */
const ANY_REPLICA = "any replica";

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

  for (const { replica = ANY_REPLICA, startedAt } of timeline.staleReads) {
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
  if (sample.endedAt === undefined && !isSlow) return undefined;
  if (sample.isExpected) return "expected";
  if (sample.error !== undefined) return "failed";
  return isSlow ? "slow" : "ok";
}

function nameLane({ replica, isAstray, url, isWrite }: WatchedSample): string {
  if (replica !== undefined && !isAstray) return replica;
  return url ?? (isWrite ? ANY_REPLICA : "checks");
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
