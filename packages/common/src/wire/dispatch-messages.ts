/**
 * Messages between a worker and the leader on `/dispatch`. The worker dials and sends `hello`.
 *
 * Worker: hello, heartbeat (each period), status (batches, numbered), taken (assignments applied),
 * description (it changed since hello).
 * Leader: redirect (not the leader; dial that one), welcome, assignments (complete once, then
 * incremental, each on the version before), routes and members (same rule), status-stored.
 */
import * as v from "valibot";
import type { NodeId, SessionId, TaskId } from "../ids.ts";
import { apiClientSchema } from "../model/client.ts";
import { ingressSettingsSchema } from "../model/ingress-settings.ts";
import { attachedNetworkSchema } from "../model/network.ts";
import { availabilitySchema, nodeDescriptionSchema, roleSchema } from "../model/node.ts";
import { backendSchema, serviceRouteSchema } from "../model/routes.ts";
import { portSpecSchema, taskSpecSchema } from "../model/service.ts";
import { taskStatusSchema } from "../model/task.ts";
import { desiredStateSchema } from "../model/task-state.ts";
import { requiredVolumeSchema } from "../model/volume.ts";
import type { Decoded } from "../schema.ts";
import { bytes, count, flag, id, shortText, stringMap, strings, text, variant } from "../schema.ts";
import { attachmentCallSchema, attachmentResponseSchema } from "./attachment-messages.ts";
import { tableSignatureSchema } from "./gossip-messages.ts";
import {
  jobListSchema,
  jobMessageSchema,
  volumeCallSchema,
  volumeResponseSchema,
} from "./volume-messages.ts";

export const DISPATCH_VERSION = 1;
/** A worker that keeps exiting dials with the reason in this parameter, and sends no `hello`. */
export const DISPATCH_EXITS_QUERY = "exits";
/** The most that a leader sends and a worker accepts as `reconnectSpreadMs`. */
export const RECONNECT_SPREAD_MS_MAX = 60_000;
/** The most periods that a leader sends and a worker accepts as `quietMs`. */
export const QUIET_HEARTBEATS_MAX = 2;

/**
 * Everything an agent needs to run one task; templates are expanded by the agent. A node stores its
 * assignments, so a later field is optional.
 */
export const assignmentSchema = v.object({
  taskId: id<TaskId>(),
  serviceId: shortText,
  serviceName: shortText,
  slot: count,
  /** The node of a global service's slot. */
  pinnedTo: v.exactOptional(id<NodeId>()),
  spec: taskSpecSchema,
  ports: v.array(portSpecSchema),
  /**
   * Host-mode ports with a loopback address, from a leader of 0.17.0 or a stored task. `ports`
   * then has them in ingress mode.
   */
  loopbackHostPorts: v.exactOptional(v.array(portSpecSchema)),
  desired: desiredStateSchema,
  /** The store's index when the leader sent this. An older replica may not know the task yet. */
  index: v.exactOptional(count),
  /** See `Task.taskIndex`. Sent with a writable volume or bind mount. Old records lack it. */
  taskIndex: v.exactOptional(count),
  /** The agent reports a running task that fails its health check, and the leader may stop it. */
  reportsUnhealthy: v.exactOptional(v.literal(true)),
  /** Replaces the spec's stop grace period, when the service has been given a longer one since. */
  stopGraceMs: v.exactOptional(count),
  /** How long a task that must stop may wait for its open HTTP requests. Absent: not at all. */
  drainTimeoutMs: v.exactOptional(count),
  /** If the task ignores its stop signal, it takes requests until shortly before it is killed. */
  mayServeUntilKill: v.exactOptional(v.literal(true)),
  /** `skein.backup.uncovered`, sent with the order to stop. Those paths get no retired copy. */
  uncovered: v.exactOptional(v.string()),
  /**
   * Whether the node may start the task again without a leader: false for a job's task. A record
   * from before 0.9.0 does not say, and its task waits.
   */
  restartable: v.exactOptional(flag),
  /** Its volumes can be promoted on another node, so after a reboot it waits for a leader. */
  hasStandby: v.exactOptional(v.literal(true)),
  /** Its image and bundles may use the disk's reserve. */
  mayUseReserve: v.exactOptional(v.literal(true)),
  address: v.exactOptional(shortText),
  generic: v.exactOptional(stringMap),
  /** See `Service.dockerDefaults`. */
  dockerDefaults: v.exactOptional(v.literal(true)),
  /** See `Service.composeDefaults`. */
  composeDefaults: v.exactOptional(v.literal(true)),
  /** The node rejects the task if it lacks one of these copies. */
  requiredVolumes: v.exactOptional(v.array(requiredVolumeSchema)),
  /** The task starts only after its predecessors on its writable volumes have ended. */
  exclusiveVolumes: v.exactOptional(v.literal(true)),
  /** Its addresses on overlay networks. */
  networks: v.exactOptional(v.array(attachedNetworkSchema)),
  nodeId: id<NodeId>(),
  nodeHostname: shortText,
  nodeLabels: stringMap,
});
export type Assignment = Decoded<typeof assignmentSchema>;

