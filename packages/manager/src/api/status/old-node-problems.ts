/** Finds the nodes that are too old for a service's labels, and so refuse its requests. */
import type { ClusterProblem } from "@skein/common/api/status-response";
import { HTTP_LABELS_CAPABILITY } from "@skein/common/model/http-labels";
import { classifyProblem } from "@skein/common/model/problem-kinds";
import { toPortsRowId } from "@skein/common/model/split-route";
import { routeTable } from "../../leader/dispatcher/routes.ts";
import type { ClusterView } from "../../store/view.ts";

/** Names in one message. */
const NAMED_NODES_MAX = 10;

export function findOldNodeProblems(view: ClusterView): readonly ClusterProblem[] {
  const old = view.nodes
    .list()
    .filter(({ description }) => description.engineVersion !== "")
    .filter(({ description }) => description.namespaces?.includes(HTTP_LABELS_CAPABILITY) !== true)
    .map(({ description }) => description.hostname)
    .toSorted();
  if (old.length === 0) return [];
  const more = old.length > NAMED_NODES_MAX ? ` and ${old.length - NAMED_NODES_MAX} more` : "";
  const nodes = `${old.slice(0, NAMED_NODES_MAX).join(", ")}${more}`;
  return view.services
    .list()
    .filter(({ id }) => routeTable.findRow(view, toPortsRowId(id)) !== undefined)
    .map(({ spec: { name } }) => ({
      ...classifyProblem("route-not-served", name),
      object: `service ${name}`,
      problem: `its requests get status 503 on ${nodes}: its labels need Skein 0.7.0 or later`,
      remedy: `upgrade ${old.length === 1 ? "that node" : "those nodes"}`,
    }));
}
