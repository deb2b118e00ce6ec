/**
 * Buffers that wait for slow readers outlive V8's young generation, and V8 lets 64 MiB of them die
 * before it collects any. glibc then keeps that peak for good. So while many bytes wait, the
 * data plane collects earlier.
 */
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

const GARBAGE_BYTES_MAX = 6 * 1024 * 1024;
/** The pause after a collection, as a multiple of its duration. */
const PAUSE_FACTOR = 15;
const POLL_MS = 50;
/** It goes on for this long after a backlog, and then collects a last time. */
const AFTER_BACKLOG_MS = 15_000;

export class BufferCollector {
  #gc: (() => void) | undefined;
  /** Undefined while it does not poll. */
  #backlogAt: number | undefined;
  #lowestBytes = 0;

  readonly onBacklog = (): void => {
    if (this.#backlogAt === undefined) setTimeout(this.#poll).unref();
    this.#backlogAt = performance.now();
  };

  readonly #poll = (): void => {
    const startedAt = performance.now();
    if (startedAt - (this.#backlogAt ?? 0) > AFTER_BACKLOG_MS) {
      this.#backlogAt = undefined;
      return this.#collect();
    }

    const bytes = getHeapStatistics().external_memory;
    this.#lowestBytes = Math.min(this.#lowestBytes, bytes);
    if (bytes - this.#lowestBytes > GARBAGE_BYTES_MAX) this.#collect();

    const pauseMs = PAUSE_FACTOR * (performance.now() - startedAt);
    setTimeout(this.#poll, Math.max(POLL_MS, pauseMs)).unref();
  };

  #collect(): void {
    if (this.#gc === undefined) {
      setFlagsFromString("--expose-gc");
      this.#gc = runInNewContext("globalThis.gc");
    }

    this.#gc?.();
    this.#lowestBytes = getHeapStatistics().external_memory;
  }
}
