/** How to get a set's data back while its own copy is unavailable. */
import type { ListedSet } from "@skein/common/api/volume-set-responses";
import type { Task } from "@skein/common/model/task";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { isSetScheduled } from "../../../leader/volumes/sets/coverage.ts";
import { findSetFault, findSetOfCopy } from "../../../leader/volumes/sets/members.ts";
import { findStandIn } from "../../../leader/volumes/sets/standbys.ts";
import type { ClusterView } from "../../../store/view.ts";
import { listOwnCopies } from "../../../store/volumes/copies.ts";
import { describePlace } from "../../../store/volumes/place.ts";
import { formatShortDuration } from "../../explain/traffic.ts";
import { needsNodeOff, offerPromotion, offerRestore } from "./commands.ts";

export function explainUnavailableSet(view: ClusterView, set: VolumeSet): string | undefined {
  if (set.owner === undefined) return undefined;
  const { node, nodeState } = describePlace(view, set.owner);
  const isDown = nodeState !== "ready" && nodeState !== "removed";
  return isDown ? `its node ${node} is down` : findSetFault(view, set);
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
  const { node } = describePlace(view, owner);
  const condition = needsNodeOff(view, set) ? `, once ${node} is switched off` : "";
  const toWay = (command: string | undefined, source: string) =>
    command === undefined ? [] : [{ command, source: `${source}${condition}` }];

  const standIn = findStandIn(view, set);
  const standby = standIn ?? set.standby;
  const takenAt = standIn?.retiredAt ?? set.standby?.snapshot?.takenAt;
  const place = standby && describePlace(view, standby);
  const isUnused = !isSetScheduled(view, set);
  const noun = standIn ? "files that the move left" : `${isUnused ? "unused " : ""}standby`;
  const promotion =
    takenAt === undefined
      ? []
      : toWay(offerPromotion(view, set), `the ${noun} on ${place?.node}${age({ takenAt })}`);
  const restore = offsite
    ? toWay(offerRestore(view, set), `the off-site snapshot${age(offsite)}`)
    : [];

  const isOutdated = isUnused && (offsite?.takenAt ?? 0) > (takenAt ?? 0);
  return isOutdated ? [...restore, ...promotion] : [...promotion, ...restore];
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
