/**
 * A node keeps a few small files in `ballast`. On a full disk it deletes them to get the blocks and
 * inodes that it needs to start, or to free more space.
 */
import { promises as fs, rmSync } from "node:fs";
import { join } from "node:path";
import { isDiskFullError } from "./no-space.ts";

/** A start needs a few inodes, and another writer may take some of those that are freed. */
const BALLAST_FILES = 32;
const BALLAST_FILE_BYTES = 16 * 1024;

let directory: string | undefined;

/** Makes this process use the ballast of the node in `stateDir`. */
export function useBallast(stateDir: string): void {
  directory = join(stateDir, "ballast");
}

/** Writes all the files. Resolves to false if that failed. */
export async function restoreBallast(): Promise<boolean> {
  if (directory === undefined) return false;
  try {
    await fs.mkdir(directory, { recursive: true, mode: 0o700 });
    for (let at = 0; at < BALLAST_FILES; at += 1) {
      const path = join(directory, String(at));
      await fs.writeFile(path, Buffer.alloc(BALLAST_FILE_BYTES), { mode: 0o600 });
    }
    return true;
  } catch {
    return false;
  }
}

/** Deletes one file if `error` is that of a full disk. Otherwise, or if none is left, throws it. */
export function releaseBallast(error: unknown): void {
  if (directory === undefined || !isDiskFullError(error)) throw error;
  for (let at = 0; at < BALLAST_FILES; at += 1) {
    try {
      return rmSync(join(directory, String(at)));
    } catch {
      // It was released before.
    }
  }
  throw error;
}

/** Repeats `write` with ever more of the ballast released, until it fits. */
export function withBallast<T>(write: () => T): T {
  for (;;) {
    try {
      return write();
    } catch (error) {
      releaseBallast(error);
    }
  }
}
