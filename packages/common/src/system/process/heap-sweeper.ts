/**
 * Gives memory back after work that leaves much garbage, such as a snapshot. V8 does so by itself
 * only when the process is idle, so a lightly used one would hold three times what it needs.
 */
import { getHeapStatistics } from "node:v8";
import type { Clock, Timer } from "../../io/clock.ts";

/**
 * Garbage of a snapshot is collected after this time, unless another snapshot follows. A forced
 * collection drops compiled code, which halves the write rate for many seconds. So a short pause
 * between two bursts of writes must not cause one.
 */
export const GC_DELAY_MS = 60_000;
/** The garbage of a smaller snapshot is left to V8. */
export const GC_WORK_BYTES_MIN = 8 * 1024 * 1024;
/** A process that uses more of a core is not held up to collect garbage. It tries again later. */
const GC_BUSY_SHARE_MAX = 0.2;
/** A larger heap is left to V8. Collecting holds the process for up to 3 ms a megabyte. */
export const GC_HEAP_BYTES_MAX = 96 * 1024 * 1024;

export interface CollectableHeap {
  usedBytes(): number;
  /** The CPU time of this process so far. */
  busyMs(): number;
  collect(): void;
}

export class IdleGarbageCollector {
  readonly #clock: Clock;
  readonly #heap: CollectableHeap;
  #timer: Timer | undefined;

  constructor(clock: Clock, heap = OWN_HEAP) {
    this.#clock = clock;
    this.#heap = heap;
  }

  /** Call after allocating or reading this many bytes. */
  noteGarbage(bytes: number): void {
    if (bytes >= GC_WORK_BYTES_MIN) this.#collectWhenIdle();
  }

  /** A busy process must not be held up. */
  #collectWhenIdle(): void {
    const before = this.#heap.busyMs();
    this.#timer?.cancel();
    this.#timer = this.#clock.after(GC_DELAY_MS, () => {
      const isBusy = this.#heap.busyMs() - before > GC_BUSY_SHARE_MAX * GC_DELAY_MS;
      if (isBusy) this.#collectWhenIdle();
      else if (this.#heap.usedBytes() <= GC_HEAP_BYTES_MAX) this.#heap.collect();
    });
  }
}

const OWN_HEAP: CollectableHeap = {
  usedBytes: () => getHeapStatistics().used_heap_size,
  busyMs: () => {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1000;
  },
  collect: () => {
    // Unlike `gc()`, this shrinks the heap too. A session within the process opens no port.
    if (!process.features.inspector) return;
    const session = new (process.getBuiltinModule("node:inspector").Session)();
    session.connect();
    // The callback runs inside the session, which must outlive it.
    session.post("HeapProfiler.collectGarbage", () => setImmediate(() => session.disconnect()));
  },
};
