/**
 * Reads the copies of volumes. For the entries of an old log, from before the table, they are
 * derived from the nodes' labels.
 */
import { isBindName } from "@skein/common/model/bind-label";
import { hasFeature } from "@skein/common/model/features";
import type { Node } from "@skein/common/model/node";
import { isOneOffJob } from "@skein/common/model/one-off";
import type { Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { type VolumeCopy, volumeCopyKey } from "@skein/common/model/volume";
import { groupVolumeClaims, RESTORED_VOLUME_SLOT } from "@skein/common/model/volume-claims";
import { nodeName } from "../node-name.ts";
import type { ClusterView } from "../view.ts";
import { listTaskData } from "./binds.ts";
import { findOwnerSpec } from "./policy.ts";

export function hasVolumeTable({ cluster }: ClusterView): boolean {
  return hasFeature(cluster, "volumes");
}

/** Sorted by node id. */
export function listCopies(view: ClusterView, name: string): readonly VolumeCopy[] {
  return hasVolumeTable(view)
    ? view.copiesOfVolume(name)
    : (readLabelledCopies(view).get(name) ?? []);
}

/** True if a task should rather wait for this copy than start on an empty directory. */
export function isCopyWanted({ isRetired, hasData, slots }: VolumeCopy): boolean {
  return isRetired !== true && (hasData === true || slots.length > 0);
}

/** A global task leaves no slot in its row, and may write before the leader hears of its start. */
export function isCopyInUse(view: ClusterView, { name, nodeId, isRetired }: VolumeCopy): boolean {
  if (isRetired) return false;
  return view
    .tasksOfNode(nodeId)
    .some((task) => !isTerminal(task.status.state) && listTaskData(view, task).includes(name));
}

/** True for a global service's copy that a cluster's restore left without a node (J7). */
export function isCopyAwaited(view: ClusterView, copy: VolumeCopy): boolean {
  // The entry of an old node has no address.
  const hasMachine = ({ nodeId }: VolumeCopy) => view.nodes.get(nodeId)?.description.address;
  if (!copy.isMissing || !copy.slots.includes(RESTORED_VOLUME_SLOT) || hasMachine(copy))
    return false;

  // Its server may have joined again, while that entry is still listed.
  const same = view.copiesOfVolume(copy.name).filter(({ identity }) => identity === copy.identity);
  return copy.identity === undefined || !same.some(hasMachine);
}

export function getCopyNodeName(view: ClusterView, copy: VolumeCopy): string {
  const node = view.nodes.get(copy.nodeId);
  return node === undefined ? copy.nodeName : nodeName(node);
}

/**
 * The replica whose data the task uses: "db.1". A job has as many as it runs tasks at once. A
 * one-off command uses the first of its service. A global task has none, since it cannot move.
 */
export function getVolumeSlot(view: ClusterView, task: Task): string | undefined {
  const spec = findOwnerSpec(view, task);
  if (spec === undefined || isOneOffJob(spec)) return undefined;
  const { name, mode } = spec;
  if (mode.kind === "replicated") {
    // Scaling down may have removed slot 1.
    const owner = task.iteration === undefined ? undefined : view.serviceByName(name);
    return `${name}.${owner ? (view.slotsOfService(owner.id)[0]?.slot ?? 1) : task.slot}`;
  }
  if (mode.kind !== "replicated-job") return undefined;
  return `${name}.${mode.concurrent === 0 ? task.slot : task.slot % mode.concurrent}`;
}

/** The copies that the task's slot has used, of the volumes and bind sources that it mounts. */
export function listOwnCopies(view: ClusterView, task: Task): readonly VolumeCopy[] {
  return listTaskData(view, task).flatMap((name) =>
    selectOwnCopies(listCopies(view, name), getVolumeSlot(view, task), task),
  );
}

export function isTiedByBind(view: ClusterView, task: Task): boolean {
  return listOwnCopies(view, task).some(({ name }) => isBindName(name));
}

/** Cached per list of copies. The store returns the same list until one of them changes. */
const slotIndexes = new WeakMap<readonly VolumeCopy[], Map<string, readonly VolumeCopy[]>>();

export function selectOwnCopies(
  copies: readonly VolumeCopy[],
  slot: string | undefined,
  { pinnedTo }: Task,
): readonly VolumeCopy[] {
  let index = slotIndexes.get(copies);
  if (index === undefined) {
    index = new Map();
    for (const copy of copies.filter(isCopyWanted)) {
      for (const key of [...copy.slots, `/${copy.nodeId}`]) {
        index.set(key, [...(index.get(key) ?? []), copy]);
      }
    }
    slotIndexes.set(copies, index);
  }
  return index.get(slot ?? `/${pinnedTo ?? ""}`) ?? [];
}

export function createCopy(name: string, node: Node, createdAt: number): VolumeCopy {
  const meta = { id: volumeCopyKey(name, node.id), version: 0, createdAt, updatedAt: createdAt };
  return { name, nodeId: node.id, nodeName: nodeName(node), slots: [], ...meta };
}

const labelled = new WeakMap<readonly Node[], Map<string, VolumeCopy[]>>();

export function readLabelledCopies(view: ClusterView): ReadonlyMap<string, readonly VolumeCopy[]> {
  const nodes = view.nodes.list();
  const known = labelled.get(nodes);
  if (known !== undefined) return known;
  const byName = new Map<string, VolumeCopy[]>();
  for (const node of nodes) {
    for (const [name, slots] of groupVolumeClaims(node.spec.labels)) {
      const copies = byName.get(name) ?? [];
      copies.push({ ...createCopy(name, node, node.updatedAt), slots, hasData: true });
      byName.set(name, copies);
    }
  }
  labelled.set(nodes, byName);
  return byName;
}
