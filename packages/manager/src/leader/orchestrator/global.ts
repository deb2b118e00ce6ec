/**
 * A global service has a slot on every eligible node (Swarm's global orchestrator). The slot is
 * pinned: its tasks run on that node or wait for it. Restarts and updates work as for any other
 * slot.
 *
 * Invariants:
 *   G1. A node has at most one slot, and a slot's node never changes.
 *   G2. A node that is down keeps its slot. A paused node keeps its task.
 */
import { taskId } from "@skein/common/ids";
import type { Service } from "@skein/common/model/service";
import type { Command } from "../../store/command.ts";
import type { ControllerContext, ControllerDecision } from "../../store/decision.ts";
import { batchCommands } from "../../store/in-batches.ts";
import type { FillSlotItem } from "./fill-item.ts";
import { findDrainMigration, findMigrationPollTime } from "./migrations.ts";
import { findIneligibleSlots, findNodesWithoutSlot } from "./node-slots.ts";
import { listSlotStates } from "./slot-state.ts";
import { createServiceCache, decideChangedServices } from "./unchanged-services.ts";

const cache = createServiceCache();

export function reconcileGlobal(context: ControllerContext): ControllerDecision {
  return decideChangedServices(cache, context, (service) => decideService(context, service));
}

function decideService(context: ControllerContext, service: Service): ControllerDecision {
  const { view, now } = context;
  const { id: serviceId, spec, removed } = service;
  if (spec.mode.kind !== "global" || removed === true) return { commands: [] };
  const states = listSlotStates(view, service);
  const unfit = findIneligibleSlots(view, service, states)
    .filter(({ task }) => !findDrainMigration(view, task, now)) // J6
    .map(({ slot }) => ({ slot: slot.slot, generation: slot.generation }));
  const commands: readonly Command[] = [
    ...batchCommands(unfit, (items) => ({ kind: "remove-slots", serviceId, items })),
    ...batchCommands(newSlots(context, service), (items) => ({
      kind: "fill-slots",
      serviceId,
      items,
    })),
  ];
  return { commands, ...findMigrationPollTime(view, service, now) };
}

function newSlots({ view, newId }: ControllerContext, service: Service): readonly FillSlotItem[] {
  const states = listSlotStates(view, service);
  const taken = new Set(states.map(({ slot }) => slot.slot));
  let slot = 0;
  return findNodesWithoutSlot(view, service, states).map((node): FillSlotItem => {
    do slot += 1;
    while (taken.has(slot));
    const { taskIndex } = service;
    const id = taskId(newId());
    const item = { slot, generation: 0, taskId: id, taskIndex, failures: 0 };
    return { ...item, desired: "running", pinnedTo: node.id };
  });
}
