/** Explains in detail why one node refuses a task. `skein explain` and `plan` show the text. */

import { formatPlatform } from "@skein/common/image/manifest";
import { findUnmetConstraint } from "./constraint.ts";
import type { NodeCandidate } from "./filter.ts";
import { listFreeGenericResources } from "./node-info.ts";
import type { FilterPipeline } from "./pipeline.ts";

const MIB = 1024 * 1024;

/** The reason from the first filter that refuses, or undefined if the node accepts the task. */
export function explainNodeRejection(
  pipeline: FilterPipeline,
  candidate: NodeCandidate,
): string | undefined {
  const failed = pipeline.filters.find((filter) => !filter.admits(pipeline.needs, candidate));
  if (failed === undefined) return undefined;
  const { node } = candidate.info;
  const detail = failed.need?.describe?.(node) ?? DETAILS[failed.name]?.(pipeline, candidate);
  const reason = detail ?? failed.explain(1);
  const cause = failed.need?.findCause?.(node);
  return cause === undefined ? reason : `${reason}: ${cause}`;
}

type Detail = (pipeline: FilterPipeline, candidate: NodeCandidate) => string;

const DETAILS: Readonly<Record<string, Detail>> = {
  ready: (_pipeline, { info }) => {
    const { status, spec, description } = info.node;
    if (status.state !== "ready") {
      return `is ${status.state}${status.message === "" ? "" : `: ${status.message}`}`;
    }
    if (spec.availability === "active") return "its disk is full";
    if (info.isReserved) {
      if (description.diskFull === true) return "its disk is full";
      return "is reserved for tasks whose constraints select it";
    }
    return `its availability is ${spec.availability}`;
  },
  resources: ({ needs }, { info }) => {
    const { reservedNanoCpus = 0, reservedMemoryBytes = 0 } = needs.task.spec;
    if (info.freeNanoCpus < reservedNanoCpus) {
      return `has ${cpus(info.freeNanoCpus)} CPUs free, needs ${cpus(reservedNanoCpus)}`;
    }
    if (info.freeMemoryBytes < reservedMemoryBytes) {
      const needed = mebibytes(reservedMemoryBytes);
      return `has ${mebibytes(info.freeMemoryBytes)} of memory free, needs ${needed}`;
    }
    const missing = needs.generic.find(
      ([kind, count]) => listFreeGenericResources(info, kind).length < count,
    );
    const [kind = "", count = 0] = missing ?? [];
    return `has ${listFreeGenericResources(info, kind).length} of ${kind} free, needs ${count}`;
  },
  platforms: ({ needs: { platforms } }, { info: { node } }) =>
    `is ${formatPlatform(node.description)}, and the task needs ${platforms?.join(" or ")}`,
  constraints: ({ constraintTexts }, { info }) =>
    `does not meet ${findUnmetConstraint(constraintTexts, info.node) ?? "the constraints"}`,
  "host-ports": ({ needs }, { info }) =>
    `port ${needs.hostPorts.find((port) => info.hostPorts.has(port))} is already in use`,
  "max-replicas": ({ needs }, { serviceTasks, leaving }) =>
    `runs ${serviceTasks - leaving} of at most ${needs.maxReplicas} tasks of the service`,
};

function cpus(nano: number): string {
  return String(Math.floor(nano / 10_000_000) / 100);
}

function mebibytes(bytes: number): string {
  return `${Math.floor(bytes / MIB)} MiB`;
}
