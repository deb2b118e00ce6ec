/** Picks the task that stands for a service, in a command that was given the service's name. */
import type { ApiNode, ApiTask } from "@skein/common/api/objects";
import { compareNames } from "../../output/order.ts";
import { getTaskSlot } from "./requests.ts";

/**
 * Returns the tasks that can run a command: by slot, and the healthy ones first. A task on a lost
 * node keeps its last state, "running", so it is returned only if none is on a ready node.
 */
export function pickRunningTasks(
  tasks: readonly ApiTask[],
  nodes: readonly ApiNode[],
): readonly ApiTask[] {
  const started = tasks.filter(
    (task) => hasStarted(task) && !["shutdown", "remove"].includes(task.DesiredState),
  );
  const ready = new Set(nodes.filter(({ Status }) => Status.State === "ready").map(({ ID }) => ID));
  const reachable = started.filter(({ NodeID = "" }) => ready.has(NodeID));
  return (reachable.length > 0 ? reachable : started).toSorted(
    (a, b) => rankHealth(a) - rankHealth(b) || compareNames(getTaskSlot(a), getTaskSlot(b)),
  );
}

function rankHealth({ Status }: ApiTask): number {
  return Status.State === "running" && Status.Message !== "unhealthy" ? 0 : 1;
}

/** A task stays `starting` until its health check passes, but has a process before that. */
export function hasStarted({ Status: { State, ContainerStatus } }: ApiTask): boolean {
  return (State === "starting" || State === "running") && (ContainerStatus?.PID ?? 0) > 0;
}
