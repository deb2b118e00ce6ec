/** Helpers for commands that keep running. The managers' live streams notify them of changes. */
import { setTimeout as sleep } from "node:timers/promises";
import type { LiveTraffic } from "@skein/common/api/live";
import type { ApiClient } from "../../api/client.ts";
import { LiveStreamFollower, readLiveLines } from "../../api/follower.ts";
import { LIVE_STREAM_TIMEOUT_MS } from "../../api/limits.ts";
import { callRoute } from "./requests.ts";
import { CommandError, printNotice } from "./target.ts";

/** The shortest pause between two refreshes of a live view, since each one queries a manager. */
const FOLLOW_INTERVAL_MS_MIN = 250;
/** A live view refreshes after this long without a change, since not every problem is logged. */
const FOLLOW_IDLE_REFRESH_MS = 5000;
export const CLEAR_SCREEN = "\u001b[H\u001b[J";

/**
 * Calls `show` now and after every change, until Ctrl-C. An error at the start ends the command.
 * A later one is reported once, since the cluster may recover.
 */
export async function refreshOnChange(api: ApiClient, show: () => Promise<void>): Promise<never> {
  await show();
  let wake = new AbortController();
  const followers = followAll(api, () => wake.abort());
  let lastError = "";
  try {
    for (;;) {
      await sleep(FOLLOW_INTERVAL_MS_MIN);
      await sleep(FOLLOW_IDLE_REFRESH_MS, undefined, { signal: wake.signal }).catch(
        () => undefined,
      );
      wake = new AbortController();
      const now = await show().then(() => "", getCommandMessage);
      if (now !== "" && now !== lastError) printNotice(now);
      lastError = now;
    }
  } finally {
    for (const follower of followers) follower.stop();
  }
}

function getCommandMessage(error: unknown): string {
  if (error instanceof CommandError) return error.message;
  throw error;
}

function followAll(api: ApiClient, changed: () => void): readonly LiveStreamFollower[] {
  const responding = new Set<string>();
  return api.endpoints.map(
    (endpoint) =>
      new LiveStreamFollower({
        endpoint,
        onLine: (id, { raft }) => {
          responding.add(id);
          if (raft !== undefined) changed();
        },
        onSilence: (id) => {
          if (responding.delete(id)) changed();
        },
      }),
  );
}

/** Yields every node's counters at an interval. Fails over to another manager if one is lost. */
export async function* streamTrafficSamples(
  api: ApiClient,
  everyMs: number,
  what: string,
): AsyncGenerator<LiveTraffic> {
  const query = { only: "raft", traffic: String(everyMs) };
  for (;;) {
    const response = await api.stream({
      method: "GET",
      path: "/skein/v1/live",
      query,
      timeoutMs: LIVE_STREAM_TIMEOUT_MS,
    });
    if (response.ok && response.value.statusCode === 200) {
      for await (const { traffic } of readLiveLines(response.value)) if (traffic) yield traffic;
    } else {
      // A busy manager may be at its limit of streams.
      if (response.ok) response.value.destroy();
      yield await callRoute(api, "GET /skein/v1/traffic", what);
    }
    await sleep(everyMs);
  }
}
