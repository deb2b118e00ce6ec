/** Builds the command items that give a slot a new task and that ask the old task to stop. */
import type { NodeId, TaskId } from "@skein/common/ids";
import type { Service } from "@skein/common/model/service";
import type { Slot, Task } from "@skein/common/model/task";
import { addStoreTime, type StoreTime } from "@skein/common/time";
import { DRAIN_OVERLAP_MS_MAX, STOP_REPORT_MS_MAX } from "../../limits.ts";
import type { CommandOf } from "../../store/command.ts";
import type { ControllerContext } from "../../store/decision.ts";
import { resolveDrainTimeoutMs } from "../../store/drain-timeout.ts";
import { resolveStopGraceMs } from "../../store/task-version.ts";
import type { ClusterView } from "../../store/view.ts";
import { mayOverlap } from "./overlap.ts";
import { delaysSuccessor, isTaskWanted } from "./slot-state.ts";
import { getUpdateConfig } from "./update-config.ts";

export type FillSlotItem = CommandOf<"fill-slots">["items"][number];
export type SetDesiredStateItem = CommandOf<"set-desired">["items"][number];

export interface ReplacementTask {
  readonly taskId: TaskId;
  readonly failures: number;
  /** The task is held at `ready` until this time. promote.ts says what ends the wait. */
  readonly startAt?: StoreTime;
  /** If set, the old task keeps serving until the new task serves, but not past this time. */
  readonly servesUntil?: StoreTime;
  /** The old task becomes a fallback (fallback.ts). */
  readonly keepsFallback?: true;
  /** The new task gets the old task's version (trial.ts). */
  readonly keepsVersion?: true;
  readonly stoppedLocally?: true;
  readonly drainedNode?: NodeId;
  readonly reason: string;
}

export function buildFillSlotItem(
  service: Service,
  slot: Slot,
  successor: ReplacementTask,
): FillSlotItem {
  const { taskIndex } = service;
  const desired = successor.startAt === undefined ? "running" : "ready";
  const { slot: number, generation } = slot;
  return { slot: number, generation, taskIndex, desired, ...successor };
}

/**
 * A task that is moved keeps serving, within a deadline. If it must not overlap, its replacement is
 * held, and enforce.ts stops the task once the replacement has a node.
 */
export function planMoveTimes(
  view: ClusterView,
  now: StoreTime,
  task: Task,
): Pick<ReplacementTask, "servesUntil" | "startAt"> {
  const servesUntil = addStoreTime(now, DRAIN_OVERLAP_MS_MAX);
  if (mayOverlap(view, task, "move")) return { servesUntil };
  return { servesUntil, startAt: addStoreTime(servesUntil, getStopMs(view, task)) };
}

/** The longest time from asking a task to stop until the report of its end. */
function getStopMs(view: ClusterView, task: Task): number {
  return resolveDrainTimeoutMs(view, task) + resolveStopGraceMs(view, task) + STOP_REPORT_MS_MAX;
}

/** Returns no item if the task is gone or has already been asked to stop. */
export function buildShutdownItems(
  task: Task | undefined,
  reason: string,
): readonly SetDesiredStateItem[] {
  if (task === undefined || !isTaskWanted(task)) return [];
  return [{ taskId: task.id, desired: "shutdown", reason }];
}

/**
 * Under stop-first, a new task waits for the earlier tasks of its slot to end, no matter why they
 * were asked to stop. Two tasks at a time could compete for a lock, a port or a volume. Returns the
 * latest start time of the new task, or `{}` if it need not wait. By that time a healthy node has
 * reported that the earlier tasks ended, and an unhealthy node is soon marked down.
 */
export function waitForPredecessors(
  { view, now }: ControllerContext,
  service: Service,
  before: readonly (Task | undefined)[],
  isStopFirst = getUpdateConfig(service).order === "stop-first",
): { readonly startAt?: StoreTime } {
  if (!isStopFirst) return {};
  const stopTimes = before.flatMap((task) =>
    task !== undefined && delaysSuccessor(view, task) ? [getStopMs(view, task)] : [],
  );
  if (stopTimes.length === 0) return {};
  return { startAt: addStoreTime(now, Math.max(...stopTimes)) };
}
