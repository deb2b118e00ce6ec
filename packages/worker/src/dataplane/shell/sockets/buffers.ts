/**
 * The buffers that bytes pass on their way through the proxy. All sockets of a thread are read into
 * one buffer, and their receivers borrow it. A connection that must hold bytes copies them into a
 * pooled buffer, and releases that once it is sent.
 *
 * V8 counts new buffers towards its next full collection. With one for each read, those collections
 * would take a third of the time of a large response.
 */
import { READ_BUFFER_BYTES } from "../../../limits.ts";

/** Node.js has a pool of its own for shorter buffers. */
const POOLED_BYTES_MIN = 4096;
/** The size of a pooled buffer is a multiple of this. The budget does not count the excess. */
const UNIT_BYTES = 1024;
/** Released bytes that wait for reuse. */
export const SPARE_BYTES_MAX = 4 * 1024 * 1024;

/** The next read of any socket overwrites it. */
export const READ_BUFFER: Buffer = Buffer.allocUnsafeSlow(READ_BUFFER_BYTES);

export class BufferPool {
  /** By size. The last released is reused first, because it is still in the CPU's cache. */
  readonly #spare = new Map<number, ArrayBufferLike[]>();
  #spareBytes = 0;
  readonly #own = new WeakSet<ArrayBufferLike>();

  /** The copy follows `headBytes`, which the caller must fill: they hold old bytes. */
  copy(bytes: Uint8Array, headBytes = 0): Buffer {
    const copy = this.#take(headBytes + bytes.length);
    copy.set(bytes, headBytes);
    return copy;
  }

  /** Call at most once for a copy, when nothing reads it any more. Other bytes are ignored. */
  release({ buffer }: Uint8Array): void {
    if (!this.#own.has(buffer)) return;

    // Starting again also drops the sizes that nobody needs any more.
    if (this.#spareBytes + buffer.byteLength > SPARE_BYTES_MAX) {
      this.#spare.clear();
      this.#spareBytes = 0;
    }

    const spare = this.#spare.get(buffer.byteLength);
    if (spare === undefined) this.#spare.set(buffer.byteLength, [buffer]);
    else spare.push(buffer);
    this.#spareBytes += buffer.byteLength;
  }

  #take(length: number): Buffer {
    if (length < POOLED_BYTES_MIN) return Buffer.allocUnsafe(length);

    const size = Math.ceil(length / UNIT_BYTES) * UNIT_BYTES;
    const spare = this.#spare.get(size)?.pop();
    if (spare !== undefined) {
      this.#spareBytes -= size;
      return Buffer.from(spare, 0, length);
    }

    const fresh = Buffer.allocUnsafeSlow(size);
    this.#own.add(fresh.buffer);
    return fresh.subarray(0, length);
  }
}

export const BUFFER_POOL = new BufferPool();
