/**
 * Unpacks an archive into a read-only directory. Symbolic links are created last, so nothing is
 * written through a link.
 */
import { promises as fs } from "node:fs";
import { dirname } from "node:path";
import type { BundleEntry } from "../../bundle/archive-rules.ts";
import type { WritePriority } from "../../disk-policy.ts";
import { errorMessage } from "../../error-message.ts";
import { fail, ok, type Result } from "../../result.ts";
import { toBlocks } from "../fs/blocks.ts";
import { requireRoom } from "../fs/disk-space.ts";
import {
  BATCH_BYTES,
  BATCHED_FILE_BYTES_MAX,
  type BundleDisk,
  FILE_JOBS,
  getReadOnlyMode,
  locateEntry,
  WRITABLE_DIRECTORY_MODE,
} from "./file-batches.ts";
import type { BlobInfo } from "./pack.ts";
import { type BundleEntryHandler, readBundleArchive } from "./read-archive.ts";
import { BLOCK_BYTES, getContentBytes } from "./tar-header.ts";

/** What even the smallest file takes on most disks. */
const DISK_BLOCK_BYTES = 4096;

export interface UnpackedBundle extends BlobInfo {
  readonly entries: readonly BundleEntry[];
}

/** `root` must not exist. An error may leave a partial tree there. A `NoRoomError` is thrown. */
export async function unpackBundleArchive(
  source: AsyncIterable<Uint8Array>,
  root: string,
  priority: WritePriority = "normal",
  disk: BundleDisk = FILE_JOBS,
): Promise<Result<UnpackedBundle, string>> {
  const all: BundleEntry[] = [];
  const directories: BundleEntry[] = [{ kind: "directory", path: "" }];
  const links: BundleEntry[] = [];
  // Shared memory reaches a thread without a copy.
  const contents = new Uint8Array(new SharedArrayBuffer(BATCH_BYTES + BATCHED_FILE_BYTES_MAX));
  let batch: BundleEntry[] = [];
  let batchBytes = 0;
  let room = Promise.resolve();

  const reserve = (entries: readonly BundleEntry[]): Promise<void> => {
    const bytes = entries.reduce((sum, entry) => sum + measureOnDisk(entry), 0);
    room = requireRoom(dirname(root), { bytes, files: links.length + entries.length, priority });
    return room;
  };
  const flush = async (): Promise<void> => {
    await reserve(batch);
    await disk.writeBatch(root, batch, contents);
    batch = [];
    batchBytes = 0;
  };
  const onEntry: BundleEntryHandler = async (entry, reader) => {
    const bytes = getContentBytes(entry);
    all.push(entry);
    if (entry.kind === "link") return void links.push(entry);
    if (entry.kind === "directory") directories.push(entry);
    if (bytes > BATCHED_FILE_BYTES_MAX) {
      await flush();
      await reserve([entry]);
      return writeLargeFile(root, entry, reader.stream(bytes));
    }

    batch.push(entry);
    contents.set(await reader.read(bytes), batchBytes);
    batchBytes += bytes;
    if (batch.length * BLOCK_BYTES + batchBytes >= BATCH_BYTES) await flush();
  };

  await fs.mkdir(root, { mode: WRITABLE_DIRECTORY_MODE });
  let unpacked = await readBundleArchive(source, onEntry);
  try {
    if (unpacked.ok) {
      await flush();
      await disk.sealEntries(root, [...links, ...directories.reverse()]);
    }
  } catch (error) {
    unpacked = fail(errorMessage(error));
  }
  // The result keeps only the message of a refusal.
  await room;
  return unpacked.ok ? ok({ ...unpacked.value, entries: all }) : unpacked;
}

function measureOnDisk(entry: BundleEntry): number {
  return Math.max(getContentBytes(entry), DISK_BLOCK_BYTES);
}

async function writeLargeFile(
  root: string,
  entry: BundleEntry,
  contents: AsyncIterable<Uint8Array>,
): Promise<void> {
  const file = await fs.open(locateEntry(root, entry), "wx", 0o600);
  try {
    for await (const block of toBlocks(contents, { reuse: true })) await file.writeFile(block);
    await file.chmod(getReadOnlyMode(entry));
  } finally {
    await file.close();
  }
}
