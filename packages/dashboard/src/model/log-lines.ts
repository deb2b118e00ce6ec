/** The lines of a log view: their form in the `logs` stream, and a bounded buffer of them. */

/** A view keeps this many of the newest lines, and of their characters. */
export const LOG_VIEW_LINES_MAX = 50_000;
const LOG_VIEW_CHARACTERS_MAX = 16_000_000;
/** Lines in each of the two parts of an excerpt. */
const EXCERPT_PART_LINES = 5;
/** How Node.js, Python, Java and Go begin to report a crash. */
const ERROR_MESSAGE = /^\S*(error|exception|panic)\b/i;

export interface LogViewLine {
  /** RFC 3339, in UTC. Empty for a message about the stream itself. */
  readonly time: string;
  /** "web.1" */
  readonly task: string;
  readonly text: string;
}

export interface LogViewBuffer {
  readonly lines: readonly LogViewLine[];
  /** Older lines were dropped. */
  readonly isTruncated: boolean;
}

export function encodeLogViewLine({ time, task, text }: LogViewLine): string {
  return `${time}\t${task}\t${text.replaceAll("\n", " ")}\n`;
}

/** Any other text, such as an error, becomes lines without a time. */
export function decodeLogViewLines(output: string): readonly LogViewLine[] {
  return output
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => {
      const [, time = "", task = "", text = line] = /^([^\t]*)\t([^\t]*)\t(.*)$/s.exec(line) ?? [];
      return { time, task, text };
    });
}

/** Sorts by time, because nodes send their lines independently. Messages come last. */
export function addLogViewLines(
  buffer: LogViewBuffer,
  added: readonly LogViewLine[],
): LogViewBuffer {
  const all = [...buffer.lines, ...added].sort((a, b) => {
    const [first, second] = [a.time || "~", b.time || "~"];
    return Number(first > second) - Number(first < second);
  });
  let characters = 0;
  const lastDropped = all.findLastIndex(({ text }, at) => {
    characters += text.length;
    return characters > LOG_VIEW_CHARACTERS_MAX || all.length - at > LOG_VIEW_LINES_MAX;
  });
  return { lines: all.slice(lastDropped + 1), isTruncated: buffer.isTruncated || lastDropped >= 0 };
}

/** The end of a failed task's log, and its last error message if a long stack trace follows it. */
export function selectLogExcerpt(lines: readonly string[]): readonly string[] {
  // npm's own report comes last, but its lines begin with "npm".
  const at = lines.findLastIndex((line) => ERROR_MESSAGE.test(line));
  const end = lines.slice(-2 * EXCERPT_PART_LINES);
  if (at < 0 || at >= lines.length - end.length) return end;
  return [...lines.slice(at, at + EXCERPT_PART_LINES), "…", ...end.slice(EXCERPT_PART_LINES)];
}

/** Splits at literal matches, ignoring case. The parts at odd positions are the matches. */
export function splitAtMatches(text: string, search: string): readonly string[] {
  if (search === "") return [text];
  return text.split(new RegExp(`(${search.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")})`, "i"));
}
