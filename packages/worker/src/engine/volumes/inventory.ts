/**
 * What the cluster knows of this node's volumes comes from these files:
 *
 *   volumes/<name>/_data         what tasks see
 *   volumes/<name>/volume.json   when and under which name it was made, its labels and its options
 *   volumes/<name>/identity      a random id of this copy. Archives leave it out
 *   volumes/<name>/sequence      grows with each snapshot. Archives leave it out too
 *   volumes/.removed/<name>      the user removed or replaced it, and the leader may not know yet
 */

import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { dirname, join } from "node:path";
import { setImmediate as yieldToLoop } from "node:timers/promises";
import { NODE_VOLUMES_MAX } from "@skein/common/model/limits";
import type { FoundVolume, VolumeReport } from "@skein/common/model/volume";
import { validateVolumeName } from "@skein/common/model/volume-name";
import { getVolumeStorage } from "@skein/common/model/volume-options";
import { count, type Decoded, decodeJson, stringMap } from "@skein/common/schema";
import { replaceFile, syncDirectory } from "@skein/common/system/fs/replace-file";
import * as v from "valibot";
import { DataDisks } from "./data-disks.ts";
import type { VolumeDisk } from "./disk.ts";
import { VolumeLockFile } from "./lock-file.ts";

/** Docker's label for an anonymous volume. */
export const ANONYMOUS_VOLUME_LABEL = "com.docker.volume.anonymous";

export const volumeFileSchema = v.object({
  createdAt: count,
  /** Differs from its name if it was restored under another one. Absent before 0.15.0. */
  createdAs: v.exactOptional(v.string()),
  labels: stringMap,
  options: v.exactOptional(stringMap),
});
export type VolumeFile = Decoded<typeof volumeFileSchema>;

export const IDENTITY = /^[0-9a-f]{24}$/;

/** Holds, by identity, the directories that another copy has displaced. */
export const RETIRED = ".retired";

export function readIdentity(root: string, place: string): string | undefined {
  const path = join(root, place, "identity");
  const text = fs.existsSync(path) ? fs.readFileSync(path, "utf8").trim() : "";
  return IDENTITY.test(text) ? text : undefined;
}

export class VolumeInventory implements VolumeDisk {
  readonly locks: VolumeLockFile;
  readonly disks: DataDisks;
  readonly #root: string;
  readonly #removals: string;
  readonly #removedSinceScan = new Set<string>();
  /** The removals that a full disk had no room for. The leader must learn of them too. */
  readonly #unrecorded = new Set<string>();
  /** The volumes that a scan has reported with data. A partial scan need not look at them. */
  readonly #filled = new Set<string>();
  #listener: ((name: string) => void) | undefined;

  constructor(root: string) {
    this.#root = root;
    this.#removals = join(root, ".removed");
    this.locks = new VolumeLockFile(root);
    this.disks = new DataDisks(dirname(root));
  }

  onChange(listener: (name: string) => void): void {
    this.#listener = listener;
  }

  changed(name: string): void {
    this.#listener?.(name);
  }

  scan(done: (report: VolumeReport | undefined) => void, names?: ReadonlySet<string>): void {
    this.#scan(names).then(done, () => done(undefined));
  }

