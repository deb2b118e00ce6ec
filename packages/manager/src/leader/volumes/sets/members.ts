/** What belongs to a set: its copies, and the services and tasks that use them. */
import { listProcessBundles } from "@skein/common/bundle/reference";
import type { NodeId } from "@skein/common/ids";
import { parsePinnedImage } from "@skein/common/image/reference";
import { isBindName } from "@skein/common/model/bind-label";
import { isOneOffJob } from "@skein/common/model/one-off";
import type { Service } from "@skein/common/model/service";
import { readSnapshotKeep } from "@skein/common/model/snapshot-labels";
import type { Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { type VolumeCopy, volumeCopyKey } from "@skein/common/model/volume";
import type { VolumeDirectory, VolumeJobOf } from "@skein/common/model/volume-job";
import type { VolumeSet } from "@skein/common/model/volume-set";
import type { ClusterView } from "../../../store/view.ts";
import { getVolumeSlot, isCopyAwaited, listOwnCopies } from "../../../store/volumes/copies.ts";
import { doesServiceMount, listTaskVolumes } from "../../../store/volumes/mounts.ts";

const indexes = new WeakMap<readonly VolumeSet[], ReadonlyMap<string, VolumeSet>>();

export function findSetOfCopy(
  view: ClusterView,
  name: string,
  nodeId: NodeId,
): VolumeSet | undefined {
  const sets = view.volumeSets.list();
  const index =
    indexes.get(sets) ??
    new Map(sets.flatMap((set) => listCopyKeys(set).map((key) => [key, set] as const)));
  indexes.set(sets, index);
  return index.get(volumeCopyKey(name, nodeId));
}

export function listCopyKeys({ owner, volumes }: VolumeSet): readonly string[] {
  return owner === undefined ? [] : volumes.map((name) => volumeCopyKey(name, owner.nodeId));
}

/** True if the copy has data, and its node last reported the directory. */
export function isCopyPresent(view: ClusterView, copy: VolumeCopy): boolean {
  if (copy.identity === undefined || !copy.hasData || copy.isMissing || copy.isRetired)
    return false;
  return view.nodes.get(copy.nodeId) !== undefined;
}

/** True for a global service's set that a cluster's restore left without a node. */
export function isSetAwaited(view: ClusterView, set: VolumeSet): boolean {
  const copies = listCopyKeys(set).flatMap((key) => view.volumes.get(key) ?? []);
  return copies.some((copy) => isCopyAwaited(view, copy));
}

/** The copy that is this very directory, on whichever node has it. */
export function findDirectory(
  view: ClusterView,
  { name, identity }: VolumeDirectory,
  nodeId?: NodeId,
): VolumeCopy | undefined {
  return view
    .copiesOfVolume(name)
    .filter((copy) => copy.identity === identity && copy.nodeId === (nodeId ?? copy.nodeId))
    .find((copy) => !copy.isMissing && !copy.isRetired && view.nodes.get(copy.nodeId));
}

/** Why the owner does not have the set's directories. Nothing is captured then. */
export function findSetFault(view: ClusterView, set: VolumeSet): string | undefined {
  const { owner } = set;
  if (owner === undefined) return `volume ${set.volumes.join(", ")} is on no node`;
  if (view.nodes.get(owner.nodeId) === undefined) return `node ${owner.nodeName} was removed`;
  const lost = set.directories.find((one) => !findDirectory(view, one, owner.nodeId));
  if (lost === undefined) return undefined;
  const copy = view.volumes.get(volumeCopyKey(lost.name, owner.nodeId));
  const what = `volume ${lost.name} on ${owner.nodeName}`;
  if (copy === undefined) return `${what} was removed`;
  if (copy.isMissing) return `${what} is missing`;
  return `${what} was ${copy.isRetired ? "given up" : "replaced"}`;
}

export function getSlotService(view: ClusterView, slot: string): Service | undefined {
  return view.serviceByName(slot.slice(0, Math.max(0, slot.lastIndexOf("."))));
}

export function isGlobalService({ spec }: Service): boolean {
  return spec.mode.kind === "global" || spec.mode.kind === "global-job";
}

const globals = new WeakMap<readonly Service[], readonly Service[]>();

/** A global task leaves no slot in a copy's row. */
function listGlobalServices(view: ClusterView): readonly Service[] {
  const all = view.services.list();
  const found =
    globals.get(all) ??
    all.filter((one) => !one.removed && isGlobalService(one) && !isOneOffJob(one.spec));
  globals.set(all, found);
  return found;
}

/** The services that have these slots and mount one of these volumes, and global ones that do. */
export function listSetServices(
  view: ClusterView,
  { slots, volumes }: Pick<VolumeSet, "slots" | "volumes">,
): readonly Service[] {
  const named = slots.flatMap((slot) => getSlotService(view, slot) ?? []);
  return [...new Set([...named, ...listGlobalServices(view)])].filter((service) =>
    volumes.some((name) => doesServiceMount(service, name)),
  );
}

/** False if a service of the set was removed. It may have been the one with a label. */
function hasAllServices(view: ClusterView, set: VolumeSet): boolean {
  return (
    listSetServices(view, set).length > 0 && set.slots.every((slot) => getSlotService(view, slot))
  );
}

/** Undefined for the default. Removing a service must not expire the history that it kept. */
export function findSnapshotKeep(view: ClusterView, set: VolumeSet): string | undefined {
  const asking = listSetServices(view, set).find(
    ({ spec }) => "skein.snapshot.keep" in spec.labels,
  );
  if (asking !== undefined) return readSnapshotKeep(asking.spec.labels);
  return set.keep === undefined || hasAllServices(view, set) ? undefined : set.keep;
}

/** The digests that the target's node must still fetch. Undefined if there are none. */
export function findMissingImages(
  view: ClusterView,
  set: VolumeSet,
): Pick<VolumeJobOf<"fetch">, "images" | "bundles"> | undefined {
  const { target, hasImages, rebuild } = set.operation ?? {};
  if (hasImages || rebuild || !target || target.nodeId === set.owner?.nodeId) return undefined;
  const processes = listSetServices(view, set).map(({ spec }) => spec.task.process);
  const images = processes.flatMap(({ image }) => parsePinnedImage(image)?.digest ?? []);
  const bundles = processes.flatMap(listProcessBundles).flatMap(({ digest }) => digest ?? []);
  return images.length + bundles.length > 0 ? { images, bundles } : undefined;
}

/** Why a copy can be in no set. */
export function explainUnsupportedCopy(view: ClusterView, copy: VolumeCopy): string | undefined {
  if (isBindName(copy.name)) return "it is a bind mount; keep the data in a named volume";
  const hasOptions = listSetServices(view, { slots: copy.slots, volumes: [copy.name] }).some(
    ({ spec }) =>
      spec.task.process.mounts?.some(
        ({ source, options, storage }) =>
          source === copy.name && (options !== undefined || storage !== undefined),
      ),
  );
  return hasOptions ? "it has driver options; back up the device that it mounts" : undefined;
}

/** True if the task mounts the set's copies, or would if it were placed now. */
export function doesTaskUseSet(view: ClusterView, task: Task, set: VolumeSet): boolean {
  const names = listTaskVolumes(task).filter((name) => set.volumes.includes(name));
  if (names.length === 0) return false;
  const nodes = [set.owner?.nodeId, set.operation?.previous?.nodeId];
  const nodeId = task.nodeId ?? task.pinnedTo;
  if (nodeId !== undefined) return nodes.includes(nodeId);
  if (set.slots.includes(getVolumeSlot(view, task) ?? "")) return true;
  const own = listOwnCopies(view, task);
  return names.some((name) =>
    own.every((copy) => copy.name !== name || nodes.includes(copy.nodeId)),
  );
}

/** The tasks on the owner that mount the set and have not ended. */
export function listSetTasks(view: ClusterView, set: VolumeSet): readonly Task[] {
  const nodes = new Set([set.owner, set.operation?.previous].flatMap((one) => one?.nodeId ?? []));
  return [...nodes]
    .flatMap((id) => view.tasksOfNode(id))
    .filter((task) => !isTerminal(task.status.state) && doesTaskUseSet(view, task, set));
}

/** The current task of each of the set's slots, in any state and on any node. */
export function listSlotTasks(view: ClusterView, set: VolumeSet): readonly Task[] {
  return listSetServices(view, set)
    .flatMap(({ id }) => view.slotsOfService(id))
    .flatMap(({ taskId }) => (taskId && view.tasks.get(taskId)) ?? [])
    .filter((task) =>
      task.pinnedTo === undefined
        ? set.slots.includes(getVolumeSlot(view, task) ?? "")
        : task.pinnedTo === set.owner?.nodeId,
    );
}
