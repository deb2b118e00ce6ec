/**
 * Remembers how far each file of a log was read, so that a new request can continue an old one.
 *
 * Invariants:
 *   P1. No line is passed on twice. A line is known by its offset, because times are not unique.
 *   P2. Where a file does not continue at the offset where it stopped, a notice marks the gap.
 */
import { LOG_GAP_PREFIX } from "@skein/common/api/log-frame";
import { type TaskLogLine, withRequestTime } from "../api/log-frames.ts";
import { isAboutMissingOutput } from "../commands/service/logs.ts";

/** A new request begins at most this long before the newest line, however quiet other tasks are. */
const OVERLAP_MS = 60_000;
/** An access log has no `since`. A new request asks each node for this many lines. */
const OVERLAP_REQUESTS = 2000;
/** A line's time can differ by this much between requests. A later one is from a new file. */
const TIME_DRIFT_MS = 5000;
/** Files and notices that are remembered. The oldest is forgotten first. */
const REMEMBERED_MAX = 10_000;
/** What stands before the cause in a notice. */
const PREAMBLE = new RegExp(`^(${LOG_GAP_PREFIX}|Error grabbing logs: .* reasons: )`);

export class LogPositions {
  readonly #isAccessLog: boolean;
  /** The last line of each file. */
  readonly #last = new Map<string, TaskLogLine>();
  /** The notices that were passed on, each with its node. */
  readonly #notices = new Map<string, string>();
  /** The files in which the current request has reached new lines. */
  readonly #continued = new Set<string>();

  constructor(isAccessLog: boolean) {
    this.#isAccessLog = isAccessLog;
  }

  /** Call before each request. */
  restart(): void {
    this.#continued.clear();
  }

  /** Where a request must begin to miss nothing. Undefined before the first line. */
  findStart(): Readonly<Record<string, string>> | undefined {
    if (this.#last.size === 0) return undefined;
    if (this.#isAccessLog) return { tail: String(OVERLAP_REQUESTS) };
    const times = [...this.#last.values()].map(({ time }) => Date.parse(time));
    const since = Math.max(Math.min(...times), Math.max(...times) - OVERLAP_MS);
    return { since: (since / 1000).toFixed(3) };
  }

  /** Returns what is new about a line: nothing, the line, or a notice and the line. */
  accept(line: TaskLogLine): readonly TaskLogLine[] {
    if (isAboutMissingOutput(line)) return this.#acceptNotice(line);
    const file = `${line.nodeId} ${line.taskId} ${line.stream}`;
    const last = this.#continued.has(file) ? undefined : this.#last.get(file);
    if (last !== undefined && this.#isKnown(line, last)) return []; // P1
    remember(this.#last, file, line);
    if (this.#continued.has(file)) return [line];

    this.#continued.add(file);
    // The node is back, so its next loss is news.
    for (const [key, node] of this.#notices) if (node === line.nodeId) this.#notices.delete(key);
    if (last === undefined || !this.#hasGap(line, last)) return [line];
    const text = "lines may be missing here, because the log was interrupted"; // P2
    const { isSkipped: _isSkipped, ...origin } = last;
    return [{ ...origin, notice: "lost", text }, line];
  }

  #acceptNotice(line: TaskLogLine): readonly TaskLogLine[] {
    const text = line.text.replace(PREAMBLE, "");
    const key = identifyNotice({ ...line, text });
    const isKnown = this.#notices.has(key);
    remember(this.#notices, key, line.notice === "lost" ? "" : line.nodeId);
    return isKnown ? [] : [{ ...line, notice: line.notice ?? "unreachable", text }];
  }

  #isKnown(line: TaskLogLine, last: TaskLogLine): boolean {
    const { time } = this.#isAccessLog ? withRequestTime(line) : line;
    const laterMs = Date.parse(time) - Date.parse(last.time);
    const [start = 0, end = 0] = line.range ?? [];
    const [, lastEnd = 0] = last.range ?? [];
    // A skipped range can begin before the known end, and go on past it.
    const isBefore = line.isSkipped ? end <= lastEnd : start < lastEnd;
    return isBefore && laterMs <= TIME_DRIFT_MS;
  }

  #hasGap(line: TaskLogLine, last: TaskLogLine): boolean {
    const [start = 0, end = 0] = line.range ?? [];
    const [, lastEnd = 0] = last.range ?? [];
    return line.isSkipped ? start > lastEnd || end < lastEnd : start !== lastEnd;
  }
}

/** Each request repeats a notice about a silent node or a deleted task, with other figures. */
function identifyNotice({ notice, deletedTask, taskId, time, text }: TaskLogLine): string {
  if (notice !== "lost") return text.replace(/ is not available: [^,]*$/, "");
  return deletedTask === undefined
    ? `${taskId} ${time} ${text}`
    : `${taskId} ${text.replace(/\d/g, "")}`;
}

function remember<Value>(map: Map<string, Value>, key: string, value: Value): void {
  map.set(key, value);
  const [oldest] = map.size > REMEMBERED_MAX ? map.keys() : [];
  if (oldest !== undefined) map.delete(oldest);
}
