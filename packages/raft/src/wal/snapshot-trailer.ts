/**
 * The format of a snapshot file: one header sector, the raw state, then the trailer. The trailer
 * has the metadata, a checksum for each chunk of the state, and a 32-byte tail with the totals and
 * the trailer's checksum. A file without a valid tail was never finished.
 *
 * Tail: 0 u64 state bytes, 8 u32 metadata bytes, 12 u32 chunk bytes, 16 u32 chunks, 20 u32 zero,
 * 24 u32 mark, 28 u32 sum over the trailer before it.
 */
import { fail, ok, type Result } from "@skein/common/result";
import { decode, encode } from "@skein/common/wire/codec";
import { crc32Range } from "@skein/common/wire/crc32";
import { SNAPSHOT_FILE_CHUNK_BYTES } from "../limits.ts";
import { type SnapshotMeta, snapshotMetaSchema } from "../protocol.ts";
import { FILE_HEADER_BYTES, getU64, setU64, toDataView } from "./layout.ts";

export const SNAPSHOT_TAIL_BYTES = 32;
const TAIL_MARK = 0x454e4421;
const NAME = /^(\d{16})-(\d{16})\.snapshot$/;

export interface SnapshotName {
  readonly name: string;
  readonly index: number;
  readonly term: number;
}

/** Sorting these names sorts the snapshots by index. */
export function formatSnapshotName(meta: SnapshotMeta): SnapshotName {
  const { index, term } = meta;
  return { name: `${digits(index)}-${digits(term)}.snapshot`, index, term };
}

export function parseSnapshotName(name: string): SnapshotName | undefined {
  const [, index, term] = NAME.exec(name) ?? [];
  return index === undefined ? undefined : { name, index: Number(index), term: Number(term) };
}

export function encodeSnapshotTrailer(
  meta: SnapshotMeta,
  stateBytes: number,
  sums: readonly number[],
): Uint8Array {
  const metaBytes = encode(meta);
  const tailAt = metaBytes.length + sums.length * 4;
  const bytes = new Uint8Array(tailAt + SNAPSHOT_TAIL_BYTES);
  const view = toDataView(bytes);
  bytes.set(metaBytes);
  for (const [at, sum] of sums.entries()) {
    view.setUint32(metaBytes.length + at * 4, sum, true);
  }
  setU64(view, tailAt, stateBytes);
  view.setUint32(tailAt + 8, metaBytes.length, true);
  view.setUint32(tailAt + 12, SNAPSHOT_FILE_CHUNK_BYTES, true);
  view.setUint32(tailAt + 16, sums.length, true);
  view.setUint32(tailAt + 24, TAIL_MARK, true);
  view.setUint32(tailAt + 28, crc32Range(bytes, { from: 0, to: tailAt + 28 }), true);
  return bytes;
}

export interface TrailerLocation {
  readonly at: number;
  readonly bytes: number;
}

/** Computes the trailer's position from the file's tail and size. */
export function locateSnapshotTrailer(
  tail: Uint8Array,
  fileBytes: number,
): TrailerLocation | undefined {
  if (tail.length !== SNAPSHOT_TAIL_BYTES) return undefined;
  const view = toDataView(tail);
  if (view.getUint32(24, true) !== TAIL_MARK) return undefined;
  const bytes = view.getUint32(8, true) + view.getUint32(16, true) * 4 + SNAPSHOT_TAIL_BYTES;
  const at = FILE_HEADER_BYTES + getU64(view, 0);
  return at + bytes === fileBytes ? { at, bytes } : undefined;
}

export interface SnapshotTrailer {
  readonly meta: SnapshotMeta;
  readonly stateBytes: number;
  readonly chunkBytes: number;
  readonly sums: readonly number[];
}

/**
 * Decodes the trailer that `locateSnapshotTrailer` found. An error completes "it is damaged: …".
 */
export function readSnapshotTrailer(bytes: Uint8Array): Result<SnapshotTrailer, string> {
  const view = toDataView(bytes);
  const tailAt = bytes.length - SNAPSHOT_TAIL_BYTES;
  if (tailAt < 0) return fail("its trailer is cut off");
  const sum = crc32Range(bytes, { from: 0, to: tailAt + 28 });
  if (view.getUint32(tailAt + 28, true) !== sum) return fail("its trailer has a wrong checksum");
  const metaBytes = view.getUint32(tailAt + 8, true);
  const meta = decode(snapshotMetaSchema, bytes.subarray(0, metaBytes));
  if (!meta.ok) return fail(`its metadata: ${meta.error.reason}`);
  const chunks = view.getUint32(tailAt + 16, true);
  const sums = Array.from({ length: chunks }, (_, n) => view.getUint32(metaBytes + n * 4, true));
  const stateBytes = getU64(view, tailAt);
  const chunkBytes = view.getUint32(tailAt + 12, true);
  if (chunkBytes === 0 || Math.ceil(stateBytes / chunkBytes) !== chunks) {
    return fail(`it has ${chunks} chunks of ${chunkBytes} bytes for ${stateBytes}`);
  }
  return ok({ meta: meta.value, stateBytes, chunkBytes, sums });
}

function digits(value: number): string {
  return String(value).padStart(16, "0");
}
