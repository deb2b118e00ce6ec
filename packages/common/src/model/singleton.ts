/**
 * A singleton service runs at most one task at a time, under a lease
 * (docs/internals/orchestration.md).
 */
import { readStoredDuration } from "./duration-label.ts";
import type { TaskSpec } from "./service.ts";

/** Returns undefined if the task is not a singleton. */
export function getLeaseMs({ process }: TaskSpec): number | undefined {
  return readStoredDuration(process.labels["skein.singleton.lease"]);
}

export function isSingleton(spec: TaskSpec): boolean {
  return getLeaseMs(spec) !== undefined;
}
