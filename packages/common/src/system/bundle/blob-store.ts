/**
 * Stores bundle archives and image blobs in one directory, each named by its digest.
 *
 * Invariants:
 *   F1. A file named by a digest is complete and durable. The file was synced before the rename,
 *       and the directory after it.
 *   F2. Files left by a crash have other names and are deleted at the next start.
 */

import { createHash, randomUUID } from "node:crypto";
import { promises as fs } from "node:fs";
import { join } from "node:path";
import { must } from "../../assert.ts";
import { BUNDLE_ARCHIVE_BYTES_MAX } from "../../bundle/limits.ts";
import type { DiskSpace, WritePriority } from "../../disk-policy.ts";
import { errorMessage } from "../../error-message.ts";
import { IMAGE_BYTES_MAX } from "../../image/limits.ts";
import { fail, ok, type Result } from "../../result.ts";
import { readBlocks, scanBlocks, toBlocks } from "../fs/blocks.ts";
import { measureDiskSpace, requireRoom } from "../fs/disk-space.ts";
import { identifyDisk } from "../fs/file-system.ts";
import { removeTree } from "../fs/remove-tree.ts";
import { syncPath } from "../fs/replace-file.ts";
import { afterFsyncDelay } from "../fs/slow-disk.ts";
import { ImageError } from "../image/image-error.ts";
import type { BlobInfo } from "./pack.ts";
import { checkBundleArchive } from "./read-archive.ts";

/**
 * A bundle push checks the free disk space each time it has written this many bytes, which is more
 * than one segment of the Raft log.
 */
const BUNDLE_SPACE_CHECK_BYTES = 16 * 1024 * 1024;
/** Pulls, loads and pushes at one node at a time; more are refused. */
const IMAGE_TRANSFERS_MAX = 32;
/** A blob that a client has pushed waits this long for the manifest that names it. */
const IMAGE_LEASE_MS = 3_600_000;
const PREFIX = "sha256:";

export class BlobStore {
  readonly #directory: string;
  #removedBytes = 0;
  readonly #bytes = new Map<string, number>();
  readonly #downloads = new Map<string, Promise<unknown>>();
  readonly #leases = new Map<string, number>();
  /** For each transfer in progress, the blobs that were stored or held since it began. */
  readonly #transfers = new Set<Set<string>>();

  private constructor(directory: string) {
    this.#directory = directory;
  }

  static async open(directory: string): Promise<BlobStore> {
    const files = new BlobStore(directory);
    await fs.mkdir(directory, { recursive: true, mode: 0o700 });
    for (const name of await fs.readdir(directory)) {
      const path = join(directory, name);
      if (/^[0-9a-f]{64}$/.test(name)) {
        files.#bytes.set(`${PREFIX}${name}`, (await fs.stat(path)).size);
      } else await removeTree(path); // F2
    }
    return files;
  }

  /** The size of each stored file, by digest. */
  get sizes(): ReadonlyMap<string, number> {
    return this.#bytes;
  }

