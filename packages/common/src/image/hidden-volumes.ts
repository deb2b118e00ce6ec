/** Finds the paths at which an image's `VOLUME` covers a part of a named volume. */
import { normalizeMountPath } from "../model/docker-paths.ts";
import type { Mount } from "../model/mount.ts";
import type { ImageConfig } from "./config.ts";

/**
 * Such a path gets an anonymous volume, so the files there are not in the named one. Mounting
 * `/var/lib/postgresql` for an image that keeps its data one level deeper is the usual mistake.
 */
export function listImageVolumeWarnings(
  { config }: ImageConfig,
  mounts: readonly Pick<Mount, "kind" | "source" | "target">[],
): readonly string[] {
  const own = mounts
    .filter(({ kind, source }) => kind !== "volume" || source !== "")
    .map((mount) => ({ ...mount, target: normalizeMountPath(mount.target) }))
    .sort((a, b) => b.target.length - a.target.length);
  return [...new Set(Object.keys(config.Volumes ?? {}).map(normalizeMountPath))].flatMap((path) => {
    const nearest = own.find(({ target }) => `${path}/`.startsWith(`${target}/`));
    if (nearest?.kind !== "volume" || nearest.target === path) return [];
    return (
      `the image declares VOLUME ${path}, so the files there are not in volume ` +
      `${nearest.source}, and a new container starts without them. Mount a volume at ${path}`
    );
  });
}
