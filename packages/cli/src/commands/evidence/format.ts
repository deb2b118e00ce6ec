/** The texts of the files in a directory of evidence. Pure. */
import type { TimelineEntry } from "@skein/common/api/skein-responses";
import type { LogEvent } from "@skein/common/io/log";
import type { LogTimeIndex } from "@skein/common/wire/log-time-index";
import { textAt } from "../../api/json-path.ts";
import type { NodeLogLine } from "../../local/failure-timeline.ts";

export interface TimedText {
  /** Milliseconds since 1970. */
  readonly at: number;
  readonly text: string;
}

/** The last bytes of a file. */
export interface FileTail {
  readonly offset: number;
  readonly bytes: Buffer;
  readonly modifiedAt: number;
}

const NEWLINE = 10;

/** Sorts by time. Lines of the same time keep their order. */
export function formatTimedLines(lines: readonly TimedText[]): string {
  return lines
    .toSorted((a, b) => a.at - b.at)
    .map(({ at, text }) => `${new Date(at).toISOString()}  ${text}\n`)
    .join("");
}

/** Drops a line whose start is missing, since a mask would not recognize the rest of a value. */
export function dropPartialLine(tail: FileTail): FileTail {
  // A node frees old output by punching a hole, which reads as zeros.
  if (tail.offset === 0 && tail.bytes[0] !== 0) return tail;
  const start = tail.bytes.indexOf(NEWLINE) + 1 || tail.bytes.length;
  return { ...tail, offset: tail.offset + start, bytes: tail.bytes.subarray(start) };
}

/** A line that its node has not seen, as on a frozen node, gets the time of the last write. */
export function splitOutput(stream: string, tail: FileTail, times: LogTimeIndex): TimedText[] {
  const { offset, bytes, modifiedAt } = tail;
  const unseenAt = Math.max(modifiedAt, times.last()?.at ?? 0);
  const lines: TimedText[] = [];
  for (let start = 0; start < bytes.length; ) {
    const newline = bytes.indexOf(NEWLINE, start);
    const end = newline < 0 ? bytes.length : newline;
    const at = times.at(offset + start)?.at ?? unseenAt;
    lines.push({ at, text: `${stream}  ${bytes.toString("utf8", start, end)}` });
    start = end + 1;
  }
  return lines;
}

/** Keeps the last whole lines that fit, and says so if it drops any. */
export function keepLastLines(text: string, bytesMax: number, isCut = false): string {
  const bytes = Buffer.from(text);
  if (!isCut && bytes.length <= bytesMax) return text;
  const note = "(earlier lines are omitted)\n";
  const offset = Math.max(0, bytes.length - bytesMax + note.length);
  return note + dropPartialLine({ offset, bytes: bytes.subarray(offset), modifiedAt: 0 }).bytes;
}

export interface TimelineSources {
  readonly faults: readonly TimedText[];
  readonly events: readonly TimelineEntry[];
  readonly nodeLines: readonly NodeLogLine[];
}

export function formatTimeline({ faults, events, nodeLines }: TimelineSources): string {
  return formatTimedLines([
    ...faults.map(({ at, text }) => ({ at, text: `FAULT  ${text}` })),
    ...events.map(({ at, object, text }) => ({ at: Date.parse(at), text: `${object}  ${text}` })),
    ...nodeLines
      .filter(({ entry }) => !isLostLink(entry))
      .map(({ at, node, entry }) => ({ at, text: `${node}  ${describeEntry(entry)}` })),
  ]);
}

/**
 * Each node logs this at every dial of a peer that has a fault. The timeline has the fault and its
 * detection, and the nodes' logs keep these lines. A link that ends for another reason is news.
 */
function isLostLink(entry: unknown): boolean {
  const isEnd = textAt(entry, "event") === ("link-ended" satisfies LogEvent);
  return isEnd && ["refused", "unreachable", "timeout"].includes(textAt(entry, "kind"));
}

function describeEntry(entry: unknown): string {
  const { time: _time, level: _level, node: _node, message: _message, ...fields } = Object(entry);
  return `${textAt(entry, "message")} ${JSON.stringify(fields)}`;
}

/** Names come from users, and must neither leave the directory nor be too long for a file. */
export function toFileName(name: string): string {
  return name.replaceAll(/[^\w.@-]+|^\./g, "_").slice(0, 120);
}
