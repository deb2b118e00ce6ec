/**
 * Cuts the tree of a large COPY into parts that become layers, so that a change rebuilds and
 * distributes only its own part. As in content-defined chunking, a file's own name and size decide
 * whether a part begins there, so the other parts stay as they are.
 */
import { hashCacheKey } from "@skein/common/system/cache-key";
import type { FileTreeEntry } from "./rootfs.ts";

/** A smaller tree is one layer, as in Docker. */
const SPLIT_BYTES_MIN = 32 * 1024 * 1024;
/**
 * Names and sizes give between half this many parts and this many, on average. More would not help,
 * because the managers confirm every layer of a new image.
 */
const PARTS_MEAN_MAX = 16;
/** Packing, checking and unpacking an entry takes about as long as this many bytes do. */
const ENTRY_COST_BYTES = 16 * 1024;

/**
 * `entries` are in the order of `walkFileTree`. Each later part begins with the directories above
 * its first file, so it can be copied on its own, and no earlier part has anything in its others.
 */
export function splitFileTree(entries: readonly FileTreeEntry[]): readonly FileTreeEntry[][] {
  let total = 0;
  const topBytes = new Map<unknown, number>();
  for (const { name, stats } of entries) {
    const [top] = name.split("/");
    topBytes.set(top, (topBytes.get(top) ?? 0) + stats.size + ENTRY_COST_BYTES);
    total += stats.size + ENTRY_COST_BYTES;
  }
  // A power of two, so that it rarely changes as the tree grows.
  const partBytes = 2 ** Math.ceil(Math.log2(total / PARTS_MEAN_MAX));
  const parts: FileTreeEntry[][] = [[]];
  let lastGroup: unknown = false;
  for (const entry of entries) {
    const { name, stats } = entry;
    if (total >= SPLIT_BYTES_MIN && stats.isFile()) {
      const [top] = name.split("/");
      // Code mostly lies beside the large directories, so those share no part with their neighbors.
      const group = (topBytes.get(top) ?? 0) >= partBytes && top;
      const draw = Number(`0x${hashCacheKey(name).slice(0, 8)}`) % partBytes;
      if (group !== lastGroup || draw < stats.size + ENTRY_COST_BYTES)
        parts.push(entries.filter((above) => name.startsWith(`${above.name}/`)));
      lastGroup = group;
    }
    parts.at(-1)?.push(entry);
  }
  return parts;
}
