/** The volume commands that advice may offer. Each is undefined if the planner refuses it. */
import { isSingleton } from "@skein/common/model/singleton";
import type { VolumeCopy } from "@skein/common/model/volume";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { listSetServices } from "../../../leader/volumes/sets/members.ts";
import * as plans from "../../../leader/volumes/sets/requests.ts";
import type { SetContext } from "../../../leader/volumes/sets/rows.ts";
import { explainUnpromotable } from "../../../leader/volumes/sets/standbys.ts";
import {
  explainImmovable,
  explainOccupied,
  formatBarrierUpdate,
} from "../../../leader/volumes/sets/targets.ts";
import type { ClusterView } from "../../../store/view.ts";
import { isCopyWanted, listCopies } from "../../../store/volumes/copies.ts";

/** No refusal depends on the time, and the plan is thrown away. */
function toDryRun(view: ClusterView): SetContext {
  return { view, wall: 0, newId: () => "" };
}

function toSelector({ volumes: [name = ""], owner }: VolumeSet): plans.SetSelector {
  return { name, nodeId: owner?.nodeId };
}

/** The last words of a command about the set. `flag` names its node if that is needed. */
function referToSet(view: ClusterView, set: VolumeSet, flag: "--from" | "--node"): string {
  const { name, nodeId } = toSelector(set);
  const hasOthers =
    listCopies(view, name).some((copy) => isCopyWanted(copy) && copy.nodeId !== nodeId) ||
    view.volumeSets.list().some((other) => other.id !== set.id && other.volumes.includes(name));
  return hasOthers && nodeId !== undefined ? `${flag} ${nodeId.slice(0, 12)} ${name}` : name;
}

/** True if the owner does not respond, and no lease ends its tasks. */
export function needsNodeOff(view: ClusterView, set: VolumeSet): boolean {
  const node = set.owner && view.nodes.get(set.owner.nodeId);
  if (node === undefined || node.status.state === "ready") return false;
  const services = listSetServices(view, set);
  return services.length === 0 || !services.every(({ spec }) => isSingleton(spec.task));
}

function referToOwner(view: ClusterView, set: VolumeSet): string {
  return `${needsNodeOff(view, set) ? "--node-is-off " : ""}${referToSet(view, set, "--from")}`;
}

/** If only the placement bars the target, the command that changes it comes first. */
export function offerPromotion(
  view: ClusterView,
  set: VolumeSet,
  copyId?: string,
): string | undefined {
  const flag = copyId === undefined ? "" : `--copy ${copyId.slice(0, 12)} `;
  const command = `skein volume promote ${flag}${referToOwner(view, set)}`;
  const planned = plans.planPromote(toDryRun(view), toSelector(set), { copyId });
  if (planned.ok) return command;

  const node = planned.error.target && view.nodes.get(planned.error.target.nodeId);
  if (node?.status.state !== "ready" || explainImmovable(view, listSetServices(view, set)))
    return undefined;
  if (explainOccupied(view, set, node, false)) return undefined;

  const barrier = explainUnpromotable(view, set, planned.error.target);
  if (barrier === undefined) return undefined;
  // A service's update would wait for the task, which needs the promotion.
  const args = barrier.updates === "service" ? `--detach ${barrier.args}` : barrier.args;
  return `${formatBarrierUpdate({ ...barrier, args })} && ${command}`;
}

/** Why a standby that has a snapshot is not offered. */
export function explainRefusedPromotion(view: ClusterView, set: VolumeSet): string | undefined {
  if (set.standby?.snapshot === undefined || offerPromotion(view, set)) return undefined;
  const planned = plans.planPromote(toDryRun(view), toSelector(set));
  return planned.ok ? undefined : planned.error.message.split(/\n|; /)[0];
}

export function offerRestore(view: ClusterView, set: VolumeSet): string | undefined {
  if (set.offsite === undefined) return undefined;
  const { repository, stored } = set.offsite;
  const volumes = (stored?.volumes ?? set.volumes).map((from) => ({ from, to: from }));
  const source = { repository, volumes };
  const { ok } = plans.planRestore(toDryRun(view), toSelector(set), { source });
  return ok ? `skein volume restore --at now ${referToOwner(view, set)}` : undefined;
}

export function offerSnapshot(view: ClusterView, set: VolumeSet): string | undefined {
  const { ok } = plans.planSnapshot(toDryRun(view), toSelector(set));
  return ok ? `skein volume snapshot ${referToSet(view, set, "--node")}` : undefined;
}

export function offerCancel(view: ClusterView, set: VolumeSet): string | undefined {
  const { ok } = plans.planCancel(toDryRun(view), toSelector(set));
  return ok ? `skein volume move --cancel ${referToSet(view, set, "--from")}` : undefined;
}

export function offerDiscard(view: ClusterView, set: VolumeSet, id: string): string | undefined {
  const { ok } = plans.planDiscard(toDryRun(view), toSelector(set), id);
  return ok ? `skein volume discard ${set.volumes[0]} --copy ${id.slice(0, 12)}` : undefined;
}

/** True if some node can take the copy. */
export function canMoveCopy(
  view: ClusterView,
  { name, nodeId }: Pick<VolumeCopy, "name" | "nodeId">,
): boolean {
  return plans.planMove(toDryRun(view), { name, nodeId }).ok;
}
