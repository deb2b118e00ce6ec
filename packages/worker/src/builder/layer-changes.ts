/** Compares the listing of a container's writable layer with its image, mounted at `image`. */
import { dirname, join } from "node:path";
import { listFileNames } from "@skein/common/system/fs/file-names";
import type { LayerEntry, LayerListing } from "./layer-listing.ts";
import type { FileChange } from "./protocol.ts";
import { lstatIfExists } from "./rootfs.ts";

/** What the node creates in every container, mostly as mount points. Docker hides the same. */
const RUNTIME_FILES = "/.dockerenv /etc/hosts /etc/hostname /etc/resolv.conf /etc/mtab".split(" ");
const RUNTIME_DIRECTORIES = ["/dev", "/proc", "/sys", "/etc"];

const CHANGE_KINDS = { modified: 0, added: 1, deleted: 2 } as const;

/** Lists only what is still as the node made it. A file comes before its directory. */
export function listRuntimePaths(layer: LayerListing, image: string): readonly string[] {
  const files = RUNTIME_FILES.filter((path) => isPlaceholder(layer.get(path)));
  const others = [...layer.keys()].filter((path) => !files.includes(path));
  const directories = RUNTIME_DIRECTORIES.filter((path) => {
    const own = layer.get(path);
    if (own?.kind !== "directory") return false;
    if (others.some((other) => other.startsWith(`${path}/`))) return false;
    const before = lstatIfExists(join(image, path));
    if (before === undefined) return true;
    const hasMode = before.isDirectory() && (before.mode & 0o7777) === own.permissions;
    return hasMode && before.uid === own.uid && before.gid === own.gid;
  });
  return [...files, ...directories];
}

function isPlaceholder(entry: LayerEntry | undefined): boolean {
  if (entry?.kind === "link") return entry.linkTarget === "/proc/mounts";
  return entry?.kind === "file" && entry.bytes === 0;
}

export function* listChanges(layer: LayerListing, image: string): Generator<FileChange> {
  const runtimePaths = listRuntimePaths(layer, image);
  // No link of the image is on the way to these. The value says whether the image's is hidden.
  const sharedDirectories = new Map([["/", false]]);
  for (const [path, { kind, isOpaque }] of layer) {
    if (path === "/" || runtimePaths.includes(path)) continue;
    const isParentHidden = sharedDirectories.get(dirname(path));
    const before = isParentHidden === undefined ? undefined : lstatIfExists(join(image, path));
    if (kind === "whiteout") {
      if (before !== undefined) yield { Path: path, Kind: CHANGE_KINDS.deleted };
      continue;
    }
    yield { Path: path, Kind: before === undefined ? CHANGE_KINDS.added : CHANGE_KINDS.modified };
    if (kind !== "directory" || before?.isDirectory() !== true) continue;

    const isHidden = isOpaque || isParentHidden === true;
    sharedDirectories.set(path, isHidden);
    for (const name of isHidden ? listFileNames(join(image, path)) : []) {
      if (!layer.has(join(path, name)))
        yield { Path: join(path, name), Kind: CHANGE_KINDS.deleted };
    }
  }
}
