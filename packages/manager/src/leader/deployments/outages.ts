/** Finds failures that are not a deployment's doing. */
import type { Node } from "@skein/common/model/node";
import type { Service } from "@skein/common/model/service";
import { STACK_LABEL } from "@skein/common/model/stack";
import type { Task } from "@skein/common/model/task";
import { nodeName } from "../../store/node-name.ts";
import type { ClusterView } from "../../store/view.ts";
import { isUnhealthy, listActiveServices, listSlotStates } from "../orchestrator/slot-state.ts";
import { getServingSince, hasFailed } from "../orchestrator/update-phase.ts";
import { listDependencies } from "./changes.ts";
import type { DeploymentState } from "./observe.ts";
import { listEntryOwners } from "./site-entries.ts";
import { listServingTasks } from "./versions.ts";

/** A service keeps failing if it has had this many failures in this time. */
const FAILING = { count: 2, withinMs: 10 * 60_000 };

/** True if the service's current version kept ending in the minutes before `time`. */
export function keptFailing(view: ClusterView, service: Service, time: number): boolean {
  const isRecent = ({ stateSince }: Task): boolean =>
    stateSince <= time && time - stateSince < FAILING.withinMs;
  const ended = view
    .tasksOfService(service.id)
    .filter((task) => task.taskIndex === service.taskIndex && hasFailed(task) && isRecent(task));

  // The history limit may have deleted the tasks.
  const isRestarting = listSlotStates(view, service).some(
    ({ slot, task }) => slot.failures >= FAILING.count && task !== undefined && isRecent(task),
  );
  return service.job === undefined && (ended.length >= FAILING.count || isRestarting);
}

/** Names a node or an unchanged service that went down since `time`. */
export function findOutage(state: DeploymentState, time: number): string | undefined {
  const { view, deployment } = state;
  const since = Math.max(time, deployment.startedAt);
  const related = listRelatedServices(state);

  const hosts = new Set(
    related
      .flatMap(({ id }) => view.tasksOfService(id))
      .flatMap(({ nodeId, runningSince = since }) => (runningSince < since ? [nodeId] : [])),
  );
  const wasDown = ({ id, status }: Node): boolean =>
    (status.since ?? 0) > since && (status.state === "down" || hosts.has(id));
  const node = view.nodes.list().find(wasDown);
  if (node !== undefined) return `node ${nodeName(node)} went down meanwhile`;

  // A proxy in front of a broken version fails its own health check.
  const changed = new Set(deployment.changes.map(({ name }) => name));
  const { entries = [] } = deployment.baseline ?? {};
  const proxies = new Set(entries.flatMap((entry) => listEntryOwners(view, state.stack, entry)));
  const mayBeVictim = (service: Service): boolean =>
    proxies.has(service) || listDependencies(service.spec).some((name) => changed.has(name));
  const service = related.find(
    (other) => !changed.has(other.spec.name) && !mayBeVictim(other) && wentDown(view, other, since),
  );
  return service && `${service.spec.name} went down meanwhile`;
}

/** The stack's services, and those that share a network with them. */
function listRelatedServices({ view, stack }: DeploymentState): readonly Service[] {
  const listNetworks = ({ spec }: Service) =>
    (spec.task.networks ?? []).map((row) => row.networkId);
  const all = listActiveServices(view);
  const own = new Set(all.filter(({ spec }) => spec.labels[STACK_LABEL] === stack.name));
  const networks = new Set([...own].flatMap(listNetworks));
  return all.filter(
    (other) => own.has(other) || listNetworks(other).some((id) => networks.has(id)),
  );
}

function wentDown(view: ClusterView, service: Service, since: number): boolean {
  if (service.job !== undefined || keptFailing(view, service, since)) return false;
  if (listServingTasks(view, service).some((task) => getServingSince(task) <= since)) return false;
  return view
    .tasksOfService(service.id)
    .some((task) => task.stateSince > since || isUnhealthy(task));
}
