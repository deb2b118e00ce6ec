/** The snapshots in a set's repository. Each has `NAME/_data` and `NAME/volume.json`. */
import type { OffsiteSnapshot } from "../../model/offsite.ts";
import {
  isResticBelow,
  isSnapshotSuspect,
  listResticSnapshots,
  type ResticSnapshot,
  readTags,
} from "./repository.ts";
import type { Restic } from "./restic.ts";

/** Added once a snapshot is known to be whole and consistent. No other is ever restored. */
export const COMPLETE_TAG = "complete";

/** Newest first. A later epoch comes first even if it continues from older data. */
export async function listSetSnapshots(restic: Restic): Promise<readonly OffsiteSnapshot[]> {
  return selectCompleteSnapshots(await listResticSnapshots(restic));
}

export async function listIntactSetSnapshots(restic: Restic): Promise<readonly OffsiteSnapshot[]> {
  const all = await listResticSnapshots(restic);
  return selectCompleteSnapshots(all.filter((snapshot) => !isSnapshotSuspect(snapshot)));
}

export function selectCompleteSnapshots(all: readonly ResticSnapshot[]): OffsiteSnapshot[] {
  return all
    .filter(({ tags }) => tags.includes(COMPLETE_TAG))
    .map((snapshot) => ({
      id: snapshot.id,
      takenAt: snapshot.takenAt,
      tags: snapshot.tags,
      epoch: Number(readTags(snapshot, "epoch")[0]) || 0,
      bytes: Number(readTags(snapshot, "bytes")[0]) || 0,
      volumes: snapshot.paths.flatMap((path) => /([^/]+)\/_data$/.exec(path)?.[1] ?? []).sort(),
    }))
    .sort((a, b) => b.epoch - a.epoch);
}

/** The arguments of a restore that reads its files back, and writes nothing to the repository. */
export async function buildRestoreArgs(
  restic: Restic,
  id: string,
  target: string,
): Promise<readonly string[]> {
  return [
    ...["restore", id, "--no-lock", "--verify", "--target", target],
    ...((await isResticBelow(restic, 15)) ? [] : ["--sparse"]),
    // A label belongs to the machine that set it.
    ...((await isResticBelow(restic, 18)) ? [] : ["--exclude-xattr", "security.selinux"]),
  ];
}
