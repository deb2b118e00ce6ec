/** Checks an update of the cluster's ingress settings, and finds the nodes that ignore them. */
import { type Checked, invalidArgument } from "@skein/common/api/api-error";
import type { ClusterProblem } from "@skein/common/api/status-response";
import type { Cluster } from "@skein/common/model/cluster";
import {
  INGRESS_SETTING_PREFIX,
  INGRESS_SETTINGS_CAPABILITY,
  readIngressSettings,
  validateIngressSettings,
} from "@skein/common/model/ingress-settings";
import { classifyProblem } from "@skein/common/model/problem-kinds";
import { ok } from "@skein/common/result";
import { nodeName } from "../store/node-name.ts";
import type { ClusterView } from "../store/view.ts";
import { requireFeature } from "./require-feature.ts";

type Labels = Readonly<Record<string, string>>;

/**
 * Returns the labels to store. An update that omits a setting keeps it, because Docker's libraries
 * send no labels unless they are given some. An empty value removes it.
 */
export function mergeIngressLabels(
  cluster: Pick<Cluster, "labels" | "clusterVersion">,
  sent: Labels,
): Checked<Labels> {
  const current = cluster.labels ?? {};
  const isSetting = (label: string): boolean => label.startsWith(INGRESS_SETTING_PREFIX);
  const kept = Object.entries(current).filter(([label]) => isSetting(label));
  const merged = Object.entries({ ...Object.fromEntries(kept), ...sent });
  const labels = Object.fromEntries(merged.filter(([label, value]) => value || !isSetting(label)));
  const changed = merged.filter(([label]) => isSetting(label) && labels[label] !== current[label]);
  if (changed.length === 0) return ok(labels);
  const error = validateIngressSettings(labels);
  if (error !== undefined) return invalidArgument(error);
  const isRemoval = changed.every(([, value]) => value === "");
  const supported = requireFeature(cluster, "ingressSettings", "change the ingress settings");
  return isRemoval || supported.ok ? ok(labels) : supported;
}

export function findIngressProblems(view: ClusterView): readonly ClusterProblem[] {
  const settings = readIngressSettings(view.cluster?.labels) ?? {};
  // An earlier release has detailed error pages anyway.
  if (Object.keys(settings).every((name) => name === "hasDetailedErrors")) return [];
  return view.nodes
    .list()
    .filter(({ status }) => status.state === "ready")
    .filter(({ description }) => !description.namespaces?.includes(INGRESS_SETTINGS_CAPABILITY))
    .map((node) => ({
      ...classifyProblem("setting-ignored", nodeName(node)),
      object: `node ${nodeName(node)}`,
      problem:
        "it runs an earlier release, and ignores the cluster's trusted proxies, PROXY protocol, " +
        "health path and idle timeout",
      remedy: "skein upgrade",
    }));
}
