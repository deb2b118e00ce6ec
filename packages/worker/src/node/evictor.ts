/** Makes room on a node's disks, in the order and as far as the disk policy says. */
import { existsSync } from "node:fs";
import {
  type DiskAmount,
  type DiskSpace,
  EVICTION_ORDER,
  type EvictionKind,
  type EvictionRequest,
  findEvictionNeed,
} from "@skein/common/disk-policy";
import type { Clock } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import { type EvictionSource, measureDiskSpace } from "@skein/common/system/fs/disk-space";
import { isRemovingTrees } from "@skein/common/system/fs/remove-tree";
import { pollUntil } from "@skein/common/system/poll";

/** A source that had too little is left alone this long, unless a write waits for room. */
const EXHAUSTED_PAUSE_MS = 10_000;
/** How long each source waits for the trees that are being deleted. */
const TRASH_WAIT = { timeoutMs: 5000, intervalMs: 100 };

export interface EvictorDeps {
  readonly sources: readonly EvictionSource[];
  readonly clock: Pick<Clock, "now">;
  readonly log: Log;
  readonly measure?: (directory: string) => DiskSpace | undefined;
}

export class Evictor {
  readonly #deps: Required<EvictorDeps>;
  readonly #pausedUntil = new Map<EvictionSource, number>();
  #queue: Promise<void> = Promise.resolve();
  #passes = 0;

  constructor(deps: EvictorDeps) {
    this.#deps = { measure: measureIfPresent, ...deps };
  }

  /** Never rejects. Passes run one at a time, so each sees what the last has freed. */
  readonly evict = (request?: EvictionRequest): Promise<void> => {
    if (request === undefined && this.#passes > 0) return this.#queue;

    this.#passes += 1;
    this.#queue = this.#queue.then(async () => {
      for (const kind of EVICTION_ORDER) await this.#evictKind(kind, request);
      this.#passes -= 1;
    });
    return this.#queue;
  };

  async #evictKind(kind: EvictionKind, request: EvictionRequest | undefined): Promise<void> {
    const { sources, log } = this.#deps;
    for (const source of sources.filter((one) => one.kind === kind)) {
      await this.#evictSource(source, request).catch((error: unknown) =>
        log.write("warn", "eviction failed", { kind, error: String(error) }),
      );
    }
  }

  async #evictSource(source: EvictionSource, request: EvictionRequest | undefined): Promise<void> {
    const { clock, measure } = this.#deps;
    const findNeed = (kind = source.kind): DiskAmount | undefined => {
      const space = measure(source.directory);
      return space && findEvictionNeed(kind, space, request);
    };
    // Trash goes first, and no user's data goes while there is any.
    await pollUntil(() => !isRemovingTrees() || findNeed() === undefined, TRASH_WAIT);
    if (findNeed() === undefined) return;
    if (source.kind === "anonymous-copies" && isRemovingTrees()) return;

    // While the last kind is at stake, all others give what they have gained since.
    const isPressing = request !== undefined || findNeed("anonymous-copies") !== undefined;
    if (!isPressing && clock.now() < (this.#pausedUntil.get(source) ?? 0)) return;

    try {
      await source.evict(findNeed, request);
    } finally {
      if (findNeed()) this.#pausedUntil.set(source, clock.now() + EXHAUSTED_PAUSE_MS);
    }
  }
}

function measureIfPresent(directory: string): DiskSpace | undefined {
  return existsSync(directory) ? measureDiskSpace(directory) : undefined;
}
