/** Compares a manager's archives with the store, to find missing and unused archives. */
import { formatImageTitle, indexImageBlobs } from "@skein/common/image/catalog";
import type { ClusterView } from "../store/view.ts";

export interface MissingBundle {
  readonly name: string;
  readonly digest: string;
  readonly bytes: number;
}

/** Archives and image blobs that are missing locally or have the wrong size, once per digest. */
export function findMissingBundles(
  view: ClusterView,
  held: ReadonlyMap<string, number>,
): readonly MissingBundle[] {
  const missing = new Map<string, MissingBundle>();
  for (const { id: name, versions } of view.bundles.list()) {
    for (const { digest, bytes } of versions) {
      if (held.get(digest) !== bytes) missing.set(digest, { name, digest, bytes });
    }
  }
  for (const image of view.images.list()) {
    for (const { digest, size: bytes } of image.blobs) {
      if (held.get(digest) !== bytes)
        missing.set(digest, { name: formatImageTitle(image), digest, bytes });
    }
  }
  return [...missing.values()];
}

/**
 * The index of the first of `offered` that is here, and is another version of the bundle that has
 * `digest`. No row names the archive of a push in progress, so any base will do for that.
 */
export function chooseDeltaBase(
  view: ClusterView,
  held: ReadonlyMap<string, number>,
  digest: string,
  offered: readonly string[],
): number | undefined {
  if (offered.length === 0) return undefined;
  const related = view.bundles
    .list()
    .map(({ versions }) => versions.map((version) => version.digest))
    .filter((digests) => digests.includes(digest))
    .flat();
  const isRelated = (base: string): boolean => related.length === 0 || related.includes(base);
  const index = offered.findIndex((base) => held.has(base) && isRelated(base));
  return index === -1 ? undefined : index;
}

/** Archives that no bundle or image refers to. */
export function findUnusedArchives(
  view: ClusterView,
  held: ReadonlyMap<string, number>,
): readonly string[] {
  const used = new Set(
    view.bundles.list().flatMap(({ versions }) => versions.map(({ digest }) => digest)),
  );
  const blobs = indexImageBlobs(view.images.list());
  return [...held.keys()].filter((digest) => !used.has(digest) && !blobs.has(digest));
}
