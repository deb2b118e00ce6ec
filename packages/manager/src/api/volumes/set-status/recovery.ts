/** How to get a set's data back while its own copy is unavailable. */
import type { ListedSet } from "@skein/common/api/volume-set-responses";
import { isSingleton } from "@skein/common/model/singleton";
import type { Task } from "@skein/common/model/task";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { isSetScheduled } from "../../../leader/volumes/sets/coverage.ts";
import {
  findSetFault,
  findSetOfCopy,
  listSetServices,
} from "../../../leader/volumes/sets/members.ts";
import { explainUnpromotable, findStandIn } from "../../../leader/volumes/sets/standbys.ts";
import type { ClusterView } from "../../../store/view.ts";
import { isCopyWanted, listCopies, listOwnCopies } from "../../../store/volumes/copies.ts";
import { describePlace } from "../../../store/volumes/place.ts";
import { formatShortDuration } from "../../explain/traffic.ts";

export function explainUnavailableSet(view: ClusterView, set: VolumeSet): string | undefined {
  if (set.owner === undefined) return undefined;
  const { node, nodeState } = describePlace(view, set.owner);
  const isDown = nodeState !== "ready" && nodeState !== "removed";
  return isDown ? `its node ${node} is down` : findSetFault(view, set);
}

/** True if the owner does not respond, and no lease ends its tasks. */
export function needsNodeOff(view: ClusterView, set: VolumeSet): boolean {
  const node = set.owner && view.nodes.get(set.owner.nodeId);
  if (node === undefined || node.status.state === "ready") return false;
  const services = listSetServices(view, set);
  return services.length === 0 || !services.every(({ spec }) => isSingleton(spec.task));
}

/** The last words of a command about the set. `flag` names its node if that is needed. */
export function referToSet(view: ClusterView, set: VolumeSet, flag: "--from" | "--node"): string {
  const [name = ""] = set.volumes;
  const nodeId = set.owner?.nodeId;
  const hasOthers =
    listCopies(view, name).some((copy) => isCopyWanted(copy) && copy.nodeId !== nodeId) ||
    view.volumeSets.list().some((other) => other.id !== set.id && other.volumes.includes(name));
  return hasOthers && nodeId !== undefined ? `${flag} ${nodeId.slice(0, 12)} ${name}` : name;
}

/** The newest data first. Empty while the copy is available, or an operation replaces it. */
export function listSetRecoveries(
  view: ClusterView,
  set: VolumeSet,
  wall: number | undefined,
): ListedSet["recovery"] {
  const { owner, offsite, operation } = set;
  if (!owner || !explainUnavailableSet(view, set)) return [];
  if (operation !== undefined && operation.kind !== "move") return [];
  const age = ({ takenAt }: { readonly takenAt: number }): string =>
    wall === undefined ? "" : ` (${formatShortDuration(wall - takenAt)} old)`;
  const [flag, condition] = needsNodeOff(view, set)
    ? ["--node-is-off ", `, once ${describePlace(view, owner).node} is switched off`]
    : ["", ""];
  const subject = `${flag}${referToSet(view, set, "--from")}`;
  const standIn = findStandIn(view, set);
  const standby = standIn ?? set.standby;
  const takenAt = standIn?.retiredAt ?? set.standby?.snapshot?.takenAt;
  const place = standby && describePlace(view, standby);
  const isUnused = !isSetScheduled(view, set);
  const noun = standIn ? "files that the move left" : `${isUnused ? "unused " : ""}standby`;
  // An update would wait for the task, which needs the promotion.
  const run = explainUnpromotable(view, set, standby)
    ?.split("\nRun: ")[1]
    ?.replace("service update", "$& --detach");
  const promotion = takenAt !== undefined &&
    place?.nodeState === "ready" && {
      command: `${run ? `${run} && ` : ""}skein volume promote ${subject}`,
      source: `the ${noun} on ${place.node}${age({ takenAt })}${condition}`,
    };
  const restore = offsite && {
    command: `skein volume restore --at now ${subject}`,
    source: `the off-site snapshot${age(offsite)}${condition}`,
  };
  const isOutdated = isUnused && (offsite?.takenAt ?? 0) > (takenAt ?? 0);
  return (isOutdated ? [restore, promotion] : [promotion, restore]).flatMap((way) => way || []);
}

/** The lines of `skein explain` for tasks whose data is unavailable. */
export function describeTaskRecoveries(
  view: ClusterView,
  tasks: readonly (Task | undefined)[],
  wall: number | undefined,
): readonly string[] {
  if (view.volumeSets.size === 0) return [];
  const sets = tasks
    .flatMap((task) => (task ? listOwnCopies(view, task) : []))
    .flatMap(({ name, nodeId }) => findSetOfCopy(view, name, nodeId) ?? []);
  return [...new Set(sets)]
    .flatMap((set) => listSetRecoveries(view, set, wall))
    .map(({ command, source }) => `to use ${source}: ${command}`);
}
