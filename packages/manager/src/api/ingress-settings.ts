/** Finds the nodes that ignore the cluster's ingress settings. */
import type { ClusterProblem } from "@skein/common/api/status-response";
import { hasCapability } from "@skein/common/model/capabilities";
import { readIngressSettings } from "@skein/common/model/ingress-settings";
import { classifyProblem } from "@skein/common/model/problem-kinds";
import { nodeName } from "../store/node-name.ts";
import type { ClusterView } from "../store/view.ts";

export function findIngressProblems(view: ClusterView): readonly ClusterProblem[] {
  const settings = readIngressSettings(view.cluster?.labels) ?? {};
  // An earlier release has detailed error pages anyway.
  if (Object.keys(settings).every((name) => name === "hasDetailedErrors")) return [];
  return view.nodes
    .list()
    .filter(({ status }) => status.state === "ready")
    .filter((node) => !hasCapability(node, "ingress-settings"))
    .map((node) => ({
      ...classifyProblem("setting-ignored", nodeName(node)),
      object: `node ${nodeName(node)}`,
      problem:
        "it runs an earlier release, and ignores the cluster's trusted proxies, PROXY protocol, " +
        "health path and idle timeout",
      remedy: "skein upgrade",
    }));
}
