/**
 * Settles slots that have a fallback (store/fallback.ts). The restart supervisor creates fallbacks,
 * and only this controller stops them.
 *
 * Invariants:
 *   O17. A fallback is stopped only after its replacement serves. The one exception is an unhealthy
 *        fallback whose replacement finds no node, within the limit of unhealthy.ts.
 *   O18. A fallback that recovers first gets its slot back, and its replacements are stopped.
 */
import type { Service } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { type StoreTime, storeTime } from "@skein/common/time";
import type { CommandOf } from "../../store/command.ts";
import type { ControllerContext, ControllerDecision } from "../../store/decision.ts";
import { hasFallbackRecovered, isFallbackTask } from "../../store/fallback.ts";
import { batchCommands } from "../../store/in-batches.ts";
import { nodeName } from "../../store/node-name.ts";
import { findReplacementHoldDeadline } from "../../store/outage.ts";
import type { ClusterView } from "../../store/view.ts";
import { buildShutdownItems, type SetDesiredStateItem } from "./fill-item.ts";
import type { SlotState } from "./slot-state.ts";
import {
  canReplacePredecessor,
  earlierDeadline,
  isServing,
  isTaskLive,
  listSlotStates,
} from "./slot-state.ts";
import { createServiceCache, decideChangedServices } from "./unchanged-services.ts";
import { countUnhealthyStops } from "./unhealthy.ts";

/** How long a returning node has to report its ended tasks, before they get their slots back. */
export const FALLBACK_REPORT_MS = 500;

type ReinstateItem = CommandOf<"reinstate-tasks">["items"][number];

const cache = createServiceCache();

export function reconcileFallbackTasks(context: ControllerContext): ControllerDecision {
  return decideChangedServices(cache, context, (service) => decideService(context, service));
}

function decideService(context: ControllerContext, service: Service): ControllerDecision {
  const { view, now } = context;
  const { id: serviceId, removed } = service;
  if (removed === true || !view.tasksOfService(serviceId).some(isFallbackTask))
    return { commands: [] };
  const states = listSlotStates(view, service);
  const reinstated: ReinstateItem[] = [];
  const stops: SetDesiredStateItem[] = [];
  const blocking: SetDesiredStateItem[] = [];
  let again: StoreTime | undefined;
  for (const state of states) {
    const plan = planSlot(context, state);
    if (plan.kind === "reinstate") reinstated.push(plan.item);
    else if (plan.kind === "wait") again = earlierDeadline(again, plan.until);
    else {
      stops.push(...plan.stops);
      blocking.push(...plan.blocking);
    }
  }
  if (blocking.length > 0) stops.push(...blocking.slice(0, countUnhealthyStops(view, states)));
  const commands = [
    ...batchCommands(
      reinstated,
      (items) => ({ kind: "reinstate-tasks", serviceId, items }) as const,
    ),
    ...batchCommands(stops, (items) => ({ kind: "set-desired", items }) as const),
  ];
  return again === undefined || again <= now ? { commands } : { commands, again };
}

type SlotPlan =
  | { readonly kind: "reinstate"; readonly item: ReinstateItem }
  | { readonly kind: "wait"; readonly until: StoreTime }
  /** `blocking` names unhealthy fallbacks that may hold the resources their replacement needs. */
  | {
      readonly kind: "stop";
      readonly stops: readonly SetDesiredStateItem[];
      readonly blocking: readonly SetDesiredStateItem[];
    };

function planSlot(context: ControllerContext, state: SlotState): SlotPlan {
  const { view, now } = context;
  const { slot, task } = state;
  const fallbacks = state.others().filter(isFallbackTask);
  const isReplaced = task !== undefined && canReplacePredecessor(view, task);
  const reinstate = ({ id: taskId }: Task, reason: string): SlotPlan => ({
    kind: "reinstate",
    item: { taskId, generation: slot.generation, reason },
  });
  const recovered = fallbacks.find((other) => hasFallbackRecovered(view, other));
  if (recovered !== undefined) {
    const node = recovered.nodeId === undefined ? undefined : view.nodes.get(recovered.nodeId);
    // A node is ready a moment before its reports are stored. The task may have died meanwhile.
    const until = storeTime((node?.status.since ?? 0) + FALLBACK_REPORT_MS);
    if (until > now) return { kind: "wait", until };
    const where = node === undefined ? "" : ` on ${nodeName(node)}`;
    if (!isReplaced || isServing(recovered)) {
      return reinstate(recovered, `the task${where} recovered before it was replaced`);
    }
  }
  const original = findPreOutageTask(context, state);
  if (original !== undefined) return reinstate(original, "most nodes stopped responding");
  const done = fallbacks.filter((other) => isReplaced || isTerminal(other.status.state));
  const stops = done.flatMap((other) =>
    buildShutdownItems(other, `replaced by task ${slot.taskId}`),
  );
  const blocking = fallbacks
    .filter((other) => !done.includes(other) && isBlocking(view, other, task))
    .flatMap((other) =>
      buildShutdownItems(other, "it is unhealthy, and no node fits its replacement"),
    );
  return { kind: "stop", stops, blocking };
}

/**
 * Nodes are marked down one by one, so a replacement may have gone to a node that is part of the
 * same outage. When the outage ends, it would start and displace a task that never stopped. Returns
 * that task, which takes its slot back now.
 */
export function findPreOutageTask(
  { view, now }: ControllerContext,
  { task, others }: SlotState,
): Task | undefined {
  const isHeld = ({ nodeId, status }: Task): boolean =>
    !isTerminal(status.state) && findReplacementHoldDeadline(view, nodeId, now) !== undefined;
  if (task === undefined) return undefined;
  const isUnplaced = task.nodeId === undefined;
  if (!isUnplaced && !isHeld(task)) return undefined;
  const [oldest, later] = others()
    .filter((other) => isFallbackTask(other) && isHeld(other))
    .toSorted((a, b) => a.generation - b.generation);
  // A task without a node displaces nothing. But the replacement that it replaces would.
  if (isUnplaced && later === undefined) return undefined;
  return oldest;
}

function isBlocking(view: ClusterView, fallback: Task, replacement: Task | undefined): boolean {
  const isUnplaced = replacement?.nodeId === undefined && replacement?.status.error !== undefined;
  return isUnplaced && fallback.status.unhealthy === true && isTaskLive(view, fallback);
}
