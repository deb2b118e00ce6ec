/** Replaces files atomically and durably. A power loss leaves the old or the new content. */
import { closeSync, fsyncSync, openSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { dirname } from "node:path";
import { blockForFsyncDelay, requireWorkingDisk } from "./slow-disk.ts";

/** `temporary` is the temporary file. No other writer may use that path. */
export function replaceFile(path: string, content: string, temporary = `${path}.new`): void {
  requireWorkingDisk();
  const file = openSync(temporary, "w", 0o600);
  try {
    // Unlike `writeSync`, this throws if a full disk takes only a part.
    writeFileSync(file, content);
    fsyncSync(file);
    blockForFsyncDelay();
  } catch (error) {
    rmSync(temporary, { force: true });
    throw error;
  } finally {
    closeSync(file);
  }
  renameSync(temporary, path);
  syncDirectory(dirname(path));
}

/** Makes the directory's entries durable. */
export function syncDirectory(path: string): void {
  const directory = openSync(path, "r");
  try {
    fsyncSync(directory);
    blockForFsyncDelay();
  } finally {
    closeSync(directory);
  }
}

/** Syncs a file or a directory without blocking the event loop. */
export async function syncPath(path: string): Promise<void> {
  const handle = await open(path);
  await handle.sync().finally(() => handle.close());
}
