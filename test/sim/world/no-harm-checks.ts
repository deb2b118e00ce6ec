/**
 * Checks that a node being marked down stops no task, unless the task's replacement served first.
 * It follows the store's changes and does not use the orchestrator's own bookkeeping.
 *
 * A task may also be stopped by the user (an update, a scale-down, a drain or a constraint), by its
 * own worker's shutdown, or because it is a replacement and the task before it got its slot back.
 */
import { assert } from "@skein/common/assert";
import type { TaskId } from "@skein/common/ids";
import { isSingleton } from "@skein/common/model/singleton";
import { slotKey, type Task, taskName } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import type { Manager } from "@skein/manager/manager";
import type { ClusterView } from "@skein/manager/store/view";

export class NoHarmChecks {
  /** The last log index checked. The first manager to apply an entry has it checked. */
  #index = 0;
  /** Tasks whose node is down, or that lost their slot while it was down. */
  readonly #suspects = new Set<TaskId>();
  /** Tasks that a drain, a constraint or a planned shutdown may have moved. */
  readonly #moved = new Set<TaskId>();
  /** Tasks for which a later task of the slot has served. */
  readonly #replaced = new Set<TaskId>();
  /** The log index at which each task was created. */
  readonly #createdAt = new Map<TaskId, number>();
  #survivors = 0;

  follow({ view, store }: Manager): void {
    store.onChange((changes) => {
      const index = changes[0]?.index ?? 0;
      if (index <= this.#index) return;
      this.#index = index;
      for (const change of changes.filter(({ table }) => table === "task")) {
        const { before, after } = change as { before?: Task; after?: Task };
        if (after === undefined) continue;
        if (before === undefined) this.#createdAt.set(after.id, index);
        else if (isWanted(before) && !isWanted(after)) this.#checkStop(view, before, after);
      }
      if (changes.some(({ table }) => TABLES.has(table))) this.#observe(view);
    });
  }

  counts(): Record<string, number> {
    return { "tasks that outlived a down node": this.#survivors };
  }

  #observe(view: ClusterView): void {
    for (const task of view.tasks.list()) {
      const node = task.nodeId && view.nodes.get(task.nodeId);
      if (!node || !isWanted(task)) continue;
      const isCurrent = view.slots.get(slotKey(task.serviceId, task.slot))?.taskId === task.id;
      const { constraints = [] } = view.services.get(task.serviceId)?.spec.task ?? {};
      if (node.spec.availability === "drain" || constraints.length > 0) this.#moved.add(task.id);
      const isDown = node.status.state === "down";
      if (isDown && node.status.cause === "stopped") this.#moved.add(task.id);
      if (isDown) this.#suspects.add(task.id);
      else if (isCurrent && this.#suspects.delete(task.id)) this.#survivors += 1;
      if (isCurrent) this.#replaced.delete(task.id);
      if (task.status.inRotation !== true) continue;
      for (const other of view.tasksOfService(task.serviceId)) {
        if (other.slot === task.slot && other.generation < task.generation) {
          this.#replaced.add(other.id);
        }
      }
    }
  }

  #checkStop(view: ClusterView, task: Task, after: Task): void {
    if (!this.#suspects.has(task.id) || isTerminal(after.status.state)) return;
    if (this.#replaced.has(task.id) || this.#moved.has(task.id) || isSingleton(task.spec)) return;
    const slot = view.slots.get(slotKey(task.serviceId, task.slot));
    const service = view.services.get(task.serviceId);
    if (slot?.taskId === undefined || after.desired === "remove") return;
    if (service?.taskIndex !== task.taskIndex) return;
    const isWithdrawn =
      (this.#createdAt.get(slot.taskId) ?? 0) < (this.#createdAt.get(task.id) ?? 0);
    const name = `${taskName(task)} (${task.id})`;
    assert(
      isWithdrawn,
      () => `${name} was stopped for its node being down, before a replacement served`,
    );
  }
}

const TABLES = new Set(["node", "task", "service"]);

function isWanted({ desired, status }: Task): boolean {
  return (desired === "running" || desired === "ready") && !isTerminal(status.state);
}
