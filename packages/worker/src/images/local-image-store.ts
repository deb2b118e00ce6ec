/** The image store of a node that is not a manager: a directory of blobs and one index file. */
import { existsSync, promises as fs } from "node:fs";
import { join } from "node:path";
import { indexImageBlobs, planImageChange } from "@skein/common/image/catalog";
import {
  type ImageChange,
  imageSchema,
  NO_REGISTRY_SETTINGS,
  registrySettingsSchema,
} from "@skein/common/model/image";
import type { Decoded } from "@skein/common/schema";
import { BlobStore } from "@skein/common/system/bundle/blob-store";
import { withBallast } from "@skein/common/system/fs/ballast";
import { replaceFile } from "@skein/common/system/fs/replace-file";
import { decodeImageDocument, HOST_PLATFORM } from "@skein/common/system/image/documents";
import { ImageError } from "@skein/common/system/image/image-error";
import type { ImageStore, StoredImages } from "@skein/common/system/image/image-store";
import * as v from "valibot";

const IMAGE_STORE_FORMAT = 1;

const fileSchema = v.object({
  format: v.literal(IMAGE_STORE_FORMAT),
  images: v.array(imageSchema),
  registries: registrySettingsSchema,
});
type UsersOf = StoredImages["usersOf"];

export class LocalImageStore implements ImageStore {
  readonly files: BlobStore;
  readonly #path: string;
  readonly #usersOf: UsersOf;
  #state: Decoded<typeof fileSchema> = {
    format: IMAGE_STORE_FORMAT,
    images: [],
    registries: NO_REGISTRY_SETTINGS,
  };

  private constructor(files: BlobStore, path: string, usersOf: UsersOf) {
    this.files = files;
    this.#path = path;
    this.#usersOf = usersOf;
  }

  static async open(directory: string, usersOf: UsersOf): Promise<LocalImageStore> {
    const path = join(directory, "images.json");
    const store = new LocalImageStore(
      await BlobStore.open(join(directory, "blobs")),
      path,
      usersOf,
    );
    if (existsSync(path))
      store.#state = decodeImageDocument(fileSchema, await fs.readFile(path), path);
    return store;
  }

  async read(): Promise<StoredImages> {
    return { ...this.#state, usersOf: this.#usersOf, platforms: [HOST_PLATFORM] };
  }

  async change(change: ImageChange): Promise<void> {
    if (change.action === "evict") throw new ImageError(400, "only a cluster evicts images");
    const state =
      change.action === "configure"
        ? { ...this.#state, registries: change.registries }
        : { ...this.#state, images: this.#imagesAfter(change) };
    const save = () => replaceFile(this.#path, JSON.stringify(state));
    if (change.action === "remove") withBallast(save);
    else save();
    this.#state = state;
    await this.sweep();
  }

  blob(digest: string): AsyncIterable<Uint8Array> {
    return this.files.read(digest);
  }

  /** Deletes the blobs that no image lists. */
  async sweep(): Promise<void> {
    const state = this.#state;
    const needed = indexImageBlobs(state.images);
    for (const digest of this.files.sizes.keys()) {
      if (state !== this.#state) return;
      if (!needed.has(digest) && !this.files.mayBeNeeded(digest)) await this.files.remove(digest);
    }
  }

  #imagesAfter(change: Exclude<ImageChange, { action: "configure" | "evict" }>) {
    if (
      change.action === "put" &&
      !change.image.blobs.every(({ digest }) => this.files.sizes.has(digest))
    ) {
      throw new ImageError(409, "the image was removed concurrently");
    }
    const { images } = this.#state;
    const stamp = { version: 0, createdAt: Date.now(), updatedAt: Date.now() };
    const planned = planImageChange({ images, usersOf: this.#usersOf }, change, stamp);
    if (!planned.ok)
      throw new ImageError(
        planned.error.code === "image-in-use" ? 409 : 507,
        planned.error.message,
      );
    const { put, remove } = planned.value;
    const unchanged = images.filter(
      ({ id }) => !remove.includes(id) && !put.some((image) => image.id === id),
    );
    return [...unchanged, ...put].sort((a, b) => (a.id < b.id ? -1 : 1));
  }
}
