/**
 * Selects the stale slots that an update may replace now.
 *
 * Invariant O24: an update stops no task whose successor could run only on nodes that have not
 * unpacked its image and bundles. Nor does a stop-first update stop a serving task if no node could
 * take the successor even then.
 */
import type { Service } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import { addStoreTime, getRemainingMs, type StoreTime } from "@skein/common/time";
import { UPDATE_PENDING_MS_MAX, UPDATE_ROOM_WAIT_MS } from "../../limits.ts";
import type { ControllerContext } from "../../store/decision.ts";
import { matchesPlacement } from "../scheduler/filter.ts";
import type { MajorityMargin } from "./majority.ts";
import { findContentObstacles, listPrefetchingNodes } from "./prefetch.ts";
import { isServingOrBusy, isTaskLive, type SlotState } from "./slot-state.ts";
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
  readonly stuck?: StuckTask | undefined;
}

/** Selects up to `limit` of the stale slots, and no more serving ones than `margin` spares. */
export function selectReplaceable(
  context: ControllerContext,
  service: Service,
  stale: readonly SlotState[],
  { limit, margin }: { readonly limit: number; readonly margin: MajorityMargin | undefined },
): ReplaceableSlots {
  const { view } = context;
  if (limit === 0 || listPrefetchingNodes(view, service).length > 0) return { states: [] };

  const obstacles = findContentObstacles(view, service);
  const anyObstacle = [...obstacles.values()].find(Boolean);
  const isStopFirst = getUpdateConfig(service).order === "stop-first";
  let dryRun: SuccessorDryRun | undefined;
  let mayWait: boolean | undefined;

  const findStuck = (task: Task): StuckTask | undefined => {
    const nodeId = task.nodeId ?? "";
    const isLive = isTaskLive(view, task);
    const obstacle = obstacles.has(nodeId) ? obstacles.get(nodeId) : anyObstacle;
    const lacksContent = obstacle !== undefined && (isLive || task.status.state === "pending");
    const wouldStopServing = isStopFirst && isLive && isServingOrBusy(task);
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
  let stuck: StuckTask | undefined;
  let spare = margin?.spare ?? 0;
  for (const state of stale) {
    if (states.length === limit) break;
    const cost = margin?.serving.has(state) ? 1 : 0;
    if (cost > spare) continue; // O26

    const found = state.task && findStuck(state.task);
    stuck ??= found;
    if (found !== undefined) continue;
    states.push(state);
    spare -= cost;
  }
  return { states, stuck };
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
