/** Reads one output file forward, in lines or in blocks of lines, each with its time. */
import { formatLogGap } from "@skein/common/api/log-frame";
import type { TaskId } from "@skein/common/ids";
import type { Disk, DiskError, DiskFile } from "@skein/common/io/disk";
import { LogTimeIndex } from "@skein/common/wire/log-time-index";
import { LOG_READ_BYTES } from "../limits.ts";
import { LineSplitter, type SplitLine } from "./line-splitter.ts";
import { logTimestampsPath, type OutputStreamName, taskOutputPath } from "./log-files.ts";
import { FILE_HOLE_BLOCK_BYTES, findLogStart, isFileHole } from "./log-start.ts";
import { type LogTailer, readLogTimeIndex } from "./log-tailer.ts";

const NEWLINE = 10;

export interface TimedLogLine extends SplitLine {
  readonly at: number;
  readonly late: boolean;
  /** The line is not output: it says that output is missing here. */
  readonly isGap?: true;
}

export interface LogCursorDeps {
  readonly disk: Disk;
  readonly tailer: LogTailer;
  /** Wall milliseconds. */
  readonly wall: () => number;
}

type Opened = (error: DiskError | undefined, cursor?: LogCursor) => void;

/** Opens a stream at its beginning. A missing file is an error. */
export function openLogCursor(
  deps: LogCursorDeps,
  target: { readonly task: TaskId; readonly name: OutputStreamName },
  done: Opened,
): void {
  const { task, name } = target;
  deps.disk.open(taskOutputPath(task, name), "read", (error, file) => {
    if (error !== undefined) return done(error);
    if (deps.tailer.marks(task, name) !== undefined) {
      return done(undefined, new LogCursor(deps, { ...target, file, stored: new LogTimeIndex() }));
    }
    storedMarks(deps.disk, target, (stored) => {
      done(undefined, new LogCursor(deps, { ...target, file, stored }));
    });
  });
}

function storedMarks(
  disk: Disk,
  { task, name }: { readonly task: TaskId; readonly name: OutputStreamName },
  done: (marks: LogTimeIndex) => void,
): void {
  disk.open(logTimestampsPath(task, name), "read", (error, file) => {
    // If the timestamps cannot be read, the lines are still worth reading.
    if (error !== undefined) return done(new LogTimeIndex());
    readLogTimeIndex(file, (_readError, marks) => file.close(() => done(marks)));
  });
}

interface CursorTarget {
  readonly task: TaskId;
  readonly name: OutputStreamName;
  readonly file: DiskFile;
  readonly stored: LogTimeIndex;
}

export class LogCursor {
  readonly task: TaskId;
  readonly name: OutputStreamName;
  readonly #tailer: LogTailer;
  readonly #wall: () => number;
  readonly #file: DiskFile;
  /** The output's timestamps, kept here after the tailer has closed the stream. */
  #marks: LogTimeIndex;
  readonly #splitter = new LineSplitter(0);
  #line: TimedLogLine | undefined;
  /** True while skipping the rest of a line that `seek` landed in. */
  #skipping = false;
  /** Output that was dropped before the first read is no gap: the log begins after it. */
  #hasBegun = false;
  #readsBlocks = false;
  #isPastTime = false;
  /** No line that begins at or after this offset is read. */
  #end = Number.POSITIVE_INFINITY;
  /** The part of the marks' `truncatedBytes` that this cursor has acted on. */
  #truncatedBytes: number;

  constructor(deps: LogCursorDeps, target: CursorTarget) {
    this.task = target.task;
    this.name = target.name;
    this.#tailer = deps.tailer;
    this.#wall = deps.wall;
    this.#file = target.file;
    this.#marks = target.stored;
    this.#truncatedBytes = this.marks().truncatedBytes();
  }

  /** From now on, dropped output is a gap. */
  begin(): void {
    this.#hasBegun = true;
  }

  /** From now on, `line` holds consecutive lines that share a time. */
  readBlocks(): void {
    this.#readsBlocks = true;
  }

  stopAt(offset: number): void {
    this.#end = Math.min(this.#end, offset);
  }

