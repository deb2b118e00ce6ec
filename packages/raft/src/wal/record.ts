/**
 * The format of the records that make up a batch.
 *
 * A record is a 48-byte header and a payload, padded to a multiple of 8 bytes. Header and payload
 * have separate checksums, so an entry with a damaged payload can still be identified. Header
 * fields, little-endian:
 *
 *    0 u32 sum of bytes 4-47      16 u16 type           24 u64 index
 *    4 u32 sum of the payload     18 u16 entry kind     32 u64 term
 *    8 u32 payload length         20 u32 zero           40 u64 batch
 *   12 u32 salt
 *
 * The segment's salt and the batch number distinguish a record from stale or random bytes.
 */
import { assert } from "@skein/common/assert";
import { type LogIndex, logIndex, type RaftId, type Term, term } from "@skein/common/ids";
import { fail, ok, type Result } from "@skein/common/result";
import { decodeWith, id } from "@skein/common/schema";
import { decode, encode } from "@skein/common/wire/codec";
import { type Crc32, crc32Range } from "@skein/common/wire/crc32";
import type { HardState, RaftEntry, SnapshotMeta } from "../protocol.ts";
import { snapshotMetaSchema } from "../protocol.ts";
import { alignUp, getU64, setU64 } from "./layout.ts";

export const RECORD_HEADER_BYTES = 48;
export const RECORD_ALIGNMENT = 8;

export const RECORD_HARD_STATE = 1;
export const RECORD_ENTRY = 2;
/** Records that a snapshot file is durable. The log keeps its entries. */
export const RECORD_SNAPSHOT_MARK = 3;
/**
 * Records that the log is emptied and continues after this snapshot. At index 0, the record holds
 * the initial configuration.
 */
export const RECORD_RESTART = 4;
/**
 * Completes a batch. `index` holds the batch's size in bytes up to this record, and `term` its
 * number of records. The payload checksum covers the header checksums of those records.
 */
export const RECORD_BATCH_END = 5;

const ENTRY_KINDS: readonly RaftEntry["kind"][] = ["command", "config", "noop"];
const nothing = new Uint8Array(0);

/** A record's raw fields, as stored. */
export interface WalRecord {
  readonly type: number;
  readonly entryKind: number;
  readonly index: number;
  readonly term: number;
  readonly payload: Uint8Array;
}

/** A record decoded into Raft's types. */
export type DecodedWalRecord =
  | { readonly kind: "hard-state"; readonly hardState: HardState }
  | { readonly kind: "entry"; readonly entry: RaftEntry }
  | { readonly kind: "snapshot-mark"; readonly meta: SnapshotMeta }
  | { readonly kind: "restart"; readonly meta: SnapshotMeta };

/** Where a log ends. */
export interface LogPosition {
  readonly index: LogIndex;
  readonly term: Term;
}

/** Ties a record to its segment and batch. */
export interface WalSaltAndBatch {
  readonly salt: number;
  readonly batch: number;
}

export function toWalEntryRecord(entry: RaftEntry): WalRecord {
  const entryKind = ENTRY_KINDS.indexOf(entry.kind);
  assert(entryKind >= 0, () => `entry kind ${entry.kind}`);
  const { index, data: payload } = entry;
  return { type: RECORD_ENTRY, entryKind, index, term: entry.term, payload };
}

export function toWalHardStateRecord(state: HardState): WalRecord {
  const vote = state.votedFor;
  const payload = vote === undefined ? nothing : new TextEncoder().encode(vote);
  return { type: RECORD_HARD_STATE, entryKind: 0, index: state.commit, term: state.term, payload };
}

export function toWalSnapshotRecord(meta: SnapshotMeta): WalRecord {
  return metaRecord(RECORD_SNAPSHOT_MARK, meta);
}

export function toWalRestartRecord(meta: SnapshotMeta): WalRecord {
  return metaRecord(RECORD_RESTART, meta);
}

/**
 * Decodes a record whose checksums are valid. A failure means that another program wrote it. An
 * entry's data is a view into the segment.
 */
export function decodeWalRecord(record: WalRecord): Result<DecodedWalRecord, string> {
  switch (record.type) {
    case RECORD_HARD_STATE:
      return decodeHardState(record);
    case RECORD_ENTRY:
      return decodeEntry(record);
    case RECORD_SNAPSHOT_MARK:
      return decodeMeta("snapshot-mark", record);
    case RECORD_RESTART:
      return decodeMeta("restart", record);
    default:
      return fail(`record type ${record.type} is unknown`);
  }
}

/** The log's end after `record`. */
export function getLogPositionAfter(before: LogPosition, record: WalRecord): LogPosition {
  if (record.type !== RECORD_ENTRY && record.type !== RECORD_RESTART) return before;
  return { index: logIndex(record.index), term: term(record.term) };
}

export function getWalRecordSize(record: WalRecord): number {
  return RECORD_HEADER_BYTES + alignUp(record.payload.length, RECORD_ALIGNMENT);
}

