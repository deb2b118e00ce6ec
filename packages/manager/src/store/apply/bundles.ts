/** Commands that push and remove bundles. */

import type { Bundle } from "@skein/common/model/bundle";
import { ok, type Result } from "@skein/common/result";
import { isBundleVersionUsed, listBundleUsers } from "../bundle-uses.ts";
import type { CommandError } from "../command.ts";
import type { CommandHandler } from "../draft.ts";
import { bundleInUse, bundleNotFound, bundlesFull } from "../errors.ts";
import { BUNDLES_BYTES_MAX } from "../limits.ts";
import type { StoreView } from "../tables.ts";

/** Number of bundles in a cluster. Further bundles are rejected. */
const BUNDLES_MAX = 1000;

/** Makes a version, new or already known, the current version of a bundle. */
export const applyPutBundle: CommandHandler<"put-bundle"> = (draft, command) => {
  const { view } = draft;
  const { bundleId: id, digest, bytes, by } = command;
  const found = view.bundles.get(id);
  // A bundle stays transient only if every push of it was marked as transient.
  const wasTransient = found === undefined || found.isTransient === true;
  const isTransient = wasTransient && command.isTransient === true;
  if (found?.versions[0]?.digest === digest && isTransient === wasTransient) {
    draft.skip(id, "unchanged");
    return draft.accept(id);
  }
  const previous = (found?.versions ?? []).filter((version) => version.digest !== digest);
  // Always keep the previous version: a client may be about to write a service that uses it.
  const retained = previous.filter(
    (version, at) => at === 0 || isBundleVersionUsed(view, id, version.digest),
  );
  const row: Bundle = {
    id,
    ...draft.newRowMeta(),
    ...(found === undefined ? {} : { createdAt: found.createdAt }),
    versions: [{ digest, bytes, at: draft.ctx.wall, by }, ...retained],
    ...(isTransient ? { isTransient } : {}),
  };
  const capacity = checkCapacity(view, row);
  if (!capacity.ok) return capacity;
  draft.bundles.put(row);
  return draft.accept(id);
};

/** An archive that several bundles share counts for each of them, although it is stored once. */
function checkCapacity(view: StoreView, row: Bundle): Result<undefined, CommandError> {
  const others = view.bundles.list().filter(({ id }) => id !== row.id);
  if (others.length >= BUNDLES_MAX) {
    return bundlesFull(row.id, `there are ${BUNDLES_MAX} bundles already`);
  }
  const bytes = [row, ...others]
    .flatMap(({ versions }) => versions)
    .reduce((sum, version) => sum + version.bytes, 0);
  if (bytes <= BUNDLES_BYTES_MAX) return ok(undefined);
  const max = `${BUNDLES_BYTES_MAX / 2 ** 30} GiB`;
  return bundlesFull(row.id, `all bundles together would be larger than ${max}`);
}

/** Removes a bundle with all its versions, unless a service or stack uses one of them. */
export const applyRemoveBundle: CommandHandler<"remove-bundle"> = (draft, { bundleId }) => {
  if (draft.view.bundles.get(bundleId) === undefined) return bundleNotFound(bundleId);
  const users = listBundleUsers(draft.view, bundleId);
  if (users.length > 0) return bundleInUse(bundleId, users);
  draft.bundles.remove(bundleId);
  return draft.accept(bundleId);
};
