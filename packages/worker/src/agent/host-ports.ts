/**
 * Host-mode ports are published only on the task's own node, so the cluster's serving table does
 * not list them. The agent adds them to the table that it hands to the data plane.
 */
import type { NodeId, ServiceId } from "@skein/common/ids";
import { type ServiceRoute, toRoutePorts } from "@skein/common/model/routes";
import { type Assignment, decodeAssignedPorts } from "@skein/common/wire/dispatch-messages";
import type { AgentTask } from "./task.ts";

/**
 * Routes to host-mode ports of this node's running tasks, in the order given. A task that is not in
 * rotation is expected, so the serving table still uses it while it is only busy.
 */
export function buildHostPortRoutes(
  tasks: readonly AgentTask[],
  self: { readonly nodeId: NodeId; readonly dataAddress: string },
): readonly ServiceRoute[] {
  return tasks.flatMap((task): readonly ServiceRoute[] => {
    const assignment = task.assignment();
    const { state, inRotation } = task.status();
    const { draining, stopAsked } = task.info();
    const isStopping = draining || (stopAsked && !task.isServingUntilKill());
    if (assignment?.address === undefined || state !== "running" || isStopping) return [];
    const ports = listHostPorts(assignment);
    if (ports.length === 0) return [];
    const { taskId, serviceId, serviceName: name, slot, address } = assignment;
    const own = [{ taskId, ...self, address }];
    return [
      {
        // One route per task: another task of the service may hold another port of this node.
        serviceId: `${serviceId}.${slot}` as ServiceId,
        name,
        ...toRoutePorts(ports),
        ...(inRotation === true ? { backends: own } : { backends: [], expected: own }),
        hostMode: true,
      },
    ];
  });
}

function listHostPorts(assignment: Assignment): Assignment["ports"] {
  return decodeAssignedPorts(assignment).filter(({ mode }) => mode === "host");
}

export function hasHostPorts(task: AgentTask): boolean {
  const assignment = task.assignment();
  return assignment !== undefined && listHostPorts(assignment).length > 0;
}
