/** Tells that a file is unchanged without reading it, for builds and bundles. */
import type { Stats } from "node:fs";

/**
 * A file may change again within one tick of its timestamps, which is 2 s on FAT. As in Git's
 * index, the timestamps of a younger file therefore prove nothing.
 */
const STAMP_AGE_MS_MIN = 3000;

/** Changes whenever the file does. No program can set the ctime back. */
export function stampFile(name: string, stats: Stats): string | undefined {
  const { ino, size, mode, mtimeMs, ctimeMs } = stats;
  if (!stats.isFile() || Math.max(mtimeMs, ctimeMs) > Date.now() - STAMP_AGE_MS_MIN) return;
  return `${ino} ${size} ${mode} ${mtimeMs} ${ctimeMs} ${name}`;
}
