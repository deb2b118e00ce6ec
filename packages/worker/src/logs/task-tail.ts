/**
 * Finds the last lines of a task across its streams. Lines are counted per timestamp, so memory
 * does not grow with their number.
 */
import { scanLastLines, type TailOptions } from "./last-lines.ts";
import type { LogCursor } from "./log-cursor.ts";

export interface StreamTail {
  readonly cursor: LogCursor;
  /** It is 0 if the tail reaches back past the stream's first line, maybe into trimmed output. */
  readonly start: number;
  /** Where the line after the last one begins. */
  readonly end: number;
}

/** Consecutive lines with the same time. */
interface Run {
  readonly at: number;
  start: number;
  lines: number;
}

interface ScannedStream {
  readonly cursor: LogCursor;
  /** Last run first. */
  readonly runs: readonly Run[];
  readonly end: number;
}

export function findTaskTail(
  cursors: readonly LogCursor[],
  wanted: TailOptions,
  done: (tails: readonly StreamTail[]) => void,
): void {
  mapInTurn<LogCursor, ScannedStream>(
    cursors,
    (cursor, then) => scanStream(cursor, wanted, then),
    (streams) => {
      const taken = takeLatestLines(streams, wanted.count);
      mapInTurn(streams, (stream, then) => findStart(stream, { wanted, taken }, then), done);
    },
  );
}

function scanStream(
  cursor: LogCursor,
  wanted: TailOptions,
  done: (stream: ScannedStream) => void,
): void {
  const runs: Run[] = [];
  const visit = (start: number): void => {
    const { at } = cursor.markAt(start);
    const run = runs.at(-1);
    if (run?.at !== at) return void runs.push({ at, start, lines: 1 });
    run.start = start;
    run.lines += 1;
  };
  scanLastLines(cursor.file(), { ...wanted, visit }, (end) => done({ cursor, runs, end }));
}

/** How many lines of each run are among the latest `count`. Of equal times, stderr's are later. */
function takeLatestLines(
  streams: readonly ScannedStream[],
  count: number,
): ReadonlyMap<Run, number> {
  const all = streams.toReversed().flatMap(({ runs }) => runs);
  const taken = new Map<Run, number>();
  let left = count;
  for (const run of all.sort((a, b) => b.at - a.at)) {
    if (left === 0) break;
    taken.set(run, Math.min(run.lines, left));
    left -= Math.min(run.lines, left);
  }
  return taken;
}

function findStart(
  { cursor, runs, end }: ScannedStream,
  { wanted, taken }: { readonly wanted: TailOptions; readonly taken: ReadonlyMap<Run, number> },
  done: (tail: StreamTail) => void,
): void {
  const takenLines = runs.reduce((sum, run) => sum + (taken.get(run) ?? 0), 0);
  const isAllTaken = runs.every((run) => taken.get(run) === run.lines);
  if (isAllTaken && takenLines < wanted.count) return done({ cursor, start: 0, end });

  const index = runs.findLastIndex((run) => taken.has(run));
  const first = runs[index];
  if (first === undefined) return done({ cursor, start: end, end });
  const count = taken.get(first) ?? 0;
  if (count === first.lines) return done({ cursor, start: first.start, end });

  let start = runs[index - 1]?.start ?? end;
  const visit = (offset: number): void => {
    start = offset;
  };
  scanLastLines(cursor.file(), { count, final: true, size: start, visit }, () =>
    done({ cursor, start, end }),
  );
}

function mapInTurn<Item, Mapped>(
  items: readonly Item[],
  map: (item: Item, then: (mapped: Mapped) => void) => void,
  done: (all: readonly Mapped[]) => void,
): void {
  const [item, ...rest] = items;
  if (item === undefined) return done([]);
  map(item, (mapped) => mapInTurn(rest, map, (others) => done([mapped, ...others])));
}
