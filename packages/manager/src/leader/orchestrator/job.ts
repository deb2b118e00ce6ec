/**
 * Jobs (Swarm's replicated-job and global-job) run tasks that are meant to end. Each run of a job
 * is an iteration. A change to the service, a forced update or the schedule starts the next
 * iteration, and the tasks of the previous iteration are removed. The new one waits for those that
 * are left to finish (job-policy.ts).
 *
 * Invariants:
 *   J1. At most `concurrent` tasks of a run are active, and at most `completions` slots exist. When
 *       `completions` is lowered, the highest slots are removed, complete or not, because the
 *       Docker CLI waits for exactly that many completed tasks.
 *   J2. A slot that completed, or gave up, is never filled again in the same run. So a paused
 *       job keeps those slots: it would repeat its last run when it is resumed.
 *   J3. Slots are numbered from 0, as in Docker.
 */
import { taskId } from "@skein/common/ids";
import type { Service } from "@skein/common/model/service";
import { isJob, isJobPaused } from "@skein/common/model/service-mode";
import type { Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import type { Command } from "../../store/command.ts";
import type { ControllerContext, ControllerDecision } from "../../store/decision.ts";
import { batchCommands } from "../../store/in-batches.ts";
import type { ClusterView } from "../../store/view.ts";
import type { FillSlotItem } from "./fill-item.ts";
import { findNextNodeDeadline, listFinishingTasks } from "./job-policy.ts";
import { findIneligibleSlots, findNodesWithoutSlot } from "./node-slots.ts";
import { decideSlot } from "./slot-decision.ts";
import { listSlotStates, type SlotState } from "./slot-state.ts";
import { createServiceCache, decideChangedServices } from "./unchanged-services.ts";

const cache = createServiceCache();

export function reconcileJobs(context: ControllerContext): ControllerDecision {
  return decideChangedServices(cache, context, (service) =>
    isJob(service.spec.mode) && service.removed !== true
      ? decideRun(context, service)
      : { commands: [] },
  );
}

function decideRun(context: ControllerContext, service: Service): ControllerDecision {
  const { view, now } = context;
  const { job } = service;
  if (job?.startedAt === undefined || job.restored === true) return { commands: [] };
  const states = listSlotStates(view, service);
  const { mode } = service.spec;
  const end = mode.kind === "replicated-job" ? mode.completions : Number.POSITIVE_INFINITY;
  const isKept = (state: SlotState): boolean =>
    isJobPaused(mode) ? !isJobSlotActive(view, state) : state.slot.slot < end; // J2
  const isCurrent = (state: SlotState): boolean =>
    state.task?.iteration === job.iteration && isKept(state);
  const current = states.filter(isCurrent);
  const finishing = listFinishingTasks(view, service, now);
  const kept = new Set<Task | undefined>(finishing);
  const awaited = new Set<Task | undefined>(
    finishing.filter((task) => task.iteration !== job.iteration),
  );
  const past = states.filter((state) => !isCurrent(state) && !awaited.has(state.task));
  const { id: serviceId } = service;
  const unfit = findIneligibleSlots(view, service, current).filter(
    (state) => isJobSlotActive(view, state) && !kept.has(state.task),
  );
  const removed = [...past, ...unfit].map(({ slot }) => ({
    slot: slot.slot,
    generation: slot.generation,
  }));
  const fills = awaited.size > 0 ? [] : newSlots(context, service, current);
  const commands: readonly Command[] = [
    ...batchCommands(removed, (items) => ({ kind: "remove-slots", serviceId, items })),
    ...batchCommands(fills, (items) => ({ kind: "fill-slots", serviceId, items })),
  ];
  return { commands, ...findNextNodeDeadline(view, finishing) };
}

/** True if the slot has neither completed nor given up. */
export function isJobSlotActive(view: ClusterView, state: SlotState): boolean {
  const { task } = state;
  if (task === undefined || !isTerminal(task.status.state)) return true;
  return decideSlot(view, state).kind === "replace";
}

function newSlots(
  { view, newId }: ControllerContext,
  service: Service,
  current: readonly SlotState[],
): readonly FillSlotItem[] {
  const { mode } = service.spec;
  const nodes = mode.kind === "global-job" ? findNodesWithoutSlot(view, service, current) : [];
  const count = mode.kind === "replicated-job" ? countFreeSlots(view, mode, current) : nodes.length;
  const taken = new Set(current.map(({ slot }) => slot.slot));
  const items: FillSlotItem[] = [];
  for (let slot = 0; items.length < count; slot += 1) {
    if (taken.has(slot)) continue;
    const node = nodes[items.length];
    items.push({
      slot,
      generation: 0,
      taskId: taskId(newId()),
      taskIndex: service.taskIndex,
      desired: "running",
      failures: 0,
      ...(node === undefined ? {} : { pinnedTo: node.id }),
    });
  }
  return items;
}

/** The number of slots that may be added now (J1). */
function countFreeSlots(
  view: ClusterView,
  mode: { readonly completions: number; readonly concurrent: number },
  current: readonly SlotState[],
): number {
  const left = Math.max(0, mode.completions - current.length);
  if (mode.concurrent === 0) return left;
  const busy = current.filter((state) => isJobSlotActive(view, state)).length;
  return Math.max(0, Math.min(left, mode.concurrent - busy));
}
