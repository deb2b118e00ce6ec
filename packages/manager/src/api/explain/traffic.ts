/**
 * Explains a blue-green service: which of its two sets of tasks gets the traffic, and how long an
 * instant rollback is possible.
 */
import type { Service } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import type { StoreTime } from "@skein/common/time";
import { isServing } from "../../leader/orchestrator/slot-state.ts";
import { isAwaitingCutover } from "../../store/traffic.ts";
import type { ClusterView } from "../../store/view.ts";

interface Context {
  readonly view: ClusterView;
  readonly now: StoreTime;
}

export function explainTraffic({ view, now }: Context, service: Service): readonly string[] {
  const { traffic, spec, id, taskIndex } = service;
  if (traffic === undefined) return [];
  const tasks = view.tasksOfService(id);
  const isRunning = ({ desired, status }: Task): boolean =>
    desired === "running" && status.state === "running";
  if (isAwaitingCutover(service)) {
    const [ready, old] = [taskIndex, traffic.taskIndex].map(
      (index) => tasks.filter((task) => task.taskIndex === index && isServing(task)).length,
    );
    return [
      `traffic: ${old} tasks of the previous version serve; it switches to the new version when ` +
        `all of its tasks are in rotation (${ready} so far)`,
    ];
  }
  const { standby, standbyUntil = 0 } = traffic;
  const standbyTasks = tasks.filter((task) => task.taskIndex === standby && isRunning(task));
  if (standbyTasks.length === 0 || standbyUntil <= now) return [];
  const left = formatShortDuration(standbyUntil - now);
  return [
    `${standbyTasks.length} tasks of the previous version are kept for ${left} more: ` +
      `skein service rollback ${spec.name} switches traffic back immediately`,
  ];
}

/** "250 ms", "12 s", "3 min", "2 h". */
export function formatShortDuration(milliseconds: number): string {
  if (milliseconds < 1000) return `${Math.max(0, Math.round(milliseconds))} ms`;
  const seconds = Math.round(milliseconds / 1000);
  if (seconds < 120) return `${seconds} s`;
  const minutes = Math.round(seconds / 60);
  return minutes < 120 ? `${minutes} min` : `${Math.round(minutes / 60)} h`;
}
