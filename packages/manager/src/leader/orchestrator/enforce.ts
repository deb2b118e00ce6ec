/**
 * The constraint enforcer. It moves a task off a node that no longer meets the task's constraints
 * (a label or role changed), is reserved for other tasks, or runs more replicas than now allowed.
 *
 * A serving task keeps serving until its replacement does, so a typo in a constraint stops nothing
 * at once. If the two must not overlap, it serves until its replacement has a node. Any other task
 * is asked to stop, and the restart supervisor then refills its slot. As in Swarm, paused and
 * drained nodes are ignored: a paused node keeps its tasks, and a drained node loses them anyway.
 */

import { type NodeId, taskId } from "@skein/common/ids";
import type { Node } from "@skein/common/model/node";
import { isNodeReserved } from "@skein/common/model/node";
import type { Service } from "@skein/common/model/service";
import { isSingleton } from "@skein/common/model/singleton";
import { slotKey } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import type { Command } from "../../store/command.ts";
import type { ControllerContext, ControllerDecision } from "../../store/decision.ts";
import { batchCommands } from "../../store/in-batches.ts";
import type { ClusterView } from "../../store/view.ts";
import { acceptsNewTask, isExcludedByReservation } from "../scheduler/availability.ts";
import { findUnmetConstraint } from "../scheduler/constraint.ts";
import { getPlacementSpec } from "../scheduler/pipeline.ts";
import type { FillSlotItem, SetDesiredStateItem } from "./fill-item.ts";
import { buildFillSlotItem, buildShutdownItems, planMoveTimes } from "./fill-item.ts";
import { isLeftToFinish } from "./job-policy.ts";
import { mayOverlap } from "./overlap.ts";
import { getRestartCondition } from "./restart-policy.ts";
import { isServing, isTaskWanted, listSlotStates } from "./slot-state.ts";
import { createServiceCache, decideChangedServices } from "./unchanged-services.ts";
import { getUpdateConfig } from "./update-config.ts";

const cache = createServiceCache();

export function enforceConstraints(context: ControllerContext): ControllerDecision {
  return decideChangedServices(cache, context, (service) => ({
    commands: decideService(context, service),
  }));
}

function decideService(
  { view, now, newId }: ControllerContext,
  service: Service,
): readonly Command[] {
  const ends = [...findInTheWay(view, service)];
  const fills: FillSlotItem[] = [];
  const { id: serviceId } = service;
  for (const item of findMisplacedTasks(view, service)) {
    const task = view.tasks.get(item.taskId);
    // A fallback that recovers gets its slot back first (fallback.ts).
    if (task === undefined || task.fallback === true) continue;
    const slot = view.slots.get(slotKey(serviceId, task.slot));
    if (slot?.taskId !== task.id) {
      // `retire` stops tasks that are still serving until their replacement is ready.
      if (slot?.servesUntil === undefined) ends.push(item);
    } else if (
      isServing(task) &&
      task.iteration === undefined &&
      getRestartCondition(task) !== "none"
    ) {
      const times = planMoveTimes(view, now, task);
      const successor = { taskId: taskId(newId()), failures: 0, reason: item.reason, ...times };
      fills.push(buildFillSlotItem(service, slot, successor));
    } else {
      ends.push(item);
    }
  }
  return [
    ...batchCommands(ends, (items) => ({ kind: "set-desired", items }) as const),
    ...batchCommands(fills, (items) => ({ kind: "fill-slots", serviceId, items }) as const),
  ];
}

/** Finds the moved tasks that must end before their replacements can start. */
function findInTheWay(view: ClusterView, service: Service): readonly SetDesiredStateItem[] {
  return listSlotStates(view, service).flatMap(({ slot, task, others }) => {
    if (slot.servesUntil === undefined || task?.nodeId === undefined) return [];
    // The slot may have gone on to an update in which the tasks do overlap.
    const isHeld = task.desired === "ready" && slot.failures === 0;
    if (!isHeld && getUpdateConfig(service).order !== "stop-first") return [];
    return others()
      .filter((other) => isTaskWanted(other) && other.fallback !== true)
      .filter((other) => !mayOverlap(view, other, "move"))
      .flatMap((other) => buildShutdownItems(other, `replaced by task ${task.id}`));
  });
}

/** Returns a shutdown item for each task that must leave its node. */
export function findMisplacedTasks(
  view: ClusterView,
  service: Service,
): readonly SetDesiredStateItem[] {
  const items: SetDesiredStateItem[] = [
    ...findOverLimit(view, service),
    ...findSuperseded(view, service),
  ];
  for (const task of view.tasksOfService(service.id)) {
    if (task.nodeId === undefined || isTerminal(task.status.state)) continue;
    if (task.pinnedTo !== undefined) continue; // global.ts removes its slot.
    if (isLeftToFinish(view, service, task)) continue;
    const node = view.nodes.get(task.nodeId);
    const reason = node && explainMisfit(node, getPlacementSpec(view, task).constraints);
    if (reason !== undefined) items.push(...buildShutdownItems(task, reason));
  }
  return items;
}

/** Returns undefined if a task with these constraints may stay on the node. */
function explainMisfit(node: Node, constraints: readonly string[]): string | undefined {
  if (node.spec.availability !== "active" && !isNodeReserved(node.spec)) return undefined;
  const name = node.description.hostname;
  const unmet = findUnmetConstraint(constraints, node);
  if (unmet !== undefined) return `node ${name} no longer satisfies ${unmet}`;
  return isExcludedByReservation(node, constraints) ? `node ${name} is reserved` : undefined;
}

/**
 * Finds replicas above the per-node limit, in the highest slots. They exist only after the limit
 * was lowered, because placement never exceeds it.
 */
function findOverLimit(view: ClusterView, service: Service): readonly SetDesiredStateItem[] {
  const { maxReplicasPerNode: max = 0, constraints } = service.spec.task;
  if (max === 0) return [];
  const counts = new Map<NodeId, number>();
  return listSlotStates(view, service).flatMap(({ task }) => {
    if (task?.nodeId === undefined || !isTaskWanted(task) || isTerminal(task.status.state))
      return [];
    const node = view.nodes.get(task.nodeId);
    if (node === undefined || task.taskIndex !== service.taskIndex) return [];
    if (!acceptsNewTask(node, constraints)) return [];
    const count = (counts.get(node.id) ?? 0) + 1;
    counts.set(node.id, count);
    if (count <= max || isLeftToFinish(view, service, task)) return [];
    return buildShutdownItems(
      task,
      `node ${node.description.hostname} runs more than ${max} replicas`,
    );
  });
}

/** A singleton cannot start beside a task that an earlier update or drain left serving. */
function findSuperseded(view: ClusterView, service: Service): readonly SetDesiredStateItem[] {
  return listSlotStates(view, service)
    .filter(({ task }) => task !== undefined && isSingleton(task.spec))
    .flatMap(({ others }) => others().filter(({ status }) => !isTerminal(status.state)))
    .flatMap((task) => buildShutdownItems(task, "the service is a singleton"));
}
