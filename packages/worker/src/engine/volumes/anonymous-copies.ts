/**
 * Keeps the anonymous volumes of ended tasks. `volumes/.anonymous/ID` is laid out like a volume,
 * and also has `copy.json`.
 *
 * Invariants:
 *   K1. At every instant, the task's directory or the copy's `_data` has all the files.
 *   K2. The ID follows from the volume, so a second attempt completes the same copy.
 *   K3. An eviction first renames `copy.json` to `evicted.json`, so no crash keeps it unreported.
 */

import { createHash } from "node:crypto";
import { existsSync, promises as fs, renameSync } from "node:fs";
import { join } from "node:path";
import type { Log } from "@skein/common/io/log";
import { type AnonymousCopy, anonymousCopySchema } from "@skein/common/model/anonymous-copy";
import { describeEviction, EVICTION_NOTICE_MS } from "@skein/common/model/eviction-notice";
import type { MachineFault } from "@skein/common/model/machine-fault";
import { decodeJson } from "@skein/common/schema";
import type { DataSource, EvictableData } from "@skein/common/system/fs/disk-space";
import { discardTree, removeTree, resumeRemovals } from "@skein/common/system/fs/remove-tree";
import { syncPath } from "@skein/common/system/fs/replace-file";
import { startBackground, waitForSuccess } from "@skein/common/system/process/background";
import { wrapInUserNamespace } from "@skein/common/system/process/id-map";
import { readSettledWall } from "@skein/common/system/system-clock";
import { CLOCK_ERROR_MS } from "@skein/common/time";
import { ANONYMOUS_RETENTION_MS } from "../../limits.ts";
import {
  type EndedTask,
  inspectEndedVolume,
  listAnonymousVolumes,
} from "../mounts/anonymous-volumes.ts";
import { selectSurplusCopy } from "./retention.ts";
import { flushFileSystem, INCOMING, type VolumeStore } from "./store.ts";

export const ANONYMOUS = ".anonymous";
const SWEEP_MS = 60_000;
const EVICTED = "evicted.json";

export class AnonymousCopies {
  readonly #store: VolumeStore;
  readonly #log: Log;
  readonly #root: string;
  readonly #copies = new Map<string, AnonymousCopy>();
  readonly #evicted = new Map<string, AnonymousCopy>();
  /** The directories of tasks whose volumes could not be retired, as on a full disk. */
  readonly #failed = new Map<string, EndedTask | undefined>();
  readonly #timer = setInterval(() => this.sweep(), SWEEP_MS).unref();
  #queue: Promise<unknown> = Promise.resolve();

  constructor(store: VolumeStore, log: Log) {
    this.#store = store;
    this.#log = log;
    this.#root = join(store.root, ANONYMOUS);
    void this.sweep();
  }

