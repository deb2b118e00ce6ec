/**
 * Decides whether a slot's task is kept, stopped or replaced, leaving updates aside. The restart
 * supervisor acts on the decision. The update supervisor skips slots whose decision is `replace`.
 */

import type { NodeId } from "@skein/common/ids";
import type { Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { type StoreTime, storeTime } from "@skein/common/time";
import type { ClusterView } from "../../store/view.ts";
import { listOwnCopies } from "../../store/volumes/copies.ts";
import { getDownNodeWaitMs, isPinnedToVolumes } from "../../store/volumes/policy.ts";
import { findMovingSet } from "../volumes/sets/holds.ts";
import { getDefaultRetries, getJobNodeDeadline } from "./job-policy.ts";
import { isMember } from "./member-restarts.ts";
import { findDrainMigration } from "./migrations.ts";
import { mayOverlap } from "./overlap.ts";
import {
  getRestartCondition,
  hasExitedOnItsOwn,
  mayRestart,
  planRestartDelay,
  type RestartBackoff,
} from "./restart-policy.ts";
import { isServing, isTaskLive, isTaskWanted, isUnhealthy, type SlotState } from "./slot-state.ts";
import { stopsWhenUnhealthy } from "./unhealthy.ts";

export type SlotDecision =
  | { readonly kind: "keep" }
  /**
   * The task is stopped, and its restart policy then decides on a replacement. With `suspicion`,
   * there will be none, and the number of such stops is limited (unhealthy.ts). With `inTurn`, the
   * stop waits while another member restarts (member-restarts.ts).
   */
  | {
      readonly kind: "stop";
      readonly reason: string;
      readonly suspicion?: "unhealthy";
      readonly inTurn?: true;
    }
  /**
   * `retry` is absent if nothing failed, and the replacement then starts at once. With
   * `startFirst`, the task serves until its replacement does, within a deadline. With `suspicion`,
   * it may be fine after all and becomes a fallback (fallback.ts).
   */
  | {
      readonly kind: "replace";
      readonly reason: string;
      readonly retry?: RestartBackoff;
      readonly startFirst?: true;
      readonly suspicion?: "node-down" | "unhealthy";
      readonly drainedNode?: NodeId;
    };

const KEEP: SlotDecision = { kind: "keep" };

export function decideSlot(
  view: ClusterView,
  { slot, task, others }: SlotState,
  now: StoreTime = view.time,
): SlotDecision {
  const service = view.services.get(slot.serviceId);
  // A replacement would run the old version of a job that was rolled back.
  if (service?.job?.restored === true) return KEEP;
  if (task === undefined) return { kind: "replace", reason: "the task's record was deleted" };
  // job.ts removes the slots of an earlier run. A replacement would start the next run too early.
  if (task.iteration !== service?.job?.iteration) return KEEP;
  const { state } = task.status;
  if (hasExitedOnItsOwn(state)) {
    if (!mayRestart(task, others(), service && getDefaultRetries(service.spec))) return KEEP;
    const reason = endText(task);
    // The new version has not failed yet, so a corrected service starts without the restart delay.
    const isOutdated = service?.taskIndex !== task.taskIndex;
    return {
      kind: "replace",
      reason,
      ...(isOutdated ? {} : { retry: planRestartDelay(task, slot) }),
    };
  }
  const restarts = getRestartCondition(task) !== "none";
  if (isTerminal(state)) return restarts ? { kind: "replace", reason: `task ${state}` } : KEEP;
  const isFailing = isUnhealthy(task) && isTaskLive(view, task);
  if (!isTaskWanted(task)) {
    // An unhealthy task ends as `failed`, and is then replaced by its restart policy.
    if (!restarts || isFailing) return KEEP;
    return { kind: "replace", reason: slot.reason ?? "task was stopped" };
  }
  // A slot of a global service has no other node to go to (global.ts).
  const loss = slot.pinnedTo === undefined ? decideByNode(view, task, now) : undefined;
  return loss ?? (isFailing ? decideUnhealthy(view, task) : KEEP);
}

/** Returns undefined if the task can stay on its node. */
function decideByNode(view: ClusterView, task: Task, now: StoreTime): SlotDecision | undefined {
  if (task.nodeId === undefined) return undefined;
  const restarts = getRestartCondition(task) !== "none";
  const node = view.nodes.get(task.nodeId);
  if (node === undefined) return restarts ? { kind: "replace", reason: "node was removed" } : KEEP;
  const name = node.description.hostname;
  const { state, message, cause } = node.status;
  if (state === "down") {
    if (!restarts) return KEEP;
    const reason = `node ${name} is down${message === "" ? "" : `: ${message}`}`;
    // A worker that announced its shutdown stops its tasks itself.
    return { kind: "replace", reason, ...(cause === "stopped" ? {} : { suspicion: "node-down" }) };
  }
  // A move stops the task itself, once its data has been copied.
  if (node.spec.availability !== "drain" || findMovingSet(view, task)) return undefined;
  if (findDrainMigration(view, task, now)) return undefined; // J6
  const reason = `node ${name} is drained`;
  if (!restarts) return { kind: "stop", reason };
  const startFirst = (isServing(task) || isUnhealthy(task)) && mayOverlap(view, task, "move");
  return { kind: "replace", reason, drainedNode: node.id, ...(startFirst ? { startFirst } : {}) };
}

function decideUnhealthy(view: ClusterView, task: Task): SlotDecision {
  const reason = task.status.error ?? "unhealthy";
  const restarts = getRestartCondition(task) !== "none";
  if (isMember(task)) {
    return { kind: "stop", reason, inTurn: true, ...(!restarts && { suspicion: "unhealthy" }) };
  }
  if (stopsWhenUnhealthy(view, task)) return { kind: "stop", reason };
  return { kind: restarts ? "replace" : "stop", reason, suspicion: "unhealthy" };
}

/** The earliest time at which the replacement of a rejected task is created (O4). */
export function getRejectedRetryTime(
  { task }: SlotState,
  decision: SlotDecision,
): StoreTime | undefined {
  if (decision.kind !== "replace" || task?.status.state !== "rejected") return undefined;
  return decision.retry?.startAt;
}

/** Until when a task keeps its slot though its node is down; undefined if it does not wait. */
export function getNodeWaitDeadline(
  view: ClusterView,
  task: Task | undefined,
): StoreTime | undefined {
  if (task?.nodeId === undefined || !isTaskWanted(task) || isTerminal(task.status.state)) {
    return undefined;
  }
  const status = view.nodes.get(task.nodeId)?.status;
  const spec = view.services.get(task.serviceId)?.spec;
  if (status?.state !== "down" || spec === undefined) return undefined;
  if (getDownNodeWaitMs(spec) === 0) return getJobNodeDeadline(view, task);
  // A task that is tied to its volumes does not wait if the user gave up or replaced its data.
  const hasDataThere = listOwnCopies(view, task).some(({ nodeId }) => nodeId === task.nodeId);
  if (isPinnedToVolumes(spec) && (!hasDataThere || task.pinnedTo !== undefined)) return undefined;
  return storeTime((status.since ?? 0) + getDownNodeWaitMs(spec));
}

function endText(task: Task): string {
  return task.status.error ?? `task ${task.status.state}`;
}
