/**
 * The restart supervisor. It gives a slot a new task when its task ended or is unhealthy, or when
 * its node is down or drained.
 *
 * Invariants:
 *   O3. Losing or draining a node does not count as a failure, so the replacement starts at once.
 *       On a drain the old task serves until the new task does (retire.ts), unless the user asked
 *       for stop-first. A task with data on a node that is down first waits for that node.
 *   O4. The first retry after a failure is immediate, except on trial (trial.ts). Later retries
 *       wait longer each time, or exactly as long as the user configured. The wait is a stored
 *       deadline (`Slot.startAt`), not a timer. For a rejected task, the replacement is created
 *       only after the wait. A task prepares even while it waits, so it would otherwise be rejected
 *       again during the wait.
 *   O5. A suspicion stops nothing. A task that is unhealthy, or whose node is down, becomes a
 *       fallback (fallback.ts). `SuspicionLimits` bounds how many are replaced at once.
 */
import { taskId } from "@skein/common/ids";
import { hasFeature } from "@skein/common/model/features";
import type { Service } from "@skein/common/model/service";
import { isTerminal } from "@skein/common/model/task-state";
import { addStoreTime } from "@skein/common/time";
import { DRAIN_OVERLAP_MS_MAX } from "../../limits.ts";
import type { ControllerContext, ControllerDecision } from "../../store/decision.ts";
import { batchCommands } from "../../store/in-batches.ts";
import { findReplacementHoldDeadline } from "../../store/outage.ts";
import { isStoppedLocally } from "../scheduler/local-stop.ts";
import { findPreOutageTask } from "./fallback.ts";
import type { FillSlotItem, SetDesiredStateItem } from "./fill-item.ts";
import { buildFillSlotItem, buildShutdownItems, waitForPredecessors } from "./fill-item.ts";
import { findMemberTurn, type MemberTurn } from "./member-restarts.ts";
import { findMigrationPollTime } from "./migrations.ts";
import type { SlotDecision } from "./slot-decision.ts";
import { decideSlot, getNodeWaitDeadline, getRejectedRetryTime } from "./slot-decision.ts";
import {
  earlierDeadline,
  isTaskLive,
  isTaskWanted,
  listSlotStates,
  type SlotState,
} from "./slot-state.ts";
import { getTrialRetryTime, keepsOldVersion } from "./trial.ts";
import { createServiceCache, decideChangedServices } from "./unchanged-services.ts";
import { countUnhealthyReplacements, countUnhealthyStops } from "./unhealthy.ts";

const cache = createServiceCache();

export function restartTasks(context: ControllerContext): ControllerDecision {
  return decideChangedServices(cache, context, (service) => decideService(context, service));
}

function decideService(context: ControllerContext, service: Service): ControllerDecision {
  const { view, now } = context;
  if (service.removed === true) return { commands: [] };
  const ends: SetDesiredStateItem[] = [];
  const items: FillSlotItem[] = [];
  const limits = new SuspicionLimits(context, service);
  let { again } = findMigrationPollTime(view, service, now);
  const states = listSlotStates(view, service);
  let turn: MemberTurn | undefined;
  for (const state of states) {
    const decision = decideSlot(view, state, now);
    if (decision.kind === "keep") continue;
    const wait =
      getRejectedRetryTime(state, decision) ??
      getNodeWaitDeadline(view, state.task) ??
      getTrialRetryTime(service, state);
    if (wait !== undefined && wait > now) {
      again = earlierDeadline(again, wait);
      continue;
    }
    if (decision.kind === "stop" && decision.inTurn) {
      turn ??= findMemberTurn(context, states);
      again = earlierDeadline(again, turn.waitsUntil);
      if (turn.task !== state.task) continue;
    }
    if (!limits.admit(state, decision)) {
      again = earlierDeadline(again, findReplacementHoldDeadline(view, state.task?.nodeId, now));
      continue;
    }
    const item =
      decision.kind === "stop" ? undefined : planSuccessor(context, service, state, decision);
    const keepsTask = item?.keepsFallback === true || item?.servesUntil !== undefined;
    if (!keepsTask) ends.push(...buildShutdownItems(state.task, decision.reason));
    if (item !== undefined) items.push(item);
  }
  const { id: serviceId } = service;
  const commands = [
    ...batchCommands(ends, (batch) => ({ kind: "set-desired", items: batch }) as const),
    ...batchCommands(items, (batch) => ({ kind: "fill-slots", serviceId, items: batch }) as const),
  ];
  return again === undefined ? { commands } : { commands, again };
}

