/** Finds the nodes whose availability alone keeps a service from running, and the remedy. */
import type { ClusterProblem } from "@skein/common/api/status-response";
import { isNodeReserved, type Node } from "@skein/common/model/node";
import type { Service } from "@skein/common/model/service";
import { isNodeEligible } from "../../leader/orchestrator/node-slots.ts";
import { acceptsNewTask } from "../../leader/scheduler/availability.ts";
import { nodeName } from "../../store/node-name.ts";
import type { ClusterView } from "../../store/view.ts";

const STATES = { active: "active", pause: "paused", drain: "drained" } as const;

/** A global service or job has no task to say why, if it has no node to run on. */
export function explainMissingTasks(
  view: ClusterView,
  service: Service,
): readonly ClusterProblem[] {
  const { mode, name } = service.spec;
  const isGlobal = mode.kind === "global" || mode.kind === "global-job";
  if (!isGlobal || view.slotsOfService(service.id).length > 0) return [];
  const object = `service ${name}`;
  const found = explainUnavailableNodes(view, service);
  if (found !== undefined) return [{ ...found, object, problem: `no task: ${found.problem}` }];
  if (hasAvailableNode(view, service)) return [];
  const problem = "no task: no available node has its platform and meets its constraints";
  return [{ object, problem, remedy: "skein node ls" }];
}

/** Undefined if a ready node that fits the service accepts its tasks, or if none fits. */
export function explainUnavailableNodes(
  view: ClusterView,
  service: Service,
): Pick<ClusterProblem, "problem" | "remedy"> | undefined {
  if (hasAvailableNode(view, service)) return undefined;
  // Reserved nodes are meant to stay free. They are named only if no other node fits.
  const hasOthers = view.nodes
    .list()
    .some((node) => !isNodeReserved(node.spec) && isNodeEligible(view, service, node));
  const nodes = listFittingNodes(view, service).filter(
    ({ spec }) => !hasOthers || !isNodeReserved(spec),
  );
  const [first] = nodes.toSorted((a, b) => (nodeName(a) < nodeName(b) ? -1 : 1));
  if (first === undefined) return undefined;
  const name = nodeName(first);
  const state = isNodeReserved(first.spec) ? "reserved" : STATES[first.spec.availability];
  return {
    problem: `${name} could run it, but is ${state}`,
    remedy: `skein node update --availability active ${name}`,
  };
}

function listFittingNodes(view: ClusterView, service: Service): readonly Node[] {
  return view.nodes
    .list()
    .filter((node) => node.status.state === "ready" && isNodeEligible(view, service, node));
}

function hasAvailableNode(view: ClusterView, service: Service): boolean {
  const { constraints } = service.spec.task;
  return listFittingNodes(view, service).some((node) => acceptsNewTask(node, constraints));
}
