/**
 * A singleton service runs at most one task at a time, under a lease
 * (docs/internals/orchestration.md).
 */
import { readStoredDuration } from "./duration-label.ts";
import type { TaskSpec } from "./service.ts";

/** A node lists this ability in its description if its worker stops tasks whose lease expires. */
export const LEASES_CAPABILITY = "leases";

/** Returns undefined if the task is not a singleton. */
export function getLeaseMs({ process }: TaskSpec): number | undefined {
  return readStoredDuration(process.labels["skein.singleton.lease"]);
}

export function isSingleton(spec: TaskSpec): boolean {
  return getLeaseMs(spec) !== undefined;
}
