/**
 * The images of a store: how they are found and changed. The cluster's replicated store and a
 * single node's file follow the same rules.
 *
 * Invariants:
 *   I1. A name belongs to at most one image.
 *   I2. An image in use is never removed.
 */

import type { Image, ImageBlob, ImageChange, ImageContent } from "../model/image.ts";
import { IMAGE_NAMES_MAX } from "../model/limits.ts";
import { fail, ok, type Result } from "../result.ts";
import { DANGLING_IMAGE_RETENTION_MS, IMAGES_BYTES_MAX, IMAGES_MAX } from "./limits.ts";
import { formatImageTag, parseImageReference } from "./reference.ts";

export interface ImageCatalog {
  /** Sorted by id. */
  readonly images: readonly Image[];
  /** Describes each user of the image with that id, such as "service web". */
  readonly usersOf: (id: string) => readonly string[];
}

interface Writes {
  readonly put: readonly Image[];
  readonly remove: readonly string[];
}
type Planned = Result<
  Writes,
  { readonly code: "image-in-use" | "images-full"; readonly message: string }
>;
type Stamp = Pick<Image, "version" | "createdAt" | "updatedAt">;

export function planImageChange(
  catalog: ImageCatalog,
  change: Exclude<ImageChange, { action: "configure" | "evict" }>,
  stamp: Stamp,
): Planned {
  if (change.action === "put") return planPut(catalog, change, stamp);
  const found = catalog.images.find(({ id }) => id === change.id);
  if (found === undefined) return ok({ put: [], remove: [] });
  const rest = withoutNames(found, change.names, stamp);
  if (rest.names.length > 0 || change.keep) return ok({ put: [rest], remove: [] });
  const users = catalog.usersOf(found.id);
  if (users.length === 0) return ok({ put: [], remove: [found.id] }); // I2
  const reason = `it is used by ${users.join(", ")}`;
  const message = `conflict: unable to remove image ${formatImageTitle(found)}: ${reason}`;
  return fail({ code: "image-in-use", message });
}

function planPut(
  { images, usersOf }: ImageCatalog,
  { image: content, isTransient }: Extract<ImageChange, { action: "put" }>,
  stamp: Stamp,
): Planned {
  const found = images.find(({ id }) => id === content.id);
  // An image that a user has ever stored, tagged or pushed is the user's.
  const [ownName] = isTransient && (found === undefined || found.transient) ? content.names : [];
  const row: Image = {
    ...stamp,
    id: content.id,
    createdAt: found?.createdAt ?? stamp.createdAt,
    names: union(found?.names, content.names, String),
    origins: union(found?.origins, content.origins, String).slice(-IMAGE_NAMES_MAX),
    variants: union(found?.variants, content.variants, ({ platform }) => platform),
    blobs: union(found?.blobs, content.blobs, ({ digest }) => digest),
    ...(ownName && { transient: { name: ownName, at: stamp.updatedAt } }),
  };
  const others = images.filter((image) => image !== found);
  const expired = new Set(
    others
      .filter(
        ({ names, updatedAt }) =>
          names.length === 0 && stamp.updatedAt - updatedAt > DANGLING_IMAGE_RETENTION_MS,
      )
      .filter(({ id }) => usersOf(id).length === 0), // I2
  );
  const full = checkCapacity(
    row,
    others.filter((image) => !expired.has(image)),
  );
  if (full !== undefined) {
    return fail({
      code: "images-full",
      message: `${full}: remove some with skein image rm or skein image prune`,
    });
  }
  const renamed = others
    .filter(({ names }) => names.some((name) => content.names.includes(name)))
    .map((image) => withoutNames(image, content.names, stamp)); // I1
  return ok({ put: [...renamed, row], remove: [...expired].map(({ id }) => id) });
}

function checkCapacity(row: Image, others: readonly Image[]): string | undefined {
  if (row.names.length > IMAGE_NAMES_MAX) return `it would have more than ${IMAGE_NAMES_MAX} names`;
  if (others.length >= IMAGES_MAX) return `there are ${IMAGES_MAX} images already`;
  if (sumImageBytes([row, ...others]) <= IMAGES_BYTES_MAX) return undefined;
  return `all images together would be larger than ${IMAGES_BYTES_MAX / 2 ** 30} GiB`;
}

function withoutNames(
  image: Image,
  names: readonly string[],
  { version, updatedAt }: Stamp,
): Image {
  return {
    ...image,
    version,
    updatedAt,
    names: image.names.filter((name) => !names.includes(name)),
  };
}

function union<T>(
  old: readonly T[] | undefined,
  more: readonly T[],
  keyOf: (item: T) => string,
): readonly T[] {
  return [...new Map([...(old ?? []), ...more].map((item) => [keyOf(item), item])).values()];
}

/** The distinct blobs of the images, by digest. */
export function indexImageBlobs(images: readonly ImageContent[]): ReadonlyMap<string, ImageBlob> {
  return new Map(images.flatMap(({ blobs }) => blobs.map((blob) => [blob.digest, blob])));
}

export function sumImageBytes(images: readonly ImageContent[]): number {
  return [...indexImageBlobs(images).values()].reduce((sum, { size }) => sum + size, 0);
}

/** The image's name in messages. */
export function formatImageTitle({ names, id, variants }: ImageContent): string {
  return names[0] ?? shortDigest(variants[0]?.config ?? id);
}

export function shortDigest(digest: string): string {
  return digest.replace("sha256:", "").slice(0, 12);
}

/** Finds an image by digest, by name, or by an unambiguous id prefix. */
export function findImage(images: readonly Image[], subject: string): Image | undefined {
  const reference = parseImageReference(subject);
  if (reference?.digest !== undefined) return images.find(({ id }) => id === reference.digest);
  const name = reference === undefined ? "" : formatImageTag(reference);
  const named = images.find(({ names }) => names.includes(name));
  if (named !== undefined) return named;
  const found = findImagesById(images, subject);
  return found.find(({ names }) => names.length > 0) ?? found[0];
}

/**
 * Finds the images with an unambiguous id prefix. Several can share a configuration's id, for
 * example if an image was loaded and then pulled.
 */
export function findImagesById(images: readonly Image[], subject: string): readonly Image[] {
  const hex = /^(?:sha256:)?([0-9a-f]{4,64})$/.exec(subject)?.[1];
  if (hex === undefined) return [];
  const matches = ({ id, variants }: Image) =>
    [id, ...variants.map(({ config }) => config)].filter((digest) =>
      digest.startsWith(`sha256:${hex}`),
    );
  const found = images.filter((image) => matches(image).length > 0);
  return new Set(found.flatMap(matches)).size === 1 ? found : [];
}

/** The pinned reference that a spec stores for the image: "nginx:latest@sha256:…". */
export function pinImageName(subject: string, image: Image): string {
  if (subject.includes("@")) return subject;
  const reference = parseImageReference(subject);
  const requested = reference === undefined ? "" : formatImageTag(reference);
  const [name] = (image.names.includes(requested) ? requested : formatImageTitle(image)).split("@");
  return `${name}@${image.id}`;
}
