/** What the data plane must know of a running task. */
import { serviceId } from "@skein/common/ids";
import type { TaskStatus } from "@skein/common/model/task";
import { taskName } from "@skein/common/model/task";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import type { LocalTask } from "../dataplane/protocol.ts";
import { realise } from "./address.ts";
import type { TaskDefaults } from "./run-spec.ts";
import { targetPorts } from "./run-spec.ts";
import { defaultsFor } from "./task-network.ts";

/** Returns undefined if the task has no usable address or no process. */
export function announcementOf(
  assignment: Assignment,
  defaults: TaskDefaults,
  now: Pick<TaskStatus, "pid" | "unhealthy"> & { readonly draining: boolean },
): LocalTask | undefined {
  const { taskId, address, networks } = assignment;
  const { plane } = defaultsFor(assignment, defaults);
  const hostAddress = address === undefined ? undefined : realise(address, plane);
  if (hostAddress?.ok !== true || now.pid === undefined) return undefined;
  const udpPorts = targetPorts(assignment, "udp");
  return {
    taskId,
    serviceId: serviceId(assignment.serviceId),
    name: taskName(assignment),
    hostAddress: hostAddress.value,
    targetPorts: targetPorts(assignment),
    ...(udpPorts.length === 0 ? {} : { udpPorts }),
    pid: now.pid,
    draining: now.draining,
    ...(now.unhealthy && { unhealthy: true }),
    ...(networks === undefined ? {} : { networks }),
  };
}
