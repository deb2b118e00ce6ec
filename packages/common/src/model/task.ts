/** A task: one attempt to run a replica. A leader never restarts or moves it, only replaces it. */
import * as v from "valibot";
import type { NodeId, ServiceId, TaskId } from "../ids.ts";
import { count, type Decoded, flag, id, shortText, stringMap } from "../schema.ts";
import { hasMessageCode, type MessageCode, readMessageValues } from "./message-codes.ts";
import { networkAddressSchema } from "./network.ts";
import { portSpecSchema, taskSpecSchema } from "./service.ts";
import { desiredStateSchema, taskStateSchema } from "./task-state.ts";

/** What the agent reports. `at` is wall time at the agent: for display only. */
export const taskStatusSchema = v.object({
  state: taskStateSchema,
  at: count,
  /** A progress message: "started". */
  message: shortText,
  /** Why it ended or cannot go on: "task: non-zero exit (1)", "no suitable node (…)". */
  error: v.exactOptional(shortText),
  /** The code of `error`, if programs act on it (message-codes.ts). */
  errorCode: v.exactOptional(shortText),
  /** The kernel killed the task for lack of memory. */
  outOfMemory: v.exactOptional(v.literal(true)),
  /** The task ran when its machine lost power or crashed. */
  machineLost: v.exactOptional(v.literal(true)),
  /** The message says that its node started it again, without a leader. */
  restartedLocally: v.exactOptional(v.literal(true)),
  exitCode: v.exactOptional(count),
  pid: v.exactOptional(count),
  /** True while the running task accepts connections on its target ports, or has none. */
  inRotation: v.exactOptional(flag),
  /** The sorted TCP ports that the task listens on. Reported for tasks on overlay networks. */
  listens: v.exactOptional(v.array(count)),
  /**
   * The task fails its health check. While it runs, it gets traffic only if no better task exists.
   */
  unhealthy: v.exactOptional(v.literal(true)),
  /** The output of the task's last health check, while none has passed yet. */
  output: v.exactOptional(shortText),
  /** Set by `docker pause`: the task's processes and health checks are suspended. */
  paused: v.exactOptional(v.literal(true)),
  /** A port problem to show to the user: "web.1 listens on 0.0.0.0:8000, not on …". */
  warning: v.exactOptional(shortText),
  warningCode: v.exactOptional(shortText),
  /**
   * For `partly-listening`, the closed ports. For `wrong-address`, the target port and then the
   * port that could be published instead, if there is one.
   */
  warningPorts: v.exactOptional(v.array(count)),
});
export type TaskStatus = Decoded<typeof taskStatusSchema>;

export function hasErrorCode({ error, errorCode }: TaskStatus, code: MessageCode): boolean {
  return hasMessageCode({ message: error, code: errorCode }, code);
}

export function hasWarningCode({ warning, warningCode }: TaskStatus, code: MessageCode): boolean {
  return hasMessageCode({ message: warning, code: warningCode }, code);
}

export const taskSchema = v.object({
  id: id<TaskId>(),
  version: count,
  createdAt: count,
  updatedAt: count,
  /**
   * When the observed state last changed, on the store's replicated clock. Deadlines count from
   * here.
   */
  stateSince: count,
  /**
   * When the task became `running`, on the store's replicated clock. It is kept after the task
   * ends, to tell how long the task ran.
   */
  runningSince: v.exactOptional(count),
  /** When the task first entered the rotation, on the same clock. Since command version 16. */
  servingSince: v.exactOptional(count),
  serviceId: id<ServiceId>(),
  serviceName: shortText,
  slot: count,
  /** The node of a global service's slot: the task goes there or nowhere. */
  pinnedTo: v.exactOptional(id<NodeId>()),
  /** The run of a job that it belongs to. */
  iteration: v.exactOptional(count),
  /** The slot's `generation` (its count of tasks so far) when this task was created. */
  generation: count,
  /** `Service.taskIndex` when the task was created. The task is up to date while both are equal. */
  taskIndex: count,
  spec: taskSpecSchema,
  ports: v.array(portSpecSchema),
  desired: desiredStateSchema,
  /**
   * The task was replaced on a suspicion: its node was down, or its health check failed. It stays
   * wanted until its replacement serves, and gets its slot back if it recovers first.
   */
  fallback: v.exactOptional(v.literal(true)),
  nodeId: v.exactOptional(id<NodeId>()),
  /** Generic resources it was given: a number, or the names. */
  generic: v.exactOptional(stringMap),
  /** Overlay address such as "10.65.0.5", from the allocator. */
  address: v.exactOptional(shortText),
  /** One for each overlay network it is attached to, in the order of the spec. */
  networks: v.exactOptional(v.array(networkAddressSchema)),
  status: taskStatusSchema,
});
export type Task = Decoded<typeof taskSchema>;