function planSuccessor(
  context: ControllerContext,
  service: Service,
  { slot, task, others }: SlotState,
  decision: Extract<SlotDecision, { readonly kind: "replace" }>,
): FillSlotItem {
  const { reason, retry, startFirst, suspicion, drainedNode } = decision;
  const { view, now, newId } = context;
  const successor = {
    taskId: taskId(newId()),
    failures: retry?.failures ?? 0,
    reason,
    ...(drainedNode && hasFeature(view.cluster, "typedResults") && { drainedNode }),
    ...(isStoppedLocally(view, task) && {
      reason: "its local node was stopped",
      stoppedLocally: true as const,
    }),
    ...(task && keepsOldVersion(view, service, task) && { keepsVersion: true as const }),
  };
  if (startFirst) {
    const servesUntil = addStoreTime(now, DRAIN_OVERLAP_MS_MAX);
    return buildFillSlotItem(service, slot, { ...successor, servesUntil });
  }
  const isKept = suspicion !== undefined;
  const stopping = [isKept ? undefined : task, ...others().filter((other) => !isTaskWanted(other))];
  const { startAt } = retry ?? waitForPredecessors(context, service, stopping);
  return buildFillSlotItem(service, slot, {
    ...successor,
    ...(startAt !== undefined && startAt > now ? { startAt } : {}),
    ...(isKept ? { keepsFallback: true } : {}),
  });
}

/**
 * Limits what the restart supervisor does on a suspicion, for one service in one run. Many
 * suspicions at once usually have one cause outside the tasks, and replacements would not fix it.
 *
 * Invariant O21: while an outage holds (store/outage.ts), the tasks of its nodes are not replaced,
 * except for one task of a service that has no other.
 */
class SuspicionLimits {
  readonly #context: ControllerContext;
  readonly #service: Service;
  /** Each is computed on first use, because most runs meet no suspicion. */
  #hasReplica: boolean | undefined;
  #unhealthyLeft: number | undefined;

  constructor(context: ControllerContext, service: Service) {
    this.#context = context;
    this.#service = service;
  }

  /** Returns whether the supervisor may act on the decision now, and counts it if so. */
  admit(state: SlotState, decision: Exclude<SlotDecision, { readonly kind: "keep" }>): boolean {
    if (decision.suspicion === "unhealthy") return this.#admitUnhealthy(decision.kind);
    if (decision.suspicion === "node-down" && this.#isHeld(state)) return false;
    if (decision.kind === "replace") this.#hasReplica = true;
    return true;
  }

  #admitUnhealthy(kind: "stop" | "replace"): boolean {
    const { view } = this.#context;
    const count = kind === "stop" ? countUnhealthyStops : countUnhealthyReplacements;
    this.#unhealthyLeft ??= count(view, listSlotStates(view, this.#service));
    this.#unhealthyLeft -= 1;
    return this.#unhealthyLeft >= 0;
  }

  #isHeld(state: SlotState): boolean {
    const { view, now } = this.#context;
    if (findReplacementHoldDeadline(view, state.task?.nodeId, now) === undefined) return false;
    // A task that still waits for a node counts, so that the service gets only one.
    this.#hasReplica ??= view
      .tasksOfService(this.#service.id)
      .filter((task) => isTaskWanted(task) && !isTerminal(task.status.state))
      .some((task) => task.nodeId === undefined || isTaskLive(view, task));
    return this.#hasReplica || findPreOutageTask(this.#context, state) !== undefined;
  }
}
