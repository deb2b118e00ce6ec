/**
 * Commands are the only way to change the store, and each log entry holds one. A command may carry
 * several items. An item whose precondition no longer holds is skipped and reported. Ids and times
 * are part of the entry, so `apply` needs no randomness and no clock.
 */

import type {
  BundleId,
  ConfigId,
  NetworkId,
  NodeId,
  RequestId,
  SecretId,
  ServiceId,
  SessionId,
  StackId,
  TaskId,
} from "@skein/common/ids";
import { attachmentRequestSchema } from "@skein/common/model/attachment";
import { backupReportSchema, offsiteReportSchema } from "@skein/common/model/backup-schedule";
import { apiClientSchema } from "@skein/common/model/client";
import { clusterSchema } from "@skein/common/model/cluster";
import { configSpecSchema } from "@skein/common/model/config";
import { imageChangeSchema } from "@skein/common/model/image";
import { networkSpecSchema } from "@skein/common/model/network";
import {
  availabilitySchema,
  downCauseSchema,
  managerStatusSchema,
  nodeDescriptionSchema,
  nodeSpecSchema,
  nodeStateSchema,
  roleSchema,
} from "@skein/common/model/node";
import { secretSpecSchema } from "@skein/common/model/secret";
import {
  heldChangeSchema,
  prefetchResultsSchema,
  serviceSpecSchema,
  updateStatusSchema,
} from "@skein/common/model/service";
import { siteBaselineSchema, siteResultSchema } from "@skein/common/model/site";
import {
  automaticRollbackSchema,
  deploymentChangeSchema,
  deploymentFailureSchema,
  observationsSchema,
  stackRevisionSchema,
} from "@skein/common/model/stack";
import { taskStatusSchema } from "@skein/common/model/task";
import { desiredStateSchema, taskStateSchema } from "@skein/common/model/task-state";
import { trialSchema } from "@skein/common/model/trial";
import { trustSchema } from "@skein/common/model/trust";
import { volumeCopySchema, volumeReportSchema } from "@skein/common/model/volume";
import { volumeSetSchema } from "@skein/common/model/volume-set";
import {
  count,
  type Decoded,
  flag,
  id,
  shortText,
  stringMap,
  text,
  variant,
} from "@skein/common/schema";
import * as v from "valibot";
import type { CommandErrorCode } from "./error-codes.ts";

