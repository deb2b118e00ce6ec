/**
 * Finds where a message body ends in a connection's bytes, without changing them. Chunks are
 * checked as strictly as heads: a size has only hexadecimal digits, and lines end in CRLF.
 *
 * Invariants:
 * M1. `feed` never consumes a byte past the end. Those bytes belong to the next message.
 * M2. Nothing is consumed after `bad` or after the end.
 */
import { type BodyFraming, isForwardingHeader } from "./http-fields.ts";

/** Size of a chunk's size line with its extensions, which have no legitimate use. */
const HTTP_CHUNK_LINE_BYTES_MAX = 256;
/** Size of the trailer fields after a chunked body. */
const HTTP_TRAILER_BYTES_MAX = 8 * 1024;

/** How many of the fed bytes belong to the body, or why the body is malformed. */
export type BodyFeedResult = { readonly consumed: number } | { readonly bad: string };

const CR = 13;
const LF = 10;
const SEMICOLON = 59;
const SPACE = 32;
const TAB = 9;

type ChunkState =
  | "size"
  | "blank"
  | "extension"
  | "size-lf"
  | "data"
  | "data-cr"
  | "data-lf"
  | "trailer";

export class HttpBodyReader {
  readonly #framing: BodyFraming;
  /** Remaining bytes of the body, or of the current chunk. */
  #left: number;
  #state: ChunkState = "size";
  #digits = 0;
  #lineBytes = 0;
  #trailerBytes = 0;
  /** The trailer line so far. */
  #trailerLine = "";
  #trailerCr = false;
  #trailers: string[] | undefined;
  #isComplete: boolean;

  constructor(framing: BodyFraming) {
    this.#framing = framing;
    this.#left = framing.kind === "length" ? framing.bytes : 0;
    this.#isComplete = framing.kind === "none";
  }

  isComplete(): boolean {
    return this.#isComplete;
  }

  /** The lines after the last chunk, without their CRLF. */
  listTrailers(): readonly string[] {
    return this.#trailers ?? [];
  }

  /** Called when the connection ends. Returns true if the body is complete. */
  ended(): boolean {
    if (this.#framing.kind === "until-close") this.#isComplete = true;
    return this.#isComplete;
  }

  /** `content` gets the body's bytes without the framing of chunks. */
  feed(bytes: Buffer, content?: (part: Buffer) => void): BodyFeedResult {
    if (this.#isComplete) return { consumed: 0 };
    switch (this.#framing.kind) {
      case "none":
        return { consumed: 0 };
      case "until-close":
        content?.(bytes);
        return { consumed: bytes.length };
      case "length": {
        const consumed = this.#length(bytes.length);
        content?.(bytes.subarray(0, consumed));
        return { consumed };
      }
      case "chunked":
        return this.#chunked(bytes, content);
    }
  }

  #length(count: number): number {
    const consumed = Math.min(count, this.#left);
    this.#left -= consumed;
    this.#isComplete = this.#left === 0;
    return consumed;
  }

  #chunked(bytes: Buffer, content?: (part: Buffer) => void): BodyFeedResult {
    let at = 0;
    while (at < bytes.length && !this.#isComplete) {
      if (this.#state === "data") {
        const consumed = Math.min(bytes.length - at, this.#left);
        content?.(bytes.subarray(at, at + consumed));
        this.#left -= consumed;
        at += consumed;
        if (this.#left === 0) this.#state = "data-cr";
        continue;
      }
      const bad = this.#byte(bytes[at] ?? 0);
      if (bad !== undefined) {
        this.#isComplete = true; // M2
        return { bad };
      }
      at += 1;
    }
    return { consumed: at };
  }

  /** Handles one byte of chunk framing. Returns an error text if the byte is invalid. */
  #byte(byte: number): string | undefined {
    switch (this.#state) {
      case "size":
        return this.#size(byte);
      case "blank":
      case "extension":
        return this.#extension(byte);
      case "size-lf":
        if (byte !== LF) return "missing CRLF after chunk size";
        this.#lineBytes = 0;
        this.#state = this.#left === 0 ? "trailer" : "data";
        return undefined;
      case "data-cr":
        this.#state = "data-lf";
        return byte === CR ? undefined : "chunk is longer than its declared size";
      case "data-lf":
        this.#state = "size";
        this.#digits = 0;
        return byte === LF ? undefined : "missing CRLF after chunk";
      default:
        return this.#trailer(byte);
    }
  }

  #size(byte: number): string | undefined {
    const digit = hexDigit(byte);
    if (digit >= 0) {
      this.#digits += 1;
      this.#left = this.#left * 16 + digit;
      // 12 hexadecimal digits stay well within the safe integer range.
      return this.#digits > 12 ? "chunk size has more than 12 digits" : undefined;
    }
    if (this.#digits === 0) return "missing chunk size";
    if (byte === CR) this.#state = "size-lf";
    else if (byte === SEMICOLON) this.#state = "extension";
    else if (byte === SPACE || byte === TAB) this.#state = "blank";
    else return "invalid chunk size";
    return undefined;
  }

  #extension(byte: number): string | undefined {
    this.#lineBytes += 1;
    if (this.#lineBytes > HTTP_CHUNK_LINE_BYTES_MAX) return "chunk extension is too long";
    if (this.#state === "blank") {
      // Only an extension may follow blanks (RFC 9112, 7.1.1).
      if (byte === SEMICOLON) this.#state = "extension";
      else if (byte !== SPACE && byte !== TAB) return "invalid chunk size";
      return undefined;
    }
    if (byte === CR) this.#state = "size-lf";
    else if (byte < 32 && byte !== 9) return "control character in chunk extension";
    return undefined;
  }

  #trailer(byte: number): string | undefined {
    this.#trailerBytes += 1;
    if (this.#trailerBytes > HTTP_TRAILER_BYTES_MAX) return "trailer is too long";
    if (this.#trailerCr) {
      if (byte !== LF) return "missing CRLF after trailer line";
      this.#trailerCr = false;
      // Some servers add trailers to the headers, where these would pass for the ingress's own.
      const [name = ""] = this.#trailerLine.toLowerCase().split(":");
      if (isForwardingHeader(name.trim())) return "forwarding header in trailer";
      this.#isComplete = this.#trailerLine === "";
      this.#trailers ??= [];
      if (!this.#isComplete) this.#trailers.push(this.#trailerLine);
      this.#trailerLine = "";
    } else if (byte === CR) this.#trailerCr = true;
    else if (byte < 32 && byte !== 9) return "control character in trailer";
    else this.#trailerLine += String.fromCharCode(byte);
    return undefined;
  }
}

function hexDigit(byte: number): number {
  if (byte >= 48 && byte <= 57) return byte - 48;
  const lower = byte | 32;
  return lower >= 97 && lower <= 102 ? lower - 87 : -1;
}
