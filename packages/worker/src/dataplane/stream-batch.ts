/**
 * Packs the small frames of a `/stream` link into one message, because a message costs more than a
 * request. A batch is the byte BATCH_KIND, then frames (stream-frame.ts), each after two bytes of
 * length. Batches are built and read as latin1 text, so that a frame needs no buffer of its own.
 */
import { fail, ok, type Result } from "@skein/common/result";
import {
  decodeStreamFrame,
  encodeStreamFrame,
  STREAM_FRAME_KINDS,
  STREAM_HEAD_BYTES,
  type StreamFrame,
  type StreamFrameWithId,
} from "./stream-frame.ts";

/** Size of a batch: about one TLS record, which is decrypted as a whole. */
export const STREAM_BATCH_BYTES_MAX = 16 * 1024;
/** A longer payload gets a message of its own. */
const BATCHED_PAYLOAD_BYTES_MAX = 4 * 1024;
const { batch: BATCH_KIND, data: DATA_KIND } = STREAM_FRAME_KINDS;
const EMPTY_BATCH = String.fromCharCode(BATCH_KIND);
const LENGTH_BYTES = 2;

/** Turns frames into messages, and keeps their order. */
export class StreamMessageWriter {
  #messages: Uint8Array[] = [];
  #batch = EMPTY_BATCH;

  add(stream: number, frame: StreamFrame): void {
    const isLarge = frame.kind === "data" && frame.payload.length > BATCHED_PAYLOAD_BYTES_MAX;
    if (isLarge) {
      this.#endBatch();
      this.#messages.push(encodeStreamFrame(stream, frame));
      return;
    }
    const entry = encodeEntry(stream, frame);
    if (this.#batch.length + entry.length > STREAM_BATCH_BYTES_MAX) this.#endBatch();
    this.#batch += entry;
  }

  take(): readonly Uint8Array[] {
    this.#endBatch();
    const messages = this.#messages;
    this.#messages = [];
    return messages;
  }

  #endBatch(): void {
    if (this.#batch.length === EMPTY_BATCH.length) return;
    this.#messages.push(Buffer.from(this.#batch, "latin1"));
    this.#batch = EMPTY_BATCH;
  }
}

/** Reads a batch or a single frame. Never throws. */
export function decodeStreamMessage(
  bytes: Uint8Array,
): Result<readonly StreamFrameWithId[], string> {
  if (bytes[0] === BATCH_KIND) return decodeBatch(bytes);
  const decoded = decodeStreamFrame(bytes);
  return decoded.ok ? ok([decoded.value]) : decoded;
}

function decodeBatch(message: Uint8Array): Result<readonly StreamFrameWithId[], string> {
  if (message.length > STREAM_BATCH_BYTES_MAX) return fail(`batch of ${message.length} bytes`);
  const bytes = Buffer.isBuffer(message) ? message : Buffer.from(message);
  const frames: StreamFrameWithId[] = [];
  for (let end = EMPTY_BATCH.length; end < bytes.length; ) {
    const start = end + LENGTH_BYTES;
    const body = start + STREAM_HEAD_BYTES;
    if (body > bytes.length) return fail("truncated batch");
    end = start + bytes.readUInt16BE(end);
    if (end < body || end > bytes.length) return fail("invalid frame length in a batch");
    if (bytes[start] === DATA_KIND) {
      const stream = bytes.readUInt32BE(start + 1);
      // A copy. A slice of one string would keep the whole batch in memory while its reader waits.
      const payload = bytes.toString("latin1", body, end);
      frames.push({ stream, frame: { kind: "data", payload } });
      continue;
    }
    const decoded = decodeStreamFrame(bytes.subarray(start, end));
    if (!decoded.ok) return decoded;
    frames.push(decoded.value);
  }
  return ok(frames);
}

function encodeEntry(stream: number, frame: StreamFrame): string {
  if (frame.kind !== "data" || typeof frame.payload !== "string") {
    const text = encodeStreamFrame(stream, frame).toString("latin1");
    return String.fromCharCode(text.length >>> 8, text.length & 0xff) + text;
  }
  const length = STREAM_HEAD_BYTES + frame.payload.length;
  const head = String.fromCharCode(
    length >>> 8,
    length & 0xff,
    DATA_KIND,
    stream >>> 24,
    (stream >>> 16) & 0xff,
    (stream >>> 8) & 0xff,
    stream & 0xff,
  );
  return head + frame.payload;
}
