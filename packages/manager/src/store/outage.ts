/**
 * Finds outages: groups of nodes that stopped responding at about the same time. If most nodes are
 * in one, the fault is more likely in the network or in the leader than in all of those nodes.
 * Replacing their tasks would only overload the nodes that are left. Kubernetes stops evictions for
 * the same reason. The nodes of a local cluster whose whole machine is lost count as one.
 *
 * Only stored node rows are used, so a new leader and `skein status` reach the same result.
 */
import type { NodeId } from "@skein/common/ids";
import {
  isLocalNode,
  isNodeReserved,
  isNodeUnresponsive,
  type Node,
} from "@skein/common/model/node";
import { type StoreTime, storeTime } from "@skein/common/time";
import { NODE_RETURN_WAIT_MS, OUTAGE_GAP_MS } from "../limits.ts";
import type { ClusterView } from "./view.ts";

/** Longest time for which tasks are not replaced while most nodes are silent. */
export const OUTAGE_HOLD_MS = 5 * 60_000;

export interface Outage {
  /** The nodes that are still silent. */
  readonly nodes: readonly Node[];
  /** The number of ready nodes. Drained and reserved nodes count on neither side. */
  readonly ready: number;
  /** The tasks of `nodes` keep their slots until this time. */
  readonly holdUntil: StoreTime;
  /** Set once a node has returned. The others are expected until this time. */
  readonly returnBy: StoreTime | undefined;
}

/** Cached per node list. The store returns the same list until a node changes. */
const cache = new WeakMap<readonly Node[], ReadonlyMap<NodeId, Outage>>();

/** The outages that affect or affected most nodes, by node. Their deadlines may have passed. */
export function findOutages(view: ClusterView): ReadonlyMap<NodeId, Outage> {
  const nodes = view.nodes.list();
  const known = cache.get(nodes);
  if (known !== undefined) return known;
  const counted = nodes.filter(
    ({ spec }) => spec.availability !== "drain" && !isNodeReserved(spec),
  );
  const ready = counted.filter(({ status }) => status.state === "ready");
  const count = isLocalMachineLost(nodes) ? countMachines : countNodes;

  const outages = new Map<NodeId, Outage>();
  for (const group of groupByTime(counted.filter(({ status }) => isNodeUnresponsive(status)))) {
    const outage = toOutage(group, ready, count(group));
    if (outage !== undefined) for (const { id } of group) outages.set(id, outage);
  }
  cache.set(nodes, outages);
  return outages;
}

/** The time until which an outage holds back the replacement of the node's tasks, if it does. */
export function findReplacementHoldDeadline(
  view: ClusterView,
  nodeId: NodeId | undefined,
  now: StoreTime,
): StoreTime | undefined {
  const until = nodeId === undefined ? undefined : findOutages(view).get(nodeId)?.holdUntil;
  return until !== undefined && until > now ? until : undefined;
}

/** No local node is left, and a manager elsewhere has recorded that. */
function isLocalMachineLost(nodes: readonly Node[]): boolean {
  const ready = nodes.filter(({ status }) => status.state === "ready");
  return !ready.some(isLocalNode) && ready.some(({ spec }) => spec.role === "manager");
}

function countMachines(nodes: readonly Node[]): number {
  return new Set(nodes.map((node) => (isLocalNode(node) ? "local" : node.id))).size;
}

function countNodes(nodes: readonly Node[]): number {
  return nodes.length;
}

/** Sorts the nodes by the time they went down, and starts a new group at each long gap. */
function groupByTime(nodes: readonly Node[]): readonly (readonly Node[])[] {
  const groups: Node[][] = [];
  let last = Number.NEGATIVE_INFINITY;
  for (const node of nodes.toSorted((a, b) => changedAt(a) - changedAt(b))) {
    if (changedAt(node) - last > OUTAGE_GAP_MS) groups.push([]);
    groups.at(-1)?.push(node);
    last = changedAt(node);
  }
  return groups;
}

/**
 * `nodes` is sorted by time, and counts as `silent` failures. Returns undefined if the group has
 * always been a minority.
 */
function toOutage(
  nodes: readonly Node[],
  ready: readonly Node[],
  silent: number,
): Outage | undefined {
  const began = changedAt(nodes[0]);
  const returns = ready.map(changedAt).filter((time) => time > began);
  const affected = silent + returns.length;
  if (affected < 2 || affected <= ready.length - returns.length) return undefined;
  const latest = storeTime(changedAt(nodes.at(-1)) + OUTAGE_HOLD_MS);
  const lastReturn = returns.reduce((a, b) => Math.max(a, b), 0);
  const returnBy =
    returns.length === 0
      ? undefined
      : storeTime(Math.min(lastReturn + NODE_RETURN_WAIT_MS, latest));
  const holdUntil = silent > ready.length ? latest : (returnBy ?? latest);
  return { nodes, ready: ready.length, holdUntil, returnBy };
}

function changedAt(node: Node | undefined): number {
  return node?.status.since ?? 0;
}
