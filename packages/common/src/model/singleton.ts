/**
 * A singleton service runs at most one task at a time, under a lease (docs/internals/singleton.md).
 */
import { readStoredDuration } from "./duration-label.ts";
import type { TaskSpec } from "./service.ts";

/** On a service: "true" or "false". */
export const SINGLETON_LABEL = "skein.singleton";
/** On a service: the length of the lease. Each task of a singleton carries it, too. */
export const LEASE_LABEL = "skein.singleton.lease";
/** A node lists this ability in its description if its worker stops tasks whose lease expires. */
export const LEASES_CAPABILITY = "leases";

/** Returns undefined if the task is not a singleton. */
export function getLeaseMs({ process }: TaskSpec): number | undefined {
  return readStoredDuration(process.labels[LEASE_LABEL]);
}

export function isSingleton(spec: TaskSpec): boolean {
  return getLeaseMs(spec) !== undefined;
}
