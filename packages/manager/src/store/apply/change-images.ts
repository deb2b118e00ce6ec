/** Adds, renames and removes images, by the same rules as a node's local image store. */
import { planImageChange } from "@skein/common/image/catalog";
import type { CommandHandler } from "../draft.ts";
import { noClusterError, rejectCommand } from "../errors.ts";
import { listUnneeded } from "../evictable.ts";
import { buildImageCatalog } from "../image-uses.ts";

export const applyChangeImages: CommandHandler<"change-images"> = (draft, { change }) => {
  const { cluster } = draft.view;
  if (cluster === undefined) return noClusterError();
  if (change.action === "configure") {
    draft.updateCluster({ ...cluster, registries: change.registries });
    return draft.accept(cluster.id);
  }

  if (change.action === "evict") {
    // It may have been deployed, built or evicted since the manager chose it.
    const isUnneeded = listUnneeded(draft.view).some(
      ({ id, bundle, at }) => id === change.id && bundle === change.bundle && at === change.at,
    );
    if (!isUnneeded) return draft.accept(cluster.id);

    const bundle = change.bundle && draft.view.bundles.get(change.bundle);
    if (bundle) {
      const versions = bundle.versions.filter(({ digest }) => digest !== change.id);
      draft.bundles.put({ ...bundle, versions });
    } else draft.images.remove(change.id);
    draft.updateCluster({ ...cluster, lastEviction: change });
    return draft.accept(cluster.id);
  }

  const planned = planImageChange(buildImageCatalog(draft.view), change, draft.newRowMeta());
  if (!planned.ok) return rejectCommand(planned.error.code, planned.error.message);
  for (const image of planned.value.put) draft.images.put(image);
  for (const id of planned.value.remove) draft.images.remove(id);
  return draft.accept(cluster.id);
};
