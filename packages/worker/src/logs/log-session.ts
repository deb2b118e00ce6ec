/**
 * Serves one log request. It sends the tasks' lines in time order, as fast as the reader takes
 * them. With `follow` it sends new lines until every task has ended.
 *
 * Lines found in the same poll of a stream share one time. So the order between stdout and stderr,
 * and between tasks, is that of the polls. Within a stream it is always the order of writing.
 *
 * Invariants:
 *   H1. No line is left out or sent twice, however slow the reader is. If the file drops lines
 *       that the reader has yet to get, a line on stderr marks the gap.
 *   H2. Memory is bounded: one block and one chunk per stream, and what the link may queue.
 */
import { Heap } from "@skein/common/heap";
import type { TaskId } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Instant } from "@skein/common/time";
import type { LogMessage, LogRequest } from "@skein/common/wire/log-messages";
import { LOG_PAUSE_MS, LOG_QUEUE_BYTES_MAX, LOG_READ_BYTES } from "../limits.ts";
import type { LogCursor, LogCursorDeps, TimedLogLine } from "./log-cursor.ts";
import { openLogCursor } from "./log-cursor.ts";
import { OUTPUT_STREAMS, type OutputStreamName } from "./log-files.ts";
import { findTaskTail } from "./task-tail.ts";

/** How long a log request with `follow` waits for a task that this node does not know yet. */
const LOG_APPEAR_MS = 5000;
/** The smallest read size. With many streams, each gets smaller reads to bound memory. */
const CHUNK_BYTES_MIN = 4096;
/** The chunks of all streams together. */
const CHUNKS_BYTES_MAX = 32 * LOG_READ_BYTES;
/** The largest read size for blocks, whose cost is mostly that of the reads. */
const BLOCK_CHUNK_BYTES_MAX = 512 * 1024;

export interface LogReader {
  /** False when the reader is gone. */
  send(message: LogMessage): boolean;
  queuedBytes(): number;
  /** Called once the start position is fixed: all output written from now on will be sent. */
  begins?(): void;
}

export interface LogSessionDeps extends LogCursorDeps {
  readonly clock: Clock;
}

interface Target {
  readonly task: TaskId;
  readonly name: OutputStreamName;
}

interface NextLine {
  readonly cursor: LogCursor;
  readonly index: number;
  at: number;
}

export class LogSession {
  readonly #deps: LogSessionDeps;
  readonly #request: LogRequest;
  readonly #reader: LogReader;
  readonly #began: Instant;
  readonly #cursors: LogCursor[] = [];
  /** Streams that have no file yet. */
  #missing: Target[] = [];
  /** Streams that may have unread bytes. */
  readonly #unread = new Set<LogCursor>();
  readonly #tasks: ReadonlySet<TaskId>;
  /** Tasks whose output grew or ended since the last pump. */
  readonly #grown = new Set<TaskId>();
  readonly #watch: { cancel(): void };
  #chunkBytes = LOG_READ_BYTES;
  /** A file is being opened or read. */
  #busy = false;
  #closed = false;
  #timer: Timer | undefined;

  constructor(deps: LogSessionDeps, request: LogRequest, reader: LogReader) {
    this.#deps = deps;
    this.#request = request;
    this.#reader = reader;
    this.#tasks = new Set(request.taskIds);
    this.#began = deps.clock.now();
    this.#watch = deps.tailer.watch((task) => this.#grew(task));
  }

