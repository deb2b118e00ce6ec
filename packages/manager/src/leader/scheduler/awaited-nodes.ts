/**
 * Keeps a replacement off the nodes that return first, while the node of the task before it is
 * about to return too. A placement is final, so the first node would otherwise keep every task.
 * This applies after a cold start and at the end of an outage (store/outage.ts).
 */

import type { NodeId, ServiceId } from "@skein/common/ids";
import type { Node } from "@skein/common/model/node";
import { isNodeReserved } from "@skein/common/model/node";
import type { Task } from "@skein/common/model/task";
import { type StoreTime, storeTime } from "@skein/common/time";
import { NODE_RETURN_WAIT_MS, OUTAGE_GAP_MS } from "../../limits.ts";
import type { ColdStart, ControllerContext } from "../../store/decision.ts";
import { hasFallbackRecovered } from "../../store/fallback.ts";
import { nodeName } from "../../store/node-name.ts";
import { findOutages } from "../../store/outage.ts";
import type { ClusterView } from "../../store/view.ts";

/** Notes the nodes that were in use when the managers stopped, each with its last session. */
export function describeColdStart(view: ClusterView, now: StoreTime): ColdStart {
  // Store time stands still while no manager runs, so `since` of such a node is recent.
  const known = view.nodes
    .list()
    .filter((node) => takesTasks(node))
    .filter(({ status }) => status.state === "ready" || isRecent(view, status.since));
  return { at: now, sessions: new Map(known.map(({ id, status }) => [id, status.session])) };
}

function takesTasks(node: Node): boolean {
  return node.spec.availability === "active" || isNodeReserved(node.spec);
}

function isRecent({ time }: ClusterView, since: number | undefined): boolean {
  return since !== undefined && time - since <= OUTAGE_GAP_MS;
}

/** Why a pending task is not placed yet. Without `until`, the task is about to be withdrawn. */
export interface NodeReturnWait {
  readonly reason?: string;
  readonly until?: StoreTime;
}

/** Decides for the pending tasks of one scheduler run. */
export class AwaitedNodes {
  readonly #view: ClusterView;
  readonly #deadlines: ReadonlyMap<NodeId, StoreTime>;
  readonly #waits = new Map<ServiceId, ReadonlyMap<number, NodeReturnWait>>();

  constructor(context: ControllerContext) {
    this.#view = context.view;
    const all = [...listOutageDeadlines(context.view), ...listColdStartDeadlines(context)];
    this.#deadlines = new Map(all.filter(([, until]) => until > context.now));
  }

  findWait({ serviceId, slot, generation, pinnedTo }: Task): NodeReturnWait | undefined {
    if (generation <= 1) return undefined;
    const waits = this.#waits.get(serviceId) ?? this.#listWaits(serviceId);
    this.#waits.set(serviceId, waits);
    const wait = waits.get(slot);
    return pinnedTo !== undefined && wait?.until !== undefined ? undefined : wait;
  }

  /** The service's waits, by slot. */
  #listWaits(serviceId: ServiceId): ReadonlyMap<number, NodeReturnWait> {
    const view = this.#view;
    const waits = new Map<number, NodeReturnWait>();
    const tasks = view.tasksOfService(serviceId);
    for (const { slot, nodeId } of this.#deadlines.size === 0 ? [] : listLastRunning(tasks)) {
      const until = nodeId === undefined ? undefined : this.#deadlines.get(nodeId);
      const node = nodeId === undefined ? undefined : view.nodes.get(nodeId);
      if (until === undefined || node === undefined) continue;
      const seconds = NODE_RETURN_WAIT_MS / 1000;
      const reason = `waiting up to ${seconds} s for ${nodeName(node)} to reconnect`;
      waits.set(slot, { reason, until });
    }
    for (const task of tasks) if (hasFallbackRecovered(view, task)) waits.set(task.slot, {});
    return waits;
  }
}

/** Each slot's newest task that has run. */
function listLastRunning(tasks: readonly Task[]): Iterable<Task> {
  const newest = new Map<number, Task>();
  for (const task of tasks) {
    const isNewer = task.generation > (newest.get(task.slot)?.generation ?? 0);
    if (isNewer && task.runningSince !== undefined) newest.set(task.slot, task);
  }
  return newest.values();
}

type Deadline = readonly [NodeId, StoreTime];

function listOutageDeadlines(view: ClusterView): readonly Deadline[] {
  return [...findOutages(view)].flatMap(([id, { returnBy }]) =>
    returnBy === undefined ? [] : [[id, returnBy] as const],
  );
}

/** The wait starts when the first node returns, because the managers may have been much earlier. */
function listColdStartDeadlines({ view, coldStart }: ControllerContext): readonly Deadline[] {
  if (coldStart === undefined) return [];
  const { at, sessions } = coldStart;
  const missing: NodeId[] = [];
  let first: number | undefined;
  for (const [id, session] of sessions) {
    const node = view.nodes.get(id);
    if (node === undefined || !takesTasks(node)) continue;
    if (node.status.session === session) missing.push(id);
    // A reserved manager returns with the leader, and takes no tasks of other nodes.
    else if (node.spec.availability === "active") {
      first = Math.min(first ?? Number.POSITIVE_INFINITY, node.status.since ?? at);
    }
  }
  const until = storeTime(Math.max(at, first ?? at) + NODE_RETURN_WAIT_MS);
  return missing.map((id) => [id, until]);
}
