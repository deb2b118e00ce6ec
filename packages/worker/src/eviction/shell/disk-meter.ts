/** Measures a node's directories as they will be once all that it has evicted is free. */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import type { DiskSpace } from "@skein/common/disk-policy";
import type { Clock } from "@skein/common/io/clock";
import { measureDiskSpace } from "@skein/common/system/fs/disk-space";
import { freesSpaceLate, identifyDisk } from "@skein/common/system/fs/file-system";
import { measureTree } from "@skein/common/system/fs/measure-tree";
import { HOST_TOOL_TIMEOUT_MS } from "../../limits.ts";
import { PendingSpace } from "../pending-space.ts";

export const SYSTEM_DISKS = {
  measure: (directory: string): DiskSpace | undefined =>
    existsSync(directory) ? measureDiskSpace(directory) : undefined,
  measureTree,
  identify: identifyDisk,
  freesLate: freesSpaceLate,
  flush: (directory: string): Promise<unknown> =>
    new Promise((done) => {
      execFile("sync", ["-f", directory], done);
      // No signal ends a `sync`.
      setTimeout(done, HOST_TOOL_TIMEOUT_MS).unref();
    }),
};
export type DiskBackend = typeof SYSTEM_DISKS;

interface MeteredDirectory {
  readonly disk: string;
  /** Undefined where a deletion shows at once. */
  readonly pending: PendingSpace | undefined;
}

export class DiskMeter {
  readonly #backend: DiskBackend;
  readonly #clock: Pick<Clock, "now">;
  readonly #directories = new Map<string, MeteredDirectory>();

  constructor(backend: DiskBackend, clock: Pick<Clock, "now">) {
    this.#backend = backend;
    this.#clock = clock;
  }

  /** Undefined if the directory is missing. */
  measure(directory: string): (DiskSpace & { readonly disk: string }) | undefined {
    const space = this.#backend.measure(directory);
    if (space === undefined) return undefined;

    const known = this.#directories.get(directory) ?? {
      disk: this.#backend.identify(directory),
      pending: this.#backend.freesLate(directory) ? new PendingSpace() : undefined,
    };
    this.#directories.set(directory, known);
    return { disk: known.disk, ...(known.pending?.apply(space, this.#clock.now()) ?? space) };
  }

  /** Counts deleted bytes for every measured directory of the same disk. */
  count(directory: string, bytes: number): void {
    const own = this.#directories.get(directory);
    for (const { disk, pending } of this.#directories.values()) {
      if (disk === own?.disk) pending?.add(bytes, this.#clock.now());
    }
  }

  /** Makes Btrfs show freed space now, and not at its next commit. */
  async flush(directory: string): Promise<void> {
    if (this.#backend.freesLate(directory)) await this.#backend.flush(directory);
  }
}
