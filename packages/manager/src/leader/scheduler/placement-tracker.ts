/**
 * Tracks which tasks are on which node during one scheduler run. Each placement counts for all
 * later placements in the run, across services.
 */

import type { NodeId, ServiceId, TaskId } from "@skein/common/ids";
import { isNodeFailure } from "@skein/common/model/restart-backoff";
import { slotKey, type Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { findWriteFault } from "@skein/common/model/write-fault";
import type { ControllerContext } from "../../store/decision.ts";
import type { ClusterView } from "../../store/view.ts";
import { isRefusedForRoom, needsReserve } from "./disk-room.ts";
import type { NodeCandidate } from "./filter.ts";
import { countSpareAttempts } from "./joined-machines.ts";
import { createNodeLoadCache, type NodeLoadCache } from "./node-cache.ts";
import { chooseGenericUnits, isTaskActive } from "./node-info.ts";
import { getPlacementSpec } from "./pipeline.ts";

/** Recent task failures of a service on one node after which that node is tried last. */
const NODE_FAILURES_MAX = 5;
/** How long a failure counts against its node. */
const NODE_FAILURES_WINDOW_MS = 300_000;

export interface TaskPlacement {
  readonly taskId: TaskId;
  readonly nodeId: NodeId;
  readonly generic?: Readonly<Record<string, string>>;
}

export class PlacementTracker {
  readonly #context: ControllerContext;
  readonly #nodes: NodeLoadCache;
  /** Filled on first use of each service. */
  readonly #services = new Map<ServiceId, ServiceCounts>();

  /** Only controllers pass the cached `nodes`. Other callers get a fresh count. */
  constructor(
    context: ControllerContext,
    nodes: NodeLoadCache = createNodeLoadCache(context.view),
  ) {
    this.#context = context;
    this.#nodes = nodes;
  }

  get view(): ClusterView {
    return this.#context.view;
  }

  /**
   * All nodes, scored for this task's service and version. The objects are reused, so each call
   * overwrites the previous result.
   */
  candidates(task: Task): readonly NodeCandidate[] {
    const { wanted, leaving, failed } = this.#getCounts(task.serviceId);
    const failing = failingNodes(this.view, failed, task.taskIndex);
    const packs = getPlacementSpec(this.#context.view, task).strategy === "binpack";
    const { candidates } = this.#nodes;
    const nodeCount = candidates.length;
    let rank = rotation(task.serviceId, nodeCount);
    for (const candidate of candidates) {
      const { id, node } = candidate.info;
      candidate.serviceTasks = wanted.size === 0 ? 0 : (wanted.get(id) ?? 0);
      candidate.leaving = leaving.size === 0 ? 0 : (leaving.get(id) ?? 0);
      candidate.packs = packs;
      if (findWriteFault(node.description)) candidate.penalty = 3;
      else if (failing.size > 0 && failing.has(id)) candidate.penalty = 2;
      else candidate.penalty = needsReserve(this.view, task, node) ? 1 : 0;
      candidate.rank = rank;
      rank = rank + 1 === nodeCount ? 0 : rank + 1;
    }
    return candidates;
  }

  /**
   * A fast path for tasks without spread preferences or `binpack`. Returns the emptiest admissible
   * node that has no task of the service and no penalty; no other node can be better. If the result
   * is undefined, the caller must compare all nodes.
   */
  findEmptiest(
    task: Task,
    admissible: (candidate: NodeCandidate) => boolean,
  ): NodeCandidate | undefined {
    const { wanted, failed } = this.#getCounts(task.serviceId);
    const failing = failingNodes(this.view, failed, task.taskIndex);
    const nodeCount = this.#nodes.candidates.length;
    const start =
      nodeCount === 0 ? 0 : (nodeCount - rotation(task.serviceId, nodeCount)) % nodeCount;
    return this.#nodes.emptiest(start, (candidate) => {
      const { id, node } = candidate.info;
      if (wanted.has(id) || failing.has(id) || needsReserve(this.view, task, node)) return false;
      if (findWriteFault(node.description)) return false;
      candidate.serviceTasks = 0;
      candidate.leaving = 0;
      return admissible(candidate);
    });
  }

  /** One node with the counts of this task's service, for the filters. It is not scored. */
  findCandidate(task: Task, nodeId: NodeId): NodeCandidate | undefined {
    const candidate = this.#nodes.find(nodeId);
    if (candidate === undefined) return undefined;
    const { wanted, leaving } = this.#getCounts(task.serviceId);
    candidate.serviceTasks = wanted.get(nodeId) ?? 0;
    candidate.leaving = leaving.get(nodeId) ?? 0;
    return candidate;
  }

  /** For a dry run: frees what the task holds, as if it had ended. */
  release(task: Task): void {
    const candidate = task.nodeId && this.findCandidate(task, task.nodeId);
    if (!candidate || isTerminal(task.status.state)) return;
    this.#nodes.release(candidate, task);
    if (isTaskActive(task)) this.leave(task, candidate);
  }

  /** Books the task on the node. The result includes the generic resources that the task gets. */
  place(task: Task, candidate: NodeCandidate): TaskPlacement {
    const placement = { taskId: task.id, nodeId: candidate.info.id };
    const generic = task.spec.generic === undefined ? {} : chooseGenericUnits(candidate.info, task);
    const isGiven = Object.keys(generic).length > 0;
    this.#nodes.reserve(candidate, isGiven ? { ...task, generic } : task);
    candidate.serviceTasks += 1;
    this.#getCounts(task.serviceId).wanted.set(candidate.info.id, candidate.serviceTasks);
    return isGiven ? { ...placement, generic } : placement;
  }

  /**
   * Stops counting a task that will move away. It keeps its resources on the node until it ends.
   */
  leave(task: Task, candidate: NodeCandidate): void {
    candidate.serviceTasks -= 1;
    this.#getCounts(task.serviceId).wanted.set(candidate.info.id, candidate.serviceTasks);
  }

  #getCounts(id: ServiceId): ServiceCounts {
    const known = this.#services.get(id);
    if (known !== undefined) return known;
    const since = this.#context.now - NODE_FAILURES_WINDOW_MS;
    const counts: ServiceCounts = { wanted: new Map(), leaving: new Map(), failed: [] };
    const { view } = this.#context;
    const isLimited = (view.services.get(id)?.spec.task.maxReplicasPerNode ?? 0) > 0;
    for (const task of view.tasksOfService(id)) {
      if (task.nodeId === undefined) continue;
      if (isTaskActive(task)) {
        addOne(counts.wanted, task.nodeId);
        if (isLimited && hasSuccessor(view, task)) addOne(counts.leaving, task.nodeId);
      } else if (hasFailed(task) && task.stateSince > since) counts.failed.push(task);
    }
    this.#services.set(id, counts);
    return counts;
  }
}