const simpleCommandSchema = variant("kind", [
  /** First command of a cluster; refused when there is a cluster row. */
  v.object({
    kind: v.literal("init-cluster"),
    cluster: v.pick(clusterSchema, ["id", "name", "plane", "taskPool", "taskHistoryLimit"]),
    managers: v.array(
      v.object({ nodeId: id<NodeId>(), raftId: shortText, name: shortText, address: shortText }),
    ),
  }),
  /** Starts a session: creates the node or updates its description, and marks it ready. */
  v.object({
    kind: v.literal("join-node"),
    nodeId: id<NodeId>(),
    role: roleSchema,
    name: shortText,
    availability: availabilitySchema,
    description: nodeDescriptionSchema,
    session: id<SessionId>(),
    /** Present if the node is a Raft member that the store does not list yet. */
    manager: v.exactOptional(managerStatusSchema),
  }),
  /** Updates a node's description. A no-op unless `session` is the node's current session. */
  v.object({
    kind: v.literal("describe-node"),
    nodeId: id<NodeId>(),
    session: id<SessionId>(),
    description: nodeDescriptionSchema,
  }),
  /**
   * A no-op if `session` is given and the node has a newer session. This command and `join-node`
   * set `status.since` to the command's time when the state changes.
   */
  v.object({
    kind: v.literal("set-node-state"),
    nodeId: id<NodeId>(),
    session: v.exactOptional(id<SessionId>()),
    state: nodeStateSchema,
    message: shortText,
    cause: v.exactOptional(downCauseSchema),
    keepsExiting: v.exactOptional(v.literal(true)),
  }),
  v.object({
    kind: v.literal("update-node"),
    nodeId: id<NodeId>(),
    version: count,
    spec: nodeSpecSchema,
  }),
  /**
   * Records the node's Raft id, after the leader has verified its address by dialling it. An
   * earlier Raft id of the node is forgotten and then removed from Raft's configuration.
   */
  v.object({
    kind: v.literal("register-manager"),
    nodeId: id<NodeId>(),
    manager: managerStatusSchema,
  }),
  /** Completes a demotion: the node is a worker, and its Raft member has been removed. */
  v.object({
    kind: v.literal("unregister-manager"),
    nodeId: id<NodeId>(),
    raftId: shortText,
  }),
  v.object({ kind: v.literal("remove-node"), nodeId: id<NodeId>(), force: flag }),
  /** Enables commands up to this version, which every manager supports. */
  v.object({ kind: v.literal("raise-version"), version: count }),
  /** Admits a node that presented a join token for this role. A known node is unchanged. */
  v.object({
    kind: v.literal("admit-node"),
    nodeId: id<NodeId>(),
    role: roleSchema,
    name: shortText,
    address: shortText,
    availability: availabilitySchema,
  }),
  /** `specIndex` is the value read from the cluster row, or 0 if it was never changed. */
  v.object({
    kind: v.literal("set-trust"),
    specIndex: count,
    labels: stringMap,
    taskHistoryLimit: count,
    heartbeatMs: v.exactOptional(count),
    publishAddresses: v.exactOptional(v.array(shortText)),
    ...v.pick(clusterSchema, ["subnetBits", "snapshots"]).entries,
    trust: trustSchema,
  }),
  /** No-op unless every node has a certificate of the new root. `issuer` is that root's digest. */
  v.object({ kind: v.literal("end-root-rotation"), issuer: shortText }),
  /** Allows a client to use the API over TCP. Adding the same id again replaces its entry. */
  v.object({
    kind: v.literal("add-client"),
    client: v.omit(apiClientSchema, ["createdAt"]),
  }),
  v.object({ kind: v.literal("remove-client"), clientId: shortText }),
  v.object({
    kind: v.literal("create-service"),
    serviceId: id<ServiceId>(),
    spec: serviceSpecSchema,
    /** False: a job does not run. */
    run: v.exactOptional(flag),
    /** It is created as a held change: without tasks or ports until these services are ready. */
    dependsOn: v.exactOptional(text),
  }),
  /** `rollback`: swap spec and previous spec; `spec` is then ignored. */
  v.object({
    kind: v.literal("update-service"),
    serviceId: id<ServiceId>(),
    version: count,
    spec: serviceSpecSchema,
    rollback: flag,
    /** With `rollback`: the `specIndex` of the spec in the history to roll back to. */
    to: v.exactOptional(count),
    /** The number of earlier specs to keep. */
    historyMax: v.exactOptional(count),
    /** Whether a job runs. By default it does if its tasks would differ. */
    run: v.exactOptional(flag),
    /** Puts the new tasks on trial for this long. */
    trialMs: v.exactOptional(count),
    /** The write undoes a failed deployment, and counts as a rollback. */
    undoes: v.exactOptional(v.pick(updateStatusSchema, ["failedTask", "reason"])),
    /** The write joins its stack's running deployment, whose change it amends. */
    joins: v.exactOptional(v.pick(deploymentChangeSchema, ["index", "before", "isUntried"])),
  }),
  /** Records a trial's evidence or its end. A no-op unless the trial of `since` is still open. */
  v.object({
    kind: v.literal("report-trial"),
    serviceId: id<ServiceId>(),
    trial: v.omit(trialSchema, ["durationMs"]),
  }),
  /** Adds to a deployment's observations. A no-op unless `index` is still its last step. */
  v.object({
    kind: v.literal("report-deployment"),
    stackId: id<StackId>(),
    index: count,
    observed: observationsSchema,
  }),
  /** Adds results to `Service.prefetched`. A no-op if the spec has changed. */
  v.object({
    kind: v.literal("report-prefetch"),
    serviceId: id<ServiceId>(),
    specIndex: count,
    items: prefetchResultsSchema,
  }),
  /** Stores a change that waits for other services. Without `change`, discards the stored one. */
  v.object({
    kind: v.literal("hold-service"),
    serviceId: id<ServiceId>(),
    version: count,
    change: v.exactOptional(v.omit(heldChangeSchema, ["index", "rejection"])),
  }),
  /** Applies the held change. A no-op unless it is still the one that was held at `index`. */
  v.object({ kind: v.literal("release-service"), serviceId: id<ServiceId>(), index: count }),
  v.object({ kind: v.literal("remove-service"), serviceId: id<ServiceId>() }),
  /**
   * A scheduled job is due. A no-op unless the time is open (job-times.ts), so each scheduled time
   * starts one run even if the leader changes.
   */
  v.object({
    kind: v.literal("run-job"),
    serviceId: id<ServiceId>(),
    /** The scheduled wall time, not the time of the decision. */
    scheduledFor: count,
    /** If present, the time is marked as handled and nothing runs. The text is the reason. */
    skipped: v.exactOptional(shortText),
    /** For a schedule with a zone, its time before this one. `apply` has no zone data. */
    previous: v.exactOptional(count),
    /** The clock went back. Nothing runs, and the schedule resumes after that time. */
    isSetBack: v.exactOptional(v.literal(true)),
  }),
  /** Sent by the reaper when a removed service has no tasks left. */
  v.object({ kind: v.literal("forget-service"), serviceId: id<ServiceId>() }),
  v.object({
    kind: v.literal("set-update-status"),
    serviceId: id<ServiceId>(),
    /** The service's `specIndex` when the update supervisor made this decision. */
    specIndex: count,
    /**
     * The times in this status are only for display. `apply` replaces 0 with the command's wall
     * time.
     */
    status: updateStatusSchema,
    /** True when the supervisor starts an automatic rollback. */
    rollback: flag,
    /**
     * If present, a blue-green update moves traffic to the new tasks. The old tasks stay this long.
     */
    standbyMs: v.exactOptional(count),
  }),
  /**
   * Gives slots a new task. An item is skipped if the slot's generation has changed. The slot's
   * previous task is asked to shut down if it has the same version. Otherwise it keeps its desired
   * state, so that a start-first update can leave it serving until the new task is in rotation.
   */
  v.object({
    kind: v.literal("fill-slots"),
    serviceId: id<ServiceId>(),
    items: v.array(
      v.object({
        slot: count,
        /** The slot's generation when the decision was made, or 0 if the slot did not exist. */
        generation: count,
        taskId: id<TaskId>(),
        /** `Service.taskIndex` the decision was made for. */
        taskIndex: count,
        desired: desiredStateSchema,
        failures: count,
        startAt: v.exactOptional(count),
        reason: v.exactOptional(shortText),
        /** If set, the slot's previous task keeps serving, at most until this time. */
        servesUntil: v.exactOptional(count),
        /** The slot's previous task becomes a fallback and is not stopped (`Task.fallback`). */
        keepsFallback: v.exactOptional(v.literal(true)),
        /** The new task gets the spec of the slot's previous task, and not the service's. */
        keepsVersion: v.exactOptional(v.literal(true)),
        stoppedLocally: v.exactOptional(v.literal(true)),
        drainedNode: v.exactOptional(id<NodeId>()),
        /** The node of a new slot of a global service. An existing slot keeps its node. */
        pinnedTo: v.exactOptional(id<NodeId>()),
      }),
    ),
  }),
  /**
   * Makes fallback tasks current again, and stops the tasks that were to replace them. An item is
   * skipped if its slot no longer has this `generation`.
   */
  v.object({
    kind: v.literal("reinstate-tasks"),
    serviceId: id<ServiceId>(),
    items: v.array(v.object({ taskId: id<TaskId>(), generation: count, reason: shortText })),
  }),
  /** Scales down: deletes the slot's row and sets its task's desired state to `remove`. */
  v.object({
    kind: v.literal("remove-slots"),
    serviceId: id<ServiceId>(),
    items: v.array(v.object({ slot: count, generation: count })),
  }),
  /** Desired states only move forward (ready < running < shutdown < remove). */
  v.object({
    kind: v.literal("set-desired"),
    items: v.array(
      v.object({ taskId: id<TaskId>(), desired: desiredStateSchema, reason: shortText }),
    ),
  }),
  /** The scheduler's decisions. No-op when the task is not pending or no longer wanted. */
  v.object({
    kind: v.literal("assign-tasks"),
    items: v.array(
      v.object({
        taskId: id<TaskId>(),
        nodeId: id<NodeId>(),
        /** The node's generic resources that are assigned to the task. */
        generic: v.exactOptional(stringMap),
      }),
    ),
  }),
  /** Why pending tasks stay pending, for `service ps`. */
  v.object({
    kind: v.literal("explain-tasks"),
    items: v.array(
      v.object({ taskId: id<TaskId>(), error: shortText, errorCode: v.exactOptional(shortText) }),
    ),
  }),
  /**
   * What an agent reported; an illegal or backward transition is a counted no-op. A change of state
   * sets `stateSince`; becoming `running` also sets `runningSince`, which stays.
   */
  v.object({
    kind: v.literal("report-tasks"),
    nodeId: id<NodeId>(),
    items: v.array(v.object({ taskId: id<TaskId>(), status: taskStatusSchema })),
  }),
  /** Ends tasks that no agent reports on: `orphaned` if lost, `shutdown` if never assigned. */
  v.object({
    kind: v.literal("end-tasks"),
    items: v.array(v.object({ taskId: id<TaskId>(), state: taskStateSchema, message: shortText })),
  }),
  /** Sent by the reaper for history beyond the limit and for tasks whose removal is complete. */
  v.object({ kind: v.literal("delete-tasks"), taskIds: v.array(id<TaskId>()) }),
  v.object({ kind: v.literal("create-config"), configId: id<ConfigId>(), spec: configSpecSchema }),
  /** With `isOther` the data may change too, which updates the services that use the config. */
  v.object({
    kind: v.literal("update-config"),
    configId: id<ConfigId>(),
    version: count,
    spec: configSpecSchema,
    isOther: v.exactOptional(flag),
  }),
  v.object({ kind: v.literal("remove-config"), configId: id<ConfigId>() }),
  v.object({ kind: v.literal("create-secret"), secretId: id<SecretId>(), spec: secretSpecSchema }),
  /** `isOther`: the value changed and was not just resealed, so its services are updated. */
  v.object({
    kind: v.literal("update-secret"),
    secretId: id<SecretId>(),
    version: count,
    spec: secretSpecSchema,
    isOther: flag,
  }),
  v.object({ kind: v.literal("remove-secret"), secretId: id<SecretId>() }),
  v.object({
    kind: v.literal("create-network"),
    networkId: id<NetworkId>(),
    spec: networkSpecSchema,
  }),
  /** Refused while a service or container uses the network. Removed services do not count. */
  v.object({ kind: v.literal("remove-network"), networkId: id<NetworkId>() }),
  /**
   * Replaces the attachments of a node's standalone containers. A refused attachment is skipped. A
   * no-op unless `session` is the node's current session.
   */
  v.object({
    kind: v.literal("set-attachments"),
    nodeId: id<NodeId>(),
    session: id<SessionId>(),
    attachments: v.array(attachmentRequestSchema),
  }),
  /** The volumes on a node's disk. A no-op unless `session` is the node's current session. */
  v.object({
    kind: v.literal("report-volumes"),
    nodeId: id<NodeId>(),
    session: id<SessionId>(),
    report: volumeReportSchema,
  }),
  /** No task waits for this copy any more. Its files remain. */
  v.object({
    kind: v.literal("retire-volume"),
    name: shortText,
    nodeId: id<NodeId>(),
    /** The node whose copy takes its place. Refused while a task on a ready node uses this one. */
    to: v.exactOptional(id<NodeId>()),
    /** Refused unless the row still has this version: a task may have written to it since. */
    version: v.exactOptional(count),
  }),
  /**
   * Writes all of these rows, or none unless each still has `version`, which is 0 if there was no
   * row. Without `row`, it is removed.
   */
  v.object({
    kind: v.literal("write-volume-sets"),
    sets: v.array(
      v.object({ id: id<string>(), version: count, row: v.exactOptional(volumeSetSchema) }),
    ),
    copies: v.array(
      v.object({ id: shortText, version: count, row: v.exactOptional(volumeCopySchema) }),
    ),
  }),
  /** The result of a manager's scheduled backup. It replaces the one before. */
  v.object({ kind: v.literal("report-backup"), nodeId: id<NodeId>(), report: backupReportSchema }),
  v.object({
    kind: v.literal("report-offsite"),
    nodeId: id<NodeId>(),
    offsite: offsiteReportSchema,
  }),
  /** Sent by the allocator when a removed network is empty and its addresses may be reused. */
  v.object({ kind: v.literal("forget-network"), networkId: id<NetworkId>() }),
  /**
   * Makes an archive the bundle's current version, once a majority of the managers has it on disk.
   * Older versions are dropped, except for the previous version and versions still in use.
   */
  v.object({
    kind: v.literal("put-bundle"),
    bundleId: id<BundleId>(),
    digest: shortText,
    bytes: count,
    by: shortText,
    isTransient: v.exactOptional(v.literal(true)),
  }),
  v.object({ kind: v.literal("remove-bundle"), bundleId: id<BundleId>() }),
  v.object({ kind: v.literal("change-images"), change: imageChangeSchema }),
  /** Sent by the allocator for waiting tasks once released network addresses may be reused. */
  v.object({ kind: v.literal("allocate-tasks"), taskIds: v.array(id<TaskId>()) }),
]);

