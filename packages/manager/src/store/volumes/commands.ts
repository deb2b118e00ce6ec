/** The commands about volumes: a node reports its directories, and the user gives up a copy. */
import { isBindName } from "@skein/common/model/bind-label";
import { hasFeature } from "@skein/common/model/features";
import type { Node } from "@skein/common/model/node";
import { taskName } from "@skein/common/model/task";
import type { FoundVolume, VolumeCopy, VolumeReport } from "@skein/common/model/volume";
import { volumeCopyKey } from "@skein/common/model/volume";
import { RESTORED_VOLUME_SLOT } from "@skein/common/model/volume-claims";
import { validateVolumeName } from "@skein/common/model/volume-name";
import { isDeepEqual } from "../compare.ts";
import type { CommandHandler } from "../draft.ts";
import { objectNotFound, rejectCommand } from "../errors.ts";
import type { ClusterView } from "../view.ts";
import { createCopy } from "./copies.ts";
import {
  addSlots,
  findCopyTask,
  getOrCreateCopy,
  listSameCopies,
  retireCopy,
  writeVolumeLabels,
} from "./writes.ts";

export const applyReportVolumes: CommandHandler<"report-volumes"> = (draft, command) => {
  const node = draft.nodes.get(command.nodeId);
  if (node?.status.session !== command.session) {
    draft.skip(command.nodeId, node === undefined ? "node is gone" : "node has another session");
    return draft.accept();
  }
  for (const [id, copy] of planVolumeReport(draft.view, node, command.report, draft.ctx.wall)) {
    if (copy === undefined) {
      draft.volumes.remove(id);
      continue;
    }
    // The disk of a removed node is back under this one.
    const lost = listSameCopies(draft, copy).filter(({ nodeId }) => !draft.nodes.get(nodeId));
    for (const other of lost) draft.volumes.remove(other.id);
    const slots = lost.flatMap((other) => other.slots);
    draft.volumes.put(slots.length === 0 ? copy : addSlots(copy, slots));
  }
  writeVolumeLabels(draft);
  return draft.accept();
};

/** The rows that a report changes, by id. A row to delete is undefined. */
export function planVolumeReport(
  view: ClusterView,
  node: Node,
  report: VolumeReport,
  wall: number,
): ReadonlyMap<string, VolumeCopy | undefined> {
  const found = new Map(report.found.map((volume) => [volume.name, volume]));
  const removed = new Set(report.removed);
  const known = report.isPartial ? removed : view.volumesOfNode(node.id).map(({ name }) => name);
  const changes = new Map<string, VolumeCopy | undefined>();
  for (const name of new Set([...known, ...found.keys()])) {
    // A node's own reports say nothing about bind sources.
    const isLocated =
      isBindName(name) &&
      hasFeature(view.cluster, "binds") &&
      (found.has(name) || removed.has(name));
    if (!isLocated && validateVolumeName(name) !== undefined) continue;
    const id = volumeCopyKey(name, node.id);
    const before = view.volumes.get(id);
    const volume = found.get(name);
    let after: VolumeCopy | undefined;
    if (volume !== undefined) {
      after = toFound(before ?? createCopy(name, node, wall), volume, removed.has(name));
      if (isRetiredBySet(view, before, after)) after = { ...after, isRetired: true };
    } else if (before !== undefined) after = toAbsent(before, removed.has(name));
    if (!isDeepEqual(before, after)) changes.set(id, after);
  }
  return changes;
}

/** After a cancelled install, a node may have another retired directory than its row named. */
function isRetiredBySet(view: ClusterView, before: VolumeCopy | undefined, copy: VolumeCopy) {
  if (before?.identity === copy.identity || copy.slots.length > 0) return false;
  const listed = view.volumeSets
    .list()
    .flatMap(({ retired }) => retired.flatMap((one) => one.volumes));
  return listed.some(({ name, identity }) => name === copy.name && identity === copy.identity);
}

function toFound(copy: VolumeCopy, found: FoundVolume, isReplaced: boolean): VolumeCopy {
  const { isMissing: _missing, isRetired, identity, ...rest } = copy;
  const isOther = identity !== undefined && identity !== found.identity;
  if (isOther && copy.hasData && !isRetired && !isReplaced) return { ...copy, isMissing: true };
  return { ...rest, ...found, ...(isRetired && !isOther && { isRetired }) };
}

function toAbsent(copy: VolumeCopy, isRemoved: boolean): VolumeCopy | undefined {
  const { identity, ...rest } = copy;
  if (copy.isRetired) return undefined;
  if (copy.hasData) return isRemoved ? undefined : { ...copy, isMissing: true };
  // A task that was placed on the node may be about to create the directory.
  if (identity === undefined) return copy;
  return copy.slots.length > 0 && !isRemoved ? rest : undefined;
}

export const applyRetireVolume: CommandHandler<"retire-volume"> = (draft, command) => {
  const { name, nodeId, to, version } = command;
  const copy = draft.volumes.get(volumeCopyKey(name, nodeId));
  if (copy === undefined) {
    return rejectCommand("volume-not-found", `volume ${name} not found on node ${nodeId}`);
  }
  if (version !== undefined && version !== copy.version) {
    return rejectCommand("volume-in-use", `volume ${name} was used in the meantime`);
  }
  retireCopy(draft, copy);
  if (to !== undefined) {
    const node = draft.nodes.get(to);
    if (node === undefined) return objectNotFound("node", to);
    const isReady = draft.nodes.get(nodeId)?.status.state === "ready";
    const task = isReady ? findCopyTask(draft, copy) : undefined;
    if (task !== undefined) {
      return rejectCommand("volume-in-use", `volume ${name} is in use by ${taskName(task)}`);
    }
    const target = { ...getOrCreateCopy(draft, name, node), hasData: true } as const;
    draft.volumes.put(addSlots(target, [...copy.slots, RESTORED_VOLUME_SLOT]));
  }
  writeVolumeLabels(draft);
  return draft.accept(copy.id);
};
