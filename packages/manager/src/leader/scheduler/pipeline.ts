/** Runs the filters. The first one that rejects a node gives the reason that users see. */

import type { MessageCode } from "@skein/common/model/message-codes";
import type { Node } from "@skein/common/model/node";
import type { TaskSpec } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import { SHORT_TEXT_MAX } from "@skein/common/schema";
import { nodeName } from "../../store/node-name.ts";
import type { ClusterView } from "../../store/view.ts";
import { acceptsNewTask } from "./availability.ts";
import { parseCachedConstraint } from "./constraint.ts";
import { needContent } from "./disk-room.ts";
import type { NodeCandidate, NodeFilter, TaskRequirements } from "./filter.ts";
import { listNodeFilters } from "./filter.ts";
import { needLocalFiles } from "./joined-machines.ts";
import { needLocalNode } from "./local-stop.ts";
import { listMachineNeeds } from "./machine-needs.ts";
import { hostPortKeys } from "./node-info.ts";

export interface FilterPipeline {
  readonly needs: TaskRequirements;
  /** Only the filters that apply to this task. */
  readonly filters: readonly NodeFilter[];
  /** The constraints as the user wrote them, for messages. */
  readonly constraintTexts: readonly string[];
}

export function buildPipeline(view: ClusterView, task: Task): FilterPipeline {
  const spec = getPlacementSpec(view, task);
  const { constraints, maxReplicasPerNode: maxReplicas = 0 } = spec;
  const needs: TaskRequirements = {
    task,
    constraints: constraints.map(parseCachedConstraint),
    mayUseReserved: (node) => acceptsNewTask(node, constraints),
    platforms: spec.platforms,
    hostPorts: hostPortKeys(task.ports),
    generic: Object.entries(task.spec.generic ?? {}),
    maxReplicas,
  };
  const service = view.serviceByName(task.serviceName)?.spec;
  const files = service && needLocalFiles(view, { ...service, task: spec });
  const machineNeeds = [
    files,
    needLocalNode(view, task),
    ...listMachineNeeds(view, task.spec),
    needContent(view, task),
  ];
  const filters = listNodeFilters(machineNeeds.filter((need) => need !== undefined));
  return {
    needs,
    filters: filters.filter((filter) => filter.applies(needs)),
    constraintTexts: constraints,
  };
}

export function passesFilters(pipeline: FilterPipeline, candidate: NodeCandidate): boolean {
  return pipeline.filters.every((filter) => filter.admits(pipeline.needs, candidate));
}

/** Builds Docker's "no suitable node" message, with the most frequent reason first. */
export function explainFilters(
  pipeline: FilterPipeline,
  candidates: readonly NodeCandidate[],
): { readonly error: string; readonly errorCode?: MessageCode } {
  const rejections = new Map<NodeFilter, Node[]>();
  for (const candidate of candidates) {
    const filter = pipeline.filters.find((each) => !each.admits(pipeline.needs, candidate));
    if (filter === undefined) continue;
    const nodes = rejections.get(filter) ?? [];
    nodes.push(candidate.info.node);
    rejections.set(filter, nodes);
  }
  // The sort is stable, so reasons with equal counts stay in filter order.
  const ordered = pipeline.filters
    .map((filter) => ({ filter, nodes: rejections.get(filter) ?? [] }))
    .filter(({ nodes }) => nodes.length > 0)
    .sort((a, b) => b.nodes.length - a.nodes.length);
  if (ordered.length === 0) return { error: "no suitable node" };
  const reasons = ordered.map(({ filter, nodes }) => filter.explain(nodes.length));
  const [cause = ""] = ordered.flatMap(({ filter, nodes }) => listCauses(filter, nodes));
  const error = `no suitable node (${reasons.join("; ")})${cause}`.slice(0, SHORT_TEXT_MAX);
  const lacksLimits = ordered.some(({ filter }) => filter.name === "limits");
  return lacksLimits ? { error, errorCode: "limits-unsupported" } : { error };
}

/** The message ends with the first of these, so that its command can be copied. */
function listCauses({ need }: NodeFilter, nodes: readonly Node[]): readonly string[] {
  const causes = nodes.flatMap((node) => {
    const cause = need?.findCause?.(node);
    return cause === undefined ? [] : `: on ${nodeName(node)}, ${cause}`;
  });
  return causes.sort();
}

/**
 * Chooses the spec whose placement rules apply to a task. Constraints and spread can change without
 * replacing tasks: as in Docker, only tasks whose node no longer fits are replaced. So tasks of the
 * current version follow the service's spec, and older tasks follow their own.
 */
export function getPlacementSpec(view: ClusterView, task: Task): TaskSpec {
  const service = view.services.get(task.serviceId);
  return service?.taskIndex === task.taskIndex ? service.spec.task : task.spec;
}
