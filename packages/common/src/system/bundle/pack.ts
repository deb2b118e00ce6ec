/** Packs a directory into an archive. The same content always gives the same bytes. */
import { createHash } from "node:crypto";
import { promises as fs } from "node:fs";
import type { Pack } from "tar-stream";
import tar from "tar-stream";
import type { BundleEntry } from "../../bundle/archive-rules.ts";
import {
  BATCH_BYTES,
  BATCHED_FILE_BYTES_MAX,
  type BundleDisk,
  FILE_JOBS,
  locateEntry,
  READ_FLAGS,
} from "./file-batches.ts";
import {
  BLOCK_BYTES,
  countPadding,
  getContentBytes,
  measureHeader,
  TRAILER_BYTES,
  writeHeader,
} from "./tar-header.ts";

export interface BlobInfo {
  /** "sha256:…" */
  readonly digest: string;
  readonly bytes: number;
}

/** The stream fails if a file's size has changed since it was listed. */
export async function* packDirectory(
  root: string,
  entries: readonly BundleEntry[],
  disk: BundleDisk = FILE_JOBS,
): AsyncIterable<Uint8Array> {
  yield* packEntries(root, entries, disk);
  yield Buffer.alloc(TRAILER_BYTES);
}

/** Like `packDirectory`, for a part of an archive. */
export async function* packEntries(
  root: string,
  entries: readonly BundleEntry[],
  disk: BundleDisk = FILE_JOBS,
): AsyncIterable<Uint8Array> {
  let batch: BundleEntry[] = [];
  let bytes = 0;
  for (const entry of entries) {
    const isLarge = getContentBytes(entry) > BATCHED_FILE_BYTES_MAX;
    if (batch.length > 0 && (isLarge || bytes >= BATCH_BYTES)) {
      yield await disk.packBatch(root, batch);
      [batch, bytes] = [[], 0];
    }

    if (isLarge) yield* packLargeFile(root, entry);
    else {
      batch.push(entry);
      bytes += BLOCK_BYTES + getContentBytes(entry);
    }
  }
  if (batch.length > 0) yield await disk.packBatch(root, batch);
}

async function* packLargeFile(root: string, entry: BundleEntry): AsyncIterable<Uint8Array> {
  const header = Buffer.alloc(measureHeader(entry));
  writeHeader(entry, header, 0);
  yield header;

  const bytes = getContentBytes(entry);
  const file = await fs.open(locateEntry(root, entry), READ_FLAGS);
  const stream = file.createReadStream({ highWaterMark: BATCHED_FILE_BYTES_MAX, end: bytes });
  let read = 0;
  for await (const block of stream as AsyncIterable<Buffer>) {
    read += block.length;
    if (read <= bytes) yield block;
  }
  if (read !== bytes) throw new Error(`${entry.path} changed while it was read`);
  yield Buffer.alloc(countPadding(bytes));
}

/** Returns the stream of an archive whose entries `write` appends. */
export function createTarStream(write: (pack: Pack) => Promise<void>): AsyncIterable<Uint8Array> {
  const pack = tar.pack();
  write(pack).then(
    () => pack.finalize(),
    (error: unknown) => pack.destroy(error instanceof Error ? error : new Error(String(error))),
  );
  return pack;
}

export async function digestArchive(archive: AsyncIterable<Uint8Array>): Promise<BlobInfo> {
  const hash = createHash("sha256");
  let bytes = 0;
  for await (const chunk of archive) {
    hash.update(chunk);
    bytes += chunk.length;
  }
  return { digest: `sha256:${hash.digest("hex")}`, bytes };
}
