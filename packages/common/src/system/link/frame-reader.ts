/**
 * Reads the socket of a dialled link into one buffer, and passes only whole WebSocket frames on.
 * ws then delivers each message as a view of that buffer. Otherwise Node.js allocates a buffer for
 * each TLS record, and ws another to join them, which keeps V8 busy with full collections.
 */
import type { Socket } from "node:net";

/** The socket's event for bytes that are not passed on yet. */
export const PARTIAL_FRAME_EVENT = "partial-frame";

/** The head of a server's frame, which has no mask (RFC 6455, 5.2). */
const HEAD_BYTES = { short: 2, medium: 4, long: 10 } as const;
const MEDIUM_LENGTH = 126;
/** The first byte of a frame that is a whole binary message. */
const WHOLE_BINARY = 0x82;
const UPGRADED = "HTTP/1.1 101 ";
const HEAD_END = "\r\n\r\n";

type ReaderSocket = Pick<Socket, "emit" | "push" | "readableFlowing" | "readableLength">;

export class FrameReader {
  readonly #buffer: Buffer;
  #filled = 0;
  /** `opaque`: the response was no upgrade, or a frame was too long. All bytes are then copied. */
  #state: "response" | "frames" | "opaque" = "response";

  constructor(messageBytesMax: number) {
    this.#buffer = Buffer.allocUnsafeSlow(HEAD_BYTES.long + messageBytesMax);
  }

  /** Where the next read goes. Never empty. */
  getSpace(): Buffer {
    return this.#buffer.subarray(this.#filled);
  }

  /** Takes the bytes that a read has put there. Returns false if reading should pause. */
  read(socket: ReaderSocket, count: number): boolean {
    this.#filled += count;
    const { end, mayLend } = this.#findEnd();
    if (end === 0) {
      socket.emit(PARTIAL_FRAME_EVENT);
      return true;
    }

    const bytes = this.#buffer.subarray(0, end);
    const isTakenAtOnce = socket.readableFlowing === true && socket.readableLength === 0;
    let hasRoom = true;
    if (mayLend && isTakenAtOnce) socket.emit("data", bytes);
    else hasRoom = socket.push(Buffer.from(bytes));

    this.#buffer.copyWithin(0, end, this.#filled);
    this.#filled -= end;
    return hasRoom;
  }

  /** How far the bytes can be passed on. ws holds on to frames other than whole messages. */
  #findEnd(): { readonly end: number; readonly mayLend: boolean } {
    let mayLend = this.#state === "frames";
    let end = this.#state === "response" ? this.#readResponse() : 0;
    while (this.#state === "frames") {
      const next = this.#findFrameEnd(end);
      if (next > this.#filled) break;
      mayLend &&= this.#buffer[end] === WHOLE_BINARY;
      end = next;
    }

    if (end === 0 && this.#filled === this.#buffer.length) this.#state = "opaque";
    return this.#state === "opaque" ? { end: this.#filled, mayLend: false } : { end, mayLend };
  }

  /** Returns the length of the response's head, or 0 while it is incomplete. */
  #readResponse(): number {
    const text = this.#buffer.toString("latin1", 0, this.#filled);
    const end = text.indexOf(HEAD_END);
    if (end < 0) return 0;

    this.#state = text.startsWith(UPGRADED) ? "frames" : "opaque";
    return end + HEAD_END.length;
  }

  /** Infinity while the frame's head is incomplete. */
  #findFrameEnd(start: number): number {
    const left = this.#filled - start;
    if (left < HEAD_BYTES.short) return Infinity;

    const length = this.#buffer.readUInt8(start + 1);
    if (length < MEDIUM_LENGTH) return start + HEAD_BYTES.short + length;
    const headBytes = length === MEDIUM_LENGTH ? HEAD_BYTES.medium : HEAD_BYTES.long;
    if (left < headBytes) return Infinity;

    const at = start + HEAD_BYTES.short;
    if (length === MEDIUM_LENGTH) return start + headBytes + this.#buffer.readUInt16BE(at);
    return start + headBytes + Number(this.#buffer.readBigUInt64BE(at));
  }
}
