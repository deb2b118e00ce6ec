/**
 * What commands about tasks and nodes write to the table of volumes. Like a handler, this code is
 * frozen for a released command version, and so is what it calls.
 *
 * Invariants:
 *   V1. The entry that assigns a task also records its copies, so a row precedes any data.
 *   V2. Only the user makes the cluster forget a copy that has data.
 *   V3. A node's labels `skein.volume.*` show the slots of its copies. Bind sources have no labels.
 *       Below command version 18, changing the labels changes the table.
 */
import type { NodeId } from "@skein/common/ids";
import { isBindName } from "@skein/common/model/bind-label";
import { hasFeature } from "@skein/common/model/features";
import { isLocalNode, type Node } from "@skein/common/model/node";
import type { Service, ServiceSpec } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { type VolumeCopy, volumeCopyKey } from "@skein/common/model/volume";
import {
  groupVolumeClaims,
  parseVolumeClaims,
  RESTORED_VOLUME_SLOT,
  withVolumeClaims,
} from "@skein/common/model/volume-claims";
import { isDeepEqual } from "../compare.ts";
import type { StoreDraft } from "../draft.ts";
import { VOLUME_CLAIMS_MAX } from "../limits.ts";
import { nodeName } from "../node-name.ts";
import { listRecordedData, listServiceBinds, listTaskData } from "./binds.ts";
import {
  createCopy,
  getVolumeSlot,
  hasVolumeTable,
  isCopyInUse,
  isCopyWanted,
  listOwnCopies,
  readLabelledCopies,
} from "./copies.ts";
import { listTaskVolumes } from "./mounts.ts";
import { isTaskPinned } from "./policy.ts";

export function getOrCreateCopy(draft: StoreDraft, name: string, node: Node): VolumeCopy {
  return draft.volumes.get(volumeCopyKey(name, node.id)) ?? createCopy(name, node, draft.ctx.wall);
}

/** Returns the copy, in use by these slots too. */
export function addSlots(copy: VolumeCopy, added: readonly string[]): VolumeCopy {
  const { isRetired: _retired, ...rest } = copy;
  const all = [...new Set([...copy.slots, ...added])].sort();
  const slots = all.filter((slot) => all.length === 1 || slot !== RESTORED_VOLUME_SLOT);
  return { ...rest, slots };
}

/** The row stays as long as there may be files, so that the user can find and remove them. */
export function retireCopy(draft: StoreDraft, copy: VolumeCopy): void {
  if (copy.isMissing || draft.nodes.get(copy.nodeId) === undefined) draft.volumes.remove(copy.id);
  else draft.volumes.put({ ...copy, slots: [], isRetired: true });
}

/** V1. Every placement gives the row a new version, by which a move notices it. */
export function recordPlacement(draft: StoreDraft, task: Task, node: Node): void {
  const { view } = draft;
  if (!hasVolumeTable(view)) return;
  const own = listOwnCopies(view, task);
  for (const name of listRecordedData(view, task, node)) {
    const copy = getOrCreateCopy(draft, name, node);
    const hasOwn = own.some((other) => other.name === name);
    // A move has overtaken this placement, and the node will reject the task (assignment.ts).
    if (hasOwn && copy.isRetired && isTaskPinned(view, task)) continue;
    // A slot that fails over keeps its first copy, so that `status` can name it.
    const slot = hasOwn ? undefined : getVolumeSlot(view, task);
    draft.volumes.put(addSlots(copy, slot ? [slot] : []));
  }
}

/**
 * A service's new spec names bind sources that its tasks have been using. Each slot keeps the node
 * on which it last ran. The same change may replace those tasks, so no controller could do this.
 */
export function recordAddedBinds(draft: StoreDraft, service: Service, spec: ServiceSpec): void {
  const { view } = draft;
  const before = listServiceBinds(service.spec);
  if (
    !hasFeature(view.cluster, "binds") ||
    listServiceBinds(spec).every((name) => before.includes(name))
  )
    return;
  const newestFirst = view
    .tasksOfService(service.id)
    .filter((task) => task.status.state !== "rejected")
    .toSorted(
      (a, b) => rankUse(b) - rankUse(a) || b.createdAt - a.createdAt || b.generation - a.generation,
    );
  const done = new Set<string>();
  for (const task of newestFirst) {
    const node = task.nodeId && view.nodes.get(task.nodeId);
    const slot = getVolumeSlot(view, task);
    if (!node || isLocalNode(node) || done.has(slot ?? node.id)) continue;
    done.add(slot ?? node.id);
    for (const name of listServiceBinds(spec, task.spec).filter((one) => !before.includes(one))) {
      // The slot may have failed over since it last had the label.
      for (const { id } of view.copiesOfVolume(name)) {
        const old = draft.volumes.get(id);
        if (slot === undefined || old?.slots.includes(slot) !== true) continue;
        draft.volumes.put({ ...old, slots: old.slots.filter((other) => other !== slot) });
      }
      const copy = addSlots(getOrCreateCopy(draft, name, node), slot ? [slot] : []);
      draft.volumes.put(rankUse(task) > 0 ? { ...copy, hasData: true } : copy);
    }
  }
}

/** 2: the task runs. 1: it may have run. 0: it has not started yet. */
function rankUse(task: Task): number {
  if (isTerminal(task.status.state)) return 1;
  return hasTaskStarted(task) ? 2 : 0;
}

export function hasTaskStarted({ status }: Task): boolean {
  return status.state === "starting" || status.state === "running" || status.exitCode !== undefined;
}

