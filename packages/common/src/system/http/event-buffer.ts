/**
 * Holds the recent events and the subscribers of `/events`. The source of events cannot wait. So
 * all readers share one backlog, and a slow reader is only a position in it.
 *
 * Invariants:
 *   E1. A reader gets every matching event in order, or is disconnected. It never sees a gap.
 *   E2. Events older than the last EVENT_HISTORY_MAX are kept only if a reader needs them, and
 *       only while all events together take at most `backlogBytesMax`.
 */

import type { ServerResponse } from "node:http";
import { type ApiEvent, formatEventLine, matchesEventFilters } from "../../api/engine-event.ts";
import type { ListFilters } from "../../api/filters.ts";
import { systemClock } from "../system-clock.ts";
import { onceClosed } from "./disconnect.ts";
import { waitForDrain } from "./drained.ts";

/** Past events kept for `since`, for the whole cluster. Docker keeps 256 per node. */
export const EVENT_HISTORY_MAX = 1024;
/** Memory counted for each kept event in addition to its attributes. */
export const EVENT_OVERHEAD_BYTES = 256;
/** Events that are filtered and written to one reader in one step: about a hundred. */
export const EVENT_BATCH_BYTES = 64 * 1024;

/** Times are in wall-clock milliseconds. */
export interface EventTimeRange {
  readonly since: number | undefined;
  readonly until: number | undefined;
  readonly now: number;
}

export interface ApiEventBufferOptions {
  /** The size of the shared backlog. A reader that falls further behind is disconnected. */
  readonly backlogBytesMax: number;
  readonly onOverflow: () => void;
  /** Awaited before each batch, so that other work can come first. */
  readonly beforeBatch?: () => Promise<unknown>;
}

interface Reader {
  readonly response: ServerResponse;
  readonly isWanted: (event: ApiEvent, position: number) => boolean;
  /** The position of the next event to send. */
  next: number;
  /** The position at which the response ends. */
  end: number;
  isSending: boolean;
}

export class ApiEventBuffer {
  readonly #options: ApiEventBufferOptions;
  /** The events from position `#first` to before `#stop`. */
  readonly #events = new Map<number, { readonly event: ApiEvent; readonly bytes: number }>();
  readonly #readers = new Set<Reader>();
  #first = 0;
  #end = 0;
  #bytes = 0;

  constructor(options: ApiEventBufferOptions) {
    this.#options = options;
  }

  publish(event: ApiEvent): void {
    const bytes = estimateSize(event);
    this.#events.set(this.#end, { event, bytes });
    this.#end += 1;
    this.#bytes += bytes;
    this.#trim();
    for (const reader of this.#readers) if (!reader.isSending) void this.#send(reader);
  }

  /** Streams past events from `since`, then new events until `until` or a disconnect. */
  stream(
    response: ServerResponse,
    filters: ListFilters,
    { since, until, now }: EventTimeRange,
    isShown: (event: ApiEvent) => boolean = () => true,
  ): void {
    if (response.destroyed) return;
    const present = this.#end;
    const isInSpan = ({ at }: ApiEvent): boolean => at >= (since ?? at) && at <= (until ?? at);
    const reader: Reader = {
      response,
      isWanted: (event, at) =>
        (at >= present || isInSpan(event)) && isShown(event) && matchesEventFilters(event, filters),
      next: since === undefined ? present : Math.max(this.#first, present - EVENT_HISTORY_MAX),
      end: until !== undefined && until <= now ? present : Number.POSITIVE_INFINITY,
      isSending: false,
    };
    const finish = (): void => {
      reader.end = this.#end;
      if (!reader.isSending) void this.#send(reader);
    };
    const timer =
      until !== undefined && until > now ? systemClock().after(until - now, finish) : undefined;
    this.#readers.add(reader);
    onceClosed(response, () => {
      timer?.cancel();
      this.#readers.delete(reader);
      this.#trim();
    });
    void this.#send(reader);
  }

  close(): void {
    this.#readers.clear();
  }

  async #send(reader: Reader): Promise<void> {
    const { response } = reader;
    reader.isSending = true;
    while (reader.next < Math.min(reader.end, this.#end)) {
      if (response.writableNeedDrain) await waitForDrain(response);
      await this.#options.beforeBatch?.();
      if (response.destroyed || !this.#readers.has(reader)) return;
      const lines = this.#batch(reader);
      if (lines !== "") response.write(lines);
    }
    reader.isSending = false;
    if (reader.next < reader.end) return;
    this.#readers.delete(reader);
    response.end();
  }

  #batch(reader: Reader): string {
    let lines = "";
    for (let bytes = 0; bytes < EVENT_BATCH_BYTES && reader.next < reader.end; reader.next += 1) {
      const buffered = this.#events.get(reader.next);
      if (buffered === undefined) break;
      bytes += buffered.bytes;
      if (reader.isWanted(buffered.event, reader.next)) lines += formatEventLine(buffered.event);
    }
    return lines;
  }

  #trim(): void {
    let needed = this.#end;
    for (const { next } of this.#readers) needed = Math.min(needed, next);
    while (this.#events.size > EVENT_HISTORY_MAX) {
      if (this.#first >= needed && this.#bytes <= this.#options.backlogBytesMax) break; // E2
      this.#bytes -= this.#events.get(this.#first)?.bytes ?? 0;
      this.#events.delete(this.#first);
      this.#first += 1;
    }
    if (needed >= this.#first) return;
    for (const reader of this.#readers) {
      if (reader.next >= this.#first) continue;
      this.#readers.delete(reader);
      this.#options.onOverflow();
      reader.response.destroy(); // E1
    }
  }
}

function estimateSize({ attributes }: ApiEvent): number {
  let bytes = EVENT_OVERHEAD_BYTES;
  for (const name in attributes) bytes += name.length + (attributes[name]?.length ?? 0);
  return bytes;
}