/**
 * Deploys, changes or removes a stack atomically in one entry. Either the row and all the steps
 * (`STACK_STEPS` in sequence.ts) are written, or nothing is.
 */
const writeStackSchema = v.object({
  kind: v.literal("write-stack"),
  stackId: id<StackId>(),
  name: shortText,
  /** Version of the row that was read; 0: there is no such stack yet. */
  version: count,
  /** If absent, the stack is removed. */
  revision: v.exactOptional(
    v.pick(stackRevisionSchema, ["note", "compose", "files", "started", "rolledBackTo"]),
  ),
  /**
   * Starts a deployment. To keep the entry small, `spec` defaults to what the steps write. Only an
   * inherited change has `index` and `before`.
   */
  changes: v.exactOptional(
    v.array(
      v.object({
        ...v.pick(deploymentChangeSchema, [
          "name",
          "returns",
          "spec",
          "before",
          "wasFailing",
          "isUntried",
        ]).entries,
        index: v.exactOptional(count),
      }),
    ),
  ),
  baseline: v.exactOptional(siteBaselineSchema),
  /** The stack has no row. The steps act on objects that carry the stack's label. */
  isLabelOnly: v.exactOptional(v.literal(true)),
  steps: v.array(simpleCommandSchema),
});

/**
 * Records the outcome of a stack's deployment. The steps undo a failed one. While an automatic
 * rollback is supervised, a `failure` amends it, and a command without one ends the supervision.
 */
