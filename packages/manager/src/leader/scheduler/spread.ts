/**
 * The spread tree (Swarm's placement preferences) has one level per `spread=` label and one branch
 * per label value. A task follows the branch with the fewest tasks of its service, then goes to the
 * best node in that leaf. A node without the label is in the branch of the empty value.
 *
 * Invariants:
 *   S1. A branch counts the service's active tasks on all its nodes, admissible or not. Tasks on a
 *       full node still count for their zone.
 *   S2. A placement changes only the chosen path, so sifting down the heap tops along that path
 *       keeps every heap in order. A placement therefore takes logarithmic time, not linear.
 *   S3. A node on which the task is likely to fail comes last, whatever its branch counts.
 */

import { must } from "@skein/common/assert";
import { Heap } from "@skein/common/heap";
import { toNodeLabelName } from "@skein/common/model/constraint";
import type { Node } from "@skein/common/model/node";
import type { TaskSpec } from "@skein/common/model/service";
import { getNodeAttribute, getNodeLabel } from "./constraint.ts";
import type { NodeCandidate } from "./filter.ts";

export interface SpreadBranch {
  readonly value: string;
  serviceTasks: number;
  /** The admissible nodes. Set only on the last level. */
  readonly leaf: Heap<NodeCandidate> | undefined;
  /** Branches with an admissible node below them. */
  readonly children: Heap<SpreadBranch> | undefined;
}

/** A strict total order: `rank` differs between any two nodes. */
export function isBetterNode(a: NodeCandidate, b: NodeCandidate): boolean {
  if (a.penalty !== b.penalty) return a.penalty < b.penalty;
  if (a.packs) return isFuller(a, b);
  if (a.serviceTasks !== b.serviceTasks) return a.serviceTasks < b.serviceTasks;
  if (a.info.tasks !== b.info.tasks) return a.info.tasks < b.info.tasks;
  return a.rank < b.rank;
}

/** Negative if the task is likelier to run on `a` (S3). Needing the reserve is no obstacle. */
export function compareFitness(a: NodeCandidate, b: NodeCandidate): number {
  return Math.max(1, a.penalty) - Math.max(1, b.penalty);
}

/** The `binpack` order: least room left, then most tasks, so that other nodes stay empty. */
function isFuller(a: NodeCandidate, b: NodeCandidate): boolean {
  const full = a.info;
  const other = b.info;
  if (full.freeMemoryBytes !== other.freeMemoryBytes) {
    return full.freeMemoryBytes < other.freeMemoryBytes;
  }
  if (full.freeNanoCpus !== other.freeNanoCpus) return full.freeNanoCpus < other.freeNanoCpus;
  if (full.tasks !== other.tasks) return full.tasks > other.tasks;
  return a.rank < b.rank;
}

export function buildSpreadTree(
  candidates: readonly NodeCandidate[],
  labels: readonly string[],
  admissible: (candidate: NodeCandidate) => boolean,
): SpreadBranch {
  return buildBranch("", candidates, { labels, admissible });
}

/** The best node, or undefined when none is left. */
export function findBestNode(branch: SpreadBranch): NodeCandidate | undefined {
  if (branch.leaf !== undefined) return branch.leaf.top();
  const child = branch.children?.top();
  return child === undefined ? undefined : findBestNode(child);
}

/**
 * Updates the tree after a placement on `findBestNode(branch)`. `stays`: the node can take more.
 */
export function recordPlacement(branch: SpreadBranch, stays: boolean): void {
  branch.serviceTasks += 1;
  if (branch.leaf !== undefined) {
    if (stays) branch.leaf.topChanged();
    else branch.leaf.removeTop();
    return;
  }
  const child = branch.children?.top();
  if (child === undefined) return;
  recordPlacement(child, stays);
  if (findBestNode(child) === undefined) branch.children?.removeTop();
  else branch.children?.topChanged();
}

/**
 * The names to spread over. Accepts "node.labels.zone", a bare label name, or an attribute such as
 * "node.role".
 */
export function listSpreadLabels({ spread }: TaskSpec): readonly string[] {
  return spread.map(toNodeLabelName);
}

/** A node without the label is in the branch of the empty value. */
export function getSpreadValue(node: Node, label: string): string {
  return getNodeLabel(label, node) ?? getNodeAttribute(label, node) ?? "";
}

interface TreeOptions {
  readonly labels: readonly string[];
  admissible(candidate: NodeCandidate): boolean;
}

function buildBranch(
  value: string,
  candidates: readonly NodeCandidate[],
  options: TreeOptions,
): SpreadBranch {
  const serviceTasks = candidates.reduce((sum, node) => sum + node.serviceTasks, 0);
  const [label, ...labels] = options.labels;
  if (label === undefined) {
    const leaf = new Heap(candidates.filter(options.admissible), isBetterNode);
    return { value, serviceTasks, leaf, children: undefined };
  }
  const { admissible } = options;
  const branches = [...byLabel(candidates, label)]
    .map(([name, group]) => buildBranch(name, group, { labels, admissible }))
    .filter((branch) => findBestNode(branch) !== undefined);
  return { value, serviceTasks, leaf: undefined, children: new Heap(branches, isEmptier) };
}

function byLabel(
  candidates: readonly NodeCandidate[],
  label: string,
): Map<string, NodeCandidate[]> {
  const groups = new Map<string, NodeCandidate[]>();
  for (const candidate of candidates) {
    const name = getSpreadValue(candidate.info.node, label);
    const group = groups.get(name);
    if (group === undefined) groups.set(name, [candidate]);
    else group.push(candidate);
  }
  return groups;
}

/**
 * Branches with equal counts are compared by their best child or node, so ties do not always go to
 * the same zone.
 */
function isEmptier(a: SpreadBranch, b: SpreadBranch): boolean {
  const bestOfA = must(findBestNode(a), "a node");
  const bestOfB = must(findBestNode(b), "a node");
  const order = compareFitness(bestOfA, bestOfB) || a.serviceTasks - b.serviceTasks;
  if (order !== 0) return order < 0;
  const childOfA = a.children?.top();
  const childOfB = b.children?.top();
  return childOfA && childOfB ? isEmptier(childOfA, childOfB) : isBetterNode(bestOfA, bestOfB);
}
