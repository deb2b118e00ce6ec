/** Responses of the routes under `/skein/v1`. Status, gossip and live have files of their own. */

import * as v from "valibot";
import { apiClientSchema } from "../model/client.ts";
import { siteResultSchema } from "../model/site.ts";
import { deploymentFailureSchema } from "../model/stack.ts";
import { requestTallySchema } from "../model/trial.ts";
import { count, type Decoded, shortText } from "../schema.ts";
import { jobSummarySchema } from "./job-summary.ts";
import { rolloutSchema, specDigestsSchema } from "./rollout.ts";
import { clusterProblemSchema } from "./status-response.ts";

/** `reason` is absent if the node would take the task. */
const nodeEligibilitySchema = v.object({ node: v.string(), reason: v.exactOptional(v.string()) });
export type NodeEligibility = Decoded<typeof nodeEligibilitySchema>;

export const explainResponseSchema = v.object({
  kind: v.picklist(["task", "service", "node"]),
  id: v.string(),
  name: v.string(),
  /** One fact a line, most important first. */
  lines: v.array(v.string()),
  /** Only for a task that has no node. */
  nodes: v.exactOptional(v.array(nodeEligibilitySchema)),
  /** How many of a service's tasks are in rotation, that is, receive traffic. */
  serving: v.exactOptional(v.number()),
  problems: v.exactOptional(v.array(clusterProblemSchema)),
  /** Names a task that has been starting for a minute, with its health check's last output. */
  slowStart: v.exactOptional(v.string()),
  job: v.exactOptional(jobSummarySchema),
  /** Only for a service, like `specDigests`. */
  rollout: v.exactOptional(rolloutSchema),
  specDigests: v.exactOptional(specDigestsSchema),
});
export type ExplainResponse = Decoded<typeof explainResponseSchema>;

const specChangeSchema = v.object({
  /** "TaskTemplate.ContainerSpec.Args" */
  path: v.string(),
  /** JSON, or absent if the field was not set. */
  before: v.exactOptional(v.string()),
  after: v.exactOptional(v.string()),
});
export type SpecChange = Decoded<typeof specChangeSchema>;

/** What a change would do to a service that exists. */
const serviceRiskSchema = v.object({
  service: v.string(),
  /**
   * `lost-files`: its only task would end, with data in anonymous volumes. `unshared-files` and
   * `unshared-volume`: its second replica would lack the data in anonymous or in named volumes.
   * `no-node`: its tasks run, but no node would meet its constraints.
   */
  kind: v.picklist(["lost-files", "unshared-files", "unshared-volume", "no-node"]),
  /** The paths, the volumes or the constraints. */
  subjects: v.array(v.string()),
});
export type ServiceRisk = Decoded<typeof serviceRiskSchema>;

export const servicePlanSchema = v.object({
  service: v.string(),
  action: v.picklist(["create", "update", "nothing"]),
  changes: v.array(specChangeSchema),
  /** Existing tasks that would be replaced. */
  replaced: v.number(),
  added: v.number(),
  removed: v.number(),
  placement: v.array(v.object({ node: v.string(), tasks: v.number() })),
  /** Tasks that would find no node. `reason` and `nodes` say why. */
  unplaced: v.number(),
  reason: v.exactOptional(v.string()),
  nodes: v.exactOptional(v.array(nodeEligibilitySchema)),
  /** Absent if there is none. */
  risks: v.exactOptional(v.array(serviceRiskSchema)),
});
export type ServiceChangePlan = Decoded<typeof servicePlanSchema>;

export const serviceVersionSchema = v.object({
  /** The version of the service's spec, as `rollback --to` takes it. */
  version: v.number(),
  /** Counts the service's versions from 1. */
  number: v.number(),
  current: v.boolean(),
  /** Its image or bundle was evicted, so that a rollback is refused. */
  imageGone: v.exactOptional(v.boolean()),
  /** The update to it was paused or rolled back automatically. */
  failed: v.exactOptional(v.boolean()),
  /** Absent for the current version. */
  until: v.exactOptional(v.string()),
  changes: v.array(specChangeSchema),
});
export type ServiceVersion = Decoded<typeof serviceVersionSchema>;

/** Times are milliseconds since 1970. */
export const deletedTaskResponseSchema = v.object({
  id: v.string(),
  name: v.string(),
  /** The node's name. */
  node: v.string(),
  /** `unknown` if an earlier release deleted the task. */
  state: v.string(),
  error: v.exactOptional(v.string()),
  errorCode: v.exactOptional(v.string()),
  createdAt: v.exactOptional(v.number()),
  endedAt: v.number(),
});

export const timelineEntrySchema = v.object({
  at: v.string(),
  /** "task web.1", "node worker-2". */
  object: v.string(),
  id: v.string(),
  text: v.string(),
});
export type TimelineEntry = Decoded<typeof timelineEntrySchema>;

export const rebalanceResponseSchema = v.object({
  /**
   * Tasks to move. The node `to` has room now, but the scheduler decides at the time of the move.
   */
  moves: v.array(
    v.object({ task: v.string(), service: v.string(), from: v.string(), to: v.string() }),
  ),
  applied: v.boolean(),
});
export type RebalanceResponse = Decoded<typeof rebalanceResponseSchema>;

export const auditLineSchema = v.object({
  /** ISO 8601. */
  at: shortText,
  /** "socket of uid 1000", "client laptop". */
  who: shortText,
  method: shortText,
  /** The route's name: "service-create". */
  action: shortText,
  /** The object's name or id, as the request gave it. */
  name: shortText,
  /** HTTP status; 101: a raw connection, as of `docker exec`; 0: the client did not wait. */
  status: count,
});
export type AuditLine = Decoded<typeof auditLineSchema>;

