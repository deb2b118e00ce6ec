/** Images from archives: what `docker save` writes, an OCI layout, or a root file system. */
import { posix } from "node:path";
import { pipeline } from "node:stream/promises";
import { createGunzip, createGzip } from "node:zlib";
import * as v from "valibot";
import { indexImageBlobs } from "../../image/catalog.ts";
import { IMAGE_LAYERS_MAX } from "../../image/limits.ts";
import type { BlobDescriptor } from "../../image/manifest.ts";
import { IMAGE_MEDIA_TYPES, imageIndexSchema, toBlobDescriptor } from "../../image/manifest.ts";
import type { ImageContent } from "../../model/image.ts";
import type { BlobStore } from "../bundle/blob-store.ts";
import { tar } from "../fs/tar.ts";
import { checkLayer, detectCompression } from "./check-layer.ts";
import { copyImageToStore, type ImageSource } from "./copy-image.ts";
import { decodeImageConfig, decodeImageDocument, readImageDocument } from "./documents.ts";
import { ImageError } from "./image-error.ts";
import type { ImageStore, ProgressReporter } from "./image-store.ts";
import { selectImageVariant, storeImageDocument } from "./image-store.ts";
import { requireImageName } from "./pull-push.ts";
import { mapLayersConcurrently } from "./transfer.ts";

/** Images in one archive of `docker save`. */
const IMAGE_ARCHIVE_NAMES_MAX = 100;
/** Files in one archive of `docker save`: old versions write three for each layer. */
const IMAGE_ARCHIVE_FILES_MAX = 50_000;

const savedSchema = v.pipe(
  v.array(
    v.object({
      Config: v.string(),
      RepoTags: v.nullish(v.array(v.string()), []),
      Layers: v.pipe(v.nullish(v.array(v.string()), []), v.maxLength(IMAGE_LAYERS_MAX)),
    }),
  ),
  v.maxLength(IMAGE_ARCHIVE_NAMES_MAX),
);

/** Archive files are staged under their digests, so no name in the archive becomes a path. */
interface Staged {
  readonly store: ImageStore;
  readonly scratch: BlobStore;
  readonly isTransient?: boolean;
}
/** Maps names in the archive to digests. */
type Contents = ReadonlyMap<string, string>;

export function loadImages(
  store: ImageStore,
  source: AsyncIterable<Uint8Array>,
  report: ProgressReporter,
  isTransient = false,
): Promise<void> {
  return store.files.withScratch(async (scratch) => {
    const staged = { store, scratch, isTransient };
    const contents = await stage(source, scratch);
    const images = contents.has("index.json")
      ? fromLayout(staged, contents)
      : fromSaved(staged, contents);
    for await (const { root, names } of images) {
      const image = await storeImage(staged, root, names);
      for (const name of image.names) report({ stream: `Loaded image: ${name}\n` });
      if (names.length === 0)
        report({ stream: `Loaded image ID: ${selectImageVariant(image).config}\n` });
    }
  });
}

/** Creates an image with one layer. `config` has no `rootfs`. */
export function importImage(
  store: ImageStore,
  source: AsyncIterable<Uint8Array>,
  config: object,
  names: readonly string[],
): Promise<ImageContent> {
  return store.files.withScratch(async (scratch) => {
    const staged = { store, scratch };
    const { digest } = await scratch.receiveBlob(source);
    const { diffId } = await checkLayer(scratch.path(digest));
    const fullConfig = JSON.stringify({
      ...config,
      rootfs: { type: "layers", diff_ids: [diffId] },
    });
    return storeImage(
      staged,
      await buildManifest(staged, Buffer.from(fullConfig), [digest]),
      names,
    );
  });
}

async function storeImage(
  { store, scratch, isTransient }: Staged,
  root: Buffer,
  given: readonly string[],
): Promise<ImageContent> {
  const names = given.map(requireImageName);
  const known = indexImageBlobs((await store.read()).images);
  const source: ImageSource = {
    scratch,
    manifest: (digest) => readImageDocument(open(scratch, digest, digest)),
    blob: ({ digest }) =>
      known.has(digest) && !scratch.sizes.has(digest)
        ? store.blob(digest)
        : open(scratch, digest, digest),
  };
  const wants = (_platform: string, digest: string) => scratch.sizes.has(digest);
  const image = {
    ...(await copyImageToStore({ store, source, wants, report: () => undefined }, root)),
    names,
  };
  await store.change({ action: "put", image, ...(isTransient && { isTransient }) });
  return image;
}

function open(
  scratch: BlobStore,
  digest: string | undefined,
  name: string,
): AsyncIterable<Uint8Array> {
  if (digest !== undefined && scratch.sizes.has(digest)) return scratch.read(digest);
  throw new ImageError(400, `${name} is missing from the archive, or damaged`);
}

/**
 * Reads the images of an OCI layout. Their manifests are kept unchanged, and so are the digests.
 */
