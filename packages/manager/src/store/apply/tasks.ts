/** Commands that take a task through its states, from allocation to deletion. */

import type { TaskId } from "@skein/common/ids";
import { FEATURES } from "@skein/common/model/features";
import { isNodeReserved } from "@skein/common/model/node";
import { slotKey, type Task, type TaskStatus } from "@skein/common/model/task";
import { isTerminal, type TaskState, type TransitionOwner } from "@skein/common/model/task-state";
import type { CommandOf } from "../command.ts";
import { isDeepEqual } from "../compare.ts";
import type { CommandHandler, StoreDraft } from "../draft.ts";
import {
  advanceDesiredState,
  allocateTaskAddresses,
  deleteTask,
  isActiveTask,
  transitionTask,
  withStatus,
} from "../task-writes.ts";
import { recordPlacement, recordTaskState, writeVolumeLabels } from "../volumes/writes.ts";

/** Allocates addresses to tasks that were waiting for a network address. */
export const applyAllocateTasks: CommandHandler<"allocate-tasks"> = (draft, command) => {
  for (const taskId of command.taskIds) {
    const task = draft.tasks.get(taskId);
    if (task === undefined) draft.skip(taskId, "task is gone");
    else if (task.status.state !== "new" || !isActiveTask(task))
      draft.skip(taskId, "does not wait");
    else if (!allocateTaskAddresses(draft, task)) draft.skip(taskId, "no address is free");
  }
  return draft.accept();
};

type AssignItem = CommandOf<"assign-tasks">["items"][number];

/** Applies the scheduler's decisions by assigning pending tasks to nodes. */
export const applyAssignTasks: CommandHandler<"assign-tasks"> = (draft, command) => {
  for (const item of command.items) {
    const reason = assign(draft, item);
    if (reason !== undefined) draft.skip(item.taskId, reason);
  }
  writeVolumeLabels(draft);
  return draft.accept();
};

/** Rechecks the node, which may have gone down or been drained since the decision. */
function assign(draft: StoreDraft, { taskId, nodeId, generic }: AssignItem): string | undefined {
  const task = draft.tasks.get(taskId);
  if (task === undefined) return "task is gone";
  if (!isActiveTask(task)) return "task is no longer wanted";
  const node = draft.nodes.get(nodeId);
  if (node === undefined) return "node is gone";
  if (node.status.state !== "ready") return `node is ${node.status.state}`;
  const { availability } = node.spec;
  const isReserved =
    isNodeReserved(node.spec) && draft.ctx.commandVersion >= FEATURES.reservedNodes;
  if (availability !== "active" && !isReserved) return `node is on ${availability}`;
  const given = generic === undefined ? {} : { generic };
  const message = "scheduler assigned task to node";
  const status = { state: "assigned", at: draft.ctx.wall, message } as const;
  const moved = transitionTask(
    draft,
    { ...task, nodeId, ...given },
    { status, owner: "scheduler" },
  );
  if (moved) recordPlacement(draft, task, node);
  return moved ? undefined : `task is ${task.status.state}`;
}

/**
 * Records why tasks stay pending. `service ps` shows the text. Updates only `pending` tasks. A task
 * in state `new` keeps its reason for lacking an address.
 */
export const applySetPendingReasons: CommandHandler<"explain-tasks"> = (draft, command) => {
  for (const { taskId, ...reason } of command.items) {
    const task = draft.tasks.get(taskId);
    if (task === undefined) draft.skip(taskId, "task is gone");
    else if (task.status.state !== "pending") draft.skip(taskId, `task is ${task.status.state}`);
    else if (task.status.error === reason.error) draft.skip(taskId, "unchanged");
    else {
      const { errorCode: _replaced, ...status } = task.status;
      draft.tasks.put({ ...task, status: { ...status, ...reason } });
    }
  }
  return draft.accept();
};

/**
 * Applies an agent's task status reports. A node may report only on its own tasks. Other items are
 * skipped.
 */
