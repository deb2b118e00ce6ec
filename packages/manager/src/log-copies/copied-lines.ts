/**
 * Rebuilds a task's log lines from the parts that its node uploaded, in the form that the node
 * itself would return. Also reports how much output is missing.
 */
import type { LogLine, LogQuery } from "@skein/common/api/log-frame";
import { formatWallTime } from "@skein/common/api/time";
import type { TaskId } from "@skein/common/ids";
import type { TaskLogChunk } from "@skein/common/wire/log-copy-messages";

export interface CopiedLogLines {
  readonly lines: readonly LogLine[];
  /** Bytes of the query's time that no part contains. Output after the last part is not counted. */
  readonly lostBytes: number;
  /** True if the task had ended when its node uploaded the last part. */
  readonly isOver: boolean;
  /** The timestamp of the newest line, in wall-clock milliseconds. */
  readonly until: number | undefined;
}

/** A block ends with the line that reaches this size. */
const BLOCK_BYTES = 64 * 1024;

type Query = Pick<LogQuery, "stdout" | "stderr" | "since" | "until" | "tail">;

export function readCopiedLines(parts: readonly TaskLogChunk[], query: Query): CopiedLogLines {
  const streams = (["stdout", "stderr"] as const).map((name) =>
    readStream(
      parts.filter(({ stream }) => stream === name),
      query,
    ),
  );
  const wanted = streams
    .flatMap(({ lines }) => lines)
    .filter(({ at, line }) => {
      const { since = 0, until = Number.POSITIVE_INFINITY } = query;
      return query[line.stream] && at >= since && at <= until;
    });
  // The sort is stable, so lines of one stream stay in the order they were written.
  const lines = wanted.toSorted((a, b) => a.at - b.at).map(({ line }) => line);
  const times = streams.flatMap(({ until }) => until ?? []);
  return {
    lines: query.tail === undefined ? lines : lines.slice(Math.max(0, lines.length - query.tail)),
    lostBytes: streams.reduce((sum, { lostBytes }) => sum + lostBytes, 0),
    isOver: streams.every(({ isOver }) => isOver),
    until: times.length === 0 ? undefined : Math.max(...times),
  };
}

/** Joins consecutive lines of one time into blocks, as a node sends them. */
export function joinLines(lines: readonly LogLine[]): readonly LogLine[] {
  const blocks: LogLine[] = [];
  let [run, bytes]: [LogLine[], number] = [[], 0];
  for (const [index, line] of lines.entries()) {
    run.push(line);
    bytes += line.line.length;
    if (bytes < BLOCK_BYTES && isContinuedBy(line, lines[index + 1])) continue;
    blocks.push({ ...(run[0] ?? line), line: Buffer.concat(run.map((each) => each.line)) });
    [run, bytes] = [[], 0];
  }
  return blocks;
}

function isContinuedBy({ stream, atNs, offset = 0, line }: LogLine, next?: LogLine): boolean {
  const isNext = next?.stream === stream && next.offset === offset + line.length;
  return isNext && next.atNs === atNs && line.at(-1) === NEWLINE;
}

/** What the copy of a deleted task lacks of the lines that the query asks for. */
export function listLostOutput(
  { lines, lostBytes, isOver, until: last }: CopiedLogLines,
  { since = 0, until = Infinity, tail = Infinity }: Query,
): readonly { readonly what: string; readonly at: number }[] {
  if (last === undefined) return [];
  const lost = [];
  if (lostBytes > 0 && lines.length < tail) {
    const at = lines[0] === undefined ? since : Number(lines[0].atNs.slice(0, -6));
    lost.push({ what: `${lostBytes} bytes of the output`, at });
  }
  if (!isOver && last >= since && last <= until) {
    lost.push({ what: `any output after ${formatWallTime(last)}`, at: last });
  }
  return lost;
}

interface Timed {
  readonly at: number;
  readonly line: LogLine;
}

interface Stream {
  readonly lines: readonly Timed[];
  readonly lostBytes: number;
  readonly isOver: boolean;
  readonly until: number | undefined;
}

/** A contiguous run of bytes. */
interface Segment {
  readonly from: number;
  readonly chunks: Uint8Array[];
  /** Flat pairs of end offset and timestamp, as in `TaskLogChunk.times`. */
  readonly times: number[];
}

const NEWLINE = 10;

/** Joins parts by byte offset, because a restarted agent uploads some bytes again. */
function readStream(
  parts: readonly TaskLogChunk[],
  { since = 0, until = Infinity }: Query,
): Stream {
  const segments: Segment[] = [];
  let lostBytes = 0;
  let position = 0;
  for (const { from, bytes, times, fresh } of sortByOffset(parts)) {
    if (fresh === true) position = 0;
    const open = segments.at(-1);
    const isNext = open !== undefined && fresh !== true && from <= position;
    const segment = isNext ? open : { from, chunks: [], times: [] };
    if (!isNext) segments.push(segment);
    // Missing bytes were written between the parts around them.
    const isAsked = (times[1] ?? since) >= since && (open?.times.at(-1) ?? 0) <= until;
    if (isAsked) lostBytes += Math.max(0, from - position);
    segment.chunks.push(bytes.subarray(isNext ? Math.min(bytes.length, position - from) : 0));
    segment.times.push(...times);
    position = Math.max(position, from + bytes.length);
  }
  const last = parts.at(-1);
  const lines = last === undefined ? [] : segments.flatMap((segment) => splitLines(segment, last));
  return { lines, lostBytes, isOver: last?.last === true, until: lines.at(-1)?.at };
}

/** The start of a burst arrives after its end. Offsets start over at each fresh part. */
function sortByOffset(parts: readonly TaskLogChunk[]): readonly TaskLogChunk[] {
  const files: TaskLogChunk[][] = [[]];
  for (const part of parts) {
    if (part.fresh === true) files.push([]);
    files.at(-1)?.push(part);
  }
  return files.flatMap((file, index) =>
    file
      .toSorted((a, b) => a.from - b.from)
      .map((part, at) => ({ ...part, fresh: index > 0 && at === 0 })),
  );
}

function splitLines(
  { from, chunks, times }: Segment,
  { taskId, stream }: { readonly taskId: TaskId; readonly stream: TaskLogChunk["stream"] },
): readonly Timed[] {
  const bytes = Buffer.concat(chunks);
  const lines: Timed[] = [];
  let mark = 0;
  for (let start = 0; start < bytes.length; ) {
    const newline = bytes.indexOf(NEWLINE, start);
    const end = newline < 0 ? bytes.length : newline + 1;
    while (mark + 2 < times.length && (times[mark] ?? 0) <= from + start) mark += 2;
    // A part that was sent before its timestamp existed must not overtake older bytes.
    const at = Math.max(times[mark + 1] ?? 0, lines.at(-1)?.at ?? 0);
    const line = bytes.subarray(start, end);
    const offset = from + start;
    lines.push({ at, line: { kind: "line", taskId, stream, atNs: `${at}000000`, line, offset } });
    start = end;
  }
  return lines;
}
