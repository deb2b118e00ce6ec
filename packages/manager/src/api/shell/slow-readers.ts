/**
 * The bound for all streaming clients of a manager together. Back-pressure limits what one slow
 * reader holds. This limits how many there are.
 */
import type { ServerResponse } from "node:http";
import type { RouteName } from "@skein/common/api/routes";
import { onceClosed } from "@skein/common/system/http/disconnect";
import type { ApiBackend } from "./backend.ts";

/**
 * Streams whose readers are behind, at one manager. Each holds about a megabyte at most. With more,
 * new streams get 503, and the readers that have been paused longest are disconnected.
 */
export const SLOW_READERS_MAX = 128;
/** How often slow readers are counted. */
export const SLOW_READERS_POLL_MS = 1000;
/** Routes whose responses have no bounded length. */
export const STREAM_ROUTES: ReadonlySet<RouteName> = new Set([
  "service-logs",
  "task-logs",
  "skein-logs",
  "container-logs",
  "container-stats",
  "events",
  "skein-live",
]);

type Deps = Pick<ApiBackend, "log" | "metrics">;

export class SlowReaderLimiter {
  readonly #deps: Deps;
  readonly #open = new Map<ServerResponse, RouteName>();
  /** Readers that have not caught up since a poll found them behind, longest first. */
  readonly #paused = new Set<ServerResponse>();
  #timer: NodeJS.Timeout | undefined;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Watches a response until it closes. False if there is no room for another stream. */
  add(route: RouteName, response: ServerResponse): boolean {
    if (this.#behind().length > SLOW_READERS_MAX) return false;
    this.#open.set(response, route);
    response.on("drain", () => this.#paused.delete(response));
    onceClosed(response, () => {
      this.#open.delete(response);
      this.#paused.delete(response);
    });
    this.#timer ??= setInterval(() => this.#poll(), SLOW_READERS_POLL_MS).unref();
    return true;
  }

  close(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #behind(): readonly ServerResponse[] {
    return [...this.#open.keys()].filter((response) => response.writableNeedDrain);
  }

  #poll(): void {
    const excess = Math.max(0, this.#behind().length - SLOW_READERS_MAX);
    for (const response of [...this.#paused].slice(0, excess)) {
      reportSlowReader(this.#deps, this.#open.get(response) ?? "", "too many readers are paused");
      // Abort the stream. After a clean end the client would think it complete.
      response.destroy();
    }
    const behind = this.#behind();
    for (const response of behind) this.#paused.add(response);
    this.#deps.metrics.gauge("skein_api_slow_readers", behind.length);
    if (this.#open.size === 0) this.close();
  }
}

/** Logs and counts a stream that is ended because of its slow reader. */
export function reportSlowReader({ log, metrics }: Deps, route: string, reason: string): void {
  metrics.count("skein_api_streams_cut_total", 1, { route });
  log.write("warn", "stream closed: reader too slow", { route, reason });
}
