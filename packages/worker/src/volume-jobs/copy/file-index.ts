/** The index: what the receiver has, and when the source last read it. */
import { createHash } from "node:crypto";
import { count } from "@skein/common/schema";
import * as v from "valibot";
import { type Entry, encodeEntry, entrySchema, isValidEntry } from "./entry.ts";
import type { DirectoryState } from "./interfaces.ts";
import { SET_BYTES_MAX, SET_ENTRIES_MAX } from "./limits.ts";
import { BLOCK_BYTES, digestSchema } from "./patch.ts";
import { createReader, RecordWriter } from "./record-file.ts";
import { decodeRecord, FormatError, RECORD_BYTES_MAX, readRecords } from "./records.ts";

export const VOLUME_INDEX_FORMAT = 1;
const FIRST_LINE = `skein index ${VOLUME_INDEX_FORMAT}\n`;
const RECORD = { header: 1, entry: 2, hashes: 3 } as const;

/** The start of a block's SHA-256. A block of zeros has a hash of zeros. */
export const HASH_BYTES = 16;
const NO_HASHES = Buffer.alloc(0);

export interface IndexedFile {
  entry: Entry;
  hashes: Buffer;
  /** While the path has this inode and ctime, it is unchanged. Undefined means: read it again. */
  inode: number | undefined;
  ctimeMs: number | undefined;
  /** The last pass that found it. */
  seenIn: number;
  /** What the patch that is being written does to it. */
  change: "none" | "edited" | "new";
  /** Its number in that patch. */
  file: number | undefined;
}

export type FileIndex = Map<string, IndexedFile>;

const headerSchema = v.object({
  digest: digestSchema,
  bytes: count,
  bootId: v.exactOptional(v.string()),
});
const rowSchema = v.object({
  entry: entrySchema,
  inode: v.exactOptional(v.number()),
  ctimeMs: v.exactOptional(v.number()),
});

export function createIndexedFile(entry: Entry, change: IndexedFile["change"]): IndexedFile {
  const [inode, ctimeMs, file] = [undefined, undefined, undefined];
  return { entry, hashes: NO_HASHES, inode, ctimeMs, seenIn: 0, change, file };
}

/** The hashes of a file of zeros. */
export function allocateHashes(size: number): Buffer {
  const length = Math.ceil(size / BLOCK_BYTES) * HASH_BYTES;
  // Small buffers come from a shared pool, which halves their cost.
  return length < 1024 ? Buffer.allocUnsafe(length).fill(0) : Buffer.alloc(length);
}

/** Times count in seconds, because some file systems store no more. */
export function describeIndex(index: FileIndex): DirectoryState {
  const sum = createHash("sha256");
  let bytes = 0;
  for (const path of [...index.keys()].sort()) {
    const { entry, hashes } = index.get(path) as IndexedFile;
    sum.update(encodeEntry(entry, 1_000_000)).update(hashes);
    if (entry.kind === "file") bytes += entry.size;
  }
  return { digest: sum.digest("hex"), bytes };
}

export function writeIndex(fd: number, index: FileIndex, bootId?: string): DirectoryState {
  const state = describeIndex(index);
  const writer = new RecordWriter(fd, FIRST_LINE);
  writer.writeJson(RECORD.header, { ...state, bootId });
  for (const { entry, inode, ctimeMs, hashes } of index.values()) {
    writer.writeJson(RECORD.entry, { entry, inode, ctimeMs });
    for (let at = 0; at < hashes.length; at += RECORD_BYTES_MAX)
      writer.write(RECORD.hashes, hashes.subarray(at, at + RECORD_BYTES_MAX));
  }
  writer.end();
  return state;
}

/**
 * Keeps the times only if the index was written in the boot `bootId`: after a power failure, a file
 * may have new contents and its old ctime.
 */
export function readIndex(fd: number, bootId?: string): DirectoryState & { index: FileIndex } {
  const index: FileIndex = new Map();
  let header: v.InferOutput<typeof headerSchema> | undefined;
  let unfilled: Buffer = NO_HASHES;
  let bytes = 0;
  readRecords(createReader(fd, true), FIRST_LINE, (type, payload) => {
    if (type === RECORD.header && header === undefined) {
      header = decodeRecord(headerSchema, payload);
    } else if (type === RECORD.hashes && payload.length <= unfilled.length) {
      unfilled = unfilled.subarray(payload.copy(unfilled));
    } else if (type === RECORD.entry && unfilled.length === 0) {
      const { entry, inode, ctimeMs } = decodeRecord(rowSchema, payload);
      const file = createIndexedFile(entry, "none");
      if (entry.kind === "file") bytes += entry.size;
      if (!isValidEntry(entry) || index.size >= SET_ENTRIES_MAX || bytes > SET_BYTES_MAX)
        throw new FormatError("it has a path that a volume cannot have");
      if (bootId !== undefined && header?.bootId === bootId)
        [file.inode, file.ctimeMs] = [inode, ctimeMs];
      if (entry.kind === "file") file.hashes = allocateHashes(entry.size);
      unfilled = file.hashes;
      index.set(entry.path, file);
    } else throw new FormatError("a record is invalid");
  });
  if (header === undefined || unfilled.length > 0) throw new FormatError("it is incomplete");
  return { index, digest: header.digest, bytes };
}
