/** The tasks that have yet to leave a drained node, and those that found no other. */
import type { DrainItem } from "@skein/common/api/drain-response";
import type { ClusterProblem } from "@skein/common/api/status-response";
import type { Node } from "@skein/common/model/node";
import { classifyProblem } from "@skein/common/model/problem-kinds";
import { slotKey, type Task, taskName, wasDrainedFrom } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import type { StoreTime } from "@skein/common/time";
import {
  describeMigrationWait,
  findDrainMigration,
  formatMigrationStop,
} from "../../leader/orchestrator/migrations.ts";
import {
  isTaskLive,
  isTaskWanted,
  listActiveServices,
  listSlotStates,
  type SlotState,
} from "../../leader/orchestrator/slot-state.ts";
import { describeOperation, findMovingSet } from "../../leader/volumes/sets/holds.ts";
import { isFallbackTask } from "../../store/fallback.ts";
import { nodeName } from "../../store/node-name.ts";
import type { ClusterView } from "../../store/view.ts";
import type { DrainContext } from "./context.ts";

export function listTaskItems({ view, now }: DrainContext, node: Node): readonly DrainItem[] {
  if (node.spec.availability !== "drain") return [];

  const leaving = view
    .tasksOfNode(node.id)
    .filter((task) => isTaskLive(view, task))
    .map((task) => ({
      kind: findDrainMigration(view, task, now) ? "migration" : "task",
      effect: "pending",
      text: explainDrainingTask(view, task, now).text,
    }));
  return [...leaving, ...listStartingReplacements(view, node).map(describeReplacement)];
}

/** Why a task is still on a drained node. `until` is its deadline, if it has one. */
export function explainDrainingTask(
  view: ClusterView,
  task: Task,
  now: StoreTime,
): { readonly text: string; readonly until?: number } {
  const name = taskName(task);
  if (!isTaskWanted(task)) return { text: `${name} is being stopped` };
  if (isFallbackTask(task)) return { text: `${name} is stopped when its replacement serves` };

  const slot = view.slots.get(slotKey(task.serviceId, task.slot));
  const next = slot?.taskId === undefined ? undefined : view.tasks.get(slot.taskId);
  if (next !== undefined && next.id !== task.id) {
    const why = next.status.error === undefined ? "" : ` (${next.status.error})`;
    const text = `${name} serves until its replacement does, which is ${next.status.state}${why}`;
    return { text, until: slot?.servesUntil ?? 0 };
  }

  const migration = findDrainMigration(view, task, now);
  if (migration) return { text: `${name} stays, waiting for ${describeMigrationWait(migration)}` };

  const moving = findMovingSet(view, task);
  if (moving === undefined) return { text: `${name} is about to be replaced` };
  if (moving.operation) return { text: `${name} runs while ${describeOperation(moving)}` };
  return {
    text: `${name} runs until its volumes have moved; a drain moves one volume set at a time`,
  };
}

/** The successors of the node's tasks that do not run yet. */
function listStartingReplacements(view: ClusterView, node: Node): readonly Task[] {
  // The history limit may have deleted the earlier task.
  const isFromNode = ({ slot, others }: SlotState): boolean =>
    wasDrainedFrom(slot, node.id, node.description.hostname) || others().at(-1)?.nodeId === node.id;
  return listActiveServices(view)
    .flatMap((service) => listSlotStates(view, service))
    .filter(({ task }) => task !== undefined && isStarting(task) && task.nodeId !== node.id)
    .filter(isFromNode)
    .flatMap(({ task }) => task ?? []);
}

function isStarting(task: Task): boolean {
  return isTaskWanted(task) && task.status.state !== "running" && !isTerminal(task.status.state);
}

function describeReplacement(task: Task): DrainItem {
  const name = taskName(task);
  const { error } = task.status;
  if (task.nodeId !== undefined) {
    return { kind: "task", effect: "pending", text: `${name} is starting on another node` };
  }

  // The scheduler has not looked at it yet.
  if (error === undefined) return { kind: "task", effect: "pending", text: `${name} needs a node` };

  const text = `${name} runs on no other node: ${error}`;
  return { kind: "task", effect: "unavailable", text, remedy: `skein explain ${name}` };
}

/** A drain waits for a migration without a deadline, so the status says that it does. */
export function findDrainProblems(
  view: ClusterView,
  node: Node,
  now: StoreTime,
): readonly ClusterProblem[] {
  if (node.spec.availability !== "drain") return [];

  const [job] = view
    .tasksOfNode(node.id)
    .flatMap((one) => findDrainMigration(view, one, now) ?? []);
  if (job === undefined) return [];

  return [
    {
      ...classifyProblem("drain-waiting", nodeName(node)),
      object: `node ${nodeName(node)}`,
      problem: `its drain waits for the migration ${job.spec.name} to end`,
      remedy: `it then continues by itself. To stop the migration: ${formatMigrationStop(job)}`,
    },
  ];
}
