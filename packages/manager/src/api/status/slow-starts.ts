/** Finds the tasks that have waited long for their first passed health check. */
import type { Service } from "@skein/common/model/service";
import { type Task, taskName } from "@skein/common/model/task";
import type { StoreTime } from "@skein/common/time";
import { isTaskLive } from "../../leader/orchestrator/slot-state.ts";
import type { ClusterView } from "../../store/view.ts";
import { listNotableTasks } from "./notable-tasks.ts";

/** A shorter start is ordinary. */
export const SLOW_START_MS = 60_000;

export interface SlowStart {
  /** Quotes the check's output, which was masked before it was stored (task-masks.ts). */
  readonly text: string;
  readonly remedy: string;
  /** The start period is over, so this is a problem and not only a note. */
  readonly isOverdue: boolean;
}

/** Describes one task of the service: an overdue one, if there is one. */
export function findSlowStart(
  view: ClusterView,
  service: Service,
  now: StoreTime,
): SlowStart | undefined {
  const slow = listNotableTasks(view, service).filter(
    (task) =>
      task.status.state === "starting" &&
      task.desired === "running" &&
      now - task.stateSince >= SLOW_START_MS &&
      isTaskLive(view, task),
  );
  const overdue = slow.find((task) => now - task.stateSince >= getStartPeriodMs(task));
  const task = overdue ?? slow[0];
  if (task === undefined) return undefined;

  const { output, message } = task.status;
  const more = slow.length > 1 ? ` (and ${slow.length - 1} more)` : "";
  const why = output === undefined ? message : `its last health check failed: ${output}`;
  return {
    text: `${taskName(task)}${more} has been starting for over a minute: ${why}`,
    remedy: `skein logs ${task.serviceName}`,
    isOverdue: overdue !== undefined,
  };
}

/** Only the node knows the start period of an image's check. It fails the task soon after. */
function getStartPeriodMs({ spec: { process } }: Task): number {
  return (process.health ?? process.container?.health)?.startPeriodMs ?? Number.POSITIVE_INFINITY;
}
