/** Which nodes a global service should have a slot on, and which slots have lost their node. */

import type { Node } from "@skein/common/model/node";
import type { Service } from "@skein/common/model/service";
import type { ClusterView } from "../../store/view.ts";
import { acceptsNewTask, isExcludedByReservation } from "../scheduler/availability.ts";
import { findUnmetConstraint } from "../scheduler/constraint.ts";
import { mayHavePlatform } from "../scheduler/filter.ts";
import type { SlotState } from "./slot-state.ts";

/** The eligible nodes that are ready, accept the task and have no slot yet, sorted by id. */
export function findNodesWithoutSlot(
  view: ClusterView,
  service: Service,
  states: readonly SlotState[],
): readonly Node[] {
  const taken = new Set(states.map(({ slot }) => slot.pinnedTo));
  return view.nodes
    .list()
    .filter(
      (node) =>
        !taken.has(node.id) &&
        node.status.state === "ready" &&
        acceptsNewTask(view, node, service.spec.task.constraints) &&
        isNodeEligible(service, node),
    );
}

/**
 * Slots whose node is gone, drained, reserved for other tasks, or no longer meets the constraints.
 * A node that is down or paused keeps its slot: nothing can take its place, and it may come back.
 */
export function findIneligibleSlots(
  view: ClusterView,
  service: Service,
  states: readonly SlotState[],
): readonly SlotState[] {
  return states.filter(({ slot }) => {
    if (slot.pinnedTo === undefined) return false;
    const node = view.nodes.get(slot.pinnedTo);
    if (node === undefined || node.spec.availability === "drain") return true;
    const { constraints } = service.spec.task;
    return isExcludedByReservation(view, node, constraints) || !isNodeEligible(service, node);
  });
}

/** Whether the node has the platform and meets the constraints, whatever its availability. */
export function isNodeEligible({ spec }: Service, node: Node): boolean {
  if (!mayHavePlatform(node, spec.task.platforms)) return false;
  return findUnmetConstraint(spec.task.constraints, node) === undefined;
}