  /**
   * Stores the stream and resolves once it is durable. `expected` is the required digest. Without
   * it, the archive comes from a client and is validated as untrusted input. The error completes
   * "Cannot …: ".
   */
  async receive(
    source: AsyncIterable<Uint8Array>,
    expected?: string,
  ): Promise<Result<BlobInfo, string>> {
    try {
      if (expected !== undefined) return ok(await this.receiveBlob(source, expected));
      const check = async (path: string): Promise<void> => {
        const checked = await checkBundleArchive(scanBlocks(path));
        if (!checked.ok) throw new Error(checked.error);
      };
      return ok(await this.#store(source, BUNDLE_ARCHIVE_BYTES_MAX, check));
    } catch (error) {
      return fail(errorMessage(error));
    }
  }

  /** Like `receive`, but accepts any content and throws on failure. */
  receiveBlob(
    source: AsyncIterable<Uint8Array>,
    expected?: string,
    priority?: WritePriority,
  ): Promise<BlobInfo> {
    const check = async (_path: string, digest: string): Promise<void> => {
      if (digest !== (expected ?? digest))
        throw new ImageError(400, "the content does not match its digest");
    };
    return this.#store(source, IMAGE_BYTES_MAX, check, priority);
  }

  /**
   * Downloads the blob if it is missing, and returns its size. Concurrent callers share one
   * download. If that fails, the next caller starts its own.
   */
  async ensure(digest: string, open: () => AsyncIterable<Uint8Array>): Promise<number> {
    while (this.#downloads.has(digest)) await this.#downloads.get(digest)?.catch(() => undefined);
    const size = this.#bytes.get(digest);
    if (size !== undefined) return size;
    const download = this.receiveBlob(open(), digest).finally(() => this.#downloads.delete(digest));
    this.#downloads.set(digest, download);
    return (await download).bytes;
  }

  /** True if an image transfer in progress may need this blob, so it must not be deleted. */
  mayBeNeeded(digest: string): boolean {
    return this.#transfers.size > 0 || this.isHeld(digest);
  }

  /** True if a transfer in progress already counts on this blob. */
  isHeld(digest: string): boolean {
    const isLeased = performance.now() < (this.#leases.get(digest) ?? 0);
    return isLeased || [...this.#transfers].some((held) => held.has(digest));
  }

  /** Protects blobs from eviction until the transfers in progress have ended. */
  hold(blobs: readonly { readonly digest: string }[]): void {
    for (const held of this.#transfers) for (const { digest } of blobs) held.add(digest);
  }

  /** Protects a blob from deletion during a transfer that spans several requests. */
  lease(digest: string): void {
    this.#leases.set(digest, performance.now() + IMAGE_LEASE_MS);
  }

  async runTransfer<T>(transfer: () => Promise<T>): Promise<T> {
    if (this.#transfers.size >= IMAGE_TRANSFERS_MAX) {
      throw new ImageError(
        503,
        `this node is already transferring ${IMAGE_TRANSFERS_MAX} images; try again later`,
      );
    }
    const held = new Set<string>();
    this.#transfers.add(held);
    try {
      return await transfer();
    } finally {
      this.#transfers.delete(held);
    }
  }

  /** Runs a transfer with its own temporary directory. */
  withScratch<T>(transfer: (scratch: BlobStore) => Promise<T>): Promise<T> {
    const directory = join(this.#directory, `scratch-${randomUUID()}`);
    return this.runTransfer(() =>
      BlobStore.open(directory)
        .then(transfer)
        .finally(() => removeTree(directory)),
    );
  }

  /** The sum of all blobs that this process has removed. */
  get removedBytes(): number {
    return this.#removedBytes;
  }

  measureDisk(): DiskSpace & { readonly disk: string } {
    return { disk: identifyDisk(this.#directory), ...measureDiskSpace(this.#directory) };
  }

  checkSpace(bytes: number): Promise<void> {
    return requireRoom(this.#directory, { bytes });
  }

  async #store(
    source: AsyncIterable<Uint8Array>,
    bytesMax: number,
    check: (path: string, digest: string) => Promise<void>,
    priority: WritePriority = "normal",
  ): Promise<BlobInfo> {
    const path = join(this.#directory, `incoming-${randomUUID()}`);
    try {
      const written = await this.#write(path, source, bytesMax, priority);
      this.hold([written]);
      await check(path, written.digest);
      await this.#commit(path, written);
      return written;
    } finally {
      await fs.rm(path, { force: true });
    }
  }

  async #commit(path: string, { digest, bytes }: BlobInfo): Promise<void> {
    await fs.rename(path, this.path(digest));
    await syncPath(this.#directory);
    await new Promise<void>(afterFsyncDelay);
    this.#bytes.set(digest, bytes);
  }

  /** Takes a blob of a scratch store without copying it. Returns its size. */
  async adopt(scratch: BlobStore, digest: string): Promise<number> {
    const bytes = must(scratch.sizes.get(digest), "a staged blob");
    const link = join(scratch.#directory, randomUUID());
    this.hold([{ digest }]);
    await fs.link(scratch.path(digest), link);
    await this.#commit(link, { digest, bytes });
    return bytes;
  }

  /** Reads from `position` on. The digest must be in `sizes`. */
  read(digest: string, position = 0): AsyncIterable<Uint8Array> {
    return readBlocks(this.path(digest), { start: position });
  }

  /** Like `read`, but each block overwrites the one before. The first opens the file. */
  scan(digest: string): AsyncIterable<Uint8Array> {
    return scanBlocks(this.path(digest));
  }

  async remove(digest: string): Promise<void> {
    this.#removedBytes += this.#bytes.get(digest) ?? 0;
    this.#bytes.delete(digest);
    this.#leases.delete(digest);
    await fs.rm(this.path(digest), { force: true });
  }

  path(digest: string): string {
    return join(this.#directory, digest.slice(PREFIX.length));
  }

  async #write(
    path: string,
    source: AsyncIterable<Uint8Array>,
    bytesMax: number,
    priority: WritePriority,
  ): Promise<BlobInfo> {
    const hash = createHash("sha256");
    let bytes = 0;
    let nextCheck = 0;
    const file = await fs.open(path, "wx", 0o600);
    try {
      for await (const chunk of toBlocks(source, { reuse: true })) {
        bytes += chunk.length;
        if (bytes > bytesMax) throw new ImageError(400, "the file is too large");
        if (nextCheck <= bytes) {
          nextCheck = bytes + BUNDLE_SPACE_CHECK_BYTES;
          await requireRoom(this.#directory, { priority });
        }
        hash.update(chunk);
        await file.writeFile(chunk);
      }
      await file.datasync();
      await new Promise<void>(afterFsyncDelay);
    } finally {
      await file.close();
    }
    return { digest: `${PREFIX}${hash.digest("hex")}`, bytes };
  }
}
