/** The bytes that wait at one end of a stream, in order. */
import { STREAM_FRAME_COST_BYTES, slicePayload } from "./stream-flow.ts";
import type { StreamPayload } from "./stream-frame.ts";

export class PayloadQueue {
  /** Includes the memory overhead of each payload, so it is 0 only for an empty queue. */
  bytes = 0;
  #payloads: StreamPayload[] = [];

  push(payload: StreamPayload): void {
    this.#payloads.push(payload);
    this.bytes += payload.length + STREAM_FRAME_COST_BYTES;
  }

  /** Takes the first payload, or its start if it is too long. */
  shift(bytesMax = Infinity): StreamPayload | undefined {
    const first = this.#payloads[0];
    if (first === undefined) return undefined;

    if (first.length <= bytesMax) {
      this.bytes -= first.length + STREAM_FRAME_COST_BYTES;
      return this.#payloads.shift();
    }

    this.#payloads[0] = slicePayload(first, bytesMax, first.length);
    this.bytes -= bytesMax;
    return slicePayload(first, 0, bytesMax);
  }

  clear(): void {
    this.#payloads = [];
    this.bytes = 0;
  }
}
