/**
 * Sends requests at a fixed rate, as users would: each on a new connection, without waiting for
 * earlier ones. A request that gets no response is retried once.
 */
import { get } from "node:http";

export interface LoadTestStats {
  /** Requests with a status below 500, on the first or second attempt. */
  readonly ok: number;
  /** Requests retried because the connection was refused, broke or timed out. */
  readonly retried: number;
  /** Requests with a status of 500 or above, or with no response. */
  readonly failed: number;
  /** Requests still in flight. */
  readonly open: number;
  /** The slowest response since the score was last read, or 0 if there was none. */
  readonly slowestMs: number;
}

export interface LoadTest {
  score(): LoadTestStats;
  /** Stops sending. Resolves when every request is answered or has failed. */
  stop(): Promise<LoadTestStats>;
}

interface RequestOptions {
  readonly url: URL;
  readonly timeoutMs: number;
}

export interface LoadTestOptions extends RequestOptions {
  readonly perSecond: number;
}

export function startLoadTest(options: LoadTestOptions): LoadTest {
  const counts = { ok: 0, retried: 0, failed: 0 };
  const open = new Set<Promise<void>>();
  let slowestMs = 0;
  const sendRequest = async (): Promise<void> => {
    const since = performance.now();
    let status = await fetchHttpStatus(options);
    if (status === undefined) {
      counts.retried += 1;
      status = await fetchHttpStatus(options);
    }
    slowestMs = Math.max(slowestMs, performance.now() - since);
    if (status !== undefined && status < 500) counts.ok += 1;
    else counts.failed += 1;
  };
  const send = (): void => {
    const sent = sendRequest().finally(() => open.delete(sent));
    open.add(sent);
  };
  const timer = setInterval(send, 1000 / options.perSecond);
  const score = (): LoadTestStats => {
    const now = { ...counts, open: open.size, slowestMs: Math.round(slowestMs) };
    slowestMs = 0;
    return now;
  };
  return {
    score,
    stop: async () => {
      clearInterval(timer);
      await Promise.all(open);
      return score();
    },
  };
}

/** Resolves to undefined if there is no response. */
function fetchHttpStatus({ url, timeoutMs }: RequestOptions): Promise<number | undefined> {
  return new Promise((resolve) => {
    const call = get(url, { agent: false, timeout: timeoutMs }, (response) => {
      response.resume();
      response.on("end", () => resolve(response.statusCode));
      response.on("error", () => resolve(undefined));
    });
    call.on("error", () => resolve(undefined));
    call.on("timeout", () => call.destroy());
  });
}