type AssignedPorts = Pick<Assignment, "ports" | "loopbackHostPorts">;

/** The task's ports as its service has them. */
export function decodeAssignedPorts(assigned: AssignedPorts): Assignment["ports"] {
  const { ports, loopbackHostPorts: own } = assigned;
  if (own === undefined) return ports;
  return ports.map(
    (port) =>
      own.find(
        (row) => row.protocol === port.protocol && row.publishedPort === port.publishedPort,
      ) ?? port,
  );
}

/** A node as others need to know it. */
export const clusterMemberSchema = v.object({
  nodeId: id<NodeId>(),
  name: shortText,
  role: roleSchema,
  /** Its control address, where `/gossip` is served. */
  address: shortText,
});
export type ClusterMember = Decoded<typeof clusterMemberSchema>;

export const taskReportSchema = v.object({ taskId: id<TaskId>(), status: taskStatusSchema });
export type TaskReport = Decoded<typeof taskReportSchema>;

const helloTaskReportSchema = v.object({
  ...taskReportSchema.entries,
  /** The node lacks a secret or config of the task, and could not restart it without a leader. */
  needsFiles: v.exactOptional(v.literal(true)),
});
export type HelloTaskReport = Decoded<typeof helloTaskReportSchema>;

/** A node requests the leases of its singleton tasks. `askedAt` is on the node's own clock. */
const leaseRequestSchema = v.object({
  kind: v.literal("lease"),
  askedAt: count,
  tasks: v.array(id<TaskId>()),
});
export type LeaseRequest = Decoded<typeof leaseRequestSchema>;

/** The reply to a lease request. The node must ask again for a task that is in neither list. */
const leaseResponseSchema = v.object({
  kind: v.literal("leased"),
  askedAt: count,
  /** The store's index: the fencing token of a task that gets its first lease. */
  index: count,
  granted: v.array(v.object({ taskId: id<TaskId>(), leaseMs: count })),
  revoked: v.array(id<TaskId>()),
});
export type LeaseResponse = Decoded<typeof leaseResponseSchema>;

export const fromWorkerSchema = variant("kind", [
  v.object({
    kind: v.literal("hello"),
    version: count,
    name: shortText,
    availability: availabilitySchema,
    description: nodeDescriptionSchema,
    /** The state of every task the agent knows, so that the leader misses nothing. */
    tasks: v.array(helloTaskReportSchema),
    /** The machine's boot ID. Absent on a system that has none. */
    bootId: v.exactOptional(shortText),
  }),
  /** A `quiet` heartbeat needs no response. It is sent only within the leader's `quietMs`. */
  v.object({ kind: v.literal("heartbeat"), quiet: v.exactOptional(v.literal(true)) }),
  v.object({ kind: v.literal("taken"), version: count }),
  v.object({ kind: v.literal("status"), sequence: count, reports: v.array(taskReportSchema) }),
  /** The description in `hello` has changed, for example because the node trusts new roots. */
  v.object({ kind: v.literal("description"), description: nodeDescriptionSchema }),
  /** The node's gossip has detected that another node failed or left. */
  v.object({
    kind: v.literal("verdict"),
    nodeId: id<NodeId>(),
    evidence: v.picklist(["silent", "refused", "left"]),
  }),
  /** A planned shutdown. With `restarting`, the tasks stay and the leader waits `backWithinMs`. */
  v.object({ kind: v.literal("leaving"), restarting: flag, backWithinMs: count }),
]);
export type MessageFromWorker = Decoded<typeof fromWorkerSchema>;
/** Leases, attachments and volumes use the session's link but are not part of the session. */
export const fromNodeSchema = variant("kind", [
  fromWorkerSchema,
  leaseRequestSchema,
  attachmentCallSchema,
  volumeCallSchema,
  jobMessageSchema,
]);

/** The node's role and what it should trust. Sent at each new session and on each change. */
export const caUpdateSchema = v.object({
  kind: v.literal("trust"),
  /** The desired role. If its certificate has another role, the node requests a new one. */
  role: roleSchema,
  /** Every root to trust, as PEM. */
  roots: text,
  /** The root that signs now. A certificate from another root must be renewed. */
  signer: text,
  /** Removed nodes, whose certificates must be refused. */
  removed: strings,
  /** The next notice continues `removed`. */
  more: v.exactOptional(v.literal(true)),
  /** The key that locks the private files of a manager's node; null: they are not locked. */
  unlockKey: v.exactOptional(v.nullable(shortText)),
  /** Clients that may use this node's API over TCP. */
  clients: v.exactOptional(v.array(apiClientSchema)),
  /** Where published ports listen. Absent: on the advertised address. */
  publishAddresses: v.exactOptional(strings),
  /** Absent if the cluster has none of these settings. */
  ingress: v.exactOptional(ingressSettingsSchema),
  /** The cluster is a rehearsal whose tasks must reach nothing outside. */
  isConfined: v.exactOptional(v.literal(true)),
});
export type CaUpdate = Decoded<typeof caUpdateSchema>;

