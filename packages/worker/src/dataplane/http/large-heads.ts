/**
 * Bounds what large heads cost. A head may have a mebibyte, but not on every connection at once,
 * and one that arrives a byte at a time must not be copied or searched again for each byte.
 *
 * The limit is the largest that a common server has, so the ingress rejects nothing that a task
 * would accept. By default HAProxy and Node.js take 16 KiB, nginx 32 KiB, and Go and Traefik 1 MiB.
 */
import { HTTP_HEAD_FREE_BYTES, HTTP_LARGE_HEADS_BYTES_MAX } from "../../limits.ts";

/** Only heads up to this size get the budget's second half, so huge ones cannot block them. */
const COMMON_HEAD_BYTES_MAX = 128 * 1024;
/** A shorter part of a head is cheaper to copy than to keep in a `HeadBuffer`. */
const HEAD_BUFFER_BYTES_MIN = 1024;

/** The bytes that all heads of a node hold beyond `HTTP_HEAD_FREE_BYTES` each. */
export class LargeHeadBudget {
  usedBytes = 0;
}

/** One connection's share of the budget. */
export class HeadReservation {
  readonly #budget: LargeHeadBudget;
  readonly #held = { request: 0, response: 0 };

  constructor(budget: LargeHeadBudget) {
    this.#budget = budget;
  }

  /** Grows the share to a head of `bytes`. Returns false if the budget has no room. */
  reserve(kind: "request" | "response", bytes: number): boolean {
    const more = bytes - HTTP_HEAD_FREE_BYTES - this.#held[kind];
    if (more <= 0) return true;
    const limit = HTTP_LARGE_HEADS_BYTES_MAX / (bytes > COMMON_HEAD_BYTES_MAX ? 2 : 1);
    if (this.#budget.usedBytes + more > limit) return false;
    this.#budget.usedBytes += more;
    this.#held[kind] += more;
    return true;
  }

  release(): void {
    this.#budget.usedBytes -= this.#held.request + this.#held.response;
    this.#held.request = 0;
    this.#held.response = 0;
  }
}

/** Collects a head that arrives in several reads. */
export class HeadBuffer {
  /** The bytes before the latest read. The parser has found neither an end nor an error in them. */
  checkedBytes = 0;
  #store: Buffer;
  #length: number;

  /** Returns undefined for a short beginning, which the caller joins itself. */
  static begin(bytes: Buffer): HeadBuffer | undefined {
    return bytes.length < HEAD_BUFFER_BYTES_MIN ? undefined : new HeadBuffer(bytes);
  }

  private constructor(bytes: Buffer) {
    this.#store = bytes;
    this.#length = bytes.length;
  }

  /** Returns all bytes so far. */
  append(bytes: Buffer): Buffer {
    const length = this.#length + bytes.length;
    if (length > this.#store.length) {
      this.#store = Buffer.concat([this.#store.subarray(0, this.#length)], 2 * length);
    }
    bytes.copy(this.#store, this.#length);
    this.checkedBytes = this.#length;
    this.#length = length;
    return this.#store.subarray(0, length);
  }
}
