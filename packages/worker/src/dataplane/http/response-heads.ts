/** Finds the heads of one task's response in its reads. Interim responses precede the final one. */
import { type HeadParseResult, parseResponseHead, type ResponseHead } from "./http-head.ts";
import { HeadBuffer } from "./large-heads.ts";

const NO_BYTES: Buffer = Buffer.alloc(0);

export class ResponseHeadReader {
  /** What follows the last head. It may be a view of the latest read. */
  unread = NO_BYTES;
  /** Holds `unread` while it is a long part of a head. */
  #partial: HeadBuffer | undefined;

  /** The bytes may be borrowed. Call `next` until it has returned "more" or the final head. */
  add(bytes: Buffer): void {
    const held = this.unread;
    if (held.length === 0) this.unread = bytes;
    else this.unread = this.#partial?.append(bytes) ?? Buffer.concat([held, bytes]);
  }

  next(method: string): HeadParseResult<ResponseHead> {
    const parsed = parseResponseHead(this.unread, method, this.#partial?.checkedBytes);
    if (parsed.kind === "head") {
      this.unread = this.unread.subarray(parsed.length);
      this.#partial = undefined;
    } else if (this.#partial === undefined) {
      this.unread = Buffer.from(this.unread);
      this.#partial = HeadBuffer.begin(this.unread);
    }
    return parsed;
  }
}
