/**
 * The only command that writes the table of sets. The leader makes all decisions before it proposes
 * one, so that little is frozen with a release.
 *
 * Invariants:
 *   S1. A row changes only from the version on which the decision was based. So of a switch and an
 *       abort, at most one succeeds.
 *   S2. A switch writes the set and its copies in one entry.
 *   S3. A volume on a node is in at most one set.
 */
import type { VolumeSet } from "@skein/common/model/volume-set";
import type { CommandHandler } from "../draft.ts";
import { rejectCommand } from "../errors.ts";
import { writeVolumeLabels } from "./writes.ts";

export const applyWriteVolumeSets: CommandHandler<"write-volume-sets"> = (draft, command) => {
  const { view } = draft;
  const isStale =
    command.sets.some(({ id, version }) => (view.volumeSets.get(id)?.version ?? 0) !== version) ||
    command.copies.some(({ id, version }) => (view.volumes.get(id)?.version ?? 0) !== version);
  if (isStale) return rejectCommand("volume-set-changed", "the volume changed in the meantime");
  for (const { id, row } of command.sets) {
    if (row === undefined) draft.volumeSets.remove(id);
    else draft.volumeSets.put({ ...row, id });
  }
  const ids = [...view.volumeSets.list(), ...command.sets].map(({ id }) => id);
  const all = ids.flatMap((id) => draft.volumeSets.get(id) ?? []);
  for (const { id, row } of command.sets) {
    if (row !== undefined && all.some((other) => other.id !== id && doSetsOverlap(other, row))) {
      return rejectCommand("volume-set-changed", "the volume is in another set");
    }
  }
  for (const { id, row } of command.copies) {
    if (row === undefined) draft.volumes.remove(id);
    else draft.volumes.put(row);
  }
  writeVolumeLabels(draft);
  return draft.accept(command.sets[0]?.id);
};

export function doSetsOverlap(a: VolumeSet, b: VolumeSet): boolean {
  return a.owner?.nodeId === b.owner?.nodeId && a.volumes.some((name) => b.volumes.includes(name));
}