  start(): void {
    const wanted = OUTPUT_STREAMS.filter((name) => this.#request[name]);
    const targets = this.#request.taskIds.flatMap((task) => wanted.map((name) => ({ task, name })));
    const share = Math.floor(CHUNKS_BYTES_MAX / Math.max(1, targets.length));
    const largest = this.#request.blocks ? BLOCK_CHUNK_BYTES_MAX : LOG_READ_BYTES;
    this.#chunkBytes = Math.max(CHUNK_BYTES_MIN, Math.min(largest, share));
    this.#busy = true;
    this.#open(targets, () =>
      this.#position(this.#request.taskIds, () => {
        this.#reader.begins?.();
        this.#pump();
      }),
    );
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#watch.cancel();
    this.#timer?.cancel();
    if (!this.#busy) this.#release();
  }

  /** Continues at once if the session was waiting for its reader. */
  resume(): void {
    if (this.#timer === undefined || this.#closed) return;
    this.#timer.cancel();
    this.#wake();
  }

  /** Call only while no read is in progress. */
  #release(): void {
    for (const cursor of this.#cursors) cursor.close();
  }

  #open(targets: Target[], done: () => void): void {
    if (this.#closed) return this.#release();
    const target = targets.shift();
    if (target === undefined) return done();
    openLogCursor(this.#deps, target, (_error, cursor) => {
      // After an error the stream has no lines, though its file may appear later.
      if (cursor === undefined) this.#missing.push(target);
      else this.#cursors.push(cursor);
      if (cursor !== undefined) this.#unread.add(cursor);
      if (this.#request.reportsTrimmed) cursor?.begin();
      if (this.#request.blocks) cursor?.readBlocks();
      this.#open(targets, done);
    });
  }

  /** Moves the cursors of each task to where `tail` and `since` begin. */
  #position(tasks: readonly TaskId[], done: () => void): void {
    if (this.#closed) return this.#release();
    const { since, tail, follow } = this.#request;
    const seek = (cursor: LogCursor, offset: number): void =>
      cursor.seek(Math.max(offset, since === undefined ? 0 : cursor.marks().since(since)));
    if (tail === undefined) {
      for (const cursor of this.#cursors) seek(cursor, 0);
      return done();
    }
    const [task, ...rest] = tasks;
    if (task === undefined) return done();
    const cursors = this.#cursors.filter((cursor) => cursor.task === task);
    findTaskTail(cursors, { count: tail, final: !this.#deps.tailer.grows(task) }, (tails) => {
      for (const { cursor, start, end } of tails) {
        seek(cursor, start);
        // Output that is written while the tail is read is not part of it.
        if (!follow) cursor.stopAt(end);
      }
      this.#position(rest, done);
    });
  }

  #grew(task: TaskId): void {
    if (!this.#tasks.has(task)) return;
    this.#grown.add(task);
    if (this.#busy || this.#reader.queuedBytes() > LOG_QUEUE_BYTES_MAX) return;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#pump();
  }

  /** Opens new files, reads unread streams, then sends the earliest lines. */
  #pump(): void {
    if (this.#closed) return this.#release();
    this.#busy = true;
    const hasGrown = ({ task }: Target): boolean => this.#grown.has(task);
    for (const cursor of this.#cursors) if (hasGrown(cursor)) this.#unread.add(cursor);
    const appeared = this.#missing.filter(hasGrown);
    this.#missing = this.#missing.filter((target) => !hasGrown(target));
    this.#grown.clear();
    this.#open(appeared, () => this.#fill([...this.#unread]));
  }

  #fill(cursors: LogCursor[]): void {
    if (this.#closed) return this.#release();
    for (let cursor = cursors.pop(); cursor !== undefined; cursor = cursors.pop()) {
      this.#unread.delete(cursor);
      if (cursor.line() !== undefined || cursor.isAtEnd()) continue;
      return cursor.fill(this.#chunkBytes, () => this.#fill(cursors));
    }
    this.#busy = false;
    this.#drain();
  }

  #drain(): void {
    const heap = orderByTime(this.#cursors);
    for (;;) {
      if (this.#reader.queuedBytes() > LOG_QUEUE_BYTES_MAX) return this.#wait(LOG_PAUSE_MS);
      const first = heap.top();
      if (first === undefined) break;
      if (!this.#sendNext(first.cursor)) return this.close();
      const line = first.cursor.line();
      // Read this stream's next line before choosing: it may be the earliest again.
      if (line === undefined) {
        this.#unread.add(first.cursor);
        return this.#pump();
      }
      first.at = line.at;
      heap.topChanged();
    }
    if (this.#grown.size > 0) return this.#pump();
    this.#endIfComplete();
  }

  /** False if the reader is gone. */
  #sendNext(cursor: LogCursor): boolean {
    const { since = 0, until = Number.POSITIVE_INFINITY } = this.#request;
    const line = cursor.line();
    if (line === undefined) return true;
    // A gap that begins before `since` reaches into the wanted lines.
    const at = line.isGap ? Math.max(line.at, since) : line.at;
    const isWanted = at >= since && at <= until;
    if (isWanted && !this.#reader.send(toMessage(cursor, line, at))) return false;
    if (line.at > until) cursor.stopAfter(until);
    cursor.take();
    return true;
  }

  #wait(pauseMs: number): void {
    this.#timer = this.#deps.clock.after(pauseMs, () => this.#wake());
  }

  #wake(): void {
    this.#timer = undefined;
    if (this.#grown.size > 0) this.#pump();
    else this.#drain();
  }

  #endIfComplete(): void {
    const { follow, taskIds } = this.#request;
    if (follow && taskIds.some((task) => this.#deps.tailer.grows(task))) return;
    const waited = this.#deps.clock.now() - this.#began;
    if (follow && this.#missing.length > 0 && waited < LOG_APPEAR_MS) {
      // The task may not have reached this node yet, and the manager asks only once.
      return this.#wait(LOG_APPEAR_MS - waited);
    }
    this.#reader.send({ kind: "end" });
    this.close();
  }
}

/** The cursors that have a line. Equal times keep the order of the streams. */
function orderByTime(cursors: readonly LogCursor[]): Heap<NextLine> {
  const items: NextLine[] = [];
  for (const cursor of cursors) {
    const at = cursor.line()?.at;
    if (at !== undefined) items.push({ cursor, at, index: items.length });
  }
  return new Heap(items, (a, b) => (a.at === b.at ? a.index < b.index : a.at < b.at));
}

function toMessage(cursor: LogCursor, line: TimedLogLine, at: number): LogMessage {
  return {
    kind: "line",
    taskId: cursor.task,
    stream: line.isGap ? "stderr" : cursor.name,
    atNs: `${at}000000`,
    line: line.bytes,
    ...(line.isGap ? { notice: "lost" } : { offset: line.offset }),
    ...(line.partial ? { partial: true } : {}),
    ...(line.late ? { late: true } : {}),
  };
}