async function* fromLayout({ scratch }: Staged, contents: Contents) {
  const index = await readImageDocument(open(scratch, contents.get("index.json"), "index.json"));
  for (const { digest, annotations } of decodeImageDocument(imageIndexSchema, index, "index.json")
    .manifests) {
    const name =
      annotations?.["io.containerd.image.name"] ??
      annotations?.["org.opencontainers.image.ref.name"] ??
      "";
    // A bare tag such as "latest" names no repository.
    yield {
      root: await readImageDocument(open(scratch, digest, digest)),
      names: /[:/]/.test(name) ? [name] : [],
    };
  }
}

async function* fromSaved(staged: Staged, contents: Contents) {
  const find = (name: string) => contents.get(posix.normalize(name));
  const read = (name: string) => readImageDocument(open(staged.scratch, find(name), name));
  if (!contents.has("manifest.json")) {
    throw new ImageError(
      400,
      "not a docker save archive\nUse docker import for a root file system.",
    );
  }
  for (const { Config, RepoTags, Layers } of decodeImageDocument(
    savedSchema,
    await read("manifest.json"),
    "manifest.json",
  )) {
    yield {
      root: await buildManifest(staged, await read(Config), Layers.map(find)),
      names: RepoTags,
    };
  }
}

/** As in Docker, the archive may leave out layers that the store has. */
async function buildManifest(
  staged: Staged,
  config: Buffer,
  files: readonly (string | undefined)[],
): Promise<Buffer> {
  const { rootfs } = decodeImageConfig(config);
  const known = [...indexImageBlobs((await staged.store.read()).images).values()];
  staged.store.files.hold(
    known.filter(({ layer }) => layer && rootfs.diff_ids.includes(layer.diffId)),
  );
  const layers = await mapLayersConcurrently(rootfs.diff_ids, async (diffId, at) => {
    const stored = known.find(({ layer }) => layer?.diffId === diffId);
    if (stored !== undefined) return toBlobDescriptor(stored);
    const file = files[at];
    if (file === undefined)
      throw new ImageError(400, `layer ${at + 1} is missing from the archive`);
    return compressLayer(staged, file);
  });
  const manifest = {
    schemaVersion: 2,
    mediaType: IMAGE_MEDIA_TYPES.manifest,
    config: await storeImageDocument(staged.store, IMAGE_MEDIA_TYPES.config, config),
    layers,
  };
  return Buffer.from(JSON.stringify(manifest));
}

async function compressLayer({ store, scratch }: Staged, file: string): Promise<BlobDescriptor> {
  const compression = await detectCompression(scratch.path(file));
  const mediaType = `${IMAGE_MEDIA_TYPES.layer}+${compression ?? "gzip"}`;
  if (compression !== undefined)
    return { mediaType, digest: file, size: await store.files.adopt(scratch, file) };

  const packer = createGzip({ level: 1, chunkSize: 256 * 1024 });
  // A failure destroys `packer`, and so reaches the reader.
  pipeline(scratch.read(file), packer).catch(() => undefined);
  const { digest, bytes } = await store.files.receiveBlob(packer);
  return { mediaType, digest, size: bytes };
}

async function stage(source: AsyncIterable<Uint8Array>, scratch: BlobStore): Promise<Contents> {
  const files = new Map<string, string>();
  const links = new Map<string, string>();
  const extract = tar.extract();
  const entries = async (): Promise<void> => {
    let count = 0;
    for await (const entry of extract) {
      const { type, linkname } = entry.header;
      const name = posix.normalize(entry.header.name);
      count += 1;
      if (count > IMAGE_ARCHIVE_FILES_MAX)
        throw new ImageError(400, "the archive has too many files");
      // Older versions of Docker save a shared layer once, and link to it.
      if (type === "symlink") links.set(name, posix.join(posix.dirname(name), linkname ?? ""));
      if (type === "link") links.set(name, posix.normalize(linkname ?? ""));
      entry.on("error", () => undefined);
      if (type === "file") files.set(name, (await scratch.receiveBlob(entry)).digest);
      else entry.resume();
    }
  };
  for (const end of await Promise.allSettled([entries(), pipeline(maybeGunzip(source), extract)])) {
    if (end.status === "fulfilled") continue;
    const error = ImageError.from(end.reason);
    throw error.status === 500
      ? new ImageError(400, `the archive cannot be read: ${error.message}`)
      : error;
  }
  for (const [name, target] of links) {
    const digest = files.get(target);
    if (digest !== undefined) files.set(name, digest);
  }
  return files;
}

async function* maybeGunzip(source: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const rest = source[Symbol.asyncIterator]();
  const first = await rest.next();
  if (first.done === true) return;
  async function* replay(): AsyncGenerator<Uint8Array> {
    yield first.value;
    yield* { [Symbol.asyncIterator]: () => rest };
  }
  // A tar file begins with a file name, and a gzip stream with this control character.
  if (first.value[0] !== 0x1f) return yield* replay();
  const gunzip = createGunzip();
  pipeline(replay(), gunzip).catch(() => undefined);
  yield* gunzip;
}
