/**
 * The rules for tasks that fail their health check. A check often tests a shared dependency, so all
 * replicas fail it together, and restarting them turns a partial outage into a full one. An
 * unhealthy replica therefore keeps running until a replacement passes the check.
 *
 * Invariants:
 *   O19. While most replicas are unhealthy, a replacement is tried in one more slot only if none is
 *        being tried.
 *   O20. An unhealthy replica is stopped without a healthy replacement only if at least half of the
 *        replicas keep running, unless it is stopped first and then restarted. Replicas with
 *        volumes take turns at that (member-restarts.ts).
 */
import type { Task } from "@skein/common/model/task";
import { isFallbackTask } from "../../store/fallback.ts";
import type { ClusterView } from "../../store/view.ts";
import { mayOverlap } from "./overlap.ts";
import { isTaskLive, isTaskWanted, type SlotState } from "./slot-state.ts";

/**
 * True if the task is stopped as soon as it is unhealthy, and then restarted by its restart policy.
 * These tasks either must not run twice, or have no sibling to show that the fault is elsewhere.
 */
export function stopsWhenUnhealthy(view: ClusterView, task: Task): boolean {
  return !mayOverlap(view, task, "unhealthy") || view.slotsOfService(task.serviceId).length <= 1;
}

/** How many more unhealthy tasks may get a replacement now (O19). */
export function countUnhealthyReplacements(
  view: ClusterView,
  states: readonly SlotState[],
): number {
  const running = states.flatMap((state) => findRunning(view, state) ?? []);
  const unhealthy = running.filter(({ status }) => status.unhealthy === true);
  if (unhealthy.length * 2 <= running.length) return unhealthy.length;
  return unhealthy.some(isFallbackTask) ? 0 : 1;
}

/** How many unhealthy tasks may be stopped now although nothing takes over from them (O20). */
export function countUnhealthyStops(view: ClusterView, states: readonly SlotState[]): number {
  const running = states.filter((state) => findRunning(view, state) !== undefined).length;
  // Slots that never found a node do not count, or they could keep a hung task alive for good.
  const placed = states.filter(
    ({ slot, task }) => slot.generation > 1 || task?.nodeId !== undefined,
  ).length;
  return placed <= 1 ? running : Math.max(0, running - Math.ceil(placed / 2));
}

/** The task that runs for the slot: its current task or a fallback. */
function findRunning(view: ClusterView, { task, others }: SlotState): Task | undefined {
  const runs = (other: Task): boolean =>
    isTaskWanted(other) && other.status.state === "running" && isTaskLive(view, other);
  if (task !== undefined && runs(task)) return task;
  return others().find((other) => isFallbackTask(other) && runs(other));
}