const endReleaseSchema = v.object({
  kind: v.literal("end-release"),
  stackId: id<StackId>(),
  version: count,
  failure: v.exactOptional(deploymentFailureSchema),
  /** The automatic rollback is supervised from here on. */
  rollback: v.exactOptional(v.pick(automaticRollbackSchema, ["finishing", "hasSiteFailed"])),
  site: v.exactOptional(siteResultSchema),
  /** The failure and the steps are those of the deployment before, and this one goes on. */
  superseded: v.exactOptional(v.pick(automaticRollbackSchema, ["finishing"])),
  /** The file after the rollback, if it is not the last good one. Since command version 18. */
  restored: v.exactOptional(v.pick(stackRevisionSchema, ["compose", "files"])),
  steps: v.array(simpleCommandSchema),
});

export type Command =
  | Decoded<typeof simpleCommandSchema>
  | Decoded<typeof writeStackSchema>
  | Decoded<typeof endReleaseSchema>;
/** The annotation keeps the inferred types within the length that the compiler can write. */
const commandSchema: v.GenericSchema<unknown, Command> = variant("kind", [
  simpleCommandSchema,
  writeStackSchema,
  endReleaseSchema,
]);
export type CommandOf<K extends Command["kind"]> = Extract<Command, { readonly kind: K }>;

export const commandEnvelopeSchema = v.object({
  version: count,
  /**
   * The cluster's replicated clock (store time) when the leader decided. `apply` advances the
   * store's clock to this time, but never moves it back.
   */
  time: count,
  /** Wall time at the leader: becomes `createdAt`/`updatedAt`, for display only. */
  wall: count,
  /** Present on commands that came from a client. */
  request: v.exactOptional(id<RequestId>()),
  command: commandSchema,
});
export type CommandEnvelope = Decoded<typeof commandEnvelopeSchema>;

/** The result of an accepted command. */
export interface CommandResult {
  /** Id of the object written, when there is one. */
  readonly id?: string;
  readonly warnings: readonly string[];
  /** The items that were skipped, each with its reason. */
  readonly skipped: readonly { readonly item: string; readonly reason: string }[];
}

/**
 * Why `apply` rejects a command. Codes are listed in docs/reference/errors.md; `message` is
 * Docker's text.
 */
export interface CommandError {
  readonly code: CommandErrorCode;
  readonly message: string;
}
