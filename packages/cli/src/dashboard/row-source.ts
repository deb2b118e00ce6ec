/** Chooses the one manager that streams the nodes, services and tasks. */
import type { DashboardStateTracker } from "./state-tracker.ts";

export interface RowSourceInput {
  readonly tracker: DashboardStateTracker;
  /** The highest commit index at the previous check. */
  readonly committed: number;
}

/** False if the manager is silent, is cut off, or has not applied what was committed. */
export function isManagerCurrent(id: string | undefined, input: RowSourceInput): boolean {
  const { tracker, committed } = input;
  const manager = tracker.rows("managers").get(id ?? "");
  const isCut = tracker.rows("nodes").get(id ?? "")?.local === "cut";
  return manager?.answers === true && manager.applied >= committed && !isCut;
}

/** Keeps `source` until it is no longer current and another manager is. */
export function chooseRowSource<Stream extends { readonly id: string | undefined }>(
  streams: readonly Stream[],
  source: Stream | undefined,
  input: RowSourceInput,
): Stream | undefined {
  if (source !== undefined && isManagerCurrent(source.id, input)) return source;
  const current = streams.filter(({ id }) => isManagerCurrent(id, input));
  // Prefer a follower: the leader is the busiest manager, and the one that people kill.
  return current.find(({ id }) => id !== input.tracker.cluster.leader) ?? current[0] ?? source;
}
