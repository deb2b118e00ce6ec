/**
 * The cluster's image store, available on every manager. Blobs are stored and replicated like
 * bundle archives: a majority has a blob before the log refers to it (docs/internals/images.md).
 */
import { NO_LEADER_MESSAGE } from "@skein/common/api/api-version";
import { formatPlatform } from "@skein/common/image/manifest";
import { type ImageChange, NO_REGISTRY_SETTINGS } from "@skein/common/model/image";
import type { BlobStore } from "@skein/common/system/bundle/blob-store";
import { HOST_PLATFORM } from "@skein/common/system/image/documents";
import { ImageError } from "@skein/common/system/image/image-error";
import type { ImageStore, StoredImages } from "@skein/common/system/image/image-store";
import { requestLocalManager } from "@skein/common/system/image/manager-request";
import { mapLayersConcurrently } from "@skein/common/system/image/transfer";
import { pollUntil } from "@skein/common/system/poll";
import type { BundleStore } from "../bundles/bundle-store.ts";
import { LEADER_POLL_MS, LEADER_WAIT_MS } from "../limits.ts";
import type { Manager } from "../manager.ts";
import { buildImageCatalog } from "../store/image-uses.ts";

export class ClusterImageStore implements ImageStore {
  readonly files: BlobStore;
  readonly #manager: Manager;
  readonly #bundles: BundleStore;
  readonly #apiSocket: string;

  constructor(manager: Manager, bundles: BundleStore, apiSocket: string) {
    this.files = bundles.files;
    this.#manager = manager;
    this.#bundles = bundles;
    this.#apiSocket = apiSocket;
  }

  async read(): Promise<StoredImages> {
    const isCurrent = () =>
      new Promise<boolean>((resolve) => this.#manager.linearize(({ ok }) => resolve(ok)));
    if (!(await waitUntil(isCurrent))) throw new ImageError(503, NO_LEADER_MESSAGE, "no-leader");
    const { view } = this.#manager;
    const platforms = view.nodes.list().map(({ description }) => formatPlatform(description));
    return {
      ...buildImageCatalog(view),
      registries: view.cluster?.registries ?? NO_REGISTRY_SETTINGS,
      platforms: [...new Set([HOST_PLATFORM, ...platforms])],
    };
  }

  async change(change: ImageChange): Promise<void> {
    // Replicate the largest blobs first: other managers soon delete a blob that no row refers to.
    const blobs =
      change.action === "put" ? change.image.blobs.toSorted((a, b) => b.size - a.size) : [];
    await mapLayersConcurrently(blobs, async ({ digest }) => {
      const replicated = await this.#bundles.awaitMajority(digest, "keep");
      if (!replicated.ok) throw new ImageError(503, `only ${replicated.error}`);
    });
    const body = JSON.stringify(change);
    // The API forwards the change to the leader, and retries it safely if the leader changes.
    (await requestLocalManager(this.#apiSocket, "/skein/v1/images", [body])).resume();
  }

  async *blob(digest: string): AsyncGenerator<Uint8Array> {
    const error = await this.#bundles.fetch(digest);
    if (error !== undefined) throw new ImageError(503, `no manager can supply ${digest}: ${error}`);
    yield* this.#bundles.read(digest);
  }
}

/** Polls `isDone` for as long as any request waits for an election. Returns false on timeout. */
function waitUntil(isDone: () => Promise<boolean>): Promise<boolean> {
  return pollUntil(isDone, { timeoutMs: LEADER_WAIT_MS, intervalMs: LEADER_POLL_MS });
}
