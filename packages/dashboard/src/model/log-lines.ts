/** The lines of a log view: their form in the `logs` stream, and a bounded buffer of them. */
import type { StreamStatus } from "../calls.ts";
import { formatCount } from "./format.ts";

/** A view keeps this many of the newest lines, and of their characters. */
export const LOG_VIEW_LINES_MAX = 50_000;
const LOG_VIEW_CHARACTERS_MAX = 16_000_000;
/** Lines in each of the two parts of an excerpt. */
const EXCERPT_PART_LINES = 5;
/** How Node.js, Python, Java and Go begin to report a crash. */
const ERROR_MESSAGE = /^\S*(error|exception|panic)\b/i;

export interface LogViewLine {
  /** RFC 3339, in UTC. A notice may have none. */
  readonly time: string;
  /** "web.1" */
  readonly task: string;
  readonly text: string;
  /** The line is not a task's. It says what could not be read. */
  readonly isNotice?: boolean;
}

export interface StreamProgress {
  readonly status: StreamStatus;
  readonly hasEnded: boolean;
}

export interface LogViewBuffer {
  readonly lines: readonly LogViewLine[];
  /** Older lines were dropped. */
  readonly isTruncated: boolean;
}

export function encodeLogViewLine({ time, task, text, isNotice }: LogViewLine): string {
  return `${isNotice ? "!" : ""}${time}\t${task}\t${text.replaceAll("\n", " ")}\n`;
}

/** Any other text, such as an error, becomes notices without a time. */
export function decodeLogViewLines(output: string): readonly LogViewLine[] {
  return output
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => {
      const [, mark, time = "", task = "", text = line] =
        /^(!?)([^\t]*)\t([^\t]*)\t(.*)$/s.exec(line) ?? [];
      return mark === "" ? { time, task, text } : { time, task, text, isNotice: true };
    });
}

/** Sorts by time, because nodes send their lines independently. Notices without one come last. */
export function addLogViewLines(
  buffer: LogViewBuffer,
  added: readonly LogViewLine[],
  linesMax = LOG_VIEW_LINES_MAX,
): LogViewBuffer {
  const all = [...buffer.lines, ...added].sort((a, b) => {
    const [first, second] = [a.time || "~", b.time || "~"];
    return Number(first > second) - Number(first < second);
  });
  let characters = 0;
  const lastDropped = all.findLastIndex(({ text }, at) => {
    characters += text.length;
    return characters > LOG_VIEW_CHARACTERS_MAX || all.length - at > linesMax;
  });
  return { lines: all.slice(lastDropped + 1), isTruncated: buffer.isTruncated || lastDropped >= 0 };
}

/** The last lines, after the notices among the earlier ones, which must not scroll out of reach. */
export function selectLastLines(
  lines: readonly LogViewLine[],
  count: number,
): readonly LogViewLine[] {
  const notices = lines.slice(0, -count).filter(({ isNotice }) => isNotice);
  return [...notices.slice(-count), ...lines.slice(-count)];
}

/** Says what a view has found, and whether that is all. */
export function describeLogProgress(
  { lines, isTruncated, status, hasEnded }: LogViewBuffer & StreamProgress,
  isSearch: boolean,
): string {
  const notices = lines.filter(({ isNotice }) => isNotice).length;
  const found = formatCount(lines.length - notices, isSearch ? "matching line" : "line");
  if (status === "waiting" || status === "lost")
    return `Interrupted, reconnecting… ${found} so far.`;
  if (status === "reading" && !hasEnded)
    return `${isSearch ? "Searching" : "Loading"}… ${found} so far.`;
  const sentences = [isSearch ? `Search done: ${found}.` : `${found}.`];
  if (notices > 0) sentences.push("Part of the log could not be read.");
  if (isTruncated) sentences.push("For older lines, search or run skein logs.");
  return sentences.join(" ");
}

/** The end of a failed task's log, and its last error message if a long stack trace follows it. */
export function selectLogExcerpt(lines: readonly string[]): readonly string[] {
  // npm's own report comes last, but its lines begin with "npm".
  const at = lines.findLastIndex((line) => ERROR_MESSAGE.test(line));
  const end = lines.slice(-2 * EXCERPT_PART_LINES);
  if (at < 0 || at >= lines.length - end.length) return end;
  return [...lines.slice(at, at + EXCERPT_PART_LINES), "…", ...end.slice(EXCERPT_PART_LINES)];
}

/** Finds the literal text of a search, ignoring case. */
export function compileSearch(search: string): RegExp {
  return new RegExp(`(${search.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")})`, "i");
}

/** Splits at the matches of a search. The parts at odd positions are the matches. */
export function splitAtMatches(text: string, search: string): readonly string[] {
  return search === "" ? [text] : text.split(compileSearch(search));
}
