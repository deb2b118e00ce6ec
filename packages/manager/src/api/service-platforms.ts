/** Finds out before a write that none of a service's nodes can run its image. */
import { formatPlatform } from "@skein/common/image/manifest";
import { isContainerImage } from "@skein/common/image/reference";
import type { ServiceSpec } from "@skein/common/model/service";
import { acceptsNewTask } from "../leader/scheduler/availability.ts";
import { findUnmetConstraint } from "../leader/scheduler/constraint.ts";
import { mayHavePlatform } from "../leader/scheduler/filter.ts";
import { isDeepEqual } from "../store/compare.ts";
import type { ClusterView } from "../store/view.ts";
import { isCopyWanted, listCopies } from "../store/volumes/copies.ts";
import { listVolumeSources } from "../store/volumes/mounts.ts";
import { isPinnedToVolumes } from "../store/volumes/policy.ts";

/** A service whose constraints select no node passes, because its nodes may join later. */
export function findPlatformError(view: ClusterView, spec: ServiceSpec): string | undefined {
  const { process, platforms, constraints } = spec.task;
  const before = view.serviceByName(spec.name)?.spec.task;
  const isSame = isDeepEqual(
    [before?.process.image, before?.platforms, before?.constraints],
    [process.image, platforms, constraints],
  );
  if (isSame || !isContainerImage(process.image)) return undefined;
  const isPinned = spec.mode.kind === "replicated" && isPinnedToVolumes(spec);
  const copies = (isPinned ? listVolumeSources(spec.task) : [])
    .flatMap((name) => listCopies(view, name))
    .filter(isCopyWanted);
  const nodes = view.nodes
    .list()
    .filter((node) => copies.length === 0 || copies.some(({ nodeId }) => nodeId === node.id))
    .filter((node) => acceptsNewTask(node, constraints) && !findUnmetConstraint(constraints, node));
  if (nodes.length === 0 || nodes.some((node) => mayHavePlatform(node, platforms)))
    return undefined;
  const found = [...new Set(nodes.map(({ description }) => formatPlatform(description)))].join(
    ", ",
  );
  const which = copies.length > 0 ? "have its volumes" : "can take it";
  return (
    `its image is for ${platforms?.join(", ")}, but the nodes that ${which} are ${found}\n` +
    "Use an image for their platform, or wait for other nodes with a constraint on node.platform.arch."
  );
}
