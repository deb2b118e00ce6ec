/** `skein run --watch`: new code is rolled out as soon as a file changes. For development. */

import { lstatSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { encodeFileName } from "@skein/common/system/fs/file-names";
import { listPaths } from "../../stack/project-paths/scan.ts";
import { CommandError, printNotice } from "../shared/target.ts";

/** `run --watch` scans its directory this often, and waits as long for further changes. */
const WATCH_POLL_MS = 300;
/** A program that logs into its directory would otherwise be redeployed without end. */
const UNWATCHED = ["node_modules", "*.log", "*.log.[0-9]*", "nohup.out"];

export interface WatchedDirectory {
  readonly directory: string;
  /** Patterns as in a .gitignore, in addition to the directory's .skeinignore. */
  readonly ignored: readonly string[];
  /** The state of the files that `first` deploys, if they were read before it. */
  readonly stamp?: string | undefined;
}

/**
 * Runs `first`, then `act` after every change, also one made during `first`. It goes on until the
 * command is ended. A failure of `act` is only printed, since the next change may fix it.
 */
export async function watchDirectory(
  watched: WatchedDirectory,
  first: () => Promise<void>,
  act: () => Promise<void>,
): Promise<never> {
  // Node.js drops a caught signal with its last listener, as when a rollout's wait ends just then.
  for (const signal of ["SIGINT", "SIGTERM"] as const)
    process.once(signal, () => process.kill(process.pid, signal));

  let done = watched.stamp ?? readWatchStamp(watched);
  let seen = done;
  await first();
  for (;;) {
    await sleep(WATCH_POLL_MS);
    const now = readWatchStamp(watched);
    // An editor or a build writes several files, so wait until the changes stop.
    const isQuiet = now === seen;
    seen = now ?? seen;
    if (!isQuiet || seen === done) continue;
    done = seen;
    await runAndPrintError(act);
  }
}

export async function runAndPrintError(act: () => Promise<void>): Promise<void> {
  try {
    await act();
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    printNotice(error.message);
  }
}

/** Returns undefined if files vanish during the listing. */
export function readWatchStamp({ directory, ignored }: WatchedDirectory): string | undefined {
  const { paths } = listPaths(directory, { isBundle: true }, [...UNWATCHED, ...ignored]);
  try {
    // A file's ctime changes with every edit. A directory may hold only ignored files.
    const stamps = paths.flatMap((path) => {
      const stats = lstatSync(encodeFileName(`${directory}/${path}`));
      return stats.isDirectory() ? [] : [path, stats.ctimeMs, stats.ino];
    });
    return stamps.join();
  } catch {
    return undefined;
  }
}
