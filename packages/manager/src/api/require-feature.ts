/** Refuses a request that needs a feature which some manager lacks. */
import { type Checked, unsupported } from "@skein/common/api/api-error";
import type { Cluster } from "@skein/common/model/cluster";
import { type Feature, hasFeature, OLD_MANAGER } from "@skein/common/model/features";
import { listLabelFeatures } from "@skein/common/model/labels/read";
import type { LabelPlace, Labels } from "@skein/common/model/labels/row";
import { ok } from "@skein/common/result";

/** `action` follows "Cannot", as in "schedule backups". */
export function requireFeature(
  cluster: Pick<Cluster, "clusterVersion"> | undefined,
  feature: Feature,
  action: string,
): Checked<void> {
  if (hasFeature(cluster, feature)) return ok(undefined);
  return unsupported(`Cannot ${action}: ${OLD_MANAGER}`);
}

/** `action` is followed by the name of the label that is refused. */
export function requireLabelFeatures(
  cluster: Pick<Cluster, "clusterVersion">,
  labels: Labels,
  place: LabelPlace,
  action: string,
): Checked<void> {
  for (const { name, feature } of listLabelFeatures(labels, place)) {
    const supported = requireFeature(cluster, feature, `${action} ${name}`);
    if (!supported.ok) return supported;
  }
  return ok(undefined);
}
