/**
 * A dry run of the scheduler for the successors of a service's tasks. Each successor gets what its
 * old task releases, and counts against its node for the later ones. What other tasks are about to
 * release counts as free, so that a port can pass from one service to another.
 */

import type { Service } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import { isTerminal, TASK_STATES } from "@skein/common/model/task-state";
import { isDeepEqual } from "../../store/compare.ts";
import type { ControllerContext } from "../../store/decision.ts";
import type { ClusterView } from "../../store/view.ts";
import { explainWriteFault } from "../scheduler/disk-room.ts";
import { getNodeLoadCache } from "../scheduler/node-cache.ts";
import { hostPortKeys } from "../scheduler/node-info.ts";
import {
  buildPipeline,
  explainFilters,
  type FilterPipeline,
  passesFilters,
} from "../scheduler/pipeline.ts";
import { explainUnscheduledGroup, scheduleTaskGroup } from "../scheduler/place-group.ts";
import { PlacementTracker } from "../scheduler/placement-tracker.ts";
import { VolumePlacer } from "../volumes/placement.ts";
import { isTaskWanted, listSlotStates } from "./slot-state.ts";

export class SuccessorDryRun {
  readonly #service: Service;
  readonly #tracker: PlacementTracker;
  /** The successors are identical, so the first one stands for all in the filters. */
  #pipeline: FilterPipeline | undefined;
  #hasReleasedOthers = false;
  /** Why a successor that could use any node found none. Later ones try only their own node. */
  #noRoom: string | undefined;

  constructor(context: ControllerContext, service: Service) {
    const { view } = context;
    this.#service = service;
    this.#tracker = new PlacementTracker(context, getNodeLoadCache(view));

    for (const task of view.tasksOfService(service.id)) {
      if (isStopping(task)) this.#tracker.release(task);
    }
    for (const { task, others } of listSlotStates(view, service)) {
      if (task?.taskIndex !== service.taskIndex || !isTaskWanted(task)) continue;
      if (TASK_STATES[task.status.state] <= TASK_STATES.pending)
        this.#place(others().at(-1) ?? task);
    }
  }

  /** Books the task's successor. If no node takes it, the task stays and the result says why. */
  replace(old: Task): string | undefined {
    const holdsNode = !isStopping(old);
    if (holdsNode) this.#tracker.release(old);
    let reason = this.#place(old);
    if (reason !== undefined && this.#maybeReleaseOthers()) reason = this.#place(old);

    const node = old.nodeId && this.#tracker.findCandidate(old, old.nodeId);
    if (reason !== undefined && holdsNode && node) this.#tracker.place(old, node);
    return reason;
  }

  #place(old: Task): string | undefined {
    const tracker = this.#tracker;
    const first = buildSuccessor(this.#service, old);
    const { mounts } = first.spec.process;
    this.#pipeline ??= buildPipeline(tracker.view, first);

    // Nearly every successor fits where its old task was, and that check visits no other node.
    const home = old.nodeId && !explainWriteFault(tracker.view, old.nodeId) && old.nodeId;
    const own = home && tracker.findCandidate(first, home);
    const hasVolumes = mounts === undefined || isDeepEqual(mounts, old.spec.process.mounts);
    if (own && hasVolumes && passesFilters(this.#pipeline, own)) {
      tracker.place(first, own);
      return undefined;
    }
    if (own && hasVolumes && old.pinnedTo) return explainFilters(this.#pipeline, [own]).error;
    if (this.#noRoom !== undefined) return this.#noRoom;

    const group = { first, tasks: [first], spec: first.spec };
    const volumes = new VolumePlacer(tracker);
    const [placed] = volumes.place(group, (free) => scheduleTaskGroup(tracker, free).placements);
    if (placed !== undefined) return explainWriteFault(tracker.view, placed.nodeId);

    const [tied] = volumes.explainWaiting();
    const reason =
      (tied ?? explainUnscheduledGroup(tracker, group)[0])?.error ?? "no suitable node";
    if (tied === undefined && first.pinnedTo === undefined) this.#noRoom = reason;
    return reason;
  }

  /** It visits every task of the cluster, so it waits until a successor has found no node. */
  #maybeReleaseOthers(): boolean {
    if (this.#hasReleasedOthers) return false;
    this.#hasReleasedOthers = true;
    this.#noRoom = undefined;

    const { view } = this.#tracker;
    for (const task of view.tasks.list()) {
      if (task.serviceId === this.#service.id) continue;
      if (isStopping(task) || isAboutToShrink(view, task)) this.#tracker.release(task);
    }
    return true;
  }
}

function buildSuccessor({ taskIndex, ports, spec }: Service, old: Task): Task {
  const { generic: _units, ...rest } = old;
  const status = { state: "pending", at: 0, message: "" } as const;
  return { ...rest, taskIndex, ports, spec: spec.task, desired: "ready", status };
}

function isStopping(task: Task): boolean {
  return !isTaskWanted(task) && !isTerminal(task.status.state);
}

/** True if an update will replace the task with one that lacks a host port or reserves less. */
function isAboutToShrink(view: ClusterView, { serviceId, taskIndex, spec, ports }: Task): boolean {
  const service = view.services.get(serviceId);
  if (service === undefined || service.taskIndex === taskIndex) return false;
  if (service.updateStatus?.state.endsWith("paused")) return false;

  const next = service.spec.task;
  const kept = hostPortKeys(service.ports);
  return (
    hostPortKeys(ports).some((key) => !kept.includes(key)) ||
    (next.reservedNanoCpus ?? 0) < (spec.reservedNanoCpus ?? 0) ||
    (next.reservedMemoryBytes ?? 0) < (spec.reservedMemoryBytes ?? 0) ||
    Object.entries(spec.generic ?? {}).some(([kind, count]) => (next.generic?.[kind] ?? 0) < count)
  );
}
