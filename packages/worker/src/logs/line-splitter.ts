/**
 * Splits chunks of bytes into lines. It buffers at most one line of maximum length plus one chunk.
 */

/** A longer log line is sent in parts, which are flagged as partial. */
export const LOG_LINE_BYTES_MAX = 64 * 1024;

export interface SplitLine {
  /** Offset of its first byte in the file. */
  readonly offset: number;
  /** Includes the line end. It may hold several lines if `next` was asked for them. */
  readonly bytes: Uint8Array;
  /** The line was cut at the length limit, and the next line continues it. */
  readonly partial: boolean;
}

const NEWLINE = 10;

export class LineSplitter {
  #buffer: Uint8Array = new Uint8Array(0);
  /** Offset of the first byte held. */
  #offset: number;
  /** No newline before this index of `#buffer`. */
  #searched = 0;

  constructor(offset: number) {
    this.#offset = offset;
  }

  /** Where the next line begins. */
  start(): number {
    return this.#offset;
  }

  /** Where the next chunk must begin. */
  position(): number {
    return this.#offset + this.#buffer.length;
  }

  /** Drops the buffer and continues at `offset`. */
  reset(offset: number): void {
    this.#buffer = new Uint8Array(0);
    this.#offset = offset;
    this.#searched = 0;
  }

  push(chunk: Uint8Array): void {
    if (this.#buffer.length === 0) {
      this.#buffer = chunk;
      return;
    }
    const joined = new Uint8Array(this.#buffer.length + chunk.length);
    joined.set(this.#buffer);
    joined.set(chunk, this.#buffer.length);
    this.#buffer = joined;
  }

  /**
   * The next whole line, with those after it that begin before the offset `before`, up to the
   * length limit. With `final` (end of file), also a remainder without a line end.
   */
  next(final: boolean, before = 0): SplitLine | undefined {
    const newline = this.#buffer.indexOf(NEWLINE, this.#searched);
    const length = newline < 0 ? this.#buffer.length : newline + 1;
    if (length > LOG_LINE_BYTES_MAX) return this.#take(LOG_LINE_BYTES_MAX, true);
    if (newline >= 0) return this.#take(this.#extend(length, before), false);
    this.#searched = this.#buffer.length;
    return final && length > 0 ? this.#take(length, false) : undefined;
  }

  #extend(length: number, before: number): number {
    const wanted = before - this.#offset;
    if (wanted <= length) return length;
    const allowed = this.#buffer.subarray(0, LOG_LINE_BYTES_MAX);
    return allowed.indexOf(NEWLINE, wanted - 1) + 1 || allowed.lastIndexOf(NEWLINE) + 1;
  }

  #take(length: number, partial: boolean): SplitLine {
    const line = { offset: this.#offset, bytes: this.#buffer.subarray(0, length), partial };
    this.#buffer = this.#buffer.subarray(length);
    this.#offset += length;
    this.#searched = 0;
    return line;
  }
}
