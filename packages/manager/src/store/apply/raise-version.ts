/** Raises the cluster's command version, once every manager supports the new version. */
import type { CommandOf } from "../command.ts";
import type { CommandOutcome, Facts } from "../draft.ts";
import { Draft } from "../draft.ts";
import { withIngressAddress } from "../ingress-address.ts";
import { noCluster } from "../refusal.ts";
import type { StoreView } from "../tables.ts";

/** The version is never lowered, because entries of the new version may follow immediately. */
export function applyRaiseVersion(
  view: StoreView,
  facts: Facts,
  { version }: CommandOf<"raise-version">,
): CommandOutcome {
  const { cluster } = view;
  if (cluster === undefined) return noCluster();
  const draft = new Draft(view, facts);
  if (version > cluster.clusterVersion) {
    const written = { version: facts.index, updatedAt: facts.wall };
    draft.putCluster({ ...cluster, ...written, clusterVersion: version });
    // Services that were stored under an earlier version have no address on `ingress` yet.
    for (const service of view.services.list()) {
      const addressed = withIngressAddress(draft, service, version);
      if (addressed !== service) draft.services.put(addressed);
    }
  }
  return draft.accept(cluster.id);
}
