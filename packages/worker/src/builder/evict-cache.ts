/** Evicts entries of the build cache, also while builds run. step-cache.ts describes its layout. */

import { randomUUID } from "node:crypto";
import { promises as fs, renameSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Eviction } from "@skein/common/system/fs/disk-space";
import { TRASH_PREFIX } from "@skein/common/system/fs/remove-tree";

/**
 * Deletes the least recently used entries as far as needed, and returns their number. It keeps
 * those that were used since `keepSince()`. A build touches each entry before it reads it.
 */
export async function evictBuildCache(
  root: string,
  keepSince: () => number,
  eviction: Pick<Eviction, "findNeed" | "remove">,
): Promise<number> {
  const aside = join(root, `${TRASH_PREFIX}${randomUUID()}`);
  const isIdle = (path: string): boolean =>
    (statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Number.NaN) < keepSince();

  let count = 0;
  for (const path of await listOldestFirst(root)) {
    if (!eviction.findNeed()) break;
    if (!isIdle(path)) continue;

    // A build may touch the entry until it is renamed.
    renameSync(path, aside);
    if (isIdle(aside)) {
      await eviction.remove(aside);
      count += 1;
    } else renameSync(aside, path);
  }
  return count;
}

async function listOldestFirst(root: string): Promise<readonly string[]> {
  const entries: { readonly path: string; readonly usedAt: number }[] = [];
  for (const folder of ["steps", "layers", "mounts"]) {
    for (const name of await fs.readdir(join(root, folder)).catch(() => [])) {
      const path = join(root, folder, name);
      const stats = await fs.stat(path).catch(() => undefined);
      if (stats !== undefined) entries.push({ path, usedAt: stats.mtimeMs });
    }
  }
  return entries.sort((a, b) => a.usedAt - b.usedAt).map(({ path }) => path);
}