/** A rejected task wrote nothing, so its successor may try another node. */
export function recordTaskState(draft: StoreDraft, task: Task, nodeId: NodeId): void {
  for (const name of listTaskData(draft.view, task)) {
    const copy = draft.volumes.get(volumeCopyKey(name, nodeId));
    if (copy === undefined || copy.hasData) continue;
    if (hasTaskStarted(task)) draft.volumes.put({ ...copy, hasData: true });
    else if (task.status.state === "rejected" && findCopyTask(draft, copy) === undefined) {
      if (copy.identity === undefined) draft.volumes.remove(copy.id);
      else draft.volumes.put({ ...copy, slots: [] });
    }
  }
}

/** A task that mounts the copy and has not ended. */
export function findCopyTask(draft: StoreDraft, { name, nodeId }: VolumeCopy): Task | undefined {
  return draft.view.tasksOfNode(nodeId).find(({ id }) => {
    const task = draft.tasks.get(id);
    return task && !isTerminal(task.status.state) && listTaskData(draft.view, task).includes(name);
  });
}

/** V2. The machine may have joined again as another node, and reported the same directories. */
export function recordNodeRemoval(draft: StoreDraft, node: Node): void {
  for (const row of draft.view.volumesOfNode(node.id)) {
    const copy: VolumeCopy = isCopyInUse(draft.view, row) ? { ...row, hasData: true } : row;
    const same = listSameCopies(draft, copy).find(({ nodeId }) => draft.nodes.get(nodeId));
    if (same !== undefined && isCopyWanted(copy)) draft.volumes.put(addSlots(same, copy.slots));
    if (same !== undefined || !isCopyWanted(copy)) draft.volumes.remove(copy.id);
    else draft.volumes.put({ ...copy, nodeName: nodeName(node) });
  }
  writeVolumeLabels(draft);
}

/** The other rows that describe the same directory. */
export function listSameCopies({ view }: StoreDraft, copy: VolumeCopy): readonly VolumeCopy[] {
  if (copy.identity === undefined) return [];
  return view
    .copiesOfVolume(copy.name)
    .filter(({ id, identity }) => id !== copy.id && identity === copy.identity);
}

/** V2 and V3. Returns `spec` with the volume labels that the node has now. */
export function keepVolumeLabels(node: Node, spec: Node["spec"]): Node["spec"] {
  return { ...spec, labels: withVolumeClaims(spec.labels, parseVolumeClaims(node.spec.labels)) };
}

/** V3, from the labels to the table. `node` has the earlier labels. */
export function recordLabelChange(draft: StoreDraft, node: Node, { labels }: Node["spec"]): void {
  if (!hasVolumeTable(draft.view)) return;
  const [before, after] = [groupVolumeClaims(node.spec.labels), groupVolumeClaims(labels)];
  for (const name of [...new Set([...before.keys(), ...after.keys()])].sort()) {
    const slots = after.get(name);
    if (isDeepEqual(before.get(name), slots)) continue;
    const copy = getOrCreateCopy(draft, name, node);
    if (slots === undefined) retireCopy(draft, copy);
    else draft.volumes.put(addSlots({ ...copy, slots: [], hasData: true }, slots));
  }
  writeVolumeLabels(draft);
}

/** V3, from the table to the labels. A command calls it after its last write to the table. */
export function writeVolumeLabels(draft: StoreDraft): void {
  const written = new Map<NodeId, string[]>();
  for (const { id, before, after } of draft.volumes.writes()) {
    const nodeId = (after ?? before)?.nodeId;
    if (nodeId === undefined || isDeepEqual(before?.slots ?? [], after?.slots ?? [])) continue;
    if (written.get(nodeId)?.push(id) === undefined) written.set(nodeId, [id]);
  }
  for (const [nodeId, ids] of written) {
    const node = draft.nodes.get(nodeId);
    if (node === undefined) continue;
    const copies = [...new Set([...ids, ...draft.view.volumesOfNode(nodeId).map(({ id }) => id)])]
      .sort()
      .flatMap((id) => draft.volumes.get(id) ?? []);
    const labels = withVolumeClaims(node.spec.labels, listVolumeClaims(copies));
    if (isDeepEqual(labels, node.spec.labels)) continue;
    draft.nodes.put({ ...node, spec: { ...node.spec, labels }, specIndex: draft.ctx.index });
  }
}

/** What the labels of a node with these copies show. */
export function listVolumeClaims(copies: readonly VolumeCopy[]) {
  return copies
    .filter(({ name }) => !isBindName(name))
    .flatMap(({ name, slots }) => slots.map((slot) => ({ volume: name, slot })))
    .slice(0, VOLUME_CLAIMS_MAX);
}

/** Fills the table from the labels, and from the tasks, since jobs and global tasks left none. */
export function migrateVolumeLabels(draft: StoreDraft): void {
  const { view } = draft;
  const claimed = new Set<string>();
  for (const copy of [...readLabelledCopies(view).values()].flat()) {
    draft.volumes.put(copy);
    for (const slot of copy.slots) claimed.add(`${copy.name}/${slot}`);
  }
  for (const { taskId } of view.slots.list()) {
    const task = taskId && view.tasks.get(taskId);
    const node = task?.nodeId && view.nodes.get(task.nodeId);
    if (!task || !node || (isTerminal(task.status.state) && !hasTaskStarted(task))) continue;
    // Without a label, the user has given up the volume of a replica whose node is down.
    const isReplica = task.iteration === undefined && task.pinnedTo === undefined;
    if (isReplica && node.status.state === "down") continue;
    for (const name of listTaskVolumes(task)) {
      const slot = getVolumeSlot(view, task);
      const slots = slot === undefined || claimed.has(`${name}/${slot}`) ? [] : [slot];
      claimed.add(`${name}/${slot}`);
      const copy = addSlots(getOrCreateCopy(draft, name, node), slots);
      draft.volumes.put(hasTaskStarted(task) ? { ...copy, hasData: true } : copy);
    }
  }
  writeVolumeLabels(draft);
}
