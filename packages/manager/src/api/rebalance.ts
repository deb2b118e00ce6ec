/**
 * `skein rebalance`: moves tasks to nodes that joined or came back. It runs only on request. The
 * old task serves until its successor does, unless the two must not overlap.
 *
 * Invariants:
 *   R1. There are at most `movesMax` moves. Each narrows the gap between the service's fullest and
 *       emptiest node.
 *   R2. Only a task that gets traffic moves, and only to a node that every scheduler filter admits.
 */
import type { RebalanceResponse } from "@skein/common/api/skein-responses";
import { taskId } from "@skein/common/ids";
import type { Service } from "@skein/common/model/service";
import { type Task, taskName } from "@skein/common/model/task";
import type { StoreTime } from "@skein/common/time";
import { buildFillSlotItem, planMoveTimes } from "../leader/orchestrator/fill-item.ts";
import {
  isServing,
  listActiveServices,
  listSlotStates,
} from "../leader/orchestrator/slot-state.ts";
import type { NodeCandidate } from "../leader/scheduler/filter.ts";
import { buildPipeline, passesFilters } from "../leader/scheduler/pipeline.ts";
import { PlacementTracker } from "../leader/scheduler/placement-tracker.ts";
import type { CommandOf } from "../store/command.ts";
import { nodeName } from "../store/node-name.ts";
import type { ClusterView } from "../store/view.ts";
import { isTiedByBind } from "../store/volumes/copies.ts";
import { isPinnedToVolumes } from "../store/volumes/policy.ts";

type Move = RebalanceResponse["moves"][number];

export interface RebalancePlan {
  readonly moves: readonly Move[];
  readonly commands: readonly CommandOf<"fill-slots">[];
}

export interface RebalanceContext {
  readonly view: ClusterView;
  readonly now: StoreTime;
  readonly newId: () => string;
  readonly movesMax: number;
  /** The service to rebalance. If absent, all services are. */
  readonly service?: Service;
}

export function planRebalance(context: RebalanceContext): RebalancePlan {
  const { view, now, newId, service } = context;
  const tally = new PlacementTracker({ view, now, wall: 0, newId });
  const moves: Move[] = [];
  const commands: CommandOf<"fill-slots">[] = [];
  for (const target of service === undefined ? listActiveServices(view) : [service]) {
    const chosen = planMoves(context, tally, {
      service: target,
      limit: context.movesMax - moves.length,
    });
    if (chosen.length === 0) continue;
    moves.push(...chosen.map(({ move }) => move));
    commands.push({
      kind: "fill-slots",
      serviceId: target.id,
      items: chosen.map(({ item }) => item),
    });
  }
  return { moves, commands };
}

interface Chosen {
  readonly move: Move;
  readonly item: CommandOf<"fill-slots">["items"][number];
}

function planMoves(
  { view, now, newId }: RebalanceContext,
  tally: PlacementTracker,
  { service, limit }: { readonly service: Service; readonly limit: number },
): readonly Chosen[] {
  const isBusy = ["updating", "rollback_started"].includes(service.updateStatus?.state ?? "");
  if (service.spec.mode.kind !== "replicated" || isBusy || isPinnedToVolumes(service.spec))
    return [];
  const movable = listSlotStates(view, service).filter(
    ({ task }) =>
      task !== undefined &&
      isServing(task) &&
      task.desired === "running" &&
      !isTiedByBind(view, task),
  );
  const chosen: Chosen[] = [];
  while (chosen.length < limit) {
    const pair = findWidestGap(
      view,
      tally,
      movable.flatMap(({ task }) => task ?? []),
    );
    if (pair === undefined) break;
    const at = movable.findIndex(({ task }) => task?.nodeId === pair.from.info.id);
    const [state] = at < 0 ? [] : movable.splice(at, 1);
    if (state?.task === undefined) break;
    tally.leave(state.task, pair.from);
    tally.place(state.task, pair.to);
    const from = nodeName(pair.from.info.node);
    const to = nodeName(pair.to.info.node);
    const reason = `rebalanced from ${from}`;
    const times = planMoveTimes(view, now, state.task);
    const successor = { taskId: taskId(newId()), failures: 0, reason, ...times };
    chosen.push({
      move: { task: taskName(state.task), service: service.spec.name, from, to },
      item: buildFillSlotItem(service, state.slot, successor),
    });
  }
  return chosen;
}

interface Pair {
  readonly from: NodeCandidate;
  readonly to: NodeCandidate;
}

/**
 * Returns the fullest node and the emptiest node that the task fits on, if a move narrows the gap
 * between their task counts (R1).
 */
function findWidestGap(
  view: ClusterView,
  tally: PlacementTracker,
  tasks: readonly Task[],
): Pair | undefined {
  const [first] = tasks;
  if (first === undefined) return undefined;
  const pipeline = buildPipeline(view, first);
  const candidates = tally.candidates(first);
  const holders = new Set(tasks.map(({ nodeId }) => nodeId));
  const from = candidates
    .filter(({ info }) => holders.has(info.id))
    .reduce<NodeCandidate | undefined>(
      (a, b) => (a && a.serviceTasks >= b.serviceTasks ? a : b),
      undefined,
    );
  const to = candidates
    .filter((candidate) => candidate.penalty === 0 && passesFilters(pipeline, candidate))
    .reduce<NodeCandidate | undefined>(
      (a, b) => (a && a.serviceTasks <= b.serviceTasks ? a : b),
      undefined,
    );
  if (from === undefined || to === undefined) return undefined;
  return from.serviceTasks - to.serviceTasks > 1 ? { from, to } : undefined;
}
