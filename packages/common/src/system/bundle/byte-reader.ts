/**
 * Reads a stream in pieces of the caller's size. If the source reuses its buffers, a piece is valid
 * only until the next call.
 */

const NOTHING: Buffer = Buffer.alloc(0);

export class ByteReader {
  readonly #chunks: AsyncIterator<Uint8Array>;
  readonly #what: string;
  #chunk = NOTHING;
  #at = 0;
  /** The bytes consumed so far. */
  position = 0;

  /** `what` names the stream in the error that is thrown if it ends within a piece. */
  constructor(source: AsyncIterable<Uint8Array>, what: string) {
    this.#chunks = source[Symbol.asyncIterator]();
    this.#what = what;
  }

  /** Exactly `bytes`, in one buffer. */
  async read(bytes: number): Promise<Buffer> {
    if (this.#at + bytes <= this.#chunk.length) return this.#take(bytes);
    const piece = Buffer.allocUnsafe(bytes);
    let length = 0;
    for await (const part of this.stream(bytes)) length += part.copy(piece, length);
    return piece;
  }

  async *stream(bytes: number): AsyncGenerator<Buffer> {
    for (const end = this.position + bytes; this.position < end; ) {
      if (await this.isAtEnd()) throw new Error(`${this.#what} ends early`);
      yield this.#take(Math.min(end - this.position, this.#chunk.length - this.#at));
    }
  }

  async skip(bytes: number): Promise<void> {
    if (this.#at + bytes > this.#chunk.length) for await (const _ of this.stream(bytes));
    else this.#advance(bytes);
  }

  async *streamRest(): AsyncGenerator<Buffer> {
    while (!(await this.isAtEnd())) yield this.#take(this.#chunk.length - this.#at);
  }

  /** Lets the source run to its end, where it may throw. */
  async skipRest(): Promise<void> {
    for await (const _ of this.streamRest());
  }

  async isAtEnd(): Promise<boolean> {
    while (this.#at === this.#chunk.length) {
      const { done, value } = await this.#chunks.next();
      if (done === true) return true;
      this.#chunk = Buffer.from(value.buffer, value.byteOffset, value.length);
      this.#at = 0;
    }
    return false;
  }

  async close(): Promise<void> {
    await this.#chunks.return?.();
  }

  #take(bytes: number): Buffer {
    this.#advance(bytes);
    return this.#chunk.subarray(this.#at - bytes, this.#at);
  }

  #advance(bytes: number): void {
    this.#at += bytes;
    this.position += bytes;
  }
}
