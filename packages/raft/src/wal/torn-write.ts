/**
 * Decides whether an unreadable batch had been written completely, and so may have been
 * acknowledged. A disk writes each sector atomically, and unwritten sectors still hold zeros. So a
 * torn write leaves a blank sector, while bit rot does not.
 *
 * Two kinds of bit rot are mistaken for a torn write: rot in a record that contains an all-zero
 * sector, and rot that clears the batch's last set bit.
 */
import { isAllZero, SECTOR_BYTES, toDataView } from "./layout.ts";
import {
  RECORD_ALIGNMENT,
  RECORD_BATCH_END,
  RECORD_HEADER_BYTES,
  readWalSaltAndBatch,
} from "./record.ts";

export interface DamagedBatch {
  readonly start: number;
  /** The offset of the batch's first unreadable record. */
  readonly at: number;
  /** Undefined if the segment header is unreadable. */
  readonly salt?: number;
  /** The batch-end record that would be at `at` if the batch had no further records. */
  readonly end?: Uint8Array;
}

export function wasBatchFullyWritten(bytes: Uint8Array, damaged: DamagedBatch): boolean {
  const end = findEnd(bytes, damaged);
  if (end !== undefined) return !hasBlankSector(bytes, damaged.at, end);
  if (damaged.end === undefined) return false;
  return isFlipped(bytes.subarray(damaged.at, damaged.at + RECORD_HEADER_BYTES), damaged.end);
}

/** The offset of the intact batch-end record for the batch that begins at `start`. */
function findEnd(bytes: Uint8Array, { start, salt }: DamagedBatch): number | undefined {
  const view = toDataView(bytes);
  for (let at = start; at + RECORD_HEADER_BYTES <= bytes.length; at += RECORD_ALIGNMENT) {
    if (view.getUint16(at + 16, true) !== RECORD_BATCH_END) continue;
    if (view.getUint32(at + 24, true) !== at - start) continue;
    const stamp = readWalSaltAndBatch({ bytes, view, at });
    if (stamp !== undefined && (salt === undefined || stamp.salt === salt)) return at;
  }
  return undefined;
}

function hasBlankSector(bytes: Uint8Array, from: number, to: number): boolean {
  for (let at = from - (from % SECTOR_BYTES); at <= to; at += SECTOR_BYTES) {
    if (isAllZero(bytes.subarray(at, at + SECTOR_BYTES), 0)) return true;
  }
  return false;
}

/** Whether exactly one bit differs, and a write torn at that byte does not explain it. */
function isFlipped(found: Uint8Array, expected: Uint8Array): boolean {
  const first = expected.findIndex((byte, at) => byte !== found[at]);
  if (first === -1 || found.length < expected.length) return false;
  const isRestEqual = expected.every((byte, at) => at === first || byte === found[at]);
  const bit = (expected[first] ?? 0) ^ (found[first] ?? 0);
  return isRestEqual && (bit & (bit - 1)) === 0 && !isAllZero(found, first);
}
