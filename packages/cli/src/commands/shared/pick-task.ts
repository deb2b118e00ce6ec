/** Picks the task that stands for a service, in a command that was given the service's name. */
import type { ApiNode, ApiTask } from "@skein/common/api/objects";
import { compareNames } from "../../output/order.ts";
import { getTaskSlot } from "./requests.ts";

/**
 * Returns the candidates, best first: by `rank`, and then by slot. A task on a lost node keeps its
 * last state, "running", so it is returned only if no candidate is on a ready node.
 */
export function pickTasks(
  tasks: readonly ApiTask[],
  nodes: readonly ApiNode[],
  rank: (task: ApiTask) => number = () => 0,
): readonly ApiTask[] {
  const ready = new Set(nodes.filter(({ Status }) => Status.State === "ready").map(({ ID }) => ID));
  const reachable = tasks.filter(({ NodeID = "" }) => ready.has(NodeID));
  return (reachable.length > 0 ? reachable : tasks).toSorted(
    (a, b) => rank(a) - rank(b) || compareNames(getTaskSlot(a), getTaskSlot(b)),
  );
}

/** The tasks that can run a command. Those that are starting or unhealthy come last. */
export function pickRunningTasks(
  tasks: readonly ApiTask[],
  nodes: readonly ApiNode[],
): readonly ApiTask[] {
  const started = tasks.filter(
    (task) => hasStarted(task) && !["shutdown", "remove"].includes(task.DesiredState),
  );
  return pickTasks(started, nodes, ({ Status }) =>
    Status.State === "running" && Status.Message !== "unhealthy" ? 0 : 1,
  );
}

/** A task stays `starting` until its health check passes, but has a process before that. */
export function hasStarted({ Status: { State, ContainerStatus } }: ApiTask): boolean {
  return (State === "starting" || State === "running") && (ContainerStatus?.PID ?? 0) > 0;
}
