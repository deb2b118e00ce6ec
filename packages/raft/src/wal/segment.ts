/**
 * Segment files: their names, their header, and how to read them.
 *
 * A segment is zero-filled before use and holds a header followed by batches. Each batch starts on
 * a sector boundary, so an acknowledged sector is never written again (except by recovery, which
 * writes the same bytes). Segment files are never recycled.
 */
import { fail, ok, type Result } from "@skein/common/result";
import type { Crc32 } from "@skein/common/wire/crc32";
import { type DecodedWalBatch, readWalBatch } from "./batch.ts";
import {
  alignUp,
  checkWalOwner,
  encodeWalFileHeader,
  FILE_HEADER_BYTES,
  isAllZero,
  readWalFileHeader,
  SECTOR_BYTES,
  toDataView,
  type WalOwner,
} from "./layout.ts";
import { RECORD_ALIGNMENT, readWalSaltAndBatch } from "./record.ts";
import type { StorageError } from "./storage-error.ts";
import { wasBatchFullyWritten } from "./torn-write.ts";

export interface SegmentHeader {
  /** The segment's number, counted from 1. The file name has the same number. */
  readonly sequence: number;
  readonly firstBatch: number;
  /** Where the log ended before the first batch. */
  readonly previousIndex: number;
  readonly previousTerm: number;
  readonly salt: number;
  /** The salt of the previous segment, or 0 if there is none. */
  readonly previousSalt: number;
}

export interface WalSegmentCorruption {
  /** The number of the batch that should be here. */
  readonly batch: number;
  readonly what: string;
  /**
   * The highest batch number on an intact record from the damaged batch onward. At most `batch` if
   * no later batch was written.
   */
  readonly newest: number;
  /** True if the batch had been written completely, so the damage is not a torn write. */
  readonly wasComplete: boolean;
}

export type SegmentContent =
  /** Nothing but zeros: prepared, never used. */
  | { readonly kind: "blank" }
  /** The file has data but no valid header. */
  | { readonly kind: "headless"; readonly newest: number; readonly wasComplete: boolean }
  | {
      readonly kind: "segment";
      readonly header: SegmentHeader;
      readonly batches: readonly DecodedWalBatch[];
      /** The offset just after the last intact batch. */
      readonly end: number;
      readonly damage?: WalSegmentCorruption;
    };

const NAME = /^(\d{10})\.wal$/;

export function formatWalSegmentName(sequence: number): string {
  return `${String(sequence).padStart(10, "0")}.wal`;
}

export function parseSegmentName(name: string): number | undefined {
  const digits = NAME.exec(name)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

export function encodeSegmentHeader(owner: WalOwner, header: SegmentHeader): Uint8Array {
  return encodeWalFileHeader("segment", owner, [
    header.sequence,
    header.firstBatch,
    header.previousIndex,
    header.previousTerm,
    header.salt,
    header.previousSalt,
  ]);
}

export interface SegmentSource {
  readonly file: string;
  readonly bytes: Uint8Array;
  readonly owner: WalOwner;
  readonly crc32: Crc32;
}

/**
 * Reads a whole segment. Fails only for a file of another owner or format; damage is reported in
 * the result.
 */
export function readWalSegment(source: SegmentSource): Result<SegmentContent, StorageError> {
  const { file, bytes } = source;
  const found = readWalFileHeader("segment", file, bytes);
  if (!found.ok) return found;
  if (found.value === undefined) return ok(withoutHeader(bytes));
  const foreign = checkWalOwner(file, found.value.owner, source.owner);
  if (foreign !== undefined) return fail(foreign);
  const [sequence = 0, firstBatch = 0, previousIndex = 0, previousTerm = 0, salt = 0, before = 0] =
    found.value.numbers;
  const previousSalt = before;
  const header = { sequence, firstBatch, previousIndex, previousTerm, salt, previousSalt };
  return ok(readBatches(source, header));
}

function readBatches(source: SegmentSource, header: SegmentHeader): SegmentContent {
  const { bytes } = source;
  const { salt } = header;
  const batches: DecodedWalBatch[] = [];
  let at = FILE_HEADER_BYTES;
  for (;;) {
    const stamp = { salt, batch: header.firstBatch + batches.length };
    const reading = readWalBatch(source, at, stamp);
    if (reading.ok) {
      batches.push(reading.batch);
      at = alignUp(reading.batch.end, SECTOR_BYTES);
      continue;
    }
    const content = { kind: "segment", header, batches, end: batches.at(-1)?.end ?? at } as const;
    if (batches.length > 0 && isAllZero(bytes, at)) return content;
    const what = `${reading.what} at byte ${reading.at}`;
    const newest = newestBatch(bytes, at, salt);
    const complete = wasBatchFullyWritten(bytes, {
      start: at,
      at: reading.at,
      end: reading.end,
      salt,
    });
    return { ...content, damage: { batch: stamp.batch, what, newest, wasComplete: complete } };
  }
}

function withoutHeader(bytes: Uint8Array): SegmentContent {
  if (isAllZero(bytes, 0)) return { kind: "blank" };
  const batch = { start: FILE_HEADER_BYTES, at: FILE_HEADER_BYTES };
  const complete = isFlippedHeader(bytes) && wasBatchFullyWritten(bytes, batch);
  return { kind: "headless", newest: newestBatch(bytes, 0), wasComplete: complete };
}

/** Whether flipping a single bit would make the first sector a valid header. */
function isFlippedHeader(bytes: Uint8Array): boolean {
  const header = bytes.slice(0, FILE_HEADER_BYTES);
  for (const [at, byte] of header.entries()) {
    for (let bit = 1; bit < 256; bit *= 2) {
      header[at] = byte ^ bit;
      const found = readWalFileHeader("segment", "", header);
      if (found.ok && found.value !== undefined) return true;
    }
    header[at] = byte;
  }
  return false;
}

/**
 * The highest batch number in any intact record header from `from` on, or 0 if there is none. A
 * batch is written only after the previous batch is durable. So a batch newer than the damaged
 * batch proves that the damaged batch had been acknowledged.
 */
function newestBatch(bytes: Uint8Array, from: number, salt?: number): number {
  const view = toDataView(bytes);
  let newest = 0;
  let at = alignUp(from, RECORD_ALIGNMENT);
  for (; at + 16 <= bytes.length; at += RECORD_ALIGNMENT) {
    const found = view.getUint32(at + 12, true);
    if (salt === undefined ? found === 0 : found !== salt) continue;
    const stamp = readWalSaltAndBatch({ bytes, view, at });
    if (stamp !== undefined && stamp.batch > newest) newest = stamp.batch;
  }
  return newest;
}
