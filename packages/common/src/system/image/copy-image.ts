/** Copies an image into a store's files, from a registry or an archive, and checks every part. */

import { indexImageBlobs, shortDigest } from "../../image/catalog.ts";
import { getImagePlatform } from "../../image/config.ts";
import { IMAGE_BYTES_MAX, IMAGE_ENTRIES_MAX } from "../../image/limits.ts";
import type { BlobDescriptor } from "../../image/manifest.ts";
import { IMAGE_MEDIA_TYPES } from "../../image/manifest.ts";
import type { ImageBlob, ImageContent, ImageVariant } from "../../model/image.ts";
import type { BlobStore } from "../bundle/blob-store.ts";
import { checkLayer, detectCompression } from "./check-layer.ts";
import {
  computeBlobDigest,
  decodeImageConfig,
  decodeImageManifest,
  decodeManifestOrIndex,
  readImageDocument,
} from "./documents.ts";
import { ImageError } from "./image-error.ts";
import { type ImageStore, type ProgressReporter, storeImageDocument } from "./image-store.ts";
import { searchImageIndex } from "./index-search.ts";
import { mapLayersConcurrently, withLayerProgress } from "./transfer.ts";

export interface ImageSource {
  /** Has the blobs that are on the store's disk already. */
  readonly scratch?: BlobStore;
  manifest(digest: string): Promise<Buffer>;
  blob(blob: BlobDescriptor): AsyncIterable<Uint8Array>;
}

interface ImageCopy {
  readonly store: ImageStore;
  readonly source: ImageSource;
  /** Whether to take this entry of an index. */
  readonly wants: (platform: string, digest: string) => boolean;
  readonly report: ProgressReporter;
}
type Known = ReadonlyMap<string, ImageBlob>;

/** `root` is the image's manifest or index. The result has no names yet. */
export async function copyImageToStore(copy: ImageCopy, root: Buffer): Promise<ImageContent> {
  const { store, source, wants } = copy;
  const known = indexImageBlobs((await store.read()).images);
  const document = decodeManifestOrIndex(root);
  const image = { id: computeBlobDigest(root), names: [], origins: [] };
  if (!("manifests" in document)) {
    const { variant, blobs } = await copyVariant(copy, root, known);
    return { ...image, variants: [variant], blobs };
  }
  const variants: ImageVariant[] = [];
  const blobs: ImageBlob[] = [];
  const readManifest = (digest: string) =>
    store.files.sizes.has(digest) || known.has(digest)
      ? readImageDocument(store.blob(digest))
      : source.manifest(digest);
  const offered = await searchImageIndex(document, wants, async (entry, kind) => {
    const bytes = await (kind === "manifest"
      ? readManifest(entry.digest)
      : readImageDocument(source.blob(entry), entry.digest));
    blobs.push(await storeImageDocument(store, entry.mediaType, bytes));
    return bytes;
  });
  for (const [platform, { digest }] of offered) {
    if (!wants(platform, digest)) continue;
    const copied = await copyVariant(copy, await readManifest(digest), known);
    variants.push({ ...copied.variant, platform });
    blobs.push(...copied.blobs);
  }
  if (offered.size === 0)
    throw new ImageError(404, "no matching manifest: its index lists no image");
  if (variants.length === 0) {
    throw new ImageError(
      404,
      `no matching manifest: it is built only for ${[...offered.keys()].join(", ")}`,
    );
  }
  return {
    ...image,
    variants,
    blobs: [...blobs, await storeImageDocument(store, document.mediaType, root)],
  };
}

async function copyVariant(copy: ImageCopy, bytes: Buffer, known: Known) {
  const { store, source } = copy;
  const manifest = decodeImageManifest(bytes);
  store.files.hold([manifest.config, ...manifest.layers]);
  const { digest, mediaType } = manifest.config;
  const configBytes = await readImageDocument(
    store.files.sizes.has(digest) ? store.blob(digest) : source.blob(manifest.config),
    digest,
  );
  const config = decodeImageConfig(configBytes);
  const diffIds = config.rootfs.diff_ids;
  if (diffIds.length !== manifest.layers.length) {
    throw new ImageError(400, "its manifest and its configuration list different layers");
  }
  for (const layer of manifest.layers) {
    if (source.scratch?.sizes.has(layer.digest) && !store.files.sizes.has(layer.digest))
      await store.files.adopt(source.scratch, layer.digest);
  }
  const missing = manifest.layers.filter((layer) => !store.files.sizes.has(layer.digest));
  await store.files.checkSpace(missing.reduce((sum, { size }) => sum + size, 0));
  const layers = await mapLayersConcurrently(manifest.layers, (layer) =>
    copyLayer(copy, layer, known),
  );
  const mismatched = layers.find(
    ({ layer, size }, at) => layer?.diffId !== diffIds[at] || size !== manifest.layers[at]?.size,
  );
  if (mismatched !== undefined) {
    throw new ImageError(
      400,
      `layer ${shortDigest(mismatched.digest)} does not match the digest or size in the image`,
    );
  }
  const total = (key: "bytes" | "entries") =>
    layers.reduce((sum, { layer }) => sum + (layer?.[key] ?? 0), 0);
  if (total("bytes") > IMAGE_BYTES_MAX || total("entries") > IMAGE_ENTRIES_MAX) {
    throw new ImageError(
      400,
      `it has more than ${IMAGE_BYTES_MAX / 2 ** 30} GiB or ${IMAGE_ENTRIES_MAX} files`,
    );
  }
  return {
    variant: {
      platform: getImagePlatform(config),
      manifest: computeBlobDigest(bytes),
      config: digest,
      bytes: total("bytes"),
    },
    blobs: [
      ...layers,
      await storeImageDocument(store, mediaType, configBytes),
      await storeImageDocument(store, manifest.mediaType, bytes),
    ],
  };
}

async function copyLayer(
  { store: { files }, source, report }: ImageCopy,
  wanted: BlobDescriptor,
  known: Known,
): Promise<ImageBlob> {
  const { digest } = wanted;
  const id = shortDigest(digest);
  const checked = known.get(digest);
  if (checked?.layer !== undefined && files.sizes.has(digest)) {
    report({ id, status: "Already exists", progressDetail: {} });
    return checked;
  }
  report({ id, status: "Pulling fs layer", progressDetail: {} });
  const size = await files.ensure(digest, () =>
    withLayerProgress(source.blob(wanted), wanted, "Downloading", report),
  );
  report({ id, status: "Verifying Checksum", progressDetail: {} });
  const layer = await checkLayer(files.path(digest));
  const compression = await detectCompression(files.path(digest));
  const mediaType = IMAGE_MEDIA_TYPES.layer + (compression === undefined ? "" : `+${compression}`);
  report({ id, status: "Pull complete", progressDetail: {} });
  return { mediaType, digest, size, layer };
}
