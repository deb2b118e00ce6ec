/** What a task's copy of a bundle holds. */
import { WRITABLE_BYTES_MAX, WRITABLE_ENTRIES_MAX } from "./limits.ts";

/**
 * Matches the installed packages in a bundle, and their files. A task's writable copy only links to
 * them. Other names with a leading dot, such as `.cache`, are where tools write.
 */
export const BUNDLE_PACKAGE_PATH = /(^|\/)node_modules\/([^.@]|@[^/]+\/|\.pnpm(\/|$))/;

/** Whether a copy for each task would not delay its start. The size is without the packages. */
export function isQuickToCopy({
  entries,
  bytes,
}: Readonly<{ entries: number; bytes: number }>): boolean {
  return entries < WRITABLE_ENTRIES_MAX && bytes <= WRITABLE_BYTES_MAX;
}
