/**
 * Deletes an automatic standby with its volumes. This is the exception to S5 (standbys.ts).
 *
 * A directory is *released* if the user removes it while an off-site snapshot has all that the
 * standby has of it. Only its node's report proves a removal: a row also goes when the user gives
 * up a lost copy.
 */
import type { NodeId } from "@skein/common/ids";
import type { VolumeReport } from "@skein/common/model/volume";
import type { VolumeDirectory } from "@skein/common/model/volume-job";
import type { RetiredCopy, VolumeSet } from "@skein/common/model/volume-set";
import type { ClusterView } from "../../../store/view.ts";
import { getOffsitePlan, isSetLabeled, isSetScheduled } from "./coverage.ts";
import { findDirectory, findSetOfCopy } from "./members.ts";
import { isCoveredOffsite, patchRow, retireStandbys, type SetCommand, writeSets } from "./rows.ts";

/** Records who asks for the standby. By the time of a removal, the services are usually gone. */
export function markAutomatic(view: ClusterView, set: VolumeSet): VolumeSet {
  if (!isSetScheduled(view, set)) return set;
  return patchRow(set, { isAutomatic: !isSetLabeled(view, set) || undefined });
}

/** To be written before the report. Undefined if the report releases nothing more. */
export function planRelease(
  view: ClusterView,
  nodeId: NodeId,
  { removed, found }: VolumeReport,
): SetCommand | undefined {
  if (getOffsitePlan(view) === undefined) return undefined;
  // A volume that is found again was replaced, and its standby is the way back.
  const names = removed.filter((name) => !found.some((volume) => volume.name === name));
  const sets = new Set(names.flatMap((name) => findSetOfCopy(view, name, nodeId) ?? []));

  const rows = [...sets].flatMap((set) => {
    const { isAutomatic, operation, released = [] } = set;
    const added = set.directories
      .filter(({ name, identity }) => names.includes(name) && !released.includes(identity))
      .filter((directory) => findDirectory(view, directory, nodeId))
      .filter((directory) => isSavedOffsite(set, directory))
      .map(({ identity }) => identity);
    if (!isAutomatic || operation || added.length === 0) return [];

    const held = retireStandbys(set, 0, "keep").retired.flatMap((copy) => listHeld(set, copy));
    return { ...set, released: [...released.filter((id) => held.includes(id)), ...added] };
  });
  return rows.length > 0 ? writeSets(...rows) : undefined;
}

function isSavedOffsite(set: VolumeSet, { name, identity }: VolumeDirectory): boolean {
  const { offsite, offsiteLoss, backups } = set;
  const snapshots = retireStandbys(set, 0, "keep")
    .retired.flatMap(({ standby }) => standby?.snapshot ?? [])
    .filter(({ sequences = {} }) => identity in sequences);
  // No standby has anything of it to lose.
  if (snapshots.length === 0) return true;
  if (!offsite?.stored?.volumes.includes(name)) return false;

  const isDamaged = backups?.verifiedAt === 0 || (offsiteLoss?.at ?? 0) > offsite.savedAt;
  if (isDamaged) return false;

  // A directory's sequence numbers order its snapshots, even if its node's clock is ahead.
  const sent = snapshots.find(({ takenAt }) => takenAt === offsite.takenAt)?.sequences?.[identity];
  return snapshots.every(
    ({ takenAt, sequences }) =>
      isCoveredOffsite(set, takenAt) || (sequences?.[identity] ?? Infinity) < (sent ?? 0),
  );
}

/** The identities of the directories that a standby has copied, or was about to. */
function listHeld(set: VolumeSet, { standby }: RetiredCopy): readonly string[] {
  if (standby?.snapshot) return Object.keys(standby.snapshot.sequences ?? {});
  return standby ? set.directories.map(({ identity }) => identity) : [];
}

/** Why a retired standby does not go with its volumes. Undefined if it does. */
export function explainKeptStandby(
  view: ClusterView,
  set: VolumeSet,
  copy: RetiredCopy,
): string | undefined {
  // The user removed the files of an older disk, and has not seen these.
  if (copy.isNewer) return "it is newer than the volume";

  // A label asked for it, or an earlier release did not record who did.
  if (!set.isAutomatic) return "only an automatic standby goes with its volume";

  // A standby is deleted whole, so it waits for the last of its volumes.
  const held = listHeld(set, copy);
  const left = (copy.standby?.volumes ?? set.volumes).filter((name) =>
    view.copiesOfVolume(name).some(({ identity = "" }) => held.includes(identity)),
  );
  if (left.length > 0) return `it also holds ${left.join(", ")}`;

  // A volume was lost, replaced, or removed before the backups had its last snapshot.
  const isReleased = held.length > 0 && held.every((id) => set.released?.includes(id));
  return isReleased ? undefined : "it may be the only copy of its data";
}

export function discardReleased(view: ClusterView, before: VolumeSet, wall: number): VolumeSet {
  if (before.released === undefined || before.operation) return before;
  const isReleased = (copy: RetiredCopy): boolean => !explainKeptStandby(view, before, copy);

  const emptied = retireStandbys(before, wall, "keep");
  const current = emptied.retired.find(({ id }) => id === before.standby?.id);
  const set = current && isReleased(current) ? emptied : before;
  // After a failure, the user decides whether to try again.
  const retired = set.retired.map((copy) =>
    isReleased(copy) && !copy.discardFailure ? patchRow(copy, { discard: "requested" }) : copy,
  );
  return { ...set, retired };
}