/** One service's tasks on the nodes. */
interface ServiceCounts {
  /** The number of active tasks per node. */
  readonly wanted: Map<NodeId, number>;
  /** How many of `wanted` have a successor. Counted only if replicas per node are limited. */
  readonly leaving: Map<NodeId, number>;
  /** Tasks that failed recently. */
  readonly failed: Task[];
}

/**
 * Only failures of this version count: a bad release does not blacklist nodes for the next one. A
 * rejection is enough, because what the node lacks is still missing at the next attempt. The
 * exception is a volume, which ties the task anyway.
 */
function failingNodes(
  view: ClusterView,
  failed: readonly Task[],
  taskIndex: number,
): ReadonlySet<NodeId> {
  const counts = new Map<NodeId, number>();
  for (const task of failed) {
    if (task.nodeId === undefined || task.taskIndex !== taskIndex) continue;
    // The history may be too short to show that many failures of one slot.
    const inRow = view.slots.get(slotKey(task.serviceId, task.slot))?.failures ?? 0;
    const isLooping = inRow >= NODE_FAILURES_MAX;
    const willRepeat =
      (task.status.state === "rejected" || isLooping || countSpareAttempts(view, task) > 0) &&
      (isRefusedForRoom(task) || !isNodeFailure(task.status));
    counts.set(task.nodeId, (counts.get(task.nodeId) ?? 0) + (willRepeat ? NODE_FAILURES_MAX : 1));
  }
  const failing = [...counts].filter(([, count]) => count >= NODE_FAILURES_MAX);
  return new Set(failing.map(([id]) => id));
}

function addOne(counts: Map<NodeId, number>, node: NodeId): void {
  counts.set(node, (counts.get(node) ?? 0) + 1);
}

function hasSuccessor(view: ClusterView, { id, serviceId, slot }: Task): boolean {
  const row = view.slots.get(slotKey(serviceId, slot));
  return row !== undefined && row.taskId !== id;
}

function hasFailed(task: Task): boolean {
  return task.status.state === "failed" || task.status.state === "rejected";
}

/** The service's offset in the tie-break order of nodes. Any hash would do; this is FNV-1a. */
function rotation(id: ServiceId, nodeCount: number): number {
  let hash = 0x811c9dc5;
  for (let index = 0; index < id.length; index += 1) {
    hash = Math.imul(hash ^ id.charCodeAt(index), 0x01000193) >>> 0;
  }
  return nodeCount === 0 ? 0 : hash % nodeCount;
}
