/** Keeps a node's volume locks across a reboot, in `volumes/.locks`. Without locks it is absent. */

import { existsSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { FoundVolume } from "@skein/common/model/volume";
import type { VolumeDirectory } from "@skein/common/model/volume-job";
import { decodeJson } from "@skein/common/schema";
import { replaceFile, syncDirectory } from "@skein/common/system/fs/replace-file";
import { requireWorkingDisk } from "@skein/common/system/fs/slow-disk";
import * as v from "valibot";
import { findVolumeLock } from "./locks.ts";

const VOLUME_LOCKS_FORMAT = 1;

const fileSchema = v.object({
  format: v.literal(VOLUME_LOCKS_FORMAT),
  locks: v.array(v.object({ name: v.string(), identity: v.string() })),
});

export class VolumeLockFile {
  readonly #path: string;
  /** Undefined if the file cannot be read. Any volume may then be locked. */
  #locks: readonly VolumeDirectory[] | undefined;

  constructor(root: string) {
    this.#path = join(root, ".locks");
    this.#locks = readLocks(this.#path);
  }

  find(name: string, inspect: (name: string) => FoundVolume | undefined): string | undefined {
    if (this.#locks !== undefined) return findVolumeLock(this.#locks, name, inspect);
    return `volume ${name} may be locked: ${this.#path} is unreadable until a leader replaces it`;
  }

  /** Durable on return. If it throws, the old locks stay. */
  replace(locks: readonly VolumeDirectory[]): void {
    if (isDeepStrictEqual(locks, this.#locks)) return;
    requireWorkingDisk();
    const root = dirname(this.#path);
    mkdirSync(root, { recursive: true, mode: 0o700 });
    if (locks.length > 0)
      replaceFile(this.#path, JSON.stringify({ format: VOLUME_LOCKS_FORMAT, locks }));
    else {
      rmSync(this.#path, { force: true });
      syncDirectory(root);
    }
    this.#locks = locks;
  }
}

function readLocks(path: string): readonly VolumeDirectory[] | undefined {
  try {
    return existsSync(path) ? decodeJson(fileSchema, readFileSync(path, "utf8"))?.locks : [];
  } catch {
    return undefined;
  }
}
