/**
 * Finds the slots that can run only on a node that is down.
 *
 * Invariant O25: no update touches or awaits such a slot, unless the service has no other. Its task
 * may still serve behind a partition. When the node returns, the slot is updated in the usual way.
 */
import type { NodeId } from "@skein/common/ids";
import type { Node } from "@skein/common/model/node";
import type { Service } from "@skein/common/model/service";
import { taskName } from "@skein/common/model/task";
import { nodeName } from "../../store/node-name.ts";
import { cacheByService } from "../../store/service-cache.ts";
import type { ClusterView } from "../../store/view.ts";
import { selectCopies } from "../volumes/select-copies.ts";
import { isTaskLive, listSlotStates, type SlotState } from "./slot-state.ts";

/** The node that each stranded slot waits for, by slot number. */
export const findStrandedSlots = cacheByService((view, service): ReadonlyMap<number, Node> => {
  const states = service.job === undefined ? listSlotStates(view, service) : [];
  const stranded = new Map<number, Node>();
  for (const state of states) {
    const node = findAwaitedNode(view, service, state);
    if (node !== undefined) stranded.set(state.slot.slot, node);
  }
  return stranded.size < states.length ? stranded : new Map();
});

function findAwaitedNode(
  view: ClusterView,
  { spec }: Service,
  { slot, task }: SlotState,
): Node | undefined {
  const findDown = (id: NodeId): Node | undefined => {
    const node = view.nodes.get(id);
    return node?.status.state === "down" ? node : undefined;
  };
  if (slot.pinnedTo !== undefined) return findDown(slot.pinnedTo);
  if (task === undefined || isTaskLive(view, task)) return undefined;

  // The current spec decides, because an update may drop the volume that ties the slot.
  const [copy] =
    selectCopies(view, { ...task, spec: spec.task }).find((copies) =>
      copies.every(({ nodeId }) => findDown(nodeId)),
    ) ?? [];
  return copy && findDown(copy.nodeId);
}

/** "db.3 waits for node s3, which is down". Undefined if no slot is stranded. */
export function describeStrandedSlots(view: ClusterView, service: Service): string | undefined {
  const stranded = findStrandedSlots(view, service);
  const [first] = stranded;
  if (first === undefined) return undefined;

  const [number, node] = first;
  const { slot, task } = listSlotStates(view, service).find((at) => at.slot.slot === number) ?? {};
  const name = task && !slot?.pinnedTo ? taskName(task) : "a task";
  const more = stranded.size > 1 ? ` (and ${stranded.size - 1} more)` : "";
  return `${name} waits for node ${nodeName(node)}, which is down${more}`;
}
