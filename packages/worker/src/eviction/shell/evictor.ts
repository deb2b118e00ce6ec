/** Makes room on a node's disks, in the order and as far as the disk policy says. */

import {
  type DiskAmount,
  EVICTION_ORDER,
  type EvictionRequest,
  findEvictionNeed,
  findShortage,
} from "@skein/common/disk-policy";
import type { Clock } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { DataSource, Eviction, EvictionSource } from "@skein/common/system/fs/disk-space";
import { isRemovingTrees, removeTree, setAside } from "@skein/common/system/fs/remove-tree";
import { pollUntil } from "@skein/common/system/poll";
import { DataEvictor } from "./data-evictor.ts";
import { type DiskBackend, DiskMeter, SYSTEM_DISKS } from "./disk-meter.ts";

/** A source that had too little is left alone this long, unless a write waits for room. */
const EXHAUSTED_PAUSE_MS = 10_000;
/** How long each source waits for the trees that are being deleted. */
const TRASH_WAIT = { timeoutMs: 5000, intervalMs: 100 };

export interface EvictorDeps {
  readonly sources: readonly EvictionSource[];
  readonly clock: Pick<Clock, "now">;
  readonly log: Log;
  readonly data?: readonly DataSource[];
  readonly disks?: DiskBackend;
}

export class Evictor {
  readonly #deps: Required<EvictorDeps>;
  readonly #meter: DiskMeter;
  readonly #dataEvictor: DataEvictor;
  readonly #pausedUntil = new Map<EvictionSource, number>();
  #queue: Promise<void> = Promise.resolve();
  #passes = 0;
  /** A source that was busy when this pass began has kept files from it. */
  #wasBusy = false;

  constructor(deps: EvictorDeps) {
    this.#deps = { data: [], disks: SYSTEM_DISKS, ...deps };
    this.#meter = new DiskMeter(this.#deps.disks, deps.clock);
    this.#dataEvictor = new DataEvictor({
      meter: this.#meter,
      isBusy: () => this.#isBusy(),
      ...this.#deps,
    });
  }

  /** Never rejects. Passes run one at a time, so each sees what the last has freed. */
  readonly evict = (request?: EvictionRequest): Promise<void> => {
    if (request === undefined && this.#passes > 0) return this.#queue;

    this.#passes += 1;
    this.#queue = this.#queue.then(async () => {
      await this.#runPass(request).catch((error: unknown) => this.#logFailure("data", error));
      this.#passes -= 1;
    });
    return this.#queue;
  };

  async #runPass(request: EvictionRequest | undefined): Promise<void> {
    const { sources, data } = this.#deps;
    this.#wasBusy = sources.some((source) => source.isBusy?.());
    // The meter must have seen each directory before anything on its disk is deleted.
    for (const { directory } of [...sources, ...data]) this.#meter.measure(directory);

    for (const kind of EVICTION_ORDER) {
      for (const source of sources.filter((one) => one.kind === kind)) {
        await this.#evictSource(source, request).catch((error) => this.#logFailure(kind, error));
      }
    }

    await this.#dataEvictor.evict();
  }

  async #evictSource(source: EvictionSource, request: EvictionRequest | undefined): Promise<void> {
    const { clock } = this.#deps;
    const findNeed = (): DiskAmount | undefined => {
      const space = this.#meter.measure(source.directory);
      return space && findEvictionNeed(source.kind, space, request);
    };
    // Trash goes first.
    await pollUntil(() => !isRemovingTrees() || findNeed() === undefined, TRASH_WAIT);
    if (findNeed() === undefined) return;

    // In the reserve, data is at stake. Then all sources give what they have gained since.
    const space = this.#meter.measure(source.directory);
    const isPressing = request !== undefined || (space && findShortage(space, {}));
    if (!isPressing && clock.now() < (this.#pausedUntil.get(source) ?? 0)) return;

    try {
      await this.#runSource(source, { request, findNeed });
    } finally {
      if (findNeed()) this.#pausedUntil.set(source, clock.now() + EXHAUSTED_PAUSE_MS);
    }
  }

  async #runSource(
    source: EvictionSource,
    wanted: Omit<Eviction, "count" | "remove">,
  ): Promise<void> {
    const { disks } = this.#deps;
    let deletedBytes = 0;
    const count = (bytes: number): void => {
      deletedBytes += bytes;
      this.#meter.count(source.directory, bytes);
    };
    const removeCounted = async (path: string): Promise<void> => {
      const trash = setAside(path);
      const { bytes } = await disks.measureTree(trash).finally(() => removeTree(trash));
      count(bytes);
    };

    const remove = disks.freesLate(source.directory) ? removeCounted : removeTree;
    await source.evict({ count, remove, ...wanted });
    if (deletedBytes > 0) await this.#meter.flush(source.directory);
  }

  #isBusy(): boolean {
    return this.#wasBusy || isRemovingTrees() || this.#deps.sources.some((one) => one.isBusy?.());
  }

  #logFailure(kind: string, error: unknown): void {
    this.#deps.log.write("warn", "eviction failed", { kind, error: String(error) });
  }
}
