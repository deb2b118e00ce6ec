/** How long a task that must stop may wait for its open HTTP requests before its stop signal. */
import { readStoredDuration } from "@skein/common/model/duration-label";
import { isSingleton } from "@skein/common/model/singleton";
import type { Task } from "@skein/common/model/task";
import { resolveStopGraceMs } from "./task-version.ts";
import type { ClusterView } from "./view.ts";

/**
 * The node waits only as long as its assignment says, and the leader's deadlines add the same time.
 * A singleton never waits: its lease is renewed only for the grace period.
 */
export function resolveDrainTimeoutMs(view: ClusterView, task: Task): number {
  const service = view.services.get(task.serviceId);
  if (service === undefined || service.removed === true || isSingleton(task.spec)) return 0;
  if (!task.ports.some(({ protocol }) => protocol === "tcp")) return 0;
  const graceMs = resolveStopGraceMs(view, task);
  return Math.min(
    graceMs,
    readStoredDuration(service.spec.labels["skein.drain-timeout"]) ?? graceMs,
  );
}