  list(): AnonymousCopy[] {
    return [...this.#copies.values()].sort((a, b) => a.retiredAt - b.retiredAt);
  }

  /** The task must never start again. Returns false if its directory may still have data. */
  async retire(directory: string, ended?: EndedTask): Promise<boolean> {
    try {
      // Other tasks do not wait behind a long copy.
      if (listAnonymousVolumes(directory).length > 0) {
        await this.#enqueue(async () => {
          for (const path of listAnonymousVolumes(directory)) await this.#keep(path, ended);
        });
      }
      this.#failed.delete(directory);
      return true;
    } catch (error) {
      this.#log.write("error", "cannot retire a volume", { directory, error: String(error) });
      this.#failed.set(directory, ended ?? this.#failed.get(directory));
      return false;
    }
  }

  /** Turns the copy into a named volume. The rename fails if that exists. */
  promote(id: string, name: string): Promise<void> {
    const { root, access } = this.#store;
    return this.#enqueue(async () => {
      access.beginChange(name);
      renameSync(join(this.#root, id), join(root, name));
      this.#copies.delete(id);
      await syncPath(root);
      await fs.rm(join(root, name, "copy.json"));
    });
  }

  discard(id: string): Promise<void> {
    return this.#enqueue(() => this.#delete(id, "discarded"));
  }

  toDataSource(): DataSource {
    const toData = (copy: AnonymousCopy): EvictableData => ({
      id: copy.id,
      kind: "copy",
      path: join(this.#root, copy.id, "_data"),
      evict: () => this.#enqueue(() => this.#evict(copy)),
    });
    // A copy that was too large to measure is the most likely to matter.
    const list = () => this.list().filter(({ bytes }) => bytes > 0);
    return { directory: this.#root, list: () => list().map(toData) };
  }

  faults(): readonly MachineFault[] {
    const mounts = [...this.#evicted.values()].map(({ mount }) => mount);
    return describeEviction("data that ended tasks left in", mounts);
  }

  /** Finds the copies on the disk, deletes the expired ones, and repeats what has failed. */
  async sweep(now = readExpiryTime()): Promise<void> {
    await this.#enqueue(async () => {
      for (const id of await fs.readdir(this.#root).catch(() => [])) {
        await this.#sweepCopy(id, now).catch((error: unknown) =>
          this.#log.write("error", "cannot sweep a retired copy", { id, error: String(error) }),
        );
      }
    });
    for (const [directory, ended] of this.#failed) await this.retire(directory, ended);
  }

  close(): void {
    clearInterval(this.#timer);
  }

  async #sweepCopy(id: string, now: number): Promise<void> {
    const place = join(this.#root, id);
    if (id.startsWith(INCOMING)) return discardTree(place);
    if (existsSync(join(place, EVICTED))) return this.#sweepEvicted(id, now);
    const copy = this.#copies.get(id) ?? (await readCopy(place));
    if (copy === undefined) return;
    this.#copies.set(id, copy);
    if (now - copy.retiredAt > ANONYMOUS_RETENTION_MS) await this.#delete(id, "expired");
  }

  async #evict(copy: AnonymousCopy): Promise<void> {
    // A command may have promoted or discarded it meanwhile.
    if (!this.#copies.has(copy.id)) return;

    const place = join(this.#root, copy.id);
    await fs.rename(join(place, "copy.json"), join(place, EVICTED)); // K3
    this.#copies.delete(copy.id);
    this.#log.write("warn", "retired copy evicted", copy);
    await this.#sweepEvicted(copy.id, Date.now());
  }

  async #sweepEvicted(id: string, now: number): Promise<void> {
    const place = join(this.#root, id);
    const notice = join(place, EVICTED);
    const copy = decodeJson(anonymousCopySchema, await fs.readFile(notice, "utf8"));
    if (copy !== undefined) this.#evicted.set(id, copy);
    await resumeRemovals(place, this.#log);
    await removeTree(join(place, "_data"));
    if (now - (await fs.stat(notice)).ctimeMs <= EVICTION_NOTICE_MS) return;

    this.#evicted.delete(id);
    await removeTree(place);
  }

  async #keep(path: string, ended: EndedTask | undefined): Promise<void> {
    const found = await inspectEndedVolume(path, ended);
    if (found === undefined) return;

    const { ino } = await fs.stat(path);
    const id = createHash("sha256").update(`${path} ${ino}`).digest("hex").slice(0, 24); // K2
    const place = join(this.#root, id);
    const data = join(place, "_data");
    if (!existsSync(data)) {
      const copy = { id, ...found, retiredAt: Date.now(), bytes: await this.#store.size(path) };
      await writeMetadata(place, copy);
      await moveTree(path, data);
      const surplus = selectSurplusCopy(this.list(), copy);
      this.#copies.set(id, copy);
      this.#log.write("info", "anonymous volume retired", copy);
      if (surplus) await this.#delete(surplus.id, "too many copies");
    }

    await syncPath(place); // K1
    await discardTree(path);
    // `docker cp` still finds the ended task's files.
    await fs.symlink(data, path);
  }

  async #delete(id: string, reason: string): Promise<void> {
    this.#log.write("info", "retired copy deleted", { reason, ...this.#copies.get(id) });
    this.#copies.delete(id);
    const place = join(this.#root, id);
    await removeTree(place);
  }

  #enqueue(work: () => Promise<void>): Promise<void> {
    const done = this.#queue.then(work);
    this.#queue = done.catch(() => undefined);
    return done;
  }
}

async function readCopy(place: string): Promise<AnonymousCopy | undefined> {
  if (!existsSync(join(place, "_data"))) return undefined;
  return decodeJson(anonymousCopySchema, await fs.readFile(join(place, "copy.json"), "utf8"));
}

async function writeMetadata(place: string, copy: AnonymousCopy): Promise<void> {
  const write = (name: string, text: string) =>
    fs.writeFile(join(place, name), text, { flush: true });
  await fs.mkdir(place, { recursive: true, mode: 0o700 });
  await fs.chmod(place, 0o755);
  await write("identity", copy.id);
  await write("volume.json", JSON.stringify({ createdAt: copy.retiredAt, labels: {} }));
  await write("copy.json", JSON.stringify(copy));
  for (const parent of [".", "..", "../..", "../../.."]) await syncPath(join(place, parent));
}

/** `to` appears complete or not at all. If it is on another disk, `from` stays. */
async function moveTree(from: string, to: string): Promise<void> {
  const run = (program: string, ...args: string[]) =>
    waitForSuccess(startBackground(wrapInUserNamespace(program, args)));
  const error = await fs.rename(from, to).catch((cause: NodeJS.ErrnoException) => cause);
  if (!error) return;
  // Without root, a directory of a container's user moves only in the user namespace.
  if (error.code !== "EXDEV") return run("mv", "-T", from, to);

  const partial = `${to}.new`;
  try {
    await removeTree(partial);
    await run("cp", "-aT", from, partial);
    await flushFileSystem(join(to, ".."));
    await fs.rename(partial, to);
  } finally {
    await removeTree(partial);
  }
}

/** Nothing expires in the first hour after a start, when the clock may not be synchronized yet. */
function readExpiryTime(): number {
  return process.uptime() * 1000 < CLOCK_ERROR_MS ? 0 : readSettledWall();
}
