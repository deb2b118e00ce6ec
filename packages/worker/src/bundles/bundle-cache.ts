/**
 * A node's bundles, unpacked and read-only, each in a directory named by its digest. A bundle is
 * fetched once and shared by all tasks that use it (docs/internals/images.md).
 *
 * Invariants:
 *   C1. A directory is complete before it is renamed to its digest. It is verified before a task
 *       starts in it: packing it again must give that digest.
 *   C2. Files that a task may be using are not deleted. A damaged copy is renamed instead.
 *   C3. Only the users of its tasks can reach a bundle that a plain process runs from
 *       (bundle-access.ts). A task reads a mounted one through its mount, which does not pass
 *       through the closed directory above.
 *   C4. No two directories share a file, because mode bits stop neither root nor a file's owner.
 *       A new version copies its unchanged files, and C1's digest covers the bytes that it copied.
 */
import { randomUUID } from "node:crypto";
import { existsSync, promises as fs, readdirSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { BundleEntry } from "@skein/common/bundle/archive-rules";
import type { WritePriority } from "@skein/common/disk-policy";
import { errorMessage } from "@skein/common/error-message";
import type { Clock } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { Network } from "@skein/common/io/network";
import { ok, type Result } from "@skein/common/result";
import { type DeltaBase, fetchArchive } from "@skein/common/system/bundle/archive-link";
import type { BundleListing } from "@skein/common/system/bundle/list-directory";
import { digestArchive, packDirectory } from "@skein/common/system/bundle/pack";
import { unpackBundleArchive } from "@skein/common/system/bundle/unpack";
import { NoRoomError } from "@skein/common/system/fs/disk-space";
import { removeTree } from "@skein/common/system/fs/remove-tree";
import { makeSearchableDirectory } from "@skein/common/system/fs/searchable-directory";
import { BoundedCache } from "@skein/common/system/image/bounded-cache";
import { CLOSED_BUNDLE_MODE } from "../engine/bundle-access.ts";
import { MOUNTED_BUNDLES } from "../engine/engine.ts";
import { FileThread } from "./file-thread.ts";

/** An unpacked bundle that no task has used for this long is deleted: it can be fetched again. */
const UNUSED_BUNDLE_RETENTION_MS = 10 * 60_000;
/** Fetches of a bundle that arrive with the wrong digest, before its task is rejected. */
const BUNDLE_TRIES_MAX = 3;
/** A listing of 100,000 files takes some 15 MB. */
const KEPT_LISTINGS_MAX = 4;
/** Entries with other names in the directory are not bundles. */
const BUNDLE_NAME = /^[0-9a-f]{64}(?:\.|$)/;

export interface BundleCacheOptions {
  /** Absolute path. Created with the first bundle. */
  readonly directory: string;
  readonly clock: Pick<Clock, "now">;
  readonly network: Network;
  /** Addresses of managers. */
  readonly managers: () => readonly string[];
  readonly log: Log;
  readonly metrics: Metrics;
  /** The program of the thread for large bundles, if it is not beside this one. */
  readonly threadProgram?: URL;
}

export class BundleCache {
  readonly #options: BundleCacheOptions;
  readonly #opening = new Map<string, Promise<string | undefined>>();
  /** By path: a fingerprint of the bundle's file metadata when its contents were verified. */
  readonly #stamps = new Map<string, string>();
  readonly #usedAt = new Map<string, number>();
  /** The start time, which stands in for the last use of bundles from a previous process. */
  readonly #since: number;
  readonly #mounted: string;
  readonly #thread: FileThread;
  /** By path: the entries of the bundles that were verified last, which spare a listing. */
  readonly #entries = new BoundedCache<readonly BundleEntry[]>(KEPT_LISTINGS_MAX);
  readonly directory: string;

  constructor(options: BundleCacheOptions) {
    this.#options = options;
    this.#since = options.clock.now();
    this.#thread = new FileThread(options.threadProgram);
    this.directory = options.directory;
    this.#mounted = join(options.directory, MOUNTED_BUNDLES);
  }

  /**
   * Resolves to undefined once the bundle is unpacked, or to the reason why it failed. Concurrent
   * callers share one fetch. `fetching` is called if the caller has to wait for one. Throws a
   * `NoRoomError` if the disk policy refuses.
   */
  open(
    digest: string,
    fetching: () => void,
    isProgram = false,
    priority?: WritePriority,
  ): Promise<string | undefined> {
    const key = digest.replace("sha256:", "");
    this.#usedAt.set(key, this.#options.clock.now());
    const path = join(isProgram ? this.directory : this.#mounted, key);
    const found = this.#opening.get(path);
    if (found !== undefined) {
      fetching();
      return found;
    }
    const opening = this.#open(path, digest, fetching, priority)
      .catch((error: unknown) =>
        error instanceof NoRoomError ? Promise.reject(error) : errorMessage(error),
      )
      .finally(() => this.#opening.delete(path));
    this.#opening.set(path, opening);
    return opening;
  }

  /** Deletes unused bundles. `used` has the digests that running or starting tasks need. */
  async sweep(
    used: ReadonlySet<string>,
    idleMs = UNUSED_BUNDLE_RETENTION_MS,
    remove = removeTree,
  ): Promise<void> {
    const { log, clock } = this.#options;
    const now = clock.now();
    for (const digest of used) this.#usedAt.set(digest.replace("sha256:", ""), now);
    for (const path of [this.directory, this.#mounted].flatMap(listBundlePaths)) {
      const [key = ""] = basename(path).split(".");
      const idle = now - (this.#usedAt.get(key) ?? this.#since);
      if (idle < idleMs || this.#opening.has(join(dirname(path), key))) continue;
      this.#stamps.delete(path);
      // This includes the copies of ended tasks, which the engine may be removing too.
      await remove(path).then(
        () => log.write("info", "an unused bundle was deleted", { digest: key }),
        (error: unknown) => log.write("warn", "cannot delete a bundle", { error: String(error) }),
      );
    }
  }

  /**
   * Deletes the cache, when the node ends or the cache could not be found again. A failure is only
   * logged: an image may still be unpacking in the directory, and the node must end all the same.
   */
  async clear(): Promise<void> {
    const { directory, log } = this.#options;
    this.#stamps.clear();
    await removeTree(directory).catch((error: unknown) => {
      log.write("warn", "the cache was not removed", { directory, error: String(error) });
    });
  }

  async #open(
    path: string,
    digest: string,
    fetching: () => void,
    priority?: WritePriority,
  ): Promise<string | undefined> {
    const { directory, log, metrics } = this.#options;
    // Removes only a link of node/state-repairs.ts, which a task's user could not follow.
    await fs.unlink(path).catch(() => undefined);
    if (await this.#verify(path, digest)) return undefined;
    if (existsSync(path)) {
      log.write("warn", "a bundle was changed on this node: fetching it again", { digest });
      metrics.count("skein_bundles_damaged_total");
      await fs.rename(path, `${path}.damaged-${randomUUID()}`); // C2
    }
    fetching();
    makeSearchableDirectory(directory);
    await fs.mkdir(dirname(path), { recursive: true, mode: 0o700 });
    // A program's bundle may be here already, and no manager may be reachable.
    const closed = join(this.#mounted, basename(path));
    const isLocal = await this.#verify(closed, digest);
    for (let tries = 1; tries <= BUNDLE_TRIES_MAX; tries += 1) {
      let isDelta = false;
      const bases = tries === 1 ? this.#listBases(() => (isDelta = true)) : [];
      const archive = isLocal ? this.#pack(closed) : fetchArchive(this.#options, digest, { bases });
      const installed = await this.#install(archive, path, digest, priority);
      // A task may have changed the base, which can cause any error.
      if (!installed.ok && !isDelta) return installed.error;

      const isIntact = installed.ok && installed.value;
      metrics.count("skein_bundles_fetched_total", 1, { result: isIntact ? "done" : "failed" });
      if (isIntact) return undefined;
    }
    return "the archive from the managers does not match its digest";
  }

  /** The unpacked bundles, those in recent use first. The manager knows which are related. */
  #listBases(onRead: () => void): readonly DeltaBase[] {
    const getUse = (path: string): number => this.#usedAt.get(basename(path)) ?? this.#since;
    return [this.directory, this.#mounted]
      .flatMap(listBundlePaths)
      .filter((path) => !basename(path).includes("."))
      .sort((a, b) => getUse(b) - getUse(a))
      .map((path) => ({
        digest: `sha256:${basename(path)}`,
        read: () => {
          onRead();
          return this.#pack(path);
        },
      }));
  }

  async *#pack(path: string): AsyncIterable<Uint8Array> {
    const disk = this.#thread.openDisk();
    const entries = this.#entries.get(path);
    const listing = entries ? ok({ entries }) : await disk.listBundleDirectory(path);
    if (!listing.ok) throw new Error(listing.error);
    yield* packDirectory(path, listing.value.entries, disk);
  }

  /** C1. Returns whether the archive had that digest. Otherwise nothing of it remains. */
  async #install(
    archive: AsyncIterable<Uint8Array>,
    path: string,
    digest: string,
    priority?: WritePriority,
  ): Promise<Result<boolean, string>> {
    const incoming = `${path}.incoming-${randomUUID()}`;
    const disk = this.#thread.openDisk();
    try {
      const unpacked = await unpackBundleArchive(archive, incoming, priority, disk);
      if (!unpacked.ok) return unpacked;
      if (unpacked.value.digest !== digest) return ok(false);

      if (dirname(path) !== this.#mounted) await fs.chmod(incoming, CLOSED_BUNDLE_MODE); // C3
      const { entries } = unpacked.value;
      const stamp = await this.#stamp(incoming, entries);
      await fs.rename(incoming, path);
      this.#recordIntact(path, { entries, stamp });
      return ok(true);
    } finally {
      if (existsSync(incoming)) await removeTree(incoming);
    }
  }

  /** C1: verifies all contents on first use and after a change. */
  async #verify(path: string, digest: string): Promise<boolean> {
    if (!existsSync(path)) return false;
    const known = this.#entries.get(path);
    const current = known && (await this.#stamp(path, known).catch(() => undefined));
    if (current !== undefined && current === this.#stamps.get(path)) return true;

    const disk = this.#thread.openDisk();
    const listing = await disk.listBundleDirectory(path);
    if (!listing.ok) return false;
    const { entries, stamp } = listing.value;
    if (this.#stamps.get(path) !== stamp) {
      const info = await digestArchive(packDirectory(path, entries, disk)).catch(() => undefined);
      if (info?.digest !== digest) return false;
    }
    this.#recordIntact(path, listing.value);
    return true;
  }

  async #stamp(path: string, entries: readonly BundleEntry[]): Promise<string> {
    const paths = entries.map((entry) => entry.path);
    return await this.#thread.openDisk().stampBundlePaths(path, paths);
  }

  #recordIntact(path: string, { entries, stamp }: BundleListing): void {
    this.#stamps.set(path, stamp);
    this.#entries.set(path, entries);
  }
}

function listBundlePaths(directory: string): readonly string[] {
  try {
    const names = readdirSync(directory).filter((name) => BUNDLE_NAME.test(name));
    return names.map((name) => join(directory, name));
  } catch {
    return [];
  }
}
