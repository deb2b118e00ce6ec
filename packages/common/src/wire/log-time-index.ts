/**
 * Timestamps for the bytes of an output file. The tailer adds a mark each time it finds that the
 * file grew. When there are too many marks, every second one is dropped and its bytes take the time
 * of the next.
 *
 * Invariants:
 *   M1. Marks are sorted by `end`. A byte's time is that of the first mark that ends after it.
 *   M2. At most LOG_MARKS_MAX marks.
 */
import { assert } from "../assert.ts";

/** Timestamps kept per output file (16 bytes each). At the limit every second one is dropped. */
export const LOG_MARKS_MAX = 16_384;

export interface LogTimeMark {
  /** The offset after the last byte. */
  readonly end: number;
  /** When the tailer saw the bytes, in wall milliseconds. */
  readonly at: number;
  /** The bytes were written while no agent ran, so `at` is only when they were found. */
  readonly late: boolean;
}

/** On disk: `end`, then `at` doubled plus one when late, each a little-endian float of 8 bytes. */
export const LOG_TIME_MARK_BYTES = 16;

export class LogTimeIndex {
  #truncatedBytes = 0;
  #marks: LogTimeMark[] = [];

  /** Decodes marks from disk, up to the first invalid one. */
  static decode(bytes: Uint8Array): LogTimeIndex {
    const marks = new LogTimeIndex();
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    for (let at = 0; at + LOG_TIME_MARK_BYTES <= bytes.length; at += LOG_TIME_MARK_BYTES) {
      const end = view.getFloat64(at, true);
      const time = view.getFloat64(at + 8, true);
      const valid = Number.isSafeInteger(end) && Number.isSafeInteger(time) && time >= 0;
      if (!valid || end <= marks.end()) break;
      marks.add({ end, at: Math.floor(time / 2), late: time % 2 === 1 });
    }
    return marks;
  }

  /** Appends a timestamp. True if older ones had to be thinned out. */
  add(mark: LogTimeMark): boolean {
    assert(mark.end > this.end(), `M1: mark ${mark.end} after ${this.end()}`);
    this.#marks.push(mark);
    if (this.#marks.length <= LOG_MARKS_MAX) return false;
    const last = this.#marks.length - 1;
    this.#marks = this.#marks.filter((_, index) => index % 2 === 1 || index === last);
    return true;
  }

  /** The sum of the sizes that the file had when it was truncated. It is not stored. */
  truncatedBytes(): number {
    return this.#truncatedBytes;
  }

  clear(): void {
    this.#truncatedBytes += this.end();
    this.#marks = [];
  }

  /** All bytes before this offset have a time. */
  end(): number {
    return this.#marks.at(-1)?.end ?? 0;
  }

  last(): LogTimeMark | undefined {
    return this.#marks.at(-1);
  }

  count(): number {
    return this.#marks.length;
  }

  /** The mark of the byte at `offset`, or undefined if the tailer has not seen that byte yet. */
  at(offset: number): LogTimeMark | undefined {
    return this.#marks[this.#search((mark) => mark.end > offset)];
  }

  /** The offset of the first byte written at or after `time`. */
  since(time: number): number {
    const index = this.#search((mark) => mark.at >= time);
    return this.#marks[index - 1]?.end ?? 0;
  }

  /** The offset after the last byte written at or before `time`, even if the clock was set back. */
  until(time: number): number {
    return this.#marks.findLast((mark) => mark.at <= time)?.end ?? 0;
  }

  encode(): Uint8Array {
    const bytes = new Uint8Array(this.#marks.length * LOG_TIME_MARK_BYTES);
    for (const [index, mark] of this.#marks.entries())
      bytes.set(encodeLogTimeMark(mark), index * LOG_TIME_MARK_BYTES);
    return bytes;
  }

  /** Binary search for the first mark where the monotonic `holds` is true; the length if none. */
  #search(holds: (mark: LogTimeMark) => boolean): number {
    let low = 0;
    let high = this.#marks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const mark = this.#marks[middle];
      if (mark !== undefined && holds(mark)) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}

export function encodeLogTimeMark(mark: LogTimeMark): Uint8Array {
  const bytes = new Uint8Array(LOG_TIME_MARK_BYTES);
  const view = new DataView(bytes.buffer);
  view.setFloat64(0, mark.end, true);
  view.setFloat64(8, mark.at * 2 + (mark.late ? 1 : 0), true);
  return bytes;
}
