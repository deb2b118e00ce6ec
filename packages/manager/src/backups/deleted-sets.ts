/** The off-site snapshots of deleted volumes. They stay until a command removes them. */
import { getSetRepository } from "@skein/common/model/offsite";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { findBackupSource, isSetRemoved } from "../leader/volumes/sets/coverage.ts";
import { listKnownRepositories } from "../store/rebase-sets.ts";
import type { ClusterView } from "../store/view.ts";

/** A copy that is missing, or whose node is down or removed, keeps its row and is not deleted. */
export function isSetDeleted(view: ClusterView, set: VolumeSet): boolean {
  return isSetRemoved(view, set) && !set.operation && !findBackupSource(view, set);
}

/** Those that this cluster wrote, and that have no history of another set. */
export function listExclusiveRepositories(view: ClusterView, set: VolumeSet): readonly string[] {
  const clusterId = view.cluster?.id ?? "";
  const shared = view.volumeSets
    .list()
    .filter(({ id }) => id !== set.id)
    .flatMap(({ id, earlierRepositories = [] }) => [
      getSetRepository(clusterId, id),
      ...earlierRepositories,
    ]);
  return listKnownRepositories(clusterId, set).filter(
    (path) => path.startsWith(getSetRepository(clusterId, "")) && !shared.includes(path),
  );
}