export const applyTaskStatusReports: CommandHandler<"report-tasks"> = (draft, command) => {
  for (const { taskId, status } of command.items) {
    const task = draft.tasks.get(taskId);
    let reason: string | undefined;
    if (task === undefined) reason = "task is gone";
    else if (task.nodeId !== command.nodeId) reason = "task is not on this node";
    else if (task.status.state === status.state) reason = refresh(draft, task, status);
    else if (!transitionTask(draft, task, { status, owner: "agent" })) {
      reason = `illegal transition ${task.status.state} to ${status.state}`;
    } else recordTaskState(draft, { ...task, status }, command.nodeId);
    if (reason !== undefined) draft.skip(taskId, reason);
  }
  writeVolumeLabels(draft);
  return draft.accept();
};

/** Applies a report of an unchanged state: updates details such as a warning, but not the time. */
function refresh(draft: StoreDraft, task: Task, report: TaskStatus): string | undefined {
  if (isTerminal(task.status.state)) return "task has ended";
  const status = { ...report, at: task.status.at };
  if (isDeepEqual(status, task.status)) return "unchanged";
  draft.tasks.put(withStatus(draft, task, status));
  return undefined;
}

/** Sets tasks' desired state to running, shutdown or remove. It only ever moves forward. */
export const applySetDesiredState: CommandHandler<"set-desired"> = (draft, command) => {
  for (const { taskId, desired, reason } of command.items) {
    const task = draft.tasks.get(taskId);
    if (task === undefined) draft.skip(taskId, "task is gone");
    else if (!advanceDesiredState(draft, task, desired))
      draft.skip(taskId, `already ${task.desired}`);
    else if (desired !== "running") storeReason(draft, task, reason);
  }
  return draft.accept();
};

/** Stores the reason for a stop on the slot, because only the agent writes the task's status. */
function storeReason(draft: StoreDraft, task: Task, reason: string): void {
  const slot = draft.slots.get(slotKey(task.serviceId, task.slot));
  if (slot?.taskId !== task.id || slot.reason === reason) return;
  const { stoppedLocally: _stopped, drainedNode: _drained, ...rest } = slot;
  draft.slots.put({ ...rest, reason });
}

/** Names the component that may end a task in each state, without a report from its agent. */
const OWNERS: Partial<Record<TaskState, TransitionOwner>> = {
  orphaned: "leader",
  shutdown: "orchestrator",
};

/** Ends tasks that no agent will report on: tasks on lost nodes, and unassigned tasks. */
export const applyEndTasks: CommandHandler<"end-tasks"> = (draft, command) => {
  for (const { taskId, state, message } of command.items) {
    const task = draft.tasks.get(taskId);
    const owner = OWNERS[state];
    const status = { state, at: draft.ctx.wall, message };
    if (task === undefined) draft.skip(taskId, "task is gone");
    else if (owner === undefined || !transitionTask(draft, task, { status, owner })) {
      draft.skip(taskId, `illegal transition ${task.status.state} to ${state}`);
    }
  }
  return draft.accept();
};

/**
 * Deletes the task rows that the reaper found to be no longer needed. Deletes only ended tasks, so
 * an address is never freed while a process may still use it.
 */
export const applyDeleteTasks: CommandHandler<"delete-tasks"> = (draft, command) => {
  for (const taskId of command.taskIds) {
    const reason = deleteEndedTask(draft, taskId);
    if (reason !== undefined) draft.skip(taskId, reason);
  }
  return draft.accept();
};

function deleteEndedTask(draft: StoreDraft, taskId: TaskId): string | undefined {
  const task = draft.tasks.get(taskId);
  if (task === undefined) return "task is gone";
  if (!isTerminal(task.status.state)) return `task is ${task.status.state}`;
  const slot = draft.slots.get(slotKey(task.serviceId, task.slot));
  if (slot?.taskId === taskId) return "task is its slot's current one";
  deleteTask(draft, task);
  return undefined;
}