export const auditResponseSchema = v.object({
  nodes: v.array(
    v.object({
      id: v.string(),
      name: v.string(),
      lines: v.exactOptional(v.array(auditLineSchema)),
      error: v.exactOptional(v.string()),
    }),
  ),
});
export type AuditResponse = Decoded<typeof auditResponseSchema>;

export const nodeRecordingSchema = v.object({
  /** The node's wall time when the request arrived. */
  wall: v.number(),
  /** `data` is compressed with gzip, and written in base64. */
  segments: v.array(v.object({ writtenAt: v.number(), data: v.string() })),
});
export type NodeRecording = Decoded<typeof nodeRecordingSchema>;

export const networkAuditSchema = v.looseObject({
  networks: v.array(
    v.looseObject({
      name: v.string(),
      subnet: v.string(),
      subnet6: v.exactOptional(v.string()),
      removed: v.boolean(),
      tasks: v.number(),
      services: v.number(),
      containers: v.exactOptional(v.number()),
      resting: v.number(),
      free: v.number(),
    }),
  ),
  findings: v.array(v.string()),
});
export type NetworkAudit = Decoded<typeof networkAuditSchema>;

export const clientListSchema = v.object({
  clients: v.array(apiClientSchema),
  hosts: v.array(v.string()),
});
export const issuedClientSchema = v.object({
  until: v.number(),
  caPem: v.string(),
  certificatePem: v.string(),
  hosts: v.array(v.string()),
});

export const storedArchiveSchema = v.object({ Digest: v.string(), Size: v.number() });
export const pushedBundleSchema = v.object({
  ...storedArchiveSchema.entries,
  Name: v.string(),
  Changed: v.boolean(),
});
export const bundleResponseSchema = v.looseObject({
  Name: v.string(),
  /** Newest first. */
  Versions: v.array(
    v.object({ ...storedArchiveSchema.entries, PushedAt: v.string(), By: v.string() }),
  ),
  UsedBy: v.array(v.string()),
});
export type BundleResponse = Decoded<typeof bundleResponseSchema>;

export const stackSummarySchema = v.object({
  Name: v.string(),
  Services: v.number(),
  /** 0 for a stack that `docker stack` deployed. Its `UpdatedAt` is empty. */
  Revision: v.number(),
  UpdatedAt: v.string(),
});
export type StackSummary = Decoded<typeof stackSummarySchema>;

/** `Now` orders the start of a deployment among others. Clients pass it on as `started`. */
export const clockSchema = v.looseObject({ Now: v.string() });

export const stackResponseSchema = v.looseObject({
  /** The last revision is being deployed, and a failure would undo it. */
  MayReturn: v.exactOptional(v.boolean()),
  /** The cluster still judges the last deployment, or its automatic rollback. */
  Supervised: v.exactOptional(v.boolean()),
  Revisions: v.array(
    v.looseObject({
      Number: v.number(),
      At: v.string(),
      Note: v.string(),
      /** A reading of `GET /skein/v1/clock`. Absent for a revision of an earlier release. */
      Started: v.exactOptional(v.string()),
      Compose: v.unknown(),
      /** The stored config or secret behind each key. Other contents have another name. */
      Files: v.array(v.object({ Kind: v.string(), Key: v.string(), Name: v.string() })),
      /** It was replaced before it went live. */
      Abandoned: v.exactOptional(v.boolean()),
      /** Absent for a revision of an earlier release. */
      Outcome: v.exactOptional(v.string()),
      Failure: v.exactOptional(deploymentFailureSchema),
      /** What the stack's ports and domains answered in the end, if they were watched. */
      Site: v.exactOptional(siteResultSchema),
      /** The visitors' requests from the start of its deployment to the end of any rollback. */
      Requests: v.exactOptional(requestTallySchema),
      /** The services whose image or bundle was evicted, so that a rollback is refused. */
      ImagesGone: v.exactOptional(v.array(v.string())),
    }),
  ),
});
export type StackResponse = Decoded<typeof stackResponseSchema>;

export const stackChangesSchema = v.object({
  Changes: v.array(
    v.object({
      Kind: v.string(),
      Name: v.string(),
      Action: v.string(),
      /** Why a service is updated. */
      Reasons: v.exactOptional(v.array(v.string())),
    }),
  ),
});
export type StackChanges = Decoded<typeof stackChangesSchema>;

export const removedStackSchema = v.object({
  ...stackChangesSchema.entries,
  Warnings: v.exactOptional(v.array(v.string())),
});

export const deployedStackSchema = v.looseObject({
  ...stackChangesSchema.entries,
  Revision: v.number(),
  Ignored: v.array(v.object({ Path: v.string(), Reason: v.string() })),
  /** In a dry run: the copies of volumes that the client must upload first. */
  Fills: v.exactOptional(
    v.array(v.object({ Volume: v.string(), NodeID: v.string(), Node: v.string() })),
  ),
  Warnings: v.array(v.string()),
  /** Absent if there is none. */
  Risks: v.exactOptional(v.array(serviceRiskSchema)),
  /** In a dry run: the stack's state. A rollback with this `version` fails if that changes. */
  Version: v.exactOptional(v.string()),
  /** In a dry run: the services that are missing, extra, or have other settings than requested. */
  Drifted: v.exactOptional(v.array(v.string())),
  /** Of each service's requested spec, or null for its removal. */
  SpecDigests: v.record(v.string(), v.nullable(v.string())),
});
export type DeployedStack = Decoded<typeof deployedStackSchema>;
