/**
 * Compares what was read with the index, and writes the difference as a patch. At every point the
 * index describes what the receiver would have, so a pass may stop anywhere and another go on.
 */
import { hash } from "node:crypto";
import { type Entry, encodeEntry, splitPath } from "./entry.ts";
import {
  allocateHashes,
  createIndexedFile,
  type FileIndex,
  HASH_BYTES,
  type IndexedFile,
} from "./file-index.ts";
import type { PatchSummary } from "./interfaces.ts";
import { BLOCK_BYTES, encodeEdit, PATCH_RECORD } from "./patch.ts";
import type { RecordWriter } from "./record-file.ts";

const ZEROS = Buffer.alloc(BLOCK_BYTES);
const ZERO_HASH = "\0".repeat(HASH_BYTES);

export class PatchBuilder {
  readonly index: FileIndex;
  /** Undefined if only the index is wanted. */
  readonly #writer: RecordWriter | undefined;
  readonly #removed = new Set<string>();
  #files = 0;
  #dataBytes = 0;

  constructor(index: FileIndex, writer?: RecordWriter) {
    this.index = index;
    this.#writer = writer;
  }

  /** The result is not trusted yet. The blocks of a file must follow. */
  put(entry: Entry): IndexedFile {
    const old = this.index.get(entry.path);
    const isKept = old !== undefined && canUpdate(old.entry, entry);
    const file = isKept ? old : createIndexedFile(entry, "new");
    file.ctimeMs = undefined;
    const oldSize = isKept ? old.entry.size : 0;
    if (entry.kind === "file" && entry.size !== oldSize) this.#resize(file, oldSize, entry.size);
    if (file.change === "none" && encodeEntry(file.entry) !== encodeEntry(entry))
      file.change = "edited";
    file.entry = entry;
    this.index.set(entry.path, file);
    return file;
  }

  /** `start` is a multiple of the block size. */
  putBlocks(file: IndexedFile, start: number, bytes: Buffer): void {
    for (let offset = 0; offset < bytes.length; offset += BLOCK_BYTES) {
      const block = bytes.subarray(offset, offset + BLOCK_BYTES);
      const isZero = block.compare(ZEROS, 0, block.length) === 0;
      const sum = isZero ? ZERO_HASH : hash("sha256", block, "binary").slice(0, HASH_BYTES);
      const at = ((start + offset) / BLOCK_BYTES) * HASH_BYTES;
      if (file.hashes.toString("latin1", at, at + HASH_BYTES) === sum) continue;
      const edit = encodeEdit(this.#number(file), start + offset, block.length);
      if (isZero) this.#writer?.write(PATCH_RECORD.zero, edit);
      else this.#writer?.write(PATCH_RECORD.write, edit, block);
      this.#dataBytes += block.length;
      file.hashes.write(sum, at, "latin1");
    }
  }

  /** Removes what a complete pass did not find. */
  sweep(pass: number): void {
    for (const [path, { entry, seenIn }] of this.index) {
      const first = entry.kind === "link" ? this.index.get(entry.target ?? "")?.seenIn : pass;
      if (seenIn === pass && first === pass) continue;
      this.index.delete(path);
      this.#removed.add(path);
    }
  }

  /** The last pass must have been complete. */
  end(summary: Omit<PatchSummary, "dataBytes">): PatchSummary {
    const paths = new Set<string>();
    for (const [path, { entry, change }] of this.index) {
      const first = entry.kind === "link" ? this.index.get(entry.target ?? "") : undefined;
      if (change !== "none" || first?.change === "new") paths.add(path);
    }
    for (const path of this.#removed) {
      const [parent] = splitPath(path);
      if (parent === "" || this.index.get(parent)?.entry.kind === "directory") paths.add(path);
    }
    // The loop also visits the parents that it adds.
    for (const path of paths) paths.add(splitPath(path)[0]);
    paths.delete("");
    for (const path of [...paths].sort()) this.#writeChange(path);
    this.#writer?.writeJson(PATCH_RECORD.summary, summary);
    this.#writer?.end();
    return { ...summary, dataBytes: this.#dataBytes };
  }

  #writeChange(path: string): void {
    const found = this.index.get(path);
    if (found === undefined) return this.#writer?.writeJson(PATCH_RECORD.remove, path);
    const { entry } = found;
    const isNew = found.change === "new" || entry.kind === "link";
    const file = entry.kind === "file" ? this.#number(found) : undefined;
    this.#writer?.writeJson(PATCH_RECORD.put, { entry, isNew, file });
  }

  #resize(file: IndexedFile, from: number, to: number): void {
    this.#writer?.write(PATCH_RECORD.resize, encodeEdit(this.#number(file), to, 0));
    const hashes = allocateHashes(to);
    file.hashes.copy(hashes);
    // The block with the nearer end has a new length, so its old hash describes nothing.
    const at = Math.floor(Math.min(from, to) / BLOCK_BYTES) * HASH_BYTES;
    const isCut = Math.min(from, to) % BLOCK_BYTES !== 0;
    if (isCut && hashes.toString("latin1", at, at + HASH_BYTES) !== ZERO_HASH)
      hashes.fill(0xff, at, at + HASH_BYTES);
    file.hashes = hashes;
  }

  #number(file: IndexedFile): number {
    if (file.change === "none") file.change = "edited";
    file.file ??= this.#files++;
    return file.file;
  }
}

/** The receiver can set attributes only on a file or a new inode, and cannot remove any. */
function canUpdate(old: Entry, next: Entry): boolean {
  if (old.kind !== next.kind) return false;
  if (old.kind === "directory")
    return JSON.stringify(old.attributes) === JSON.stringify(next.attributes);
  if (old.kind !== "file") return encodeEntry(old) === encodeEntry(next);
  return (old.attributes ?? []).every(([name]) => next.attributes?.some(([key]) => key === name));
}
