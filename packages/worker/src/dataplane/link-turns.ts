/**
 * The streams that have bytes for a link. Services take turns of equal size, and so do the streams
 * of a service. It holds no bytes and drops none, unlike the overlay's queue of packets.
 */
import { STREAM_CHUNK_BYTES_MAX } from "./stream-flow.ts";

/** Streams with no more than this take turns apart, so a page does not wait for all downloads. */
const SHORT_BYTES = 4 * 1024;

interface Group<Stream> {
  readonly streams: Set<Stream>;
  /** The bytes that are left of its turn. */
  credit: number;
}

export class LinkTurns<Stream> {
  /** In the order of their turns. None is empty. */
  readonly #groups = new Map<string, Group<Stream>>();
  readonly #places = new Map<Stream, { readonly key: string; readonly bytes: number }>();

  /** `bytes` is what the stream will send in its turn. A stream that waits keeps its place. */
  add(stream: Stream, service: string, bytes: number): void {
    if (this.#places.has(stream)) return;

    const key = bytes <= SHORT_BYTES ? `${service} short` : service;
    const group = this.#groups.get(key) ?? { streams: new Set(), credit: STREAM_CHUNK_BYTES_MAX };
    group.streams.add(stream);
    this.#groups.set(key, group);
    this.#places.set(stream, { key, bytes });
  }

  delete(stream: Stream): void {
    const key = this.#places.get(stream)?.key;
    if (key === undefined) return;

    const streams = this.#groups.get(key)?.streams;
    this.#places.delete(stream);
    streams?.delete(stream);
    if (streams?.size === 0) this.#groups.delete(key);
  }

  isEmpty(): boolean {
    return this.#places.size === 0;
  }

  /** Removes the stream whose turn it is. */
  take(): Stream | undefined {
    const [first] = this.#groups;
    const [stream] = first?.[1].streams ?? [];
    if (first === undefined || stream === undefined) return undefined;

    const [key, group] = first;
    group.credit -= this.#places.get(stream)?.bytes ?? 0;
    if (group.credit <= 0) {
      group.credit += STREAM_CHUNK_BYTES_MAX;
      this.#groups.delete(key);
      this.#groups.set(key, group);
    }

    this.delete(stream);
    return stream;
  }
}
