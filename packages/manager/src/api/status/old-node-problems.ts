/** Finds the nodes that are too old for a service's labels, and so refuse requests. */
import type { ClusterProblem } from "@skein/common/api/status-response";
import {
  type Capability,
  formatCapabilityRelease,
  hasCapability,
} from "@skein/common/model/capabilities";
import { classifyProblem } from "@skein/common/model/problem-kinds";
import type { Service } from "@skein/common/model/service";
import { toPortsRowId } from "@skein/common/model/split-route";
import { routeTable } from "../../leader/dispatcher/routes.ts";
import { listActiveServices } from "../../leader/orchestrator/slot-state.ts";
import type { ClusterView } from "../../store/view.ts";

/** Names in one message. */
const NAMED_NODES_MAX = 10;

export function findOldNodeProblems(view: ClusterView): readonly ClusterProblem[] {
  return [
    ...findLacking(
      view,
      "http-labels",
      ({ id }, nodes) =>
        routeTable.findRow(view, toPortsRowId(id)) && `its requests get status 503 on ${nodes}`,
    ),
    ...findLacking(
      view,
      "password-paths",
      ({ spec }, nodes) =>
        spec.labels["skein.http.basic-auth.paths"] && `its open paths are closed on ${nodes}`,
    ),
  ];
}

function findLacking(
  view: ClusterView,
  capability: Capability,
  describe: (service: Service, nodes: string) => string | undefined,
): readonly ClusterProblem[] {
  const old = view.nodes
    .list()
    .filter(({ description }) => description.engineVersion !== "")
    .filter((node) => !hasCapability(node, capability))
    .map(({ description }) => description.hostname)
    .toSorted();
  if (old.length === 0) return [];
  const more = old.length > NAMED_NODES_MAX ? ` and ${old.length - NAMED_NODES_MAX} more` : "";
  const nodes = `${old.slice(0, NAMED_NODES_MAX).join(", ")}${more}`;
  return listActiveServices(view).flatMap((service) => {
    const effect = describe(service, nodes);
    if (!effect) return [];
    const { name } = service.spec;
    const remedy = `upgrade ${old.length === 1 ? "that node" : "those nodes"}`;
    return {
      ...classifyProblem("route-not-served", name),
      object: `service ${name}`,
      problem: `${effect}: its labels need ${formatCapabilityRelease(capability)}`,
      remedy,
    };
  });
}
