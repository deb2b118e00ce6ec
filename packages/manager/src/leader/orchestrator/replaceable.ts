/**
 * Selects the stale slots that an update may replace now.
 *
 * Invariant O24: an update stops no task whose successor could run only on nodes that have not
 * unpacked its image and bundles. Nor does a stop-first update stop a serving task if no node could
 * take the successor even then.
 */
import type { OverlayNetwork } from "@skein/common/model/network";
import type { Service } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import { addStoreTime, getRemainingMs, type StoreTime } from "@skein/common/time";
import { UPDATE_PENDING_MS_MAX, UPDATE_ROOM_WAIT_MS } from "../../limits.ts";
import type { ControllerContext } from "../../store/decision.ts";
import type { ClusterView } from "../../store/view.ts";
import { matchesPlacement } from "../scheduler/filter.ts";
import type { AddressBudget } from "./address-budget.ts";
import type { MajorityMargin } from "./majority.ts";
import { findContentObstacles, listPrefetchingNodes } from "./prefetch.ts";
import {
  isServing,
  isServingOrBusy,
  isTaskLive,
  listSlotStates,
  type SlotState,
} from "./slot-state.ts";
import { SuccessorDryRun } from "./successor-dry-run.ts";
import { getUpdateConfig, isUpdateRunning } from "./update-config.ts";

/** Pause between dry runs. A change to another service's tasks causes none (Z1). */
const DRY_RUN_INTERVAL_MS = 1000;

/** A task that must stay, because its successor could not start. */
export interface StuckTask {
  readonly task: Task;
  readonly reason: string;
  /** Set while the obstacle may still pass: when to look again. */
  readonly again?: StoreTime;
}

export interface ReplaceableSlots {
  readonly states: readonly SlotState[];
  /** Those of them whose successor has no address, and so needs the old task to stop (O28). */
  readonly stopFirst?: ReadonlySet<SlotState>;
  readonly stuck?: StuckTask | undefined;
}

export interface UpdateContext extends ControllerContext {
  readonly addresses: AddressBudget;
}

interface Room {
  readonly limit: number;
  readonly margin: MajorityMargin | undefined;
  /** Whether a slot is being updated. */
  readonly isBusy: boolean;
}

/** Selects up to `limit` of the stale slots, and no more serving ones than `margin` spares. */
export function selectReplaceable(
  context: UpdateContext,
  service: Service,
  stale: readonly SlotState[],
  { limit, margin, isBusy }: Room,
): ReplaceableSlots {
  const { view, addresses } = context;
  if (limit === 0 || listPrefetchingNodes(view, service).length > 0) return { states: [] };
  if (isAddressUseUnsettled(view, service)) return { states: [] };

  const obstacles = findContentObstacles(view, service);
  const anyObstacle = [...obstacles.values()].find(Boolean);
  const { order } = getUpdateConfig(service);
  let dryRun: SuccessorDryRun | undefined;
  let mayWait: boolean | undefined;

  const findStuck = (task: Task): StuckTask | undefined => {
    const nodeId = task.nodeId ?? "";
    const isLive = isTaskLive(view, task);
    const obstacle = obstacles.has(nodeId) ? obstacles.get(nodeId) : anyObstacle;
    const lacksContent = obstacle !== undefined && (isLive || task.status.state === "pending");
    const wouldStopServing = order === "stop-first" && isLive && isServingOrBusy(task);
    if (!lacksContent && !wouldStopServing) return undefined;

    dryRun ??= new SuccessorDryRun(context, service);
    const reason = dryRun.replace(task);
    if (reason === undefined) return undefined;
    if (lacksContent) return { task, reason: obstacle };

    mayWait ??= mayGetRoom(context, service);
    const again = addStoreTime(context.now, DRY_RUN_INTERVAL_MS);
    return mayWait ? { task, reason, again } : { task, reason };
  };

  const states: SlotState[] = [];
  const stopFirst = new Set<SlotState>();
  let stuck: StuckTask | undefined;
  let spare = margin?.spare ?? 0;
  for (const state of stale) {
    if (states.length === limit) break;
    const cost = margin?.serving.has(state) ? 1 : 0;
    if (cost > spare) continue; // O26

    // Blue-green stops no task, and needs all its addresses anyway.
    const full = order === "blue-green" ? [] : addresses.listFull(service);
    const { task } = state;
    const found =
      task && (checkAddresses(context, service, task, { full, isBusy }) ?? findStuck(task));
    stuck ??= found;
    if (found !== undefined) continue;
    states.push(state);
    addresses.take(service);
    if (full.length > 0) stopFirst.add(state);
    spare -= cost;
  }
  return { states, stopFirst, stuck };
}

/** True while slots are added or removed, which takes or frees addresses. */
function isAddressUseUnsettled(view: ClusterView, { id, spec: { mode, task } }: Service): boolean {
  const isScaling = mode.kind === "replicated" && mode.replicas !== view.slotsOfService(id).length;
  return isScaling && task.networks !== undefined;
}

/** Returns undefined if the task may be replaced. `full`: the networks without an address (O28). */
function checkAddresses(
  { view, now, addresses }: UpdateContext,
  service: Service,
  task: Task,
  { full, isBusy }: { readonly full: readonly OverlayNetwork[]; readonly isBusy: boolean },
): StuckTask | undefined {
  const [first] = full;
  if (first === undefined || !isServingOrBusy(task) || !isTaskLive(view, task)) return undefined;

  const stuck = {
    task,
    reason: `no address is free in network ${first.spec.name}: use a larger subnet`,
  };
  if (isBusy || full.some((network) => addresses.isWorthWaiting(network))) {
    return { ...stuck, again: addStoreTime(now, DRY_RUN_INTERVAL_MS) };
  }
  // Start-first promises that the service stays up.
  const mayStop =
    getUpdateConfig(service).order === "stop-first" ||
    listSlotStates(view, service).some((at) => at.task && at.task !== task && isServing(at.task));
  return mayStop && full.every((network) => addresses.canPassOn(task, network)) ? undefined : stuck;
}

/**
 * True at the start of the update, and while a node that might take the successor has not been
 * away for long. It is awaited as long as a pending task would await it.
 */
function mayGetRoom({ view, now, wall, coldStart }: ControllerContext, service: Service): boolean {
  const startedAt = isUpdateRunning(service) ? service.updateStatus?.startedAt : undefined;
  if (getRemainingMs(startedAt || wall, UPDATE_ROOM_WAIT_MS, wall) > 0) return true;

  return view.nodes.list().some((node) => {
    if (node.status.state === "ready" || !matchesPlacement(service.spec.task, node)) return false;
    const restartedAt = coldStart?.sessions.has(node.id) ? coldStart.at : 0;
    return now < Math.max(node.status.since ?? 0, restartedAt) + UPDATE_PENDING_MS_MAX;
  });
}
