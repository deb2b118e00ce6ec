/** Reads a service's ingress labels in `apply`, where each command version has a fixed result. */
import { findHttpLabel } from "@skein/common/model/http-labels";
import { type IngressOptions, parseIngressOptions } from "@skein/common/model/ingress-options";
import type { ServiceSpec } from "@skein/common/model/service";
import { COMMAND_VERSION_FIRST, HTTP_LABELS_COMMAND_VERSION } from "./command-version.ts";
import type { ClusterView } from "./view.ts";

/** Undefined if a label is invalid, or unknown to the cluster's command version. */
export function readStoredIngressOptions(
  { cluster }: Pick<ClusterView, "cluster">,
  labels: ServiceSpec["labels"],
): IngressOptions | undefined {
  const version = cluster?.clusterVersion ?? COMMAND_VERSION_FIRST;
  const isUnknown = version < HTTP_LABELS_COMMAND_VERSION && findHttpLabel(labels) !== undefined;
  const options = parseIngressOptions(labels);
  return options.ok && !isUnknown ? options.value : undefined;
}
