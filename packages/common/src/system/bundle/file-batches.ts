/**
 * Reads and writes a bundle's small files in batches, with blocking calls. A trip to the thread
 * pool for each call would cost several times the call. A node runs these functions in a thread.
 */
import fs from "node:fs";
import type { BundleEntry } from "../../bundle/archive-rules.ts";
import { encodeFileName } from "../fs/file-names.ts";
import { listBundleDirectory, stampBundlePaths } from "./list-directory.ts";
import { countPadding, measureEntry, writeHeader } from "./tar-header.ts";

/** A larger file is streamed. */
export const BATCHED_FILE_BYTES_MAX = 512 * 1024;
/** A batch ends once its entries take this much of the archive. */
export const BATCH_BYTES = 1024 * 1024;

/** A task may have replaced a listed file by a link, or by a pipe that would block forever. */
export const READ_FLAGS = fs.constants.O_RDONLY | fs.constants.O_NOFOLLOW | fs.constants.O_NONBLOCK;
export const WRITABLE_DIRECTORY_MODE = 0o700;
const READ_EXECUTE = 0o555;
const READ = 0o444;

export const FILE_JOBS = {
  listBundleDirectory,
  stampBundlePaths,
  packBatch,
  writeBatch,
  sealEntries,
};

type Jobs = typeof FILE_JOBS;

/** Runs the jobs, here or in a thread. */
export type BundleDisk = {
  readonly [Name in keyof Jobs]: (
    ...args: Parameters<Jobs[Name]>
  ) => ReturnType<Jobs[Name]> | Promise<ReturnType<Jobs[Name]>>;
};

export function locateEntry(root: string, { path }: BundleEntry): string | Buffer {
  return encodeFileName(`${root}/${path}`);
}

export function getReadOnlyMode(entry: BundleEntry): number {
  return entry.kind === "file" && !entry.isExecutable ? READ : READ_EXECUTE;
}

/** Returns the entries' part of the archive. Throws if a file's size is not the listed one. */
function packBatch(root: string, entries: readonly BundleEntry[]): Uint8Array {
  const bytes = entries.reduce((sum, entry) => sum + measureEntry(entry), 0);
  // The spare byte shows if the last file has grown.
  const out = Buffer.alloc(bytes + 1);
  let at = 0;
  for (const entry of entries) {
    at = writeHeader(entry, out, at);
    // An empty entry may stand for a key file, which must not be read.
    if (entry.kind !== "file" || entry.bytes === 0) continue;
    if (readInto(locateEntry(root, entry), out, at, entry.bytes) !== entry.bytes)
      throw new Error(`${entry.path} changed while it was read`);
    at += entry.bytes + countPadding(entry.bytes);
  }
  return out.subarray(0, bytes);
}

/** Returns how much it has read, which is one byte more than `bytes` if the file is longer. */
function readInto(path: string | Buffer, out: Buffer, at: number, bytes: number): number {
  const file = fs.openSync(path, READ_FLAGS);
  try {
    let total = 0;
    for (let read = 1; read > 0 && total < bytes; total += read)
      read = fs.readSync(file, out, at + total, bytes + 1 - total, total);
    return total;
  } finally {
    fs.closeSync(file);
  }
}

/** Creates directories and files. `contents` has those of the files, one after another. */
function writeBatch(root: string, entries: readonly BundleEntry[], contents: Uint8Array): void {
  let at = 0;
  for (const entry of entries) {
    if (entry.kind === "directory") fs.mkdirSync(locateEntry(root, entry), WRITABLE_DIRECTORY_MODE);
    if (entry.kind !== "file") continue;

    const file = fs.openSync(locateEntry(root, entry), "wx", 0o600);
    try {
      for (const end = at + entry.bytes; at < end; )
        at += fs.writeSync(file, contents, at, end - at);
      // The mode must not depend on the umask, because a task may run as another user.
      fs.fchmodSync(file, getReadOnlyMode(entry));
    } finally {
      fs.closeSync(file);
    }
  }
}

/** Creates the links, and makes the directories read-only. Each comes after its entries. */
function sealEntries(root: string, entries: readonly BundleEntry[]): void {
  for (const entry of entries) {
    const path = locateEntry(root, entry);
    if (entry.kind === "link") fs.symlinkSync(encodeFileName(entry.target), path);
    else fs.chmodSync(path, getReadOnlyMode(entry));
  }
}