/**
 * A slot is the place of one replica in a service. Slots are stored, not inferred from tasks. A
 * slot names its current task and holds what the restart supervisor must remember across a change
 * of leader.
 */
export const slotSchema = v.object({
  serviceId: id<ServiceId>(),
  slot: count,
  /** The slot's node, in a global service. */
  pinnedTo: v.exactOptional(id<NodeId>()),
  version: count,
  /** +1 with every task the slot gets. */
  generation: count,
  taskId: v.exactOptional(id<TaskId>()),
  /** Failures in a row; back to 0 when a task ran long enough. */
  failures: count,
  /**
   * When the current task may start, on the store's replicated clock. Its desired state is `ready`
   * until then.
   */
  startAt: v.exactOptional(count),
  /**
   * While the previous task's node is drained, that task keeps serving until this time (on the
   * store's replicated clock) or until the current task receives traffic.
   */
  servesUntil: v.exactOptional(count),
  /** Why the last task was replaced: shown by `service ps`. */
  reason: v.exactOptional(shortText),
  /** The reason is that its local node was stopped. */
  stoppedLocally: v.exactOptional(v.literal(true)),
  /** The reason is that this node was drained. Since command version 19. */
  drainedNode: v.exactOptional(id<NodeId>()),
});
export type Slot = Decoded<typeof slotSchema>;

/** True if the slot's last task was replaced because this node was drained. */
export function wasDrainedFrom(slot: Slot, nodeId: NodeId, hostname: string): boolean {
  if (slot.drainedNode !== undefined) return slot.drainedNode === nodeId;
  return readMessageValues(slot.reason ?? "", "drained")[0] === hostname;
}

/** "web.1", or "web.<node id>" for a global service, as in Docker. */
export function taskName(task: Pick<Task, "serviceName" | "slot" | "pinnedTo">): string {
  return `${task.serviceName}.${task.pinnedTo ?? task.slot}`;
}

/** The key of a slot in its table. */
export function slotKey(service: ServiceId, slot: number): string {
  return `${service}.${slot}`;
}

/** The error suffix of a task that the kernel killed for its memory. */
export const OOM_KILLED_SUFFIX = "killed for lack of memory";

/** The error suffix of a task that ran when its machine lost power or crashed. */
export const MACHINE_LOST_SUFFIX = "its machine went off";

export function isLostWithMachine({ machineLost, error }: TaskStatus): boolean {
  return machineLost ?? hasMessageCode({ message: error }, "machine-lost");
}

/** The error prefix of a task whose container could not start, as in Swarm. */
export const START_FAILED_PREFIX = "starting container failed: ";

/** The prefix of the message of a task that its node started again under the same id. */
export const LOCAL_RESTART_PREFIX = "restarted by its node without a leader";

export function isRestartedLocally({ restartedLocally, message }: TaskStatus): boolean {
  return restartedLocally ?? hasMessageCode({ message }, "restarted-locally");
}

/** The suffix of a warning that waiting may cure. A stored one may have no code. */
export const NOT_LISTENING_YET_SUFFIX = " yet";
/** Follows the task's name in the warning about a task that serves only some of its ports. */
export const PARTLY_LISTENING_TEXT = " serves its other ports, but does not listen on ";
