/** Which nodes a global service should have a slot on, and which slots have lost their node. */

import type { Node } from "@skein/common/model/node";
import type { Service } from "@skein/common/model/service";
import type { ClusterView } from "../../store/view.ts";
import { acceptsNewTask, isExcludedByReservation } from "../scheduler/availability.ts";
import { matchesPlacement } from "../scheduler/filter.ts";
import { listUnfitJoinedNodes } from "../scheduler/joined-machines.ts";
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
        acceptsNewTask(node, service.spec.task.constraints) &&
        isNodeEligible(view, service, node),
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
    return isExcludedByReservation(node, constraints) || !isNodeEligible(view, service, node);
  });
}

/** Whether the service's tasks belong on the node, whatever its availability. */
export function isNodeEligible(view: ClusterView, { spec }: Service, node: Node): boolean {
  const isUnfit = listUnfitJoinedNodes(view, spec).some(({ id }) => id === node.id);
  return !isUnfit && matchesPlacement(spec.task, node);
}
