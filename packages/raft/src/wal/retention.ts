/**
 * Tracks which segments are still needed. For each segment it stores the last entry that no later
 * segment replaced. The oldest segment may be removed once that entry need not be kept.
 */
import { must } from "@skein/common/assert";
import { type LogIndex, logIndex } from "@skein/common/ids";
import { RECORD_ENTRY, RECORD_RESTART, type WalRecord } from "./record.ts";

interface RetainedSegment {
  readonly sequence: number;
  /** 0 if the segment has no live entry. */
  lastIndex: number;
}

export class SegmentRetention {
  readonly #segments: RetainedSegment[] = [];

  /** The number of segments on disk that hold batches. */
  get count(): number {
    return this.#segments.length;
  }

  /** Records a durable batch. `sequence` is the newest segment, or a new one the batch starts. */
  batchWritten(sequence: number, records: readonly WalRecord[]): void {
    if (this.#segments.at(-1)?.sequence !== sequence) this.segmentBegan(sequence);
    for (const record of records) {
      if (record.type === RECORD_ENTRY) this.appended(logIndex(record.index));
      else if (record.type === RECORD_RESTART) this.restarted();
    }
  }

  segmentBegan(sequence: number): void {
    this.#segments.push({ sequence, lastIndex: 0 });
  }

  appended(index: LogIndex): void {
    const current = must(this.#segments.at(-1), "the segment of an entry");
    for (let at = this.#segments.length - 2; at >= 0; at -= 1) {
      const earlier = this.#segments[at];
      if (earlier === undefined) break;
      if (earlier.lastIndex >= index) earlier.lastIndex = index - 1;
      // `lastIndex` grows from segment to segment, so no earlier segment is affected.
      else if (earlier.lastIndex > 0) break;
    }
    current.lastIndex = index;
  }

  restarted(): void {
    for (const segment of this.#segments) segment.lastIndex = 0;
  }

  /** The oldest segment, if it may be removed. Never the current segment. */
  droppable(keepFrom: LogIndex): number | undefined {
    const [head] = this.#segments;
    if (head === undefined || this.#segments.length < 2) return undefined;
    return head.lastIndex < keepFrom ? head.sequence : undefined;
  }

  dropped(sequence: number): void {
    const head = this.#segments.shift();
    must(head?.sequence === sequence ? head : undefined, `segment ${sequence} at the head`);
  }
}
