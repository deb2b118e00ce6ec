/** Finds the services whose requests mostly fail. Each node judges its own requests. */
import type { ClusterProblem } from "@skein/common/api/status-response";
import { REQUESTS_CHECK_PREFIX } from "@skein/common/model/machine-fault";
import { classifyProblem } from "@skein/common/model/problem-kinds";
import type { Service } from "@skein/common/model/service";
import { nodeName } from "../../store/node-name.ts";
import type { ClusterView } from "../../store/view.ts";

export function findRequestProblems(
  view: ClusterView,
  services: readonly Service[],
): readonly ClusterProblem[] {
  const reporters = new Map<string, readonly string[]>();
  for (const node of view.nodes.list().filter(({ status }) => status.state === "ready")) {
    for (const { check } of node.description.faults ?? []) {
      reporters.set(check, [...(reporters.get(check) ?? []), nodeName(node)]);
    }
  }

  return services.flatMap(({ id, spec: { name } }) => {
    const nodes = reporters.get(REQUESTS_CHECK_PREFIX + name);
    if (nodes === undefined || view.slotsOfService(id).length === 0) return [];
    const where = nodes.length === 1 ? nodes.join() : `${nodes.length} nodes`;
    return {
      ...classifyProblem("requests-failing", name),
      object: `service ${name}`,
      problem: `most of its requests through ${where} get a 5xx status or no response`,
      remedy: `skein logs ${name}`,
    };
  });
}
