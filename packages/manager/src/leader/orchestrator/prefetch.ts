/**
 * Before an update replaces a task, the eligible nodes unpack the new image and bundles. The leader
 * asks them (api/shell/prefetcher.ts), and stores their results in `Service.prefetched`.
 *
 * Preparing the successor first would not do. It may get a node only after the old task has
 * released its host port, its reservation or its lease.
 *
 * replaceable.ts decides what the results mean for each slot.
 */

import { coversContent, listTaskContent } from "@skein/common/image/task-content";
import type { Node } from "@skein/common/model/node";
import type { Service } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import { findWriteFault } from "@skein/common/model/write-fault";
import { nodeName } from "../../store/node-name.ts";
import { cacheByService } from "../../store/service-cache.ts";
import type { ClusterView } from "../../store/view.ts";
import { acceptsNewTask } from "../scheduler/availability.ts";
import { matchesPlacement } from "../scheduler/filter.ts";
import { listMachineNeeds } from "../scheduler/machine-needs.ts";
import { isNodeEligible } from "./node-slots.ts";
import { listSlotStates } from "./slot-state.ts";
import { isRollback } from "./update-config.ts";

/** The nodes that may get a task of the current version. */
function listEligibleNodes(view: ClusterView, service: Service): readonly Node[] {
  const { task: spec } = service.spec;
  const needs = listMachineNeeds(view, spec);
  return view.nodes
    .list()
    .filter((node) => node.status.state !== "down" && acceptsNewTask(node, spec.constraints))
    .filter((node) => isNodeEligible(view, service, node) && needs.every((n) => n.isMet(node)));
}

/** True for an old task whose successor needs other content, or needs it on another node. */
function needsPrefetch(view: ClusterView, service: Service, task: Task): boolean {
  const { task: spec } = service.spec;
  if (task.taskIndex === service.taskIndex || listTaskContent(spec).length === 0) return false;

  const node = task.nodeId && view.nodes.get(task.nodeId);
  return !coversContent(task.spec, spec) || (node !== undefined && !matchesPlacement(spec, node));
}

/** The nodes whose result the update waits for. */
export const listPrefetchingNodes = cacheByService((view, service): readonly Node[] => {
  const isNeeded = listSlotStates(view, service).some(
    ({ task }) => task && needsPrefetch(view, service, task),
  );
  if (!isNeeded) return [];

  const done = new Set(service.prefetched?.map(({ nodeId }) => nodeId));
  return listEligibleNodes(view, service).filter(
    ({ id, description }) => !done.has(id) && !findWriteFault(description),
  );
});

/** True if the new version may be unable to start in the place of an old task. */
export function isReplacementInDoubt(view: ClusterView, service: Service, task: Task): boolean {
  if (service.job !== undefined || isRollback(service)) return false;
  const { state, cause } = service.updateStatus ?? {};
  if (state === "paused" && cause === "successor") return true;

  const result = service.prefetched?.find(({ nodeId }) => nodeId === task.nodeId);
  if (result !== undefined) return result.error !== undefined;
  return listPrefetchingNodes(view, service).length > 0;
}

/** For each eligible node, why it cannot start the current version, if it cannot. */
export function findContentObstacles(
  view: ClusterView,
  service: Service,
): Map<string, string | undefined> {
  const errors = new Map(service.prefetched?.map(({ nodeId, error }) => [nodeId, error]));
  return new Map(
    listEligibleNodes(view, service).map((node) => {
      const full = node.description.diskFull && "the disk is full; free some space there";
      const error = findWriteFault(node.description)?.problem ?? errors.get(node.id) ?? full;
      return [node.id, error && `on ${nodeName(node)}, ${error}`];
    }),
  );
}
