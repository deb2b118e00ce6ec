/**
 * Blocks of log lines. A block has consecutive lines of one file that share a time. Only its last
 * line may lack a newline. A notice is always a block of its own.
 *
 * Invariants:
 *   K1. A filter never drops a notice.
 *   K2. A filtered block still covers all its bytes: `skipped` counts those that were left out. So
 *       a reader knows the offset of each line, and how far the search has come.
 */
import type { LineMatches } from "../io/line-matcher.ts";

const NEWLINE = 10;

export interface LogBlock {
  /** The lines, with their line ends. */
  readonly line: Uint8Array;
  /** Where the covered bytes begin in their file. */
  readonly offset?: number;
  /** Set by a filter: the bytes left out before each line, and after the last. */
  readonly skipped?: readonly number[];
  readonly notice?: string;
}

/** Yields each line of a block as a block of its own. */
export function* splitLogBlock<Block extends LogBlock>(block: Block): Generator<Block> {
  if (block.notice !== undefined) return yield block;
  const { line: bytes, skipped } = block;
  let offset = block.offset;
  for (let start = 0, index = 0; start < bytes.length; index += 1) {
    const end = bytes.indexOf(NEWLINE, start) + 1 || bytes.length;
    const line = bytes.subarray(start, end);
    start = end;
    if (offset === undefined) yield { ...block, line };
    else {
      offset += skipped?.[index] ?? 0;
      yield { ...block, line, offset };
      offset += line.length;
    }
  }
}

/** The length of the part of the file that a block covers. */
export function countCoveredBytes({ line, skipped = [] }: LogBlock): number {
  return skipped.reduce((sum, bytes) => sum + bytes, line.length);
}

/** False for a notice (K1), and for a block that has been filtered. */
export function needsFilter({ notice, skipped }: LogBlock): boolean {
  return notice === undefined && skipped === undefined;
}

/** The lines that a filter must see, each with a newline. */
export function joinUnfilteredLines(blocks: readonly LogBlock[]): Uint8Array {
  const unfiltered = blocks.filter(needsFilter);
  const joined = new Uint8Array(unfiltered.reduce((sum, block) => sum + measureJoined(block), 0));
  let end = 0;
  for (const block of unfiltered) {
    joined.set(block.line, end);
    end += measureJoined(block);
    joined[end - 1] = NEWLINE;
  }
  return joined;
}

/** Keeps the matching lines. `matches` refers to the result of `joinUnfilteredLines`. */
export function keepMatchingLines<Block extends LogBlock>(
  blocks: readonly Block[],
  matches: LineMatches,
): readonly Block[] {
  let blockStart = 0;
  let next = 0;
  return blocks.map((block) => {
    if (!needsFilter(block)) return block;
    const blockEnd = blockStart + measureJoined(block);
    const ranges: number[] = [];
    for (; (matches[next] ?? blockEnd) < blockEnd; next += 2) {
      const [start, end] = [matches[next] ?? 0, matches[next + 1] ?? 0];
      ranges.push(start - blockStart, Math.min(end - blockStart, block.line.length));
    }
    blockStart = blockEnd;
    return Object.assign({}, block, keepRanges(block.line, ranges));
  });
}

function keepRanges(bytes: Uint8Array, ranges: LineMatches): Pick<LogBlock, "line" | "skipped"> {
  const line = new Uint8Array(ranges.reduce((sum, offset, at) => sum + offset * sign(at), 0));
  const skipped: number[] = [];
  let [read, written] = [0, 0];
  for (let at = 0; at < ranges.length; at += 2) {
    const [start, end] = [ranges[at] ?? 0, ranges[at + 1] ?? 0];
    skipped.push(start - read);
    line.set(bytes.subarray(start, end), written);
    written += end - start;
    read = end;
  }
  skipped.push(bytes.length - read); // K2
  return { line, skipped };
}

/** In a sum of the lengths of flat pairs, a start counts as negative. */
function sign(index: number): number {
  return index % 2 === 0 ? -1 : 1;
}

function measureJoined({ line }: LogBlock): number {
  return line.at(-1) === NEWLINE ? line.length : line.length + 1;
}
