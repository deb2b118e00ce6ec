/**
 * Decides which images are pruned automatically, and which are evicted from a short disk.
 *
 * Invariants of pruning:
 *   U1. An image stays while a service, a job, a rollback, a task or a container names it.
 *   U2. A named image goes only if a registry has it: each name is of a repository that it was
 *       pulled from or pushed to. One that was built, loaded or tagged may be the only copy.
 */
import type { ImageCatalog } from "@skein/common/image/catalog";
import { formatRepository, parseImageReference } from "@skein/common/image/reference";
import type { Image } from "@skein/common/model/image";
import { isBundleVersionUsed } from "../store/bundle-uses.ts";
import { type Evictable, listUnneeded } from "../store/evictable.ts";
import { buildImageCatalog } from "../store/image-uses.ts";
import type { ClusterView } from "../store/view.ts";

/** When each image was first seen unused, by id and version. A pull or a tag starts it again. */
export type UnusedSince = ReadonlyMap<string, number>;

export interface UnusedImages {
  readonly since: UnusedSince;
  readonly expired: readonly Image[];
}

export function findUnusedImages(
  { images, usersOf }: ImageCatalog,
  before: UnusedSince,
  { now, delayMs }: { readonly now: number; readonly delayMs: number },
): UnusedImages {
  const keyOf = ({ id, version }: Image): string => `${id}/${version}`;
  const unused = images.filter((image) => isReplaceable(image) && usersOf(image.id).length === 0);
  const since = new Map(unused.map((image) => [keyOf(image), before.get(keyOf(image)) ?? now]));
  const expired = unused.filter((image) => now - (since.get(keyOf(image)) ?? now) >= delayMs);
  return { since, expired };
}

/** U2 */
function isReplaceable({ names, origins }: Image): boolean {
  return names.every((name) => {
    const reference = parseImageReference(name);
    return reference !== undefined && origins.includes(formatRepository(reference));
  });
}

export interface RunningImage {
  /** Such as "container db". */
  readonly user: string;
  /** The digest that a task pins, or the digest of a container's configuration. */
  readonly digest: string;
}

/** Adds users that the store's catalog does not know (U1). */
export function withImageUsers(
  { images, usersOf }: ImageCatalog,
  running: readonly RunningImage[],
): ImageCatalog {
  const byId = new Map(images.map((image) => [image.id, image]));
  const othersOf = (id: string): readonly string[] => {
    const digests = [id, ...(byId.get(id)?.variants ?? []).map(({ config }) => config)];
    return running.filter(({ digest }) => digests.includes(digest)).map(({ user }) => user);
  };
  return { images, usersOf: (id) => [...new Set([...usersOf(id), ...othersOf(id)])] };
}

/** How long an image or bundle waits for its deploy, which may have more images to build. */
export const DEPLOY_MS_MAX = 3_600_000;

export interface EvictionContext {
  readonly wall: number;
  readonly running: readonly RunningImage[];
  /** When a service was last seen with each pinned reference. */
  readonly deployedAt: ReadonlyMap<string, number>;
}

/** Those of removed stacks and services come first, then those of older revisions, by age. */
export function listEvictable(
  view: ClusterView,
  { wall, running, deployedAt }: EvictionContext,
): readonly Evictable[] {
  const { images, usersOf } = buildImageCatalog(view);
  const containers = withImageUsers({ images, usersOf: () => [] }, running);
  const awaitsDeploy = ({ id, name, at }: Evictable): boolean =>
    wall - at < DEPLOY_MS_MAX && (deployedAt.get(`${name}@${id}`) ?? -1) < at;
  const isInHistory = ({ id, bundle }: Evictable): boolean =>
    bundle ? isBundleVersionUsed(view, bundle, id) : usersOf(id).length > 0;

  const evictable = listUnneeded(view)
    .filter((item) => !awaitsDeploy(item) && containers.usersOf(item.id).length === 0)
    .toSorted((a, b) => a.at - b.at);
  return [...evictable.filter((item) => !isInHistory(item)), ...evictable.filter(isInHistory)];
}
