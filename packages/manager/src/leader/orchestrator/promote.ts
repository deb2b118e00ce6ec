/**
 * Promotes tasks that are held at desired state `ready` to `running`. A task is held in two cases:
 *
 * - After a failure (`Slot.failures` > 0), `startAt` is the earliest start: the restart delay.
 * - In a stop-first update (`Slot.failures` is 0), `startAt` is the latest start. The task starts
 *   as soon as the old task ends, but does not wait forever for that report.
 *
 * Invariant O6: a held task always has a deadline.
 */

import type { Service } from "@skein/common/model/service";
import { isTerminal } from "@skein/common/model/task-state";
import { type StoreTime, storeTime } from "@skein/common/time";
import type { ControllerContext, ControllerDecision } from "../../store/decision.ts";
import { batchCommands } from "../../store/in-batches.ts";
import type { ClusterView } from "../../store/view.ts";
import type { SetDesiredStateItem } from "./fill-item.ts";
import { delaysSuccessor, earlierDeadline, listSlotStates, type SlotState } from "./slot-state.ts";
import { createServiceCache, decideChangedServices } from "./unchanged-services.ts";

const cache = createServiceCache();

export function promoteHeldTasks(context: ControllerContext): ControllerDecision {
  return decideChangedServices(cache, context, (service) =>
    service.removed === true ? { commands: [] } : decideService(context, service),
  );
}

function decideService({ view, now }: ControllerContext, service: Service): ControllerDecision {
  const items: SetDesiredStateItem[] = [];
  let again: StoreTime | undefined;
  for (const state of listSlotStates(view, service)) {
    if (state.task?.desired !== "ready" || isTerminal(state.task.status.state)) continue;
    const until = heldUntil(view, state);
    if (until > now) again = earlierDeadline(again, until);
    else items.push({ taskId: state.task.id, desired: "running", reason: "start time reached" });
  }
  const commands = batchCommands(items, (batch) => ({ kind: "set-desired", items: batch }));
  return again === undefined ? { commands } : { commands, again };
}

function heldUntil(view: ClusterView, { slot, others }: SlotState): StoreTime {
  const startAt = storeTime(slot.startAt ?? 0);
  if (slot.failures > 0) return startAt;
  return others().some((task) => delaysSuccessor(view, task)) ? startAt : storeTime(0);
}