const routesSchema = v.object({
  kind: v.literal("routes"),
  complete: flag,
  base: count,
  version: count,
  put: v.array(serviceRouteSchema),
  remove: strings,
  /** The data is at least as new as this store index. Nodes gossip it under this version. */
  index: count,
  /** The next message of this kind continues this one. They apply together after the last. */
  more: v.exactOptional(v.literal(true)),
  signed: v.exactOptional(tableSignatureSchema),
});

/** A number is the position of a task in the route's last version (route-history.ts). */
const patchedTasksSchema = v.array(v.union([count, backendSchema]));
const routesPatchSchema = v.object({
  ...routesSchema.entries,
  kind: v.literal("routes-patch"),
  put: v.array(
    v.object({
      ...serviceRouteSchema.entries,
      backends: patchedTasksSchema,
      expected: v.exactOptional(patchedTasksSchema),
      suspects: v.exactOptional(patchedTasksSchema),
    }),
  ),
});
export type RoutesPatch = Decoded<typeof routesPatchSchema>;

export const toWorkerSchema = variant("kind", [
  v.object({
    kind: v.literal("redirect"),
    /** "address:port" of the leader, when known. */
    leader: v.exactOptional(shortText),
    managers: strings,
    reason: shortText,
  }),
  /** Begins the session. It is sent again when the heartbeat period changes. */
  v.object({
    kind: v.literal("welcome"),
    version: count,
    session: id<SessionId>(),
    heartbeatMs: count,
    managers: strings,
    /** The store's index. A worker refuses a leader without it, which is older than 0.16.0. */
    index: v.exactOptional(count),
    /** How many attachments the store has for the node. */
    attachments: v.exactOptional(count),
  }),
  v.object({
    kind: v.literal("assignments"),
    /**
     * If true, `put` is the full set. Otherwise the worker applies the change to version `base`, or
     * reconnects if it has another version.
     */
    complete: flag,
    base: count,
    version: count,
    put: v.array(assignmentSchema),
    remove: v.array(id<TaskId>()),
  }),
  routesSchema,
  /** The nodes of the cluster, which are the gossip members. Versioned like `assignments`. */
  v.object({
    kind: v.literal("members"),
    complete: flag,
    base: count,
    version: count,
    put: v.array(clusterMemberSchema),
    remove: v.array(id<NodeId>()),
    index: count,
    more: v.exactOptional(v.literal(true)),
    signed: v.exactOptional(tableSignatureSchema),
  }),
  v.object({ kind: v.literal("status-stored"), sequence: count }),
  v.object({ kind: v.literal("managers"), managers: strings }),
  caUpdateSchema,
  /** The value of a secret or config. It follows the assignments of the tasks that need it. */
  v.object({
    kind: v.literal("file"),
    id: shortText,
    data: bytes,
    /** The agent expands the placeholders separately for each task. */
    isTemplate: v.exactOptional(v.literal(true)),
  }),
  /** A certificate of published ports with its key, as PEM, by its secret's name. */
  v.object({ kind: v.literal("certificate"), name: shortText, data: bytes }),
  /**
   * The reply to a heartbeat. Its absence lets a worker detect a frozen leader. It also precedes a
   * late `welcome`. `lagMs` is how late the leader's event loop has been recently. The other fields
   * are sent only in a large cluster.
   */
  v.object({
    kind: v.literal("heartbeat"),
    lagMs: v.exactOptional(count),
    /** In a large cluster: a worker without a session delays each dial by up to this long. */
    reconnectSpreadMs: v.exactOptional(count),
    /** The limit just after a session ends. It grows to `reconnectSpreadMs`. */
    firstSpreadMs: v.exactOptional(count),
    /** The manager that would probably win the next election. The worker dials it first. */
    successor: v.exactOptional(shortText),
    /** Heartbeats should leave this long from now, and whole periods later. */
    beatInMs: v.exactOptional(count),
    /** The heartbeats of this long from now may be `quiet`. */
    quietMs: v.exactOptional(count),
  }),
]);
export type MessageToWorker = Decoded<typeof toWorkerSchema>;
export type HeartbeatResponse = Extract<MessageToWorker, { readonly kind: "heartbeat" }>;
export const inflatedSchema = variant("kind", [toWorkerSchema, routesPatchSchema]);
export const toNodeSchema = variant("kind", [
  inflatedSchema,
  leaseResponseSchema,
  attachmentResponseSchema,
  volumeResponseSchema,
  jobListSchema,
  /** A message of `inflatedSchema`, compressed with raw DEFLATE. */
  v.object({ kind: v.literal("deflated"), data: bytes }),
]);
