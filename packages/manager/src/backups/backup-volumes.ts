/** Lists the volumes in a backup's header, so that a restore can look for their snapshots. */
import { OFFSITE_SECRET } from "@skein/common/model/offsite";
import { volumeCopyKey } from "@skein/common/model/volume";
import type { BackupHeader } from "@skein/common/wire/backup";
import { listKnownRepositories } from "../store/rebase-sets.ts";
import type { ClusterView } from "../store/view.ts";
import { getCopyNodeName, isCopyWanted } from "../store/volumes/copies.ts";

/** It names every set, also one that has not been sent off site yet: that may happen next. */
export function listBackupVolumes(
  view: ClusterView,
  clusterId: string,
): Pick<BackupHeader, "offsite"> {
  const secret = view.secretByName(OFFSITE_SECRET);
  if (secret === undefined) return {};
  const sets = view.volumeSets.list().filter(({ owner }) => owner !== undefined);
  const setIds = new Map(
    sets.flatMap(({ id, owner, volumes }) =>
      volumes.map((name) => [owner && volumeCopyKey(name, owner.nodeId), id] as const),
    ),
  );
  const volumes = view.volumes
    .list()
    .filter(isCopyWanted)
    .map((copy) => {
      const setId = setIds.get(copy.id);
      return { name: copy.name, nodeName: getCopyNodeName(view, copy), ...(setId && { setId }) };
    });
  const listed = sets.map((set) => ({
    id: set.id,
    repositories: [...listKnownRepositories(clusterId, set)],
  }));
  return { offsite: { secretId: secret.id, sets: listed, volumes } };
}
