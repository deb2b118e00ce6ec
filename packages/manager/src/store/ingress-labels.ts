/** Reads a service's ingress labels in `apply`, where each command version has a fixed result. */
import { hasFeature } from "@skein/common/model/features";
import { type IngressOptions, parseIngressOptions } from "@skein/common/model/ingress-options";
import { findIngressRow } from "@skein/common/model/labels/ingress";
import { findRowFeature } from "@skein/common/model/labels/row";
import type { ServiceSpec } from "@skein/common/model/service";
import type { ClusterView } from "./view.ts";

/** Undefined if a label is invalid, or unknown to the cluster's command version. */
export function readStoredIngressOptions(
  { cluster }: Pick<ClusterView, "cluster">,
  labels: ServiceSpec["labels"],
): IngressOptions | undefined {
  const isUnknown = Object.entries(labels).some(([name, text]) => {
    const feature = findRowFeature(findIngressRow(name), text);
    return feature !== undefined && !hasFeature(cluster, feature);
  });
  const options = parseIngressOptions(labels);
  return options.ok && !isUnknown ? options.value : undefined;
}
