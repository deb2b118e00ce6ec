/**
 * The scheduler (Swarm's `manager/scheduler`). It assigns a node to each pending task that is still
 * wanted, or records why no node fits. Identical tasks (same service and version) form a group, and
 * the filters are set up once per group. Each placement books its resources at once, so the
 * decisions of one run are consistent with each other.
 *
 * Preemption and rebalancing are left out on purpose: a placement is final.
 *
 * Invariants, checked against a naive oracle in schedule.property.test.ts:
 *   P1. A task goes only to a node that every filter admits, counting what this run already placed.
 *   P2. No admissible node in the chosen branch is better (`isBetterNode`) than the chosen node.
 *   P3. A second run on the resulting state decides nothing, unless the first run reached
 *       `SCHEDULE_TASKS_MAX`.
 */

import { compareIds, type ServiceId } from "@skein/common/ids";
import { isSingleton } from "@skein/common/model/singleton";
import type { Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import type { StoreTime } from "@skein/common/time";
import type { ControllerContext, ControllerDecision } from "../../store/decision.ts";
import { batchCommands } from "../../store/in-batches.ts";
import { nodeName } from "../../store/node-name.ts";
import { explainRehearsalHold } from "../../store/rehearsal.ts";
import type { ClusterView } from "../../store/view.ts";
import { explainHandoverWait } from "../orchestrator/handover.ts";
import { VolumePlacer } from "../volumes/placement.ts";
import { explainRestoreWait } from "../volumes/restore-waits.ts";
import { explainSetHold } from "../volumes/sets/holds.ts";
import { AwaitedNodes } from "./awaited-nodes.ts";
import { explainDependencyWait } from "./dependencies.ts";
import { awaitsLocalNode } from "./local-stop.ts";
import { explainMigrationStartWait } from "./migrations.ts";
import { getNodeLoadCache } from "./node-cache.ts";
import { isTaskActive } from "./node-info.ts";
import { getPlacementSpec } from "./pipeline.ts";
import type { PlacementExplanation, TaskGroup } from "./place-group.ts";
import { explainUnscheduledGroup, scheduleTaskGroup } from "./place-group.ts";
import { PlacementTracker, type TaskPlacement } from "./placement-tracker.ts";

/**
 * Tasks placed per scheduler run: about 10 ms at 5,000 nodes. Further tasks wait for a later run.
 */
const SCHEDULE_TASKS_MAX = 1000;
/** Pending tasks that the scheduler takes at once, so it sorts no more than it can place. */
const SCHEDULE_CHUNK_TASKS = 1000;

export function scheduleTasks(context: ControllerContext): ControllerDecision {
  if (!context.view.pendingTasks().some(isSchedulable)) return { commands: [] };
  const { pending, waiting, again } = holdForNodes(context);
  const tracker = new PlacementTracker(context, getNodeLoadCache(context.view));
  const placements: TaskPlacement[] = [];
  const leftOver = new Map<string, TaskGroup>();
  const volumes = new VolumePlacer(tracker);
  for (let from = 0; from < pending.length; from += SCHEDULE_CHUNK_TASKS) {
    const chunk = pending.slice(from, from + SCHEDULE_CHUNK_TASKS);
    for (const group of groupTasks(context, chunk)) {
      const remaining = SCHEDULE_TASKS_MAX - placements.length;
      if (remaining === 0) break;
      const service = context.view.services.get(group.first.serviceId);
      const reason =
        explainRehearsalHold(context.view, group.first) ??
        explainDependencyWait(context.view, service) ??
        explainSingletonWait(context.view, group.first) ??
        explainHandoverWait(context.view, group.first) ??
        explainMigrationStartWait(context.view, service);
      if (reason !== undefined) {
        waiting.push(...explained(group.tasks, reason));
        continue;
      }
      const tasks = group.tasks.slice(0, remaining);
      placements.push(
        ...volumes.place({ ...group, tasks }, (free) => place(tracker, free, leftOver)),
      );
    }
    if (placements.length === SCHEDULE_TASKS_MAX) break;
  }
  // Explain last, because the placements of later groups can change the reason (P3).
  const full = [...leftOver.values()].flatMap((group) => explainUnscheduledGroup(tracker, group));
  const explanations = [...waiting, ...volumes.explainWaiting(), ...full];
  return {
    ...(again === undefined ? {} : { again }),
    commands: [
      ...batchCommands(placements, (items) => ({ kind: "assign-tasks", items })),
      ...batchCommands(explanations.slice(0, SCHEDULE_TASKS_MAX), (items) => ({
        kind: "explain-tasks",
        items,
      })),
    ],
  };
}

interface Held {
  /** The tasks to place. */
  readonly pending: readonly Task[];
  readonly waiting: PlacementExplanation[];
  readonly again: StoreTime | undefined;
}

/** Sets aside the tasks that wait for their volumes, or for a node to return (awaited-nodes.ts). */
function holdForNodes(context: ControllerContext): Held {
  const awaited = new AwaitedNodes(context);
  const pending: Task[] = [];
  const waiting: PlacementExplanation[] = [];
  let again: StoreTime | undefined;
  for (const task of context.view.pendingTasks()) {
    const hold = isSchedulable(task)
      ? (explainSetHold(context.view, task) ?? explainRestoreWait(context.view, task))
      : undefined;
    if (hold !== undefined) {
      waiting.push(...explained([task], hold));
      continue;
    }
    const wait = isSchedulable(task) ? awaited.findWait(task) : undefined;
    if (wait === undefined) pending.push(task);
    if (wait?.reason !== undefined) waiting.push(...explained([task], wait.reason));
    if (wait?.until !== undefined && (again === undefined || wait.until < again))
      again = wait.until;
  }
  return { pending, waiting, again };
}

/** Nodes only fill up during a run, so a group that already found no node is not tried again. */
function place(
  tracker: PlacementTracker,
  group: TaskGroup,
  leftOver: Map<string, TaskGroup>,
): readonly TaskPlacement[] {
  const { serviceId, taskIndex } = group.first;
  const key = `${serviceId}/${taskIndex}/${awaitsLocalNode(tracker.view, group.first)}`;
  const known = leftOver.get(key);
  const isPinned = group.first.pinnedTo !== undefined;
  const isKnownFull = known !== undefined && !isPinned;
  const { placements, left } = isKnownFull
    ? { placements: [], left: group.tasks }
    : scheduleTaskGroup(tracker, group);
  if (left.length > 0) leftOver.set(key, { ...group, tasks: [...(known?.tasks ?? []), ...left] });
  return placements;
}

/** Gives the tasks this explanation. Skips tasks whose status already has it. */
function explained(tasks: readonly Task[], error: string): readonly PlacementExplanation[] {
  return tasks
    .filter(({ status }) => status.error !== error)
    .map(({ id }) => ({ taskId: id, error }));
}

/** True for an active pending task. A task in state `new` still waits for its addresses. */
function isSchedulable(task: Task): boolean {
  return task.status.state === "pending" && isTaskActive(task);
}

interface Waiting {
  readonly first: Task;
  readonly tasks: Task[];
  since: number;
}

/** The longest-waiting groups come first, so a flood of new tasks does not starve them. */
function groupTasks({ view }: ControllerContext, pending: readonly Task[]): readonly TaskGroup[] {
  const byService = new Map<ServiceId, Waiting[]>();
  for (const task of pending) {
    if (!isSchedulable(task)) continue;
    const groups = byService.get(task.serviceId);
    const group = groups?.find(
      ({ first }) =>
        first.taskIndex === task.taskIndex &&
        awaitsLocalNode(view, first) === awaitsLocalNode(view, task),
    );
    if (group !== undefined) {
      group.tasks.push(task);
      if (task.stateSince < group.since) group.since = task.stateSince;
      continue;
    }
    const fresh = { first: task, tasks: [task], since: task.stateSince };
    if (groups === undefined) byService.set(task.serviceId, [fresh]);
    else groups.push(fresh);
  }
  return [...byService.values()]
    .flat()
    .sort((a, b) => a.since - b.since || compareFirst(a.first, b.first))
    .map(({ first, tasks }) => ({ first, tasks, spec: getPlacementSpec(view, first) }));
}

function compareFirst(a: Task, b: Task): number {
  return compareIds(a.serviceId, b.serviceId) || a.taskIndex - b.taskIndex;
}

/**
 * A singleton task gets a node only after all other tasks with its service name have ended. Returns
 * the reason to wait, as shown by `service ps`, or undefined if the task may be placed.
 */
function explainSingletonWait(view: ClusterView, task: Task): string | undefined {
  if (!isSingleton(task.spec)) return undefined;
  const previous = view.services
    .list()
    // A removed service of the same name may still have its task.
    .filter(({ spec }) => spec.name === task.serviceName)
    .flatMap(({ id }) => view.tasksOfService(id))
    .find(({ id, status }) => id !== task.id && !isTerminal(status.state));
  if (previous === undefined) return undefined;
  const node = previous.nodeId === undefined ? undefined : view.nodes.get(previous.nodeId);
  if (node?.status.state !== "down") return "waiting for the previous task to stop";
  const name = nodeName(node);
  return isSingleton(previous.spec)
    ? `waiting for the lease of the task on ${name} to expire`
    : `waiting for the task on ${name}, which has no lease; restart or remove the node`;
}
