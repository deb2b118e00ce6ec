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
import {
  countFreeAddresses,
  countNetworkAddresses,
  nextAddressReusableAt,
} from "../../store/network-addresses.ts";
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
    free.get(network.id) ?? countFreeAddresses(network, view.networkHeld(network.id), now);
  const taskIds: TaskId[] = [];
  const freeInPool = countPoolAddresses(view) - view.addressesHeld;
  let again: StoreTime | undefined;
  for (const task of view.pendingTasks()) {
    if (taskIds.length >= freeInPool) break;
    const networks = listAwaitedNetworks(task).map((id) => view.networks.get(id));
    if (networks.length === 0) continue;
    const known = networks.filter((network) => network !== undefined);
    if (known.length < networks.length) continue;
    const full = known.filter((network) => left(network) === 0);
    for (const network of full) again = earlierDeadline(again, cooldownEnd(network));
    if (full.length > 0) continue;
    for (const network of known) free.set(network.id, left(network) - 1);
    taskIds.push(task.id);
  }
  const commands = batchCommands(taskIds, (batch) => ({ kind: "allocate-tasks", taskIds: batch }));
  return again === undefined ? { commands } : { commands, again };
}

/** Deletes the oldest ended task of each slot in a range that is short of addresses. */
function reclaimAddresses({ view }: ControllerContext): readonly Command[] {
  const waiting = view.pendingTasks().filter(isWaiting);
  const isShort = (size: number, needed: number): boolean =>
    needed + Math.floor(size * ADDRESS_RESERVE_SHARE) > size;
  const isPoolShort = isShort(countPoolAddresses(view), view.addressesHeld + waiting.length);
  const awaited = new Map<NetworkId, number>();
  for (const id of waiting.flatMap(listAwaitedNetworks))
    awaited.set(id, (awaited.get(id) ?? 0) + 1);
  const short = new Set<NetworkId>();
  for (const network of view.networks.list()) {
    const needed = view.networkHeld(network.id) + (awaited.get(network.id) ?? 0);
    if (isShort(countNetworkAddresses(network), needed)) short.add(network.id);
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

function listAwaitedNetworks(task: Task): readonly NetworkId[] {
  return isWaiting(task) ? (task.spec.networks ?? []).map(({ networkId }) => networkId) : [];
}

function cooldownEnd(network: OverlayNetwork): StoreTime | undefined {
  const end = nextAddressReusableAt(network);
  return end === undefined ? undefined : storeTime(end);
}

function forgetRemoved({ view, now }: ControllerContext): ControllerDecision {
  const commands: Command[] = [];
  let again: StoreTime | undefined;
  for (const { id: networkId, removedAt, resting } of view.networks.list()) {
    if (removedAt === undefined || view.networkHeld(networkId) > 0) continue;
    const until = storeTime(subnetReusableAt(resting, removedAt));
    if (until <= now) commands.push({ kind: "forget-network", networkId });
    else again = earlierDeadline(again, until);
  }
  return again === undefined ? { commands } : { commands, again };
}
