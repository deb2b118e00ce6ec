/** The interface of an image store: the cluster's store on a manager, or a node's own directory. */
import { Readable } from "node:stream";
import { must } from "../../assert.ts";
import { findImage, type ImageCatalog } from "../../image/catalog.ts";
import type { BlobDescriptor, ImageManifest } from "../../image/manifest.ts";
import type {
  Image,
  ImageChange,
  ImageContent,
  ImageVariant,
  RegistrySettings,
} from "../../model/image.ts";
import type { BlobStore } from "../bundle/blob-store.ts";
import {
  computeBlobDigest,
  decodeImageManifest,
  HOST_PLATFORM,
  readImageDocument,
} from "./documents.ts";
import { ImageError } from "./image-error.ts";

export interface StoredImages extends ImageCatalog {
  readonly registries: RegistrySettings;
  /** The platforms of the nodes that run these images. A pull fetches each. */
  readonly platforms: readonly string[];
}

export interface ImageStore {
  /** The blobs on this machine. */
  readonly files: BlobStore;
  /** The result includes every change acknowledged before the call. */
  read(): Promise<StoredImages>;
  /** Resolves when the change is durable. The blobs of a new image must be in `files`. */
  change(change: ImageChange): Promise<void>;
  /** Reads a blob of a stored image. A manager that lacks the blob fetches it first. */
  blob(digest: string): AsyncIterable<Uint8Array>;
  /** Deletes what the disk policy may evict, until `isSatisfied`. Only a cluster evicts. */
  evict?(isSatisfied: () => boolean): Promise<void>;
}

/** Receives progress messages in Docker's format. */
export type ProgressReporter = (message: object) => void;

export function requireImage({ images }: ImageCatalog, subject: string): Image {
  const found = findImage(images, subject);
  if (found === undefined) throw new ImageError(404, `No such image: ${subject}`);
  return found;
}

/** Without a platform, prefers this machine's variant and falls back to the first. */
export function selectImageVariant({ variants }: ImageContent, platform?: string): ImageVariant {
  const found = variants.find((variant) => variant.platform === (platform ?? HOST_PLATFORM));
  if (found !== undefined) return found;
  if (platform === undefined) return must(variants[0], "variant of an image");
  throw new ImageError(404, `the image is not stored for ${platform}\nPull it with --platform.`);
}

export async function readImageManifest(store: ImageStore, digest: string): Promise<ImageManifest> {
  return decodeImageManifest(await readImageDocument(store.blob(digest)));
}

export async function storeImageDocument(
  { files }: ImageStore,
  mediaType: string,
  bytes: Buffer,
): Promise<BlobDescriptor> {
  const digest = computeBlobDigest(bytes);
  files.hold([{ digest }]);
  if (!files.sizes.has(digest)) await files.receiveBlob(Readable.from([bytes]));
  return { mediaType, digest, size: bytes.length };
}
