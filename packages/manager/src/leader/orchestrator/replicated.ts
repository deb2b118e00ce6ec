/**
 * A replicated service has as many slots as replicas (Swarm's replicated orchestrator). restart.ts
 * and update.ts decide whether a slot's task must be replaced.
 *
 * Invariant O1: new slots take the lowest free numbers.
 */
import { taskId } from "@skein/common/ids";
import type { Service } from "@skein/common/model/service";
import type { Command, CommandOf } from "../../store/command.ts";
import type { ControllerContext, ControllerDecision } from "../../store/decision.ts";
import { batchCommands } from "../../store/in-batches.ts";
import { waitForPredecessors } from "./fill-item.ts";
import { orderForRemoval } from "./scale-down.ts";
import { groupPreviousTasks } from "./slot-state.ts";
import { createServiceCache, decideChangedServices } from "./unchanged-services.ts";

type FillItem = CommandOf<"fill-slots">["items"][number];

const cache = createServiceCache();

export function reconcileReplicated(context: ControllerContext): ControllerDecision {
  return decideChangedServices(cache, context, (service) => ({
    commands: decideService(context, service),
  }));
}

function decideService(context: ControllerContext, service: Service): readonly Command[] {
  const { view } = context;
  const { id: serviceId, spec, removed } = service;
  if (spec.mode.kind !== "replicated" || removed === true) return [];
  const missing = spec.mode.replicas - view.slotsOfService(serviceId).length;
  if (missing > 0) {
    return batchCommands(newSlots(context, service, missing), (items) => ({
      kind: "fill-slots",
      serviceId,
      items,
    }));
  }
  if (missing === 0) return [];
  return batchCommands(orderForRemoval(view, service).slice(0, -missing), (slots) => ({
    kind: "remove-slots",
    serviceId,
    items: slots.map(({ slot, generation }) => ({ slot, generation })),
  }));
}

function newSlots(
  context: ControllerContext,
  service: Service,
  missing: number,
): readonly FillItem[] {
  const { view, newId } = context;
  const previous = groupPreviousTasks(view, service);
  const taken = new Set(view.slotsOfService(service.id).map(({ slot }) => slot));
  const items: FillItem[] = [];
  for (let slot = 1; items.length < missing; slot += 1) {
    if (taken.has(slot)) continue;
    const { taskIndex } = service;
    const id = taskId(newId());
    // If the slot was scaled away a moment ago, its old task may still be running.
    const waits = waitForPredecessors(context, service, previous.get(slot) ?? []);
    const desired = waits.startAt === undefined ? "running" : "ready";
    items.push({ slot, generation: 0, taskId: id, taskIndex, desired, failures: 0, ...waits });
  }
  return items;
}