export interface WalRecordPosition {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  readonly at: number;
}

export interface WalRecordChecksum {
  readonly stamp: WalSaltAndBatch;
  /** For a batch-end record, this is the checksum over the batch's header checksums. */
  readonly payloadSum: number;
}

export function writeWalRecord(
  position: WalRecordPosition,
  record: WalRecord,
  seal: WalRecordChecksum,
): void {
  const { bytes, view, at } = position;
  const { payload } = record;
  const end = at + RECORD_HEADER_BYTES + payload.length;
  view.setUint32(at + 4, seal.payloadSum, true);
  view.setUint32(at + 8, payload.length, true);
  view.setUint32(at + 12, seal.stamp.salt, true);
  view.setUint16(at + 16, record.type, true);
  view.setUint16(at + 18, record.entryKind, true);
  view.setUint32(at + 20, 0, true);
  setU64(view, at + 24, record.index);
  setU64(view, at + 32, record.term);
  setU64(view, at + 40, seal.stamp.batch);
  bytes.set(payload, at + RECORD_HEADER_BYTES);
  bytes.fill(0, end, at + getWalRecordSize(record));
  view.setUint32(at, headerSum(bytes, at), true);
}

/** A record read from a segment. */
export interface StoredWalRecord {
  readonly stamp: WalSaltAndBatch;
  readonly headerSum: number;
  readonly payloadSum: number;
  readonly payloadSumIsRight: boolean;
  readonly record: WalRecord;
  readonly end: number;
}

/**
 * Returns undefined if no valid header is here or the payload is cut off. The payload is a view
 * into `position.bytes`.
 */
export function readWalRecord(
  position: WalRecordPosition,
  crc32: Crc32,
): StoredWalRecord | undefined {
  const { bytes, view, at } = position;
  const stamp = readWalSaltAndBatch(position);
  if (stamp === undefined) return undefined;
  const from = at + RECORD_HEADER_BYTES;
  const payload = bytes.subarray(from, from + view.getUint32(at + 8, true));
  if (from + view.getUint32(at + 8, true) > bytes.length) return undefined;
  const record = {
    type: view.getUint16(at + 16, true),
    entryKind: view.getUint16(at + 18, true),
    index: getU64(view, at + 24),
    term: getU64(view, at + 32),
    payload,
  };
  const payloadSum = view.getUint32(at + 4, true);
  const payloadSumIsRight = payloadSum === checksumPayload(payload, crc32);
  const headerSum = view.getUint32(at, true);
  return {
    stamp,
    headerSum,
    payloadSum,
    payloadSumIsRight,
    record,
    end: at + getWalRecordSize(record),
  };
}

/**
 * The salt and batch number of the record header at `position`. Undefined if the header is invalid.
 */
export function readWalSaltAndBatch(position: WalRecordPosition): WalSaltAndBatch | undefined {
  const { bytes, view, at } = position;
  if (at + RECORD_HEADER_BYTES > bytes.length) return undefined;
  if (view.getUint32(at, true) !== headerSum(bytes, at)) return undefined;
  return { salt: view.getUint32(at + 12, true), batch: getU64(view, at + 40) };
}

export function checksumPayload(payload: Uint8Array, crc32: Crc32): number {
  return payload.length === 0 ? 0 : crc32(payload);
}

function headerSum(bytes: Uint8Array, at: number): number {
  return crc32Range(bytes, { from: at + 4, to: at + RECORD_HEADER_BYTES });
}

function metaRecord(type: number, meta: SnapshotMeta): WalRecord {
  const { index } = meta;
  return { type, entryKind: 0, index, term: meta.term, payload: encode(meta) };
}

const voteSchema = id<RaftId>();

function decodeHardState(record: WalRecord): Result<DecodedWalRecord, string> {
  const state = { term: term(record.term), commit: logIndex(record.index) };
  if (record.payload.length === 0) return ok({ kind: "hard-state", hardState: state });
  const vote = decodeWith(voteSchema, new TextDecoder().decode(record.payload));
  if (!vote.ok) return fail(`the vote is not an id: ${vote.error.reason}`);
  return ok({ kind: "hard-state", hardState: { ...state, votedFor: vote.value } });
}

function decodeEntry(record: WalRecord): Result<DecodedWalRecord, string> {
  const kind = ENTRY_KINDS[record.entryKind];
  if (kind === undefined) return fail(`entry kind ${record.entryKind} is unknown`);
  const data = record.payload;
  const entry = { index: logIndex(record.index), term: term(record.term), kind, data };
  return ok({ kind: "entry", entry });
}

function decodeMeta(
  kind: "snapshot-mark" | "restart",
  record: WalRecord,
): Result<DecodedWalRecord, string> {
  const meta = decode(snapshotMetaSchema, record.payload);
  if (!meta.ok) return fail(`the Raft snapshot's metadata: ${meta.error.reason}`);
  return ok({ kind, meta: meta.value });
}
