/**
 * GET /tasks: filters id, name, service, node, label, desired-state, runtime and `_up-to-date`. The
 * last matches the tasks that an update does not replace; the CLI waits until all of them run.
 */

import type { Checked } from "@skein/common/api/api-error";
import type { ContainerInfo } from "@skein/common/api/container";
import {
  type ListFilters,
  matchesFilter,
  matchesLabels,
  validateFilterValues,
} from "@skein/common/api/filters";
import { type Task, taskName } from "@skein/common/model/task";
import { isActiveState } from "@skein/common/model/task-state";
import { ok } from "@skein/common/result";
import { createSpecTest } from "../leader/orchestrator/rollout-spec.ts";
import type { ClusterView } from "../store/view.ts";
import { desiredStateToEngine } from "./engine/task.ts";
import { resolveNode, resolveService } from "./resolve.ts";

export const TASK_FILTERS = [
  "id",
  "name",
  "service",
  "node",
  "label",
  "desired-state",
  "runtime",
  "_up-to-date",
] as const;
const DESIRED = ["running", "shutdown", "accepted", "ready", "remove", "complete"] as const;

export function listTasks(view: ClusterView, filters: ListFilters): Checked<readonly Task[]> {
  const states = validateFilterValues(filters, "desired-state", DESIRED);
  if (!states.ok) return states;
  const services = resolveAll(filters.get("service"), (name) => resolveService(view, name));
  if (!services.ok) return services;
  const nodes = resolveAll(filters.get("node"), (name) => resolveNode(view, name));
  if (!nodes.ok) return nodes;
  const wanted = { service: services.value, node: nodes.value };
  return ok(candidates(view, wanted).filter((task) => matches(view, task, { filters, wanted })));
}

interface Wanted {
  /** The ids to match. Undefined matches any. */
  readonly service: ReadonlySet<string> | undefined;
  readonly node: ReadonlySet<string> | undefined;
}

function resolveAll(
  names: readonly string[] | undefined,
  find: (name: string) => Checked<{ readonly id: string }>,
): Checked<ReadonlySet<string> | undefined> {
  if (names === undefined || names.length === 0) return ok(undefined);
  const ids = new Set<string>();
  for (const name of names) {
    const found = find(name);
    if (!found.ok) return found;
    ids.add(found.value.id);
  }
  return ok(ids);
}

/** Uses the index when one service is requested, since a waiting CLI polls five times a second. */
function candidates(view: ClusterView, wanted: Wanted): readonly Task[] {
  if (wanted.service?.size !== 1) return view.tasks.list();
  const service = view.services.list().find((row) => wanted.service?.has(row.id));
  return service === undefined ? [] : view.tasksOfService(service.id);
}

interface Query {
  readonly filters: ListFilters;
  readonly wanted: Wanted;
}

function matches(view: ClusterView, task: Task, query: Query): boolean {
  const { filters, wanted } = query;
  const service = view.services.get(task.serviceId);
  const name = `${taskName(task)}.${task.id}`;
  const nodeId = task.nodeId ?? task.pinnedTo;
  const isUpToDate = (): boolean => service !== undefined && createSpecTest(view, service)(task);
  return (
    (wanted.service === undefined || wanted.service.has(task.serviceId)) &&
    (wanted.node === undefined || (nodeId !== undefined && wanted.node.has(nodeId))) &&
    matchesFilter(filters, "id", (id) => task.id.startsWith(id)) &&
    matchesFilter(filters, "name", (prefix) => name.startsWith(prefix)) &&
    matchesFilter(filters, "desired-state", (state) => state === desiredStateToEngine(task)) &&
    matchesFilter(filters, "runtime", (runtime) => runtime === "container") &&
    matchesFilter(filters, "_up-to-date", (value) => value === String(isUpToDate())) &&
    matchesLabels(filters, "label", service?.spec.labels ?? {})
  );
}

/** Yields the tasks that are assigned to a node. It is lazy, so that a search can stop early. */
export function* listClusterContainers(view: ClusterView): Generator<ContainerInfo> {
  for (const task of view.tasks.list()) {
    const container = taskToContainer(task);
    if (container !== undefined) yield container;
  }
}

/** Adds the names and subnets of the task's networks, which a search for a container skips. */
export function withContainerNetworks(view: ClusterView, container: ContainerInfo): ContainerInfo {
  const networks = view.tasks.get(container.taskId)?.networks?.map((own) => {
    const network = view.networks.get(own.networkId);
    if (network === undefined) return own;
    const { spec, subnet, subnet6 } = network;
    return { ...own, name: spec.name, subnet, ...(subnet6 && { subnet6 }) };
  });
  return networks === undefined ? container : { ...container, networks };
}

/** Returns undefined if the task is not assigned to a node yet. */
export function taskToContainer(task: Task): ContainerInfo | undefined {
  const { nodeId, address, pinnedTo, serviceId, serviceName, slot } = task;
  const { spec, ports, status, createdAt } = task;
  if (nodeId === undefined) return undefined;
  const shared = { serviceId, serviceName, slot, nodeId, spec, ports, status, createdAt };
  return {
    taskId: task.id,
    ...shared,
    isStopping: !isActiveState(task.desired),
    ...(address === undefined ? {} : { address }),
    ...(pinnedTo === undefined ? {} : { pinnedTo }),
  };
}