  /** Call once a line is later than `time`. Until then, new output may still be earlier. */
  stopAfter(time: number): void {
    if (!this.#isPastTime) this.stopAt(this.marks().until(time));
    this.#isPastTime = true;
  }

  isAtEnd(): boolean {
    return this.#splitter.start() >= this.#end;
  }

  /** The next line, if it has been read. */
  line(): TimedLogLine | undefined {
    return this.#line;
  }

  take(): void {
    this.#line = undefined;
    this.#find(false);
  }

  marks(): LogTimeIndex {
    this.#marks = this.#tailer.marks(this.task, this.name) ?? this.#marks;
    return this.#marks;
  }

  /** When the byte at `offset` was written, as far as known. */
  markAt(offset: number): { readonly at: number; readonly late: boolean } {
    const marks = this.marks();
    const mark = marks.at(offset);
    if (mark !== undefined) return mark;
    // The byte has no timestamp yet. If the task runs, it wrote the byte just now. Otherwise use
    // the file's last timestamp.
    const growing = this.#tailer.grows(this.task);
    return { at: (growing ? undefined : marks.last()?.at) ?? this.#wall(), late: false };
  }

  file(): DiskFile {
    return this.#file;
  }

  /** Continues with the first line that begins at or after `offset`. */
  seek(offset: number): void {
    this.#line = undefined;
    // The byte before tells whether `offset` begins a line.
    this.#skipping = offset > 0;
    this.#splitter.reset(Math.max(0, offset - 1));
  }

  /**
   * Reads until there is a line. `done(false)` means that there is none now. More can come only
   * while the tailer says that the task's output grows.
   */
  fill(chunkBytes: number, done: (found: boolean) => void): void {
    if (this.#line !== undefined) return done(true);
    this.#read(chunkBytes, (found) => {
      this.begin();
      done(found);
    });
  }

  #read(chunkBytes: number, done: (found: boolean) => void): void {
    this.#followTruncation();
    if (this.#line !== undefined) return done(true);
    if (this.isAtEnd()) return done(false);

    // Check before reading the size, so that a write in between is found by the next call.
    const final = !this.#tailer.grows(this.task);
    this.#file.size((sizeError, size) => {
      const position = this.#splitter.position();
      if (sizeError !== undefined) return done(false);
      if (this.#countTruncatedBytes() > 0) return this.#read(chunkBytes, done);
      if (size < position) {
        // The tailer will report this truncation, unless it never saw the longer file.
        if (this.marks().end() <= size) this.#splitter.reset(size);
        return done(false);
      }

      const length = Math.min(chunkBytes, size - position);
      if (length === 0) return done(this.#find(final));
      this.#file.read(position, length, (error, chunk) => {
        if (error !== undefined || chunk.length === 0) return done(false);
        this.#measureHole(position, chunk, (holeBytes) => {
          if (holeBytes > 0) this.#skipHole(position, holeBytes);
          else {
            this.#splitter.push(chunk);
            if (this.#find(final && position + chunk.length === size)) return done(true);
          }
          this.#read(chunkBytes, done);
        });
      });
    });
  }

  /** How many bytes from `position` on were dropped to limit the file's size. */
  #measureHole(position: number, chunk: Uint8Array, done: (bytes: number) => void): void {
    if (chunk[0] !== 0) return done(0);
    findLogStart(this.#file, (start) => {
      if (start > position) return done(start - position);
      // Blocks of zeros are skipped even if they are the program's own output.
      const isZeros = isFileHole(chunk.subarray(0, FILE_HOLE_BLOCK_BYTES));
      done(isZeros ? Math.min(chunk.length, LOG_READ_BYTES) : 0);
    });
  }

  #skipHole(position: number, bytes: number): void {
    this.#splitter.reset(position + bytes);
    this.#skipping = true;
    this.#markGap(position, bytes);
  }

  #countTruncatedBytes(): number {
    return this.marks().truncatedBytes() - this.#truncatedBytes;
  }

  /** Starts over if the file was emptied: by the program, or by a trimmer that has no holes. */
  #followTruncation(): void {
    const bytes = this.#countTruncatedBytes();
    this.#truncatedBytes += bytes;
    if (bytes <= 0) return;

    const unreadBytes = bytes - this.#splitter.position();
    this.seek(0);
    if (unreadBytes > 0) this.#markGap(0, unreadBytes);
  }

  #markGap(offset: number, lostBytes: number): void {
    if (!this.#hasBegun || offset >= this.#end) return;
    const cause = `about ${lostBytes} bytes of ${this.name} were dropped before they were read`;
    const { at } = this.markAt(offset);
    this.#line = {
      offset,
      bytes: formatLogGap(cause),
      partial: false,
      at,
      late: false,
      isGap: true,
    };
  }

  close(): void {
    this.#file.close(() => undefined);
  }

  #find(final: boolean): boolean {
    if (this.isAtEnd()) return false;
    const start = this.#splitter.start();
    const line = this.#splitter.next(final, this.#findBlockEnd(start));
    if (line === undefined) return false;
    if (this.#skipping) {
      this.#skipping = line.bytes.at(-1) !== NEWLINE;
      return this.#find(final);
    }
    const { at, late } = this.markAt(start);
    this.#line = { offset: start, bytes: line.bytes, partial: line.partial, at, late };
    return true;
  }

  /** Lines that begin before the result have the time of the line at `start`. */
  #findBlockEnd(start: number): number {
    if (!this.#readsBlocks || this.#skipping) return start;
    return Math.min(this.#end, this.marks().at(start)?.end ?? this.#end);
  }
}
