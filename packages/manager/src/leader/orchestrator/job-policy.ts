/**
 * Which tasks of a job are left to finish, and how often a scheduled run is retried. A job's work
 * may not survive being stopped or repeated, as a migration or a billing run does not.
 *
 * Invariants:
 *   J4. No change to a spec stops a job's task that has started, unless the change was forced.
 *   J5. A started task on a node that is down keeps its slot for a stated time.
 */
import { readStoredDuration } from "@skein/common/model/duration-label";
import type { Service, ServiceSpec } from "@skein/common/model/service";
import { getJobSchedule } from "@skein/common/model/service-mode";
import type { Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { type StoreTime, storeTime } from "@skein/common/time";
import { JOB_NODE_WAIT_MS_DEFAULT, SCHEDULED_RETRIES_DEFAULT } from "../../limits.ts";
import type { ClusterView } from "../../store/view.ts";
import { isUnhealthy, listActiveServices, listSlotStates } from "./slot-state.ts";

/** The limit for a spec that sets none. Undefined means no limit. */
export function getDefaultRetries({ mode, labels }: ServiceSpec): number | undefined {
  const isLimited =
    getJobSchedule(mode) !== undefined && labels["skein.job.retries"] !== "unlimited";
  return isLimited ? SCHEDULED_RETRIES_DEFAULT : undefined;
}

/** A job without a schedule that depends on a service, or whose completion a service waits for. */
export function isMigration(view: ClusterView, { job, spec }: Service): boolean {
  if (job === undefined || getJobSchedule(spec.mode) !== undefined) return false;
  if ("skein.depends_on" in spec.labels) return true;

  const entry = `${spec.name}=service_completed_successfully`;
  return listActiveServices(view).some((other) =>
    (other.held?.spec ?? other.spec).labels["skein.depends_on"]?.split(",").includes(entry),
  );
}

/**
 * True for a job's task whose program may be running. Its node's reports lag, so that begins with
 * the assignment. A worker that announced its shutdown has stopped its tasks.
 */
function hasStarted(view: ClusterView, task: Task): boolean {
  const { iteration, nodeId, desired, status } = task;
  if (iteration === undefined || desired !== "running" || isTerminal(status.state)) return false;
  const node = nodeId === undefined ? undefined : view.nodes.get(nodeId);
  if (node === undefined) return false;

  // A drain stops every job but a migration (J6), and ends the wait for a node that is down.
  if (node.spec.availability === "drain") {
    const service = view.services.get(task.serviceId);
    return node.status.state !== "down" && service !== undefined && isMigration(view, service);
  }
  return node.status.state !== "down" || node.status.cause !== "stopped";
}

/** When a started task is given up. Undefined unless its node is down (J5). */
export function getJobNodeDeadline(view: ClusterView, task: Task): StoreTime | undefined {
  const status = task.nodeId === undefined ? undefined : view.nodes.get(task.nodeId)?.status;
  if (status?.state !== "down" || !hasStarted(view, task)) return undefined;
  const label = view.services.get(task.serviceId)?.spec.labels["skein.placement.wait"];
  return storeTime((status.since ?? 0) + (readStoredDuration(label) ?? JOB_NODE_WAIT_MS_DEFAULT));
}

/** True for a task that changes wait for, until `getJobNodeDeadline` at the latest (J4). */
export function isLeftToFinish(view: ClusterView, { spec, job }: Service, task: Task): boolean {
  if (!hasStarted(view, task) || isUnhealthy(task)) return false;
  if (spec.labels["skein.job.on-change"] === "replace") return false;
  if (task.iteration === job?.iteration) return true;
  const isForced =
    task.spec.forceUpdate !== spec.task.forceUpdate ||
    task.spec.forceUpdateHigh !== spec.task.forceUpdateHigh;
  return !isForced && getJobSchedule(spec.mode)?.overlap !== "replace";
}

/** The tasks of any run that are left to finish, without those that were given up by `now`. */
export function listFinishingTasks(
  view: ClusterView,
  service: Service,
  now: StoreTime,
): readonly Task[] {
  if (service.job === undefined) return [];
  return listSlotStates(view, service)
    .flatMap(({ task }) => task ?? [])
    .filter((task) => isLeftToFinish(view, service, task))
    .filter((task) => (getJobNodeDeadline(view, task) ?? Number.POSITIVE_INFINITY) > now);
}

/** The earliest time at which one of these tasks is given up. */
export function findNextNodeDeadline(
  view: ClusterView,
  tasks: readonly Task[],
): { readonly again?: StoreTime } {
  const deadlines = tasks.flatMap((task) => getJobNodeDeadline(view, task) ?? []);
  return deadlines.length === 0 ? {} : { again: deadlines.reduce((a, b) => (a <= b ? a : b)) };
}
