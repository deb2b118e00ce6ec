/** Fetches and unpacks images and bundles, for a task or ahead of an update. */
import type { WritePriority } from "@skein/common/disk-policy";
import { PREFETCH_HOLD_MS, type TaskContent } from "@skein/common/image/task-content";
import type { NodeImageService } from "../images/node-images.ts";
import type { BundleCache } from "./bundle-cache.ts";

type Content = Omit<TaskContent, "name">;

export class ContentFetcher {
  /** By holder. */
  readonly #held = new Map<string, Content>();
  readonly #bundles: BundleCache;
  readonly #images: NodeImageService;

  constructor(bundles: BundleCache, images: NodeImageService) {
    this.#bundles = bundles;
    this.#images = images;
  }

  /** The digests that an update needs, though no task may use them yet. */
  listHeld(): readonly string[] {
    return [...this.#held.values()].map(({ digest }) => digest);
  }

  /** Throws a `NoRoomError` if the disk policy refuses. Calls `fetching` if it has to wait. */
  async fetch({ kind, digest }: Content, priority: WritePriority, fetching = () => {}) {
    if (kind === "image") return void (await this.#images.unpack(digest, fetching, priority));

    const problem = await this.#bundles.open(digest, fetching, kind === "program", priority);
    if (problem !== undefined) throw new Error(problem);
  }

  /** Replaces what the holder had. The rest of a failed fetch is not held. */
  async prefetch(holder: string, content: Content, priority: WritePriority): Promise<void> {
    const release = () => this.#held.get(holder) === content && this.#held.delete(holder);
    this.#held.set(holder, content);
    try {
      await this.fetch(content, priority);
      setTimeout(release, PREFETCH_HOLD_MS).unref();
    } catch (error) {
      release();
      throw error;
    }
  }
}