  /** Gives the volume its identity, if it has none yet. */
  inspect(name: string): FoundVolume | undefined {
    const directory = join(this.#root, name);
    if (validateVolumeName(name) !== undefined) return undefined;
    if (!fs.existsSync(join(directory, "_data")) || this.findMissingDisk(name)) return undefined;
    const text = attempt(() => fs.readFileSync(join(directory, "volume.json"), "utf8"));
    if (text === undefined) return undefined;
    const { options } = decodeJson(volumeFileSchema, text) ?? {};
    const hasData = options
      ? ["bind", "disk"].includes(getVolumeStorage(options))
      : hasFiles(join(directory, "_data"));
    const identity = attempt(
      () => readIdentity(this.#root, name) ?? this.#identify(join(directory, "identity")),
    );
    return { name, ...(identity && { identity }), ...(hasData && { hasData }) };
  }

  /** A bare mount point must not pass for an empty volume, in a report or in a snapshot. */
  findMissingDisk(name: string): string | undefined {
    return attempt(() => this.disks.check(fs.realpathSync(join(this.#root, name, "_data"))));
  }

  findLock(name: string): string | undefined {
    return this.locks.find(name, (locked) => this.inspect(locked));
  }

  /** True if someone has deleted `_data`, and only our own files are left. */
  hasOnlyMetadata(name: string): boolean {
    const entries = attempt(() => fs.readdirSync(join(this.#root, name)));
    return (
      entries?.every((entry) => /^(volume\.json|identity|sequence(\.new)?)$/.test(entry)) === true
    );
  }

  /** Returns false if the disk has no room for the record. */
  recordRemoval(name: string): boolean {
    this.#removedSinceScan.add(name);
    const isRecorded = attempt(() => {
      fs.mkdirSync(this.#removals, { recursive: true, mode: 0o700 });
      fs.writeFileSync(join(this.#removals, name), "");
      for (const directory of [this.#removals, this.#root]) syncDirectory(directory);
      return true;
    });
    if (isRecorded !== true) this.#unrecorded.add(name);
    this.changed(name);
    return isRecorded === true;
  }

  confirmRemovals(names: readonly string[]): void {
    const stored = names.filter((name) => !this.#removedSinceScan.has(name));
    if (stored.length === 0) return;
    for (const name of stored) this.#unrecorded.delete(name);
    attempt(() => {
      for (const name of stored) fs.rmSync(join(this.#removals, name), { force: true });
      syncDirectory(this.#removals);
    });
  }

  async #scan(changed: ReadonlySet<string> | undefined): Promise<VolumeReport> {
    this.#removedSinceScan.clear();
    const recorded = await listNames(this.#removals);
    const removed = [...new Set([...recorded, ...this.#unrecorded])].slice(0, NODE_VOLUMES_MAX);
    const all = await listNames(this.#root);
    // Only a list of all volumes can keep their number within the limit.
    const isPartial = changed !== undefined && all.length <= NODE_VOLUMES_MAX;
    if (!isPartial) this.#filled.clear();
    for (const name of [...removed, ...(changed ?? [])]) this.#filled.delete(name);
    const wanted = new Set([...removed, ...(isPartial ? changed : all)]);

    const found: FoundVolume[] = [];
    // A replaced volume comes first: if it were left out, it would count as removed.
    for (const name of new Set([...removed, ...all])) {
      if (this.#filled.has(name)) continue;
      // Every report says which volumes have got their first file, because that ties tasks to them.
      const isDue = wanted.has(name) || hasFiles(join(this.#root, name, "_data"));
      const volume = isDue && !this.isUnusedAnonymous(name) ? this.inspect(name) : undefined;
      if (volume && found.length === NODE_VOLUMES_MAX) return { found, removed, isPartial: true };
      if (volume) found.push(volume);
      if (volume?.hasData) this.#filled.add(name);
      await yieldToLoop();
    }
    return { found, removed, ...(isPartial && { isPartial }) };
  }

  /** An anonymous volume gets an identity only if a service mounts it by its name. */
  isUnusedAnonymous(name: string): boolean {
    if (!/^[0-9a-f]{64}$/.test(name)) return false;
    return !fs.existsSync(join(this.#root, name, "identity"));
  }

  #identify(path: string): string {
    const identity = randomBytes(12).toString("hex");
    replaceFile(path, `${identity}\n`);
    syncDirectory(this.#root);
    return identity;
  }
}

async function listNames(directory: string): Promise<readonly string[]> {
  const names = fs.existsSync(directory) ? await fs.promises.readdir(directory) : [];
  return names.filter((name) => validateVolumeName(name) === undefined).sort();
}

/** A directory that a container has closed to this user counts as filled. */
export function hasFiles(path: string): boolean {
  const directory = attempt(() => fs.opendirSync(path, { bufferSize: 1 }));
  const first = attempt(() => directory?.readSync());
  directory?.closeSync();
  return first !== null;
}

function attempt<Value>(action: () => Value): Value | undefined {
  try {
    return action();
  } catch {
    return undefined;
  }
}
