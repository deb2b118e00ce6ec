/**
 * A batch is the unit that one sync makes durable: some records, then a batch-end record that
 * completes them. A batch survives a crash whole or not at all. If its batch-end is missing or any
 * checksum is wrong, none of its records count.
 */
import { type Crc32, crc32Range } from "@skein/common/wire/crc32";
import { toDataView } from "./layout.ts";
import type { StoredWalRecord, WalRecord, WalSaltAndBatch } from "./record.ts";
import {
  checksumPayload,
  getWalRecordSize,
  RECORD_BATCH_END,
  RECORD_HEADER_BYTES,
  readWalRecord,
  writeWalRecord,
} from "./record.ts";

/** Largest buffer that the log's encoder reuses. A larger batch gets its own buffer. */
const WAL_SCRATCH_BYTES = 1024 * 1024;

export interface WalBatchFrame {
  readonly stamp: WalSaltAndBatch;
  readonly records: readonly WalRecord[];
  /** The segment header, if this is the first batch of a segment. */
  readonly prefix?: Uint8Array;
}

export function walBatchBytes(records: readonly WalRecord[]): number {
  let bytes = RECORD_HEADER_BYTES;
  for (const record of records) bytes += getWalRecordSize(record);
  return bytes;
}

export class WalBatchEncoder {
  readonly #crc32: Crc32;
  #scratch = new Uint8Array(0);

  constructor(crc32: Crc32) {
    this.#crc32 = crc32;
  }

  /** Encodes the batch into one buffer for one write. The buffer is valid until the next call. */
  encode(frame: WalBatchFrame): Uint8Array {
    const { records, stamp, prefix } = frame;
    const start = prefix?.length ?? 0;
    const length = start + walBatchBytes(records);
    const bytes = this.#buffer(length);
    const view = toDataView(bytes);
    if (prefix !== undefined) bytes.set(prefix);
    let at = start;
    let sum = 0;
    for (const record of records) {
      const payloadSum = checksumPayload(record.payload, this.#crc32);
      writeWalRecord({ bytes, view, at }, record, { stamp, payloadSum });
      sum = crc32Range(bytes, { from: at, to: at + 4, seed: sum });
      at += getWalRecordSize(record);
    }
    const end = batchEnd(at - start, records.length);
    writeWalRecord({ bytes, view, at }, end, { stamp, payloadSum: sum });
    return bytes.subarray(0, length);
  }

  /** The scratch buffer starts empty and doubles as needed, so a small log uses little memory. */
  #buffer(length: number): Uint8Array {
    if (length > WAL_SCRATCH_BYTES) return new Uint8Array(length);
    if (length > this.#scratch.length) {
      const doubled = Math.min(Math.max(length, this.#scratch.length * 2), WAL_SCRATCH_BYTES);
      this.#scratch = new Uint8Array(doubled);
    }
    return this.#scratch;
  }
}

export interface DecodedWalBatch {
  readonly batch: number;
  readonly start: number;
  readonly end: number;
  readonly records: readonly WalRecord[];
}

export type WalBatchReadResult =
  | { readonly ok: true; readonly batch: DecodedWalBatch }
  /**
   * `what` describes the fault and completes "… at byte N". `end` is the batch-end record that
   * would be at `at` if the batch ended there.
   */
  | {
      readonly ok: false;
      readonly at: number;
      readonly what: string;
      readonly end: Uint8Array;
    };

/** Reads the batch at `start`. Every record must have the salt and batch number in `stamp`. */
export function readWalBatch(
  source: { readonly bytes: Uint8Array; readonly crc32: Crc32 },
  start: number,
  stamp: WalSaltAndBatch,
): WalBatchReadResult {
  const { bytes, crc32 } = source;
  const view = toDataView(bytes);
  const records: WalRecord[] = [];
  let at = start;
  let sum = 0;
  const failed = (what: string): WalBatchReadResult => {
    const end = encodeEnd(stamp, batchEnd(at - start, records.length), sum);
    return { ok: false, at, what, end };
  };
  for (;;) {
    const found = readWalRecord({ bytes, view, at }, crc32);
    if (found === undefined || !sameStamp(found.stamp, stamp)) {
      return failed(`no record of batch ${stamp.batch}`);
    }
    if (found.record.type === RECORD_BATCH_END) {
      if (!endsBatch(found, { bytes: at - start, records: records.length, sum })) {
        return failed(`a wrong end of batch ${stamp.batch}`);
      }
      return { ok: true, batch: { batch: stamp.batch, start, end: found.end, records } };
    }
    if (!found.payloadSumIsRight) return failed(`a damaged ${name(found.record)}`);
    records.push(found.record);
    sum = crc32Range(bytes, { from: at, to: at + 4, seed: sum });
    at = found.end;
  }
}

function batchEnd(bytes: number, records: number): WalRecord {
  const payload = new Uint8Array(0);
  return { type: RECORD_BATCH_END, entryKind: 0, index: bytes, term: records, payload };
}

function encodeEnd(stamp: WalSaltAndBatch, end: WalRecord, payloadSum: number): Uint8Array {
  const bytes = new Uint8Array(RECORD_HEADER_BYTES);
  writeWalRecord({ bytes, view: toDataView(bytes), at: 0 }, end, { stamp, payloadSum });
  return bytes;
}

function endsBatch(
  found: StoredWalRecord,
  expected: { readonly bytes: number; readonly records: number; readonly sum: number },
): boolean {
  const { record, payloadSum } = found;
  if (record.index !== expected.bytes || record.term !== expected.records) return false;
  return payloadSum === expected.sum && record.payload.length === 0;
}

function sameStamp(a: WalSaltAndBatch, b: WalSaltAndBatch): boolean {
  return a.salt === b.salt && a.batch === b.batch;
}

function name(record: WalRecord): string {
  return `record (index ${record.index}, term ${record.term})`;
}
