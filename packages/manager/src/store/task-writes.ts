/**
 * Task writes that several commands share. Every change of an observed state goes through
 * `transitionTask`, which checks the transition table.
 *
 * Invariants:
 *   W1. The desired state only moves forward.
 *   W2. The observed state moves along an edge of the transition table, and only the edge's owner
 *       may move it.
 *   W3. An ended task of a removed service is deleted as soon as its desired state is `remove`,
 *       because `stack rm` waits for the tasks to be gone.
 *   W4. A freed pool address goes to a waiting task in the same step, so no wanted task waits for
 *       the pool while an address is free.
 */

import { FEATURES } from "@skein/common/model/features";
import { slotKey, type Task, type TaskStatus } from "@skein/common/model/task";
import type { DesiredState, TransitionOwner } from "@skein/common/model/task-state";
import {
  DESIRED_STATES,
  isActiveState,
  isTerminal,
  transitionOwner,
} from "@skein/common/model/task-state";
import type { StoreDraft } from "./draft.ts";

/** True if the task is desired ready or running and has not ended. */
export function isActiveTask(task: Task): boolean {
  return !isTerminal(task.status.state) && isActiveState(task.desired);
}

/** Sets the desired state. Returns false if that would not be a step forward (W1). */
export function advanceDesiredState(draft: StoreDraft, task: Task, desired: DesiredState): boolean {
  if (rank(desired) <= rank(task.desired)) return false;
  writeTask(draft, { ...task, desired });
  return true;
}

/** Sets the observed state. Returns false if `owner` may not make this transition (W2). */
export function transitionTask(
  draft: StoreDraft,
  task: Task,
  step: { readonly status: TaskStatus; readonly owner: TransitionOwner },
): boolean {
  const edge = transitionOwner(task.status.state, step.status.state);
  if (edge !== step.owner) return false;
  const stateSince = draft.ctx.time;
  const running = step.status.state === "running" ? { runningSince: stateSince } : {};
  writeTask(draft, { ...withStatus(draft, task, step.status), stateSince, ...running });
  return true;
}

/** Also notes when the task first entered the rotation. */
export function withStatus({ ctx }: StoreDraft, task: Task, status: TaskStatus): Task {
  const next = { ...task, status };
  if (ctx.commandVersion < FEATURES.trials || task.servingSince !== undefined) return next;

  const servedBeforeUpgrade = task.status.inRotation === true;
  if (servedBeforeUpgrade) return { ...next, servingSince: task.stateSince };
  return status.inRotation === true ? { ...next, servingSince: ctx.time } : next;
}

/** Makes an earlier task of a slot its current task again, with the slot's next generation. */
export function makeCurrentTask(draft: StoreDraft, task: Task, reason: string): void {
  const slot = draft.slots.get(slotKey(task.serviceId, task.slot));
  if (slot === undefined) return;
  const { startAt: _held, servesUntil: _overlap, ...untimed } = slot;
  const { stoppedLocally: _stopped, drainedNode: _drained, ...rest } = untimed;
  const { fallback: _fallback, ...current } = task;
  const generation = slot.generation + 1;
  draft.slots.put({ ...rest, taskId: task.id, generation, failures: 0, reason });
  draft.tasks.put({ ...current, generation });
}

/** Deletes the row and gives its address to a waiting task (W4). */
export function deleteTask(draft: StoreDraft, task: Task): void {
  draft.tasks.remove(task.id);
  draft.releaseNetworkAddresses(task.networks ?? []);
  if (task.address !== undefined) reassignAddress(draft, task.address);
}

/** Frees an address of the pool, and gives it to the first waiting task that can use it (W4). */
export function reassignAddress(draft: StoreDraft, address: string): void {
  draft.releaseAddress(address);
  for (let task = draft.nextWaiting(); task !== undefined; task = draft.nextWaiting()) {
    if (!isActiveState(task.desired)) continue;
    // A task that waits for an address of a network must not hold up those that do not.
    if (allocateTaskAddresses(draft, task) || task.spec.networks === undefined) return;
  }
}

/** Gives a waiting task its addresses; false when there are still none. */
export function allocateTaskAddresses(draft: StoreDraft, task: Task): boolean {
  const addresses = draft.takeAddresses(task.spec.networks ?? []);
  if (!addresses.ok) return false;
  const status: TaskStatus = {
    state: "pending",
    at: draft.ctx.wall,
    message: TASK_PENDING_MESSAGE,
  };
  return transitionTask(draft, { ...task, ...addresses.value }, { status, owner: "allocator" });
}

/** Swarm's message for a task that waits for the scheduler. */
export const TASK_PENDING_MESSAGE = "pending task scheduling";

function writeTask(draft: StoreDraft, task: Task): void {
  const isLast = task.desired === "remove" && isTerminal(task.status.state);
  if (isLast && draft.services.get(task.serviceId)?.removed === true) deleteTask(draft, task);
  else draft.tasks.put(task);
}

function rank(desired: DesiredState): number {
  return DESIRED_STATES.indexOf(desired);
}
