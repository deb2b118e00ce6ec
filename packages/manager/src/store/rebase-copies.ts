/**
 * The copies of volumes in a restored cluster (rebase.ts).
 *
 * Invariant J7: a global service's copy whose node no machine replaces is missing, and has the slot
 * `(restored)`. That tells it from the copy of a node that the user has removed.
 */
import type { Node } from "@skein/common/model/node";
import type { Service } from "@skein/common/model/service";
import { isGlobal } from "@skein/common/model/service-mode";
import { type VolumeCopy, volumeCopyKey } from "@skein/common/model/volume";
import { RESTORED_VOLUME_SLOT, withVolumeClaims } from "@skein/common/model/volume-claims";
import type { SetRebaseContext } from "./rebase-sets.ts";
import { isCopyWanted } from "./volumes/copies.ts";
import { doesServiceMount } from "./volumes/mounts.ts";
import { listVolumeClaims } from "./volumes/writes.ts";

/** A new node that lacks the directory reports that, and the copy's tasks wait for a restore. */
export function rebaseCopies(
  { plan, replacements }: SetRebaseContext,
  old: readonly VolumeCopy[],
  services: readonly Service[],
): readonly VolumeCopy[] {
  const globals = services.filter(({ spec, removed }) => isGlobal(spec.mode) && !removed);
  const absent = new Set(plan.nodes.filter(({ address }) => !address).map(({ nodeId }) => nodeId));
  return old.map((row) => {
    const nodeId = replacements.get(row.nodeId) ?? row.nodeId;
    const copy = { ...row, id: volumeCopyKey(row.name, nodeId), nodeId };
    if (!absent.has(nodeId) || !isCopyWanted(copy)) return copy;
    if (!globals.some((service) => doesServiceMount(service, copy.name))) return copy;
    const slots = [...new Set([...copy.slots, RESTORED_VOLUME_SLOT])].sort();
    return { ...copy, slots, hasData: true, isMissing: true }; // J7
  });
}

/** V3 (volumes/writes.ts). */
export function withCopyLabels(node: Node, copies: readonly VolumeCopy[]): Node {
  const own = copies.filter(({ nodeId }) => nodeId === node.id);
  if (!own.some(({ slots }) => slots.includes(RESTORED_VOLUME_SLOT))) return node;
  const labels = withVolumeClaims(node.spec.labels, listVolumeClaims(own));
  return { ...node, spec: { ...node.spec, labels } };
}
