/**
 * The unpacked layers of a node's images, each in a directory named by the digest of its tar.
 * Images and tasks share them. They are never written to: a container has its own upper layer.
 *
 * Invariants:
 *   L1. A directory is complete, and its blob verified, before it is renamed to its digest.
 *   L2. A sweep chooses and renames in one step, and keeps the images that are being opened. So no
 *       layer is deleted between its check and its use.
 *   L3. No other user can reach a layer, whose files have the image's owners and setuid bits.
 *   L4. A layer holds no device node (device-nodes.ts). Old ones are repaired before their use.
 *   L5. A layer's notes are written before it is renamed. An image is complete when each layer
 *       with notes has its patch (layer-patch.ts), which is empty if nothing needs correcting.
 */

import { createHash } from "node:crypto";
import { existsSync, promises as fs, readdirSync, readFileSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import type { WritePriority } from "@skein/common/disk-policy";
import type { ImageConfig } from "@skein/common/image/config";
import type { BlobDescriptor, ImageManifest } from "@skein/common/image/manifest";
import type { Clock } from "@skein/common/io/clock";
import { tryWrite } from "@skein/common/system/fs/background-writes";
import { type Eviction, requireRoom } from "@skein/common/system/fs/disk-space";
import { removeTree, setAside } from "@skein/common/system/fs/remove-tree";
import { replaceFile } from "@skein/common/system/fs/replace-file";
import { makeSearchableDirectory } from "@skein/common/system/fs/searchable-directory";
import { requireWorkingDisk } from "@skein/common/system/fs/slow-disk";
import {
  decodeImageConfig,
  decodeImageManifest,
  decodeManifestOrIndex,
  HOST_PLATFORM,
  readImageDocument,
} from "@skein/common/system/image/documents";
import { ImageError } from "@skein/common/system/image/image-error";
import { searchImageIndex } from "@skein/common/system/image/index-search";
import { mapLayersConcurrently } from "@skein/common/system/image/transfer";
import { hasSubordinateIds } from "@skein/common/system/process/id-map";
import { EVICTION_GRACE_MS } from "../limits.ts";
import { type BlobFetcher, LayerBlobCache } from "./layer-blobs.ts";
import { buildLayerPatch, type LayerNotes, NO_LAYER_NOTES } from "./layer-patch.ts";
import { orderOverlayLayers } from "./lower-layers.ts";
import { unpackLayer } from "./unpack-layer.ts";

/** Free space needed to fetch a layer, in multiples of its blob: one packed, three unpacked. */
const LAYER_SPACE_FACTOR = 4;
/** An unpacked layer that no container has used for this long is deleted: it can be refetched. */
export const UNUSED_LAYER_RETENTION_MS = 10 * 60_000;
/** Fetches of an image that return a damaged blob, before its task is rejected. */
const LAYER_TRIES_MAX = 3;
export const LAYERS = "layers";
/** Suffix of layers unpacked with subordinate ids. A user who gains such ids unpacks again. */
const MAPPED = "-mapped";
/** Suffix of the file beside a layer that says how it depends on lower layers. */
const NOTES = ".notes";
/** The configuration of each image that is unpacked here, under the digest that tasks pin. */
export const CONFIGS = "configs";
const BLOBS = "blobs";
/** Releases up to 0.16.0 put this file in `CONFIGS` of a cache that keeps L4. */
export const NO_DEVICES = ".no-devices";
/** The parts of a node's cache that only its worker may enter (L3). */
export const PRIVATE_CACHE_DIRECTORIES = [LAYERS, CONFIGS, BLOBS];

/** A holder that does not know which images it needs holds this, which keeps them all. */
export const ALL_IMAGES = "*";

export class ImageLayerCache {
  readonly blobs: LayerBlobCache;
  /** The node's bundle directory. */
  readonly #directory: string;
  readonly #clock: Pick<Clock, "now">;
  /** Fetches of images and layers in progress, by digest. */
  readonly #fetches = new Map<string, Promise<void>>();
  readonly #usedAt = new Map<string, number>();
  readonly #holders = new Set<() => Iterable<string>>();
  readonly #opening = new Set<{ readonly digest: string }>();

  constructor(directory: string, clock: Pick<Clock, "now">, stores: readonly string[] = []) {
    this.#directory = directory;
    this.#clock = clock;
    this.blobs = new LayerBlobCache(join(directory, BLOBS), clock, stores);
  }

  hold(digests: () => Iterable<string>): () => void {
    this.#holders.add(digests);
    return () => this.#holders.delete(digests);
  }

  held(): readonly string[] {
    return [...this.#holders].flatMap((digests) => [...digests()]);
  }

  /** Returns the layers' directories, lowest first. A cached image needs no manager. */
  async open(
    digest: string,
    fetch: BlobFetcher,
    fetching?: () => void,
    priority: WritePriority = "normal",
  ): Promise<readonly string[]> {
    const readConfig = () => readCachedImageConfig(this.#directory, digest);
    const opening = { digest };
    this.#opening.add(opening); // L2
    try {
      const known = await readConfig().catch(() => undefined);
      if (known !== undefined && isUnpacked(this.#directory, known))
        return await listImageLayers(this.#directory, known);
      fetching?.();
      await this.#once(digest, () => retryDamaged(() => this.#fetchImage(digest, fetch, priority)));
      return await listImageLayers(this.#directory, await readConfig());
    } finally {
      this.#usedAt.set(toHex(digest), this.#clock.now());
      this.#opening.delete(opening);
    }
  }

  /** Deletes layers that no task has used for a while, and partial ones left by a killed agent. */
  async sweep(): Promise<void> {
    await this.blobs.sweep();
    const expired = this.#listIdle(UNUSED_LAYER_RETENTION_MS);
    for (const path of this.#setAside(expired)) await removeTree(path);
  }

  /** Like `sweep`, but takes the least recently used images early, as far as needed. */
  async evict(eviction: Eviction, kept: () => readonly string[]): Promise<void> {
    eviction.count((await this.blobs.sweep(0)).deletedBytes);
    while (eviction.findNeed()) {
      const spared = new Set(kept().map(toHex));
      const oldest = this.#listIdle(EVICTION_GRACE_MS).find((name) => !spared.has(name));
      if (oldest === undefined) return;
      for (const path of this.#setAside([oldest])) await eviction.remove(path);
    }
  }

  /** The images that nothing has used for `idleMs`, the oldest first. */
  #listIdle(idleMs: number): readonly string[] {
    const held = [...this.held(), ...[...this.#opening].map(({ digest }) => digest)];
    if (held.includes(ALL_IMAGES)) return [];

    const now = this.#clock.now();
    const names = this.#list(CONFIGS);
    const isNew = (name: string) => !this.#usedAt.has(name);
    for (const name of [...held.map(toHex), ...names.filter(isNew)]) this.#usedAt.set(name, now);

    const age = (name: string) => now - (this.#usedAt.get(name) ?? now);
    return names.filter((name) => age(name) >= idleMs).sort((a, b) => age(b) - age(a));
  }

  /** Forgets these images, and renames the layers that no other needs. It must not await (L2). */
  #setAside(images: readonly string[]): readonly string[] {
    if (this.held().includes(ALL_IMAGES)) return [];
    if (images.length > 0) requireWorkingDisk();

    const needed = new Set<string>();
    for (const name of this.#list(CONFIGS)) {
      const path = configPath(this.#directory, name);
      if (images.includes(name) || name.includes(".")) {
        this.#usedAt.delete(name);
        rmSync(path);
      } else {
        const ids = decodeImageConfig(readFileSync(path)).rootfs.diff_ids;
        for (const [at, id] of ids.entries()) needed.add(toHex(id)).add(patchId(ids, at));
      }
    }

    const unused: string[] = [];
    for (const name of this.#list(LAYERS)) {
      if (needed.has(name.replace(MAPPED, "").replace(NOTES, ""))) continue;
      const path = join(this.#directory, LAYERS, name);
      const isComplete = !name.includes(".") || name.endsWith(NOTES);
      if (!isComplete && this.#fetches.size > 0) continue;
      const aside = setAside(path);
      if (aside !== path || !isComplete) unused.push(aside); // L1
    }
    return unused;
  }

  #list(folder: string): readonly string[] {
    const path = join(this.#directory, folder);
    return existsSync(path) ? readdirSync(path).filter((name) => name !== NO_DEVICES) : [];
  }

  #once(digest: string, work: () => Promise<void>): Promise<void> {
    const pending = this.#fetches.get(digest) ?? work().finally(() => this.#fetches.delete(digest));
    this.#fetches.set(digest, pending);
    return pending;
  }

  async #fetchImage(digest: string, fetch: BlobFetcher, priority: WritePriority): Promise<void> {
    const { config, layers } = await fetchManifest(digest, fetch);
    const bytes = await readImageDocument(fetch(config.digest), config.digest);
    const image = decodeImageConfig(bytes);
    // Tasks of other users pass through the cache's own directory to their bundles.
    makeSearchableDirectory(this.#directory);
    for (const name of [CONFIGS, LAYERS])
      await fs.mkdir(join(this.#directory, name), { recursive: true, mode: 0o700 }); // L3
    await tryWrite(this.#directory);
    // Write the configuration first, so that the sweep keeps the layers of a failed fetch.
    replaceFile(configPath(this.#directory, digest), bytes.toString("utf8"));
    await mapLayersConcurrently(layers, (blob, at) => {
      const id = image.rootfs.diff_ids[at] ?? "";
      return this.#once(id, () =>
        this.#fetchLayer(layerPath(this.#directory, id), blob, fetch, priority),
      );
    });
    const stack = listPlaces(this.#directory, image);
    for (const [at, { layer, patch }] of stack.entries()) {
      if (patch === undefined) continue;
      await this.#once(patch, () => writePatch(patch, layer, stack.slice(0, at)));
    }
  }

  async #fetchLayer(
    path: string,
    blob: BlobDescriptor,
    fetch: BlobFetcher,
    priority: WritePriority,
  ): Promise<void> {
    if (existsSync(path)) return;
    await requireRoom(dirname(path), { bytes: blob.size * LAYER_SPACE_FACTOR, priority });
    const unpack = (file: string) =>
      createComplete(path, async (incoming) => {
        const notes = await unpackLayer(file, incoming, priority);
        if (Object.values(notes).some((paths) => paths.length > 0))
          replaceFile(`${path}${NOTES}`, JSON.stringify(notes)); // L5
      });
    await this.blobs.use(blob, fetch, unpack, priority);
  }
}

/** L1. `fill` must sync what it writes. */
async function createComplete(path: string, fill: (incoming: string) => Promise<void>) {
  const incoming = await fs.mkdtemp(`${path}.incoming-`);
  try {
    await fill(incoming);
    await fs.rename(incoming, path);
  } finally {
    await removeTree(incoming);
  }
}

/** The directories of one of an image's layers. Only a layer with notes has a patch. */
interface LayerPlace {
  readonly layer: string;
  readonly patch: string | undefined;
}

function listPlaces(bundles: string, { rootfs }: ImageConfig): readonly LayerPlace[] {
  return rootfs.diff_ids.map((id, at, ids) => {
    const layer = layerPath(bundles, id);
    const hasNotes = existsSync(`${layer}${NOTES}`);
    return { layer, patch: hasNotes ? layerPath(bundles, patchId(ids, at)) : undefined };
  });
}

/** Images share a patch if they share its layer and all below it. */
function patchId(ids: readonly string[], at: number): string {
  return createHash("sha256")
    .update(ids.slice(0, at + 1).join(" "))
    .digest("hex");
}

/** L5 */
function isUnpacked(bundles: string, image: ImageConfig): boolean {
  return listPlaces(bundles, image).every(
    ({ layer, patch }) => existsSync(layer) && (patch === undefined || existsSync(patch)),
  );
}

/** The directories to mount for an unpacked image, lowest first. */
export function listImageLayers(bundles: string, image: ImageConfig): Promise<readonly string[]> {
  return listDirectories(listPlaces(bundles, image));
}

async function listDirectories(places: readonly LayerPlace[]): Promise<readonly string[]> {
  const directories: string[] = [];
  for (const { layer, patch } of places) {
    directories.push(layer);
    if (patch !== undefined && (await listNames(patch)).length > 0) directories.push(patch);
  }
  return directories;
}

async function writePatch(patch: string, layer: string, below: readonly LayerPlace[]) {
  if (existsSync(patch)) return;
  const read = async (path: string) => ({ path, notes: await readNotes(path) });
  const own = await read(layer);
  const lower = await Promise.all(orderOverlayLayers(await listDirectories(below)).map(read));
  await createComplete(patch, (incoming) => buildLayerPatch(incoming, own, lower));
}

async function readNotes(layer: string): Promise<LayerNotes> {
  const path = `${layer}${NOTES}`;
  return existsSync(path) ? JSON.parse(await fs.readFile(path, "utf8")) : NO_LAYER_NOTES;
}

/** A manager notices a damaged blob while sending it, so a retry gets another manager's copy. */
async function retryDamaged(work: () => Promise<void>): Promise<void> {
  for (let tries = 1; ; tries += 1) {
    try {
      return await work();
    } catch (error) {
      if (ImageError.from(error).status !== 400 || tries >= LAYER_TRIES_MAX) throw error;
    }
  }
}

async function fetchManifest(digest: string, fetch: BlobFetcher): Promise<ImageManifest> {
  const root = decodeManifestOrIndex(await readImageDocument(fetch(digest), digest));
  if (!("manifests" in root)) return root;
  const read = (document: BlobDescriptor) =>
    readImageDocument(fetch(document.digest), document.digest);
  const offered = await searchImageIndex(root, (platform) => platform === HOST_PLATFORM, read);
  const own = offered.get(HOST_PLATFORM);
  if (own === undefined) throw new Error(`it is not built for ${HOST_PLATFORM}`);
  return decodeImageManifest(await read(own));
}

export function layerPath(bundles: string, layer: string): string {
  return join(bundles, LAYERS, `${toHex(layer)}${hasSubordinateIds() ? MAPPED : ""}`);
}

export function readCachedImageConfigBytes(bundles: string, digest: string): Promise<Buffer> {
  return fs.readFile(configPath(bundles, digest));
}

export async function readCachedImageConfig(bundles: string, digest: string): Promise<ImageConfig> {
  const bytes = await readCachedImageConfigBytes(bundles, digest);
  return decodeImageConfig(bytes);
}

function configPath(bundles: string, digest: string): string {
  return join(bundles, CONFIGS, toHex(digest));
}

function listNames(directory: string): Promise<readonly string[]> {
  return fs.readdir(directory).catch(() => []);
}

function toHex(digest: string): string {
  return digest.replace("sha256:", "");
}
