/**
 * Finds where the last lines of a file begin. Reads backwards, so `tail` of a long file is cheap.
 */
import type { DiskFile } from "@skein/common/io/disk";
import { LOG_READ_BYTES } from "../limits.ts";
import { isFileHole } from "./log-start.ts";

const NEWLINE = 10;

export interface TailOptions {
  readonly count: number;
  /** The file will not grow, so text after the last newline counts as a line. */
  readonly final: boolean;
}

export interface LineOffsets {
  /** The lines' start offsets, first to last. There are at most `count`. */
  readonly starts: readonly number[];
  /** Where the line after the last one begins. */
  readonly end: number;
}

export function findLastLines(
  file: DiskFile,
  wanted: TailOptions,
  done: (found: LineOffsets) => void,
): void {
  const starts: number[] = [];
  const visit = (start: number): void => void starts.push(start);
  scanLastLines(file, { ...wanted, visit }, (end) => done({ starts: starts.toReversed(), end }));
}

export interface ScanOptions extends TailOptions {
  /** Takes the start of each line, last line first. */
  readonly visit: (start: number) => void;
  /** Later bytes are ignored. */
  readonly size?: number;
}

/** Holds no line in memory. `done` gets the offset at which the line after the last one begins. */
export function scanLastLines(
  file: DiskFile,
  wanted: ScanOptions,
  done: (end: number) => void,
): void {
  file.size((error, size) => {
    if (error !== undefined) return done(0);
    new BackwardScanner(file, wanted, done).from(Math.min(size, wanted.size ?? size));
  });
}

class BackwardScanner {
  readonly #file: DiskFile;
  readonly #wanted: ScanOptions;
  readonly #done: (end: number) => void;
  #count = 0;
  #size = 0;
  /** The end of the last line, once the scan has found it. */
  #end: number | undefined;

  constructor(file: DiskFile, wanted: ScanOptions, done: (end: number) => void) {
    this.#file = file;
    this.#wanted = wanted;
    this.#done = done;
  }

  from(size: number): void {
    this.#size = size;
    if (this.#wanted.final) this.#end = size;
    this.#read(size);
  }

  #read(end: number): void {
    const position = Math.max(0, end - LOG_READ_BYTES);
    if (end === 0) {
      if (this.#end !== undefined && this.#size > 0 && !this.#isComplete()) this.#visit(0);
      return this.#finish();
    }
    this.#file.read(position, end - position, (error, bytes) => {
      if (error !== undefined || isFileHole(bytes)) return this.#finish();
      this.#scan(bytes, position);
      if (this.#isComplete()) return this.#finish();
      this.#read(position);
    });
  }

  #scan(bytes: Uint8Array, position: number): void {
    let at = bytes.lastIndexOf(NEWLINE);
    while (at >= 0 && !this.#isComplete()) {
      const start = position + at + 1;
      if (this.#end === undefined) this.#end = start;
      else if (start < this.#size) this.#visit(start);
      at = at === 0 ? -1 : bytes.lastIndexOf(NEWLINE, at - 1);
    }
  }

  #visit(start: number): void {
    this.#count += 1;
    this.#wanted.visit(start);
  }

  #isComplete(): boolean {
    return this.#end !== undefined && this.#count >= this.#wanted.count;
  }

  #finish(): void {
    this.#done(this.#end ?? 0);
  }
}
