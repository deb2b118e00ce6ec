/**
 * Places a group of identical tasks (same service and version), best node first. Also explains why
 * the remaining tasks found no node.
 */
import type { TaskId } from "@skein/common/ids";
import type { Node } from "@skein/common/model/node";
import type { TaskSpec } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import type { NodeCandidate } from "./filter.ts";
import { buildPipeline, explainFilters, passesFilters } from "./pipeline.ts";
import type { PlacementTracker, TaskPlacement } from "./placement-tracker.ts";
import { NodeScan } from "./scan.ts";
import { buildSpreadTree, findBestNode, listSpreadLabels, recordPlacement } from "./spread.ts";

/** Task groups up to this size scan every node for each task. Larger groups use a tree. */
const SCAN_TASKS_MAX = 4;
/**
 * Largest group of constrained tasks placed through the scheduler's node index. The index tests
 * unsuitable nodes again for every task, which is too slow for a larger group.
 */
const INDEXED_TASKS_MAX = 16;

export interface PlacementExplanation {
  readonly taskId: TaskId;
  readonly error: string;
  readonly errorCode?: string;
}

export interface TaskGroup {
  readonly first: Task;
  /** In the order of placement. `first` represents all of them in the filters. */
  readonly tasks: readonly Task[];
  /** The spec whose placement rules apply. */
  readonly spec: TaskSpec;
  /** Narrows the choice among the nodes that pass the filters. */
  readonly admits?: (node: Node) => boolean;
}

export interface GroupPlacement {
  readonly placements: readonly TaskPlacement[];
  readonly left: readonly Task[];
}

/** Returns the placements and the tasks that found no node. */
export function scheduleTaskGroup(tracker: PlacementTracker, group: TaskGroup): GroupPlacement {
  if (group.first.pinnedTo !== undefined) return placePinned(tracker, group);
  const placements: TaskPlacement[] = [];
  const next = createChooser(tracker, group);
  for (const task of group.tasks) {
    const placement = next(task);
    if (placement === undefined) break;
    placements.push(placement);
  }
  return { placements, left: group.tasks.slice(placements.length) };
}

/** Places tasks of a global service. Each task goes to its slot's node or stays pending. */
function placePinned(tracker: PlacementTracker, { first, tasks }: TaskGroup): GroupPlacement {
  const pipeline = buildPipeline(tracker.view, first);
  const nodes = new Map(tracker.candidates(first).map((node) => [node.info.id, node]));
  const placements: TaskPlacement[] = [];
  const left: Task[] = [];
  for (const task of tasks) {
    const candidate = task.pinnedTo === undefined ? undefined : nodes.get(task.pinnedTo);
    if (candidate === undefined || !passesFilters(pipeline, candidate)) {
      left.push(task);
      continue;
    }
    placements.push(tracker.place(task, candidate));
  }
  return { placements, left };
}

type Choose = (task: Task) => TaskPlacement | undefined;

/** Returns a function that picks the best node for the next task and books the task there. */
function createChooser(tracker: PlacementTracker, group: TaskGroup): Choose {
  const { first, tasks, spec } = group;
  const pipeline = buildPipeline(tracker.view, first);
  const admissible = (candidate: NodeCandidate): boolean =>
    passesFilters(pipeline, candidate) && group.admits?.(candidate.info.node) !== false;
  const isPlain = listSpreadLabels(spec).length === 0 && spec.strategy !== "binpack";
  // The fast path searches an index of nodes by task count. With filters besides readiness, it
  // would test the same unfit nodes for every task. That is acceptable only for a small group.
  const isQuick = pipeline.filters.length === 1 || tasks.length <= INDEXED_TASKS_MAX;
  if (!isPlain || !isQuick) return createFullChooser(tracker, group, admissible);
  let full: Choose | undefined;
  return (task) => {
    const candidate = full === undefined ? tracker.findEmptiest(first, admissible) : undefined;
    if (candidate !== undefined) return tracker.place(task, candidate);
    full ??= createFullChooser(tracker, group, admissible);
    return full(task);
  };
}

function createFullChooser(
  tracker: PlacementTracker,
  { first, tasks, spec }: TaskGroup,
  admissible: (candidate: NodeCandidate) => boolean,
): Choose {
  const candidates = tracker.candidates(first);
  const labels = listSpreadLabels(spec);
  if (tasks.length <= SCAN_TASKS_MAX) {
    const scan = new NodeScan(candidates, labels);
    return (task) => {
      const candidate = scan.take(admissible);
      return candidate === undefined ? undefined : tracker.place(task, candidate);
    };
  }
  const tree = buildSpreadTree(candidates, labels, admissible);
  return (task) => {
    const candidate = findBestNode(tree);
    if (candidate === undefined) return undefined;
    const placement = tracker.place(task, candidate);
    recordPlacement(tree, admissible(candidate));
    return placement;
  };
}

/** Explains why the tasks have no node. Skips tasks whose status already has that text. */
export function explainUnscheduledGroup(
  tracker: PlacementTracker,
  { first, tasks }: TaskGroup,
): readonly PlacementExplanation[] {
  const pipeline = buildPipeline(tracker.view, first);
  const candidates = tracker.candidates(first);
  const all = explainFilters(pipeline, candidates);
  const nodes = new Map(candidates.map((node) => [node.info.id, node]));
  const explain = ({ pinnedTo }: Task): typeof all => {
    if (pinnedTo === undefined) return all;
    const node = nodes.get(pinnedTo);
    return explainFilters(pipeline, node === undefined ? [] : [node]);
  };
  return tasks
    .map((task) => ({ task, ...explain(task) }))
    .filter(({ task, error }) => task.status.error !== error)
    .map(({ task, ...reason }) => ({ taskId: task.id, ...reason }));
}
