/** Decides which failed requests a fault excuses, and when the app works again. */
import type { Post } from "./posts.ts";

/** The app must work this long after its database does, or after a fault elsewhere. */
export const RECOVERY_MS = 10_000;
/** So many requests in a row to each server reach every connection of the replicas' pools. */
const STREAK_PER_SERVER = 12;
/** A request that took longer was stalled by the fault. */
const STALL_MS = 3000;

/** A period in which requests to some servers may fail. */
export interface Outage {
  readonly entries: readonly number[];
  readonly from: number;
  /** Infinite until the cause is over. */
  until: number;
}

export function listUnexcused(posts: readonly Post[], outages: readonly Outage[]): readonly Post[] {
  const isExcused = ({ entry, sentAt, endedAt = Infinity }: Post) =>
    outages.some(
      ({ entries, from, until }) => entries.includes(entry) && sentAt <= until && endedAt >= from,
    );
  return posts.filter((post) => post.error !== undefined && !isExcused(post));
}

/**
 * Returns the milliseconds from `since` to the last request that failed or was stalled. Undefined
 * until the latest requests have all succeeded. `all` are in the order in which they were sent.
 */
export function measureRecovery(
  all: readonly Post[],
  entries: readonly number[],
  since: number,
): number | undefined {
  const posts = all.filter(({ entry }) => entries.includes(entry));
  const streak = STREAK_PER_SERVER * entries.length;
  const ended = posts.slice(0, posts.findLastIndex(({ endedAt }) => endedAt !== undefined) + 1);
  const latest = ended.filter(({ sentAt }) => sentAt >= since).slice(-streak);
  if (latest.filter(({ replica }) => replica !== undefined).length < streak) return undefined;
  const times = ended.map(({ sentAt, endedAt = Infinity, replica }) => {
    if (replica === undefined) return sentAt;
    return endedAt - sentAt > STALL_MS && sentAt < since + RECOVERY_MS ? endedAt : since;
  });
  return Math.round(Math.max(since, ...times) - since);
}

/** One line for each server and error. `formatTime` formats a reading of `performance.now`. */
export function summarizeFailures(
  posts: readonly Post[],
  formatTime: (time: number) => string,
): readonly string[] {
  const groups = new Map<string, number[]>();
  for (const { entry, error, sentAt } of posts) {
    const key = `at server-${entry}: ${error?.slice(0, 200)}`;
    if (error !== undefined) groups.set(key, [...(groups.get(key) ?? []), sentAt]);
  }
  return [...groups].map(([key, times]) => {
    const period = [times[0], times.at(-1)].map((time = 0) => formatTime(time)).join(" to ");
    return `${times.length} POSTs sent from ${period} failed ${key}`;
  });
}
