/**
 * Shares the free network addresses among the updates of one controller run.
 *
 * Invariant O28: an update replaces a serving task only if its successor has its addresses.
 * If none will become free otherwise, one task at a time stops first and passes its own on.
 */
import type { OverlayNetwork } from "@skein/common/model/network";
import type { Service } from "@skein/common/model/service";
import { slotKey, type Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import type { ControllerContext } from "../../store/decision.ts";
import {
  explainAddressShortage,
  getAddressUse,
  isOnNetwork,
} from "../../store/network-addresses.ts";
import type { ClusterView } from "../../store/view.ts";
import { listAwaitedNetworks } from "./allocator.ts";
import { listSpareHistory } from "./reaper.ts";
import { isTaskLive, isTaskWanted, listSlotStates, type SlotState } from "./slot-state.ts";
import { isUpdateRunning } from "./update-config.ts";

export class AddressBudget {
  readonly #context: ControllerContext;
  readonly #spare = new Map<OverlayNetwork, number>();
  /** Whether an address is taken in this run, or is on its way to being free. */
  readonly #isChanging = new Map<OverlayNetwork, boolean>();

  constructor(context: ControllerContext) {
    this.#context = context;
  }

  listFull(service: Service): readonly OverlayNetwork[] {
    return listNetworks(this.#context.view, service).filter((row) => this.#count(row) <= 0);
  }

  take(service: Service): void {
    for (const network of listNetworks(this.#context.view, service)) {
      this.#spare.set(network, this.#count(network) - 1);
      this.#isChanging.set(network, true);
    }
  }

  isWorthWaiting(network: OverlayNetwork): boolean {
    const { view, now } = this.#context;
    const isChanging = this.#isChanging.get(network) ?? willFreeAddress(view, network, now);
    this.#isChanging.set(network, isChanging);
    return isChanging;
  }

  /** True if the task has an address on the network, and no other task waits for one. */
  canPassOn(task: Task, network: OverlayNetwork): boolean {
    return isOnNetwork(task, network) && this.#count(network) === 0;
  }

  /** Tasks that wait already come first. */
  #count(network: OverlayNetwork): number {
    const { view, now } = this.#context;
    const spare =
      this.#spare.get(network) ??
      getAddressUse(view, network, now).free -
        view.pendingTasks().filter((task) => listAwaitedNetworks(task).includes(network.id)).length;
    this.#spare.set(network, spare);
    return spare;
  }
}

function listNetworks(view: ClusterView, { spec }: Service): readonly OverlayNetwork[] {
  return (spec.task.networks ?? []).flatMap(({ networkId }) => view.networks.get(networkId) ?? []);
}

function willFreeAddress(view: ClusterView, network: OverlayNetwork, now: number): boolean {
  const { free, cooldowns } = getAddressUse(view, network, now);
  if (free + cooldowns.length > 0) return true;
  return view.services.list().some((service) => {
    const leaving = view
      .tasksOfService(service.id)
      .filter((task) => isLeaving(view, service, task));
    return [...leaving, ...listSpareHistory(view, service).flat()].some((task) =>
      isOnNetwork(task, network),
    );
  });
}

function isLeaving(view: ClusterView, service: Service, task: Task): boolean {
  if (isTerminal(task.status.state)) return task.desired === "remove";
  if (!isTaskLive(view, task)) return false;
  const isReplaced = view.slots.get(slotKey(service.id, task.slot))?.taskId !== task.id;
  return !isTaskWanted(task) || (isReplaced && isUpdateRunning(service));
}

/** Set if the service's update has no address for a new task, or for the next one. */
export function explainAddressWait(view: ClusterView, service: Service, now: number) {
  const needsAddress = ({ task }: SlotState): boolean =>
    task?.status.state === "new" || task?.taskIndex !== service.taskIndex;
  if (!isUpdateRunning(service)) return undefined;
  const full = listNetworks(view, service).find((row) => getAddressUse(view, row, now).free === 0);
  if (!full || !listSlotStates(view, service).some(needsAddress)) return undefined;
  const { problem, remedy } = explainAddressShortage(view, full, now);
  return { problem: `the update waits: ${problem}`, remedy };
}
