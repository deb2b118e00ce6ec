/**
 * The leader's part of address allocation. Addresses whose cool-down is over go to waiting tasks,
 * ended tasks give up addresses that are running out, and removed networks are deleted once they
 * are empty. `apply` makes all other decisions about addresses (store/network-addresses.ts).
 */
import type { NetworkId, TaskId } from "@skein/common/ids";
import type { OverlayNetwork } from "@skein/common/model/network";
import type { Task } from "@skein/common/model/task";
import { type StoreTime, storeTime } from "@skein/common/time";
import { parseAddressPool } from "../../store/addresses.ts";
import { subnetReusableAt } from "../../store/apply/networks.ts";
import type { Command } from "../../store/command.ts";
import type { ControllerContext, ControllerDecision } from "../../store/decision.ts";
import { batchCommands } from "../../store/in-batches.ts";
import { countNetworkAddresses, getAddressUse } from "../../store/network-addresses.ts";
import { getTaskAddressRange } from "../../store/subnets.ts";
import { isActiveTask } from "../../store/task-writes.ts";
import type { ClusterView } from "../../store/view.ts";
import { listSpareHistory } from "./reaper.ts";
import { earlierDeadline } from "./slot-state.ts";

/** The share of a range that is kept free of ended tasks, so that new tasks need not wait. */
const ADDRESS_RESERVE_SHARE = 1 / 8;

export function allocateAddresses(context: ControllerContext): ControllerDecision {
  const waiting = allocateWaiting(context);
  const removed = forgetRemoved(context);
  const commands = [...waiting.commands, ...reclaimAddresses(context), ...removed.commands];
  const again = earlierDeadline(waiting.again, removed.again);
  return again === undefined ? { commands } : { commands, again };
}

/** Allocates to as many waiting tasks as there are free addresses, lowest task id first. */
function allocateWaiting({ view, now }: ControllerContext): ControllerDecision {
  const free = new Map<NetworkId, number>();
  const left = (network: OverlayNetwork) =>
    free.get(network.id) ?? getAddressUse(view, network, now).free;
  const taskIds: TaskId[] = [];
  const freeInPool = countPoolAddresses(view) - view.addressesHeld;
  for (const task of view.pendingTasks()) {
    if (taskIds.length >= freeInPool) break;
    const networks = listAwaitedNetworks(task).map((id) => view.networks.get(id));
    if (networks.length === 0) continue;
    const known = networks.flatMap((row) => (row && row.removedAt === undefined ? row : []));
    if (known.length < networks.length) continue;
    for (const network of known) free.set(network.id, left(network));
    if (known.some((network) => left(network) === 0)) continue;
    for (const network of known) free.set(network.id, left(network) - 1);
    taskIds.push(task.id);
  }
  const commands = batchCommands(taskIds, (batch) => ({ kind: "allocate-tasks", taskIds: batch }));
  const again = view.networks
    .list()
    .flatMap((row) => (free.get(row.id) === 0 ? getAddressUse(view, row, now).cooldowns : []))
    .map(storeTime)
    .reduce<StoreTime | undefined>(earlierDeadline, undefined);
  return again === undefined ? { commands } : { commands, again };
}

/** Deletes the oldest ended task of each slot in a range that is short of addresses. */
function reclaimAddresses({ view, now }: ControllerContext): readonly Command[] {
  const waiting = view.pendingTasks().filter(isWaiting);
  const isShort = (size: number, needed: number): boolean =>
    needed + Math.floor(size * ADDRESS_RESERVE_SHARE) > size;
  const isPoolShort = isShort(countPoolAddresses(view), view.addressesHeld + waiting.length);
  const awaited = new Map<NetworkId, number>();
  for (const id of waiting.flatMap(listAwaitedNetworks))
    awaited.set(id, (awaited.get(id) ?? 0) + 1);
  const short = new Set<NetworkId>();
  for (const network of view.networks.list()) {
    // One address is always kept free, because an update waits for it (address-budget.ts).
    const { free, cooldowns } = getAddressUse(view, network, now);
    const size = countNetworkAddresses(network);
    const needed = size - free - cooldowns.length + (awaited.get(network.id) ?? 0);
    if (needed >= size || isShort(size, needed)) short.add(network.id);
  }
  if (!isPoolShort && short.size === 0) return [];
  const holdsShortAddress = ({ address, networks = [] }: Task): boolean =>
    (isPoolShort && address !== undefined) ||
    networks.some(({ networkId }) => short.has(networkId));
  const ended = view.services
    .list()
    .flatMap((service) => listSpareHistory(view, service))
    .flatMap((tasks) => tasks.find(holdsShortAddress)?.id ?? []);
  return batchCommands(ended, (taskIds) => ({ kind: "delete-tasks", taskIds }));
}

function countPoolAddresses({ cluster }: ClusterView): number {
  return parseAddressPool(getTaskAddressRange(cluster?.taskPool ?? ""))?.usable ?? 0;
}

function isWaiting(task: Task): boolean {
  return task.status.state === "new" && isActiveTask(task);
}

export function listAwaitedNetworks(task: Task): readonly NetworkId[] {
  return isWaiting(task) ? (task.spec.networks ?? []).map(({ networkId }) => networkId) : [];
}

function forgetRemoved({ view, now }: ControllerContext): ControllerDecision {
  const commands: Command[] = [];
  let again: StoreTime | undefined;
  for (const { id: networkId, removedAt, resting } of view.networks.list()) {
    if (removedAt === undefined || view.networkAddresses(networkId).size > 0) continue;
    const until = storeTime(subnetReusableAt(resting, removedAt));
    if (until <= now) commands.push({ kind: "forget-network", networkId });
    else again = earlierDeadline(again, until);
  }
  return again === undefined ? { commands } : { commands, again };
}
