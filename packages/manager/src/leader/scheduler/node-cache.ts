/**
 * Caches each node's load between scheduler runs. A run recounts only the nodes whose row or tasks
 * changed. The store returns the same immutable rows and lists until they change, so this is pure
 * memoization: a new leader with an empty cache makes the same decisions.
 *
 * Invariant N1: after `refresh`, every entry equals the result of `buildNodeInfo` for the view.
 * Tasks that a run placed are dropped from the cache by the next run, because by then the store has
 * accepted or rejected the placements.
 */
import type { NodeId } from "@skein/common/ids";
import type { Node } from "@skein/common/model/node";
import type { Task } from "@skein/common/model/task";
import type { ClusterView } from "../../store/view.ts";
import type { NodeCandidate } from "./filter.ts";
import { NodeLoadIndex } from "./node-index.ts";
import { buildNodeInfo, releaseResources, reserveResources } from "./node-info.ts";

export class NodeLoadCache {
  #nodes: readonly Node[] = [];
  /** The task list that each entry was counted from. Undefined forces a recount. */
  #lists: (readonly Task[] | undefined)[] = [];
  #candidates: NodeCandidate[] = [];
  #at = new Map<NodeId, number>();
  /** The nodes that accept new tasks, indexed by task count. */
  #index = new NodeLoadIndex(0);

  /** Sorted by node id. The objects are reused, so earlier results change with them. */
  get candidates(): readonly NodeCandidate[] {
    return this.#candidates;
  }

  refresh(view: ClusterView): void {
    const nodes = view.nodes.list();
    if (nodes !== this.#nodes && !isSameOrder(nodes, this.#nodes)) this.#begin(nodes);
    for (const [at, node] of nodes.entries()) {
      const tasks = view.tasksOfNode(node.id);
      const isKnown = this.#lists[at] === tasks && this.#nodes[at] === node;
      if (!isKnown) this.#count(at, node, tasks);
    }
    this.#nodes = nodes;
  }

  /** The ready node with the fewest tasks that fits. Ties go round-robin from `start`. */
  emptiest(start: number, fits: (candidate: NodeCandidate) => boolean): NodeCandidate | undefined {
    const at = this.#index.first(start, (index) => {
      const candidate = this.#candidates[index];
      return candidate !== undefined && fits(candidate);
    });
    return at === undefined ? undefined : this.#candidates[at];
  }

  find(id: NodeId): NodeCandidate | undefined {
    const at = this.#at.get(id);
    return at === undefined ? undefined : this.#candidates[at];
  }

  release({ info }: NodeCandidate, task: Task): void {
    releaseResources(info, task);
    const at = this.#at.get(info.id);
    if (at !== undefined) this.#lists[at] = undefined;
  }

  reserve(candidate: NodeCandidate, task: Task): void {
    const at = this.#at.get(candidate.info.id);
    const before = candidate.info.tasks;
    reserveResources(candidate.info, task);
    if (at === undefined) return;
    this.#lists[at] = undefined;
    if (!candidate.info.isReady) return;
    this.#index.remove(at, before);
    this.#index.add(at, candidate.info.tasks);
  }

  #begin(nodes: readonly Node[]): void {
    this.#lists = nodes.map(() => undefined);
    this.#candidates = [];
    this.#at = new Map(nodes.map(({ id }, at) => [id, at]));
    this.#index = new NodeLoadIndex(nodes.length);
  }

  #count(at: number, node: Node, tasks: readonly Task[]): void {
    const known = this.#candidates[at]?.info;
    if (known?.isReady === true) this.#index.remove(at, known.tasks);
    const info = buildNodeInfo(node, tasks);
    this.#candidates[at] = { info, ...UNSEEN };
    this.#lists[at] = tasks;
    if (info.isReady) this.#index.add(at, info.tasks);
  }
}

/** Initial values for the per-service fields of a candidate. `PlacementTracker` fills them in. */
const UNSEEN: Omit<NodeCandidate, "info"> = {
  serviceTasks: 0,
  leaving: 0,
  packs: false,
  penalty: 0,
  rank: 0,
};

function isSameOrder(a: readonly Node[], b: readonly Node[]): boolean {
  return a.length === b.length && a.every(({ id }, at) => id === b[at]?.id);
}

const caches = new WeakMap<ClusterView["nodes"], NodeLoadCache>();

/** The refreshed cache for this store. It is shared, so only one run may use it at a time. */
export function getNodeLoadCache(view: ClusterView): NodeLoadCache {
  const cache = caches.get(view.nodes) ?? new NodeLoadCache();
  caches.set(view.nodes, cache);
  cache.refresh(view);
  return cache;
}

export function createNodeLoadCache(view: ClusterView): NodeLoadCache {
  const nodes = new NodeLoadCache();
  nodes.refresh(view);
  return nodes;
}
