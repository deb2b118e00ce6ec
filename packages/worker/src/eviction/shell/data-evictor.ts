/** Deletes the data of ended tasks, as data-policy.ts decides. */

import { type DiskAmount, type DiskSpace, findShortage } from "@skein/common/disk-policy";
import type { Clock } from "@skein/common/io/clock";
import type { DataSource, EvictableData } from "@skein/common/system/fs/disk-space";
import { followShortage, isEvictionDue, planDataEviction, type Shortage } from "../data-policy.ts";
import type { DiskBackend, DiskMeter } from "./disk-meter.ts";

interface DataEvictorDeps {
  readonly data: readonly DataSource[];
  readonly disks: DiskBackend;
  readonly meter: DiskMeter;
  readonly clock: Pick<Clock, "now">;
  /** Whether files that can be made again are in use, or are about to be deleted. */
  readonly isBusy: () => boolean;
}

interface ShortDisk {
  readonly directory: string;
  readonly space: DiskSpace;
  readonly sources: DataSource[];
}

export class DataEvictor {
  readonly #deps: DataEvictorDeps;
  readonly #shortages = new Map<string, Shortage>();
  /** Nothing writes to this data, so it is measured once in a shortage. */
  readonly #sizes = new Map<string, DiskAmount>();

  constructor(deps: DataEvictorDeps) {
    this.#deps = deps;
  }

  /** Call it regularly, each time after all that can be made again was evicted. */
  async evict(): Promise<void> {
    const short = this.#findShortDisks();
    if (short.size === 0) this.#sizes.clear();

    for (const id of new Set([...this.#shortages.keys(), ...short.keys()])) {
      const now = this.#deps.clock.now();
      const disk = short.get(id);
      const shortage = followShortage(this.#shortages.get(id), disk?.space, now);
      if (shortage === undefined) this.#shortages.delete(id);
      else this.#shortages.set(id, shortage);

      if (disk && shortage && isEvictionDue(shortage, now))
        await this.#evictFrom(id, disk, shortage);
    }
  }

  #findShortDisks(): ReadonlyMap<string, ShortDisk> {
    const short = new Map<string, ShortDisk>();
    for (const source of this.#deps.data) {
      const { directory } = source;
      const space = this.#deps.meter.measure(directory);
      if (space === undefined || findShortage(space, {}) === undefined) continue;

      if (!short.has(space.disk)) short.set(space.disk, { directory, space, sources: [] });
      short.get(space.disk)?.sources.push(source);
    }
    return short;
  }

  async #evictFrom(diskId: string, disk: ShortDisk, shortage: Shortage): Promise<void> {
    const { meter, isBusy } = this.#deps;
    if (isBusy() || disk.sources.some((source) => source.isIncomplete?.())) return;

    const list = (): readonly EvictableData[] => disk.sources.flatMap((source) => source.list());
    const measured = await this.#measure(list().filter(({ id }) => !shortage.spared.includes(id)));
    if (planDataEviction(disk.space, measured).length === 0) return;

    // Somebody else may have made room, or may have taken some of the data.
    await meter.flush(disk.directory);
    const space = meter.measure(disk.directory);
    const present = list().map(({ id }) => id);
    const candidates = measured.filter(({ id }) => present.includes(id));
    const plan = space && !isBusy() ? planDataEviction(space, candidates) : [];
    if (plan.length === 0) return;

    const spared = present.filter((id) => !plan.some((data) => data.id === id));
    this.#shortages.set(diskId, { lastSeenAt: shortage.lastSeenAt, spared }); // D3
    for (const data of plan) {
      await data.evict();
      meter.count(disk.directory, data.bytes);
    }
    await meter.flush(disk.directory);
  }

  async #measure(all: readonly EvictableData[]): Promise<readonly (EvictableData & DiskAmount)[]> {
    const measured: (EvictableData & DiskAmount)[] = [];
    for (const data of all) {
      const size = this.#sizes.get(data.id) ?? (await this.#deps.disks.measureTree(data.path));
      this.#sizes.set(data.id, size);
      measured.push({ ...data, ...size });
    }
    return measured;
  }
}
