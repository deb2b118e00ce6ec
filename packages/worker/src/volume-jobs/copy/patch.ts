/**
 * The patch format: edits of numbered files in the order of reading, then the changed paths in
 * sorted order, then a summary. A path has one change, which states its final form. So a replay
 * never meets a form that the path only had in between. Edits that no change refers to are void.
 */
import { count, flag } from "@skein/common/schema";
import * as v from "valibot";
import { entrySchema, isValidEntry, isVolumePath, splitPath } from "./entry.ts";
import type { PatchSummary } from "./interfaces.ts";
import { SET_BYTES_MAX, SET_ENTRIES_MAX } from "./limits.ts";
import { decodeRecord, FormatError, type ReadBytes, readRecords } from "./records.ts";

export const VOLUME_PATCH_FORMAT = 1;
export const PATCH_FIRST_LINE = `skein patch ${VOLUME_PATCH_FORMAT}\n`;

export const PATCH_RECORD = {
  resize: 1,
  write: 2,
  zero: 3,
  remove: 4,
  put: 5,
  summary: 6,
} as const;

/** The unit in which files are compared. */
export const BLOCK_BYTES = 16 * 1024;
/** A file's number (4 bytes), an offset or size (6) and a length (4). `write` adds the bytes. */
const EDIT_BYTES = 14;

export type Edit =
  | { readonly kind: "resize"; readonly file: number; readonly size: number }
  | { readonly kind: "write"; readonly file: number; readonly at: number; readonly bytes: Buffer }
  | { readonly kind: "zero"; readonly file: number; readonly at: number; readonly length: number };

const putSchema = v.object({
  entry: entrySchema,
  /** It replaces the inode at that path. A directory that replaces one keeps its contents. */
  isNew: flag,
  file: v.exactOptional(count),
});
export type Put = v.InferOutput<typeof putSchema>;

/** Without `put`, the path is removed. */
export interface Change {
  readonly path: string;
  readonly put?: Put;
}

export const digestSchema = v.pipe(v.string(), v.regex(/^[0-9a-f]{64}$/));
const summarySchema = v.object({ baseDigest: digestSchema, digest: digestSchema, bytes: count });

export interface Patch {
  readonly changes: readonly Change[];
  readonly summary: PatchSummary;
  readonly checksum: string;
}

export function encodeEdit(file: number, at: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(EDIT_BYTES);
  bytes.writeUInt32BE(length, bytes.writeUIntBE(at, bytes.writeUInt32BE(file), 6));
  return bytes;
}

/** Throws `FormatError` unless the bytes are one whole, valid patch. */
export function readPatch(read: ReadBytes, onEdit?: (edit: Edit) => void): Patch {
  const changes: Change[] = [];
  let summary: PatchSummary | undefined;
  let dataBytes = 0;
  const checksum = readRecords(read, PATCH_FIRST_LINE, (type, payload) => {
    if (summary !== undefined) throw new FormatError("it has records after its summary");
    if (type === PATCH_RECORD.summary) {
      summary = { ...decodeRecord(summarySchema, payload), dataBytes };
    } else if (type === PATCH_RECORD.put || type === PATCH_RECORD.remove) {
      if (changes.push(decodeChange(type, payload)) > 2 * SET_ENTRIES_MAX)
        throw new FormatError("it has too many paths");
    } else {
      const edit = decodeEdit(type, payload);
      dataBytes += payload.readUInt32BE(EDIT_BYTES - 4);
      onEdit?.(edit);
    }
  });
  if (summary === undefined) throw new FormatError("it has no summary");
  checkChanges(changes);
  return { changes, summary, checksum };
}

/** Reads the edits of a patch that `readPatch` has accepted. Returns its checksum. */
export function readEdits(read: ReadBytes, onEdit: (edit: Edit) => void): string {
  return readRecords(read, PATCH_FIRST_LINE, (type, payload) => {
    if (type <= PATCH_RECORD.zero) onEdit(decodeEdit(type, payload));
  });
}

function decodeEdit(type: number, payload: Buffer): Edit {
  if (payload.length >= EDIT_BYTES) {
    const [file, at] = [payload.readUInt32BE(0), payload.readUIntBE(4, 6)];
    const length = payload.readUInt32BE(EDIT_BYTES - 4);
    const bytes = payload.subarray(EDIT_BYTES);
    const fits = length <= BLOCK_BYTES && at + length <= SET_BYTES_MAX;
    if (fits && bytes.length === (type === PATCH_RECORD.write ? length : 0)) {
      if (type === PATCH_RECORD.write) return { kind: "write", file, at, bytes };
      if (type === PATCH_RECORD.zero) return { kind: "zero", file, at, length };
      if (type === PATCH_RECORD.resize) return { kind: "resize", file, size: at };
    }
  }
  throw new FormatError("a record is invalid");
}

function decodeChange(type: number, payload: Buffer): Change {
  if (type === PATCH_RECORD.remove) {
    const path = decodeRecord(v.string(), payload);
    if (isVolumePath(path)) return { path };
  } else {
    const put = decodeRecord(putSchema, payload);
    const { path, kind } = put.entry;
    const hasNumber = (put.file !== undefined) === (kind === "file");
    const mayStay = kind === "file" || kind === "directory";
    if (isValidEntry(put.entry) && hasNumber && (put.isNew || mayStay)) return { path, put };
  }
  throw new FormatError("it has a path that a volume cannot have");
}

/** The parent of each change is a directory of the patch, because its time must be set again. */
function checkChanges(changes: readonly Change[]): void {
  const directories = new Set([""]);
  const files = new Set<number>();
  let previous = "";
  for (const { path, put } of changes) {
    if (path <= previous) throw new FormatError("its paths are out of order");
    if (!directories.has(splitPath(path)[0])) throw new FormatError("a path has no directory");
    if (put?.entry.kind === "directory") directories.add(path);
    if (put?.file !== undefined && files.size === files.add(put.file).size)
      throw new FormatError("two files have one number");
    previous = path;
  }
}
