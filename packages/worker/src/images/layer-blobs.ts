/**
 * The blobs of layers that a node downloads. It keeps each for a while after unpacking, and sends
 * it to the nodes that a manager refers here (fetch-tree.ts). Every receiver checks the digest.
 */

import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Duplex } from "node:stream";
import type { WritePriority } from "@skein/common/disk-policy";
import { LAYER_BLOB_RETENTION_MS } from "@skein/common/image/limits";
import type { BlobDescriptor } from "@skein/common/image/manifest";
import type { Clock } from "@skein/common/io/clock";
import type { LinkAcceptor } from "@skein/common/io/network";
import { sendArchive } from "@skein/common/system/bundle/archive-link";
import { BlobStore } from "@skein/common/system/bundle/blob-store";
import { digestArchive } from "@skein/common/system/bundle/pack";
import { scanBlocks } from "@skein/common/system/fs/blocks";
import { ImageError } from "@skein/common/system/image/image-error";
import { createLinkDuplex } from "@skein/common/system/link/link-duplex";

/** A smaller layer always comes from a manager: finding another source would take longer. */
export const LAYER_SHARED_BYTES_MIN = 1024 * 1024;
/** A node waits this long for its own download of a layer that a peer requests. */
const LAYER_RELAY_WAIT_MS = 2 * 60_000;

/** With `viaPeer`, another worker may send the blob instead of a manager. */
export type BlobFetcher = (digest: string, viaPeer?: boolean) => AsyncIterable<Uint8Array>;

export class LayerBlobCache {
  readonly #directory: string;
  readonly #clock: Pick<Clock, "now">;
  /** The directories of this node's image stores. An intact blob there needs no download. */
  readonly #stores: readonly string[];
  /** Downloads whose layer is not unpacked yet. */
  readonly #busy = new Map<string, Promise<unknown>>();
  readonly #unpackedAt = new Map<string, number>();
  #files: Promise<BlobStore> | undefined;

  constructor(directory: string, clock: Pick<Clock, "now">, stores: readonly string[]) {
    this.#directory = directory;
    this.#clock = clock;
    this.#stores = stores;
  }

  /** Downloads and verifies the blob, then calls `unpack`. Calls for one blob must not overlap. */
  async use(
    { digest, size }: BlobDescriptor,
    fetch: BlobFetcher,
    unpack: (file: string) => Promise<void>,
    priority?: WritePriority,
  ): Promise<void> {
    for (const store of this.#stores) {
      const file = join(store, digest.replace("sha256:", ""));
      const found = await digestArchive(scanBlocks(file)).catch(() => undefined);
      if (found?.digest === digest) return unpack(file);
    }

    const files = await this.#open();
    const isShared = size >= LAYER_SHARED_BYTES_MIN;
    const download = files
      .receiveBlob(fetch(digest, isShared), digest, priority)
      .catch(async (error: unknown) => {
        // The other worker's copy may be damaged.
        if (!isShared || ImageError.from(error).status !== 400) throw error;
        await files.receiveBlob(fetch(digest), digest, priority);
      });
    this.#busy.set(digest, download);
    this.#unpackedAt.delete(digest);
    try {
      await download;
      await unpack(files.path(digest));
      if (isShared) this.#unpackedAt.set(digest, this.#clock.now());
    } finally {
      if (!this.#unpackedAt.has(digest)) await files.remove(digest);
      this.#busy.delete(digest);
    }
  }

  /** Deletes blobs that were unpacked at least `retentionMs` ago, or left by a previous agent. */
  async sweep(retentionMs = LAYER_BLOB_RETENTION_MS): Promise<{ readonly deletedBytes: number }> {
    if (!existsSync(this.#directory)) return { deletedBytes: 0 };
    const files = await this.#open();
    const before = files.removedBytes;
    for (const digest of files.sizes.keys()) {
      const age = this.#clock.now() - (this.#unpackedAt.get(digest) ?? Number.NEGATIVE_INFINITY);
      if (this.#busy.has(digest) || age < retentionMs) continue;
      this.#unpackedAt.delete(digest);
      await files.remove(digest);
    }
    return { deletedBytes: files.removedBytes - before };
  }

  /** The handler of `/bundles` on a worker's port. */
  readonly accept: LinkAcceptor = (_peer, query) => {
    const digest = query.get("digest") ?? "";
    if (!this.#busy.has(digest) && !this.#unpackedAt.has(digest)) return "the layer is not here";
    const { stream, receiver } = createLinkDuplex();
    // The other node notices the broken link and continues from a manager.
    stream.on("error", () => undefined);
    this.#send(stream, digest).catch(() => stream.destroy());
    return receiver;
  };

  async #send(stream: Duplex, digest: string): Promise<void> {
    const timeout = setTimeout(() => stream.destroy(), LAYER_RELAY_WAIT_MS).unref();
    await Promise.resolve(this.#busy.get(digest)).finally(() => clearTimeout(timeout));
    const files = await this.#open();
    const total = files.sizes.get(digest);
    if (total === undefined || stream.destroyed) throw new Error("too late");
    await sendArchive(stream, total, files.read(digest));
  }

  /** Reopens the directory if needed: it is deleted when the node leaves its cluster. */
  #open(): Promise<BlobStore> {
    if (this.#files === undefined || !existsSync(this.#directory)) {
      mkdirSync(this.#directory, { recursive: true, mode: 0o700 });
      this.#files = BlobStore.open(this.#directory);
    }
    return this.#files;
  }
}
