/** A service: what the user wants. The spec is stored as sent, never changed by the system. */

import * as v from "valibot";
import type { NodeId, ServiceId, TaskId } from "../ids.ts";
import { count, type Decoded, flag, id, shortText, stringMap, strings, text } from "../schema.ts";
import { serviceDomainSchema } from "./domain.ts";
import { logDriverSchema } from "./log-driver.ts";
import { readMessageValues } from "./message-codes.ts";
import { mountNamespaceFields } from "./mount.ts";
import { networkAddressSchema, networkAttachmentSpecSchema } from "./network.ts";
import { privilegesSchema } from "./privileges.ts";
import { taskFileSchema } from "./secret.ts";
import { trialSchema } from "./trial.ts";

/**
 * Durations are integer milliseconds inside; Docker's nanoseconds are converted at the API edge.
 */
export const restartPolicySchema = v.object({
  condition: v.picklist(["none", "on-failure", "any"]),
  /** Absent: the first retry at once, then exponential backoff. Present: exactly this long. */
  delayMs: v.exactOptional(count),
  /** 0 or absent: no limit. */
  maxAttempts: v.exactOptional(count),
  windowMs: v.exactOptional(count),
});

export const updateConfigSchema = v.object({
  /** 0: all at once. */
  parallelism: count,
  delayMs: count,
  failureAction: v.picklist(["pause", "continue", "rollback"]),
  monitorMs: count,
  /** Thousandths, since replicated state holds integers only. */
  maxFailureRatioMilli: count,
  /** `blue-green` starts a complete second set of tasks, then switches all traffic at once. */
  order: v.picklist(["stop-first", "start-first", "blue-green"]),
});
export type UpdateConfig = Decoded<typeof updateConfigSchema>;

/** A command that runs next to the task, on its node, to check that the task works. */
export const healthCheckSchema = v.object({
  /** Program and arguments. */
  test: strings,
  intervalMs: count,
  timeoutMs: count,
  /** Failures in a row that end the task. */
  retries: count,
  /** Failures within this time of the start do not count. */
  startPeriodMs: count,
  startIntervalMs: v.exactOptional(count),
});
export type HealthCheck = Decoded<typeof healthCheckSchema>;

/** Settings that only a container image has. A spec with them needs cluster version 3. */
const containerOptionsSchema = v.object({
  /** Runs an init program as the container's first process. */
  init: v.exactOptional(v.literal(true)),
  /** Targets of volumes that do not get the image's files. */
  noCopy: v.exactOptional(strings),
  /** Changes to the image's own health check. An empty test turns it off. */
  health: v.exactOptional(
    v.object({
      test: v.exactOptional(strings),
      intervalMs: v.exactOptional(count),
      timeoutMs: v.exactOptional(count),
      retries: v.exactOptional(count),
      startPeriodMs: v.exactOptional(count),
      startIntervalMs: v.exactOptional(count),
    }),
  ),
});
export type ContainerOptions = Decoded<typeof containerOptionsSchema>;

/** What a task runs: a program of the node (`host`) or of a bundle, or a container image. */
export const processSpecSchema = v.object({
  image: shortText,
  /** Docker's `Command`: replaces the entry point; `args` follow it. */
  command: strings,
  args: strings,
  /** "KEY=value"; values may hold templates. */
  env: strings,
  directory: v.exactOptional(text),
  user: v.exactOptional(shortText),
  labels: stringMap,
  hostname: v.exactOptional(shortText),
  stopSignal: v.exactOptional(shortText),
  stopGraceMs: v.exactOptional(count),
  /** Secrets and configs that the task gets as files. */
  files: v.exactOptional(v.array(taskFileSchema)),
  /** In the units of getrlimit(2). */
  ulimits: v.exactOptional(v.array(v.object({ name: shortText, soft: count, hard: count }))),
  /** -1000 to 1000. */
  oomScoreAdj: v.exactOptional(v.pipe(v.number(), v.safeInteger())),
  health: v.exactOptional(healthCheckSchema),
  /** The task runs in a terminal. */
  tty: v.exactOptional(v.literal(true)),
  /** Standard input stays open for clients that attach. Otherwise it is empty. */
  stdin: v.exactOptional(v.literal(true)),
  ...mountNamespaceFields,
  rights: v.exactOptional(privilegesSchema),
  /** Kernel settings for the task's own namespaces. */
  sysctls: v.exactOptional(stringMap),
  container: v.exactOptional(containerOptionsSchema),
});
export type ProcessSpec = Decoded<typeof processSpecSchema>;

export const taskSpecSchema = v.object({
  process: processSpecSchema,
  restart: v.exactOptional(restartPolicySchema),
  /** "node.role==worker", "node.labels.zone!=a": all must hold. */
  constraints: strings,
  /** "linux/amd64": the node must be one of these. Absent: any. */
  platforms: v.exactOptional(strings),
  /** Labels of the `spread=` preferences, outermost first. */
  spread: strings,
  /** Absent: spread. `binpack`: the fullest node that still fits. */
  strategy: v.exactOptional(v.picklist(["binpack"])),
  maxReplicasPerNode: v.exactOptional(count),
  reservedNanoCpus: v.exactOptional(count),
  reservedMemoryBytes: v.exactOptional(count),
  limitNanoCpus: v.exactOptional(count),
  limitMemoryBytes: v.exactOptional(count),
  limitPids: v.exactOptional(count),
  /** The number of units requested of each kind of generic resource. */
  generic: v.exactOptional(v.record(v.string(), count)),
  /** The low 53 bits of Docker's `ForceUpdate`. */
  forceUpdate: count,
  /** Its high 11 bits. Absent if they are 0. */
  forceUpdateHigh: v.exactOptional(count),
  /** Absent: the output is kept, as much as the node's limit allows. */
  log: v.exactOptional(logDriverSchema),
  /** Overlay networks, each once. Absent: the one network every task is on. */
  networks: v.exactOptional(v.array(networkAttachmentSpecSchema)),
  /** The task listens on its node's addresses, and has none of its own. */
  hostNetwork: v.exactOptional(v.literal(true)),
});
export type TaskSpec = Decoded<typeof taskSpecSchema>;

export const portSpecSchema = v.object({
  name: v.exactOptional(shortText),
  protocol: v.picklist(["tcp", "udp", "sctp"]),
  targetPort: count,
  /** 0: assigned from 30000-32767. */
  publishedPort: count,
  mode: v.picklist(["ingress", "host"]),
  /** The one loopback address at which the port answers. Since command version 10. */
  hostAddress: v.exactOptional(shortText),
});
export type PortSpec = Decoded<typeof portSpecSchema>;

/** When a job runs automatically, and how a missed time is handled. */
export const jobScheduleSchema = v.object({
  /** Five fields, or a name such as `@hourly`. Since command version 18, `CRON_TZ` may precede. */
  cron: shortText,
  /** `latest` runs the newest missed time once, late. `skip` runs none. */
  missed: v.picklist(["latest", "skip"]),
  /** Whether a run that is due while the previous one is still active is skipped or replaces it. */
  overlap: v.picklist(["skip", "replace"]),
});
export type JobSchedule = Decoded<typeof jobScheduleSchema>;

/** Swarm's modes; a job may have a schedule. The kind of a service never changes. */
export const serviceModeSchema = v.variant("kind", [
  v.object({ kind: v.literal("replicated"), replicas: count }),
  /** One task on every node that fits. */
  v.object({ kind: v.literal("global") }),
  v.object({
    kind: v.literal("replicated-job"),
    completions: count,
    /** How many tasks run at a time. 0 means all at once. */
    concurrent: count,
    schedule: v.exactOptional(jobScheduleSchema),
  }),
  v.object({ kind: v.literal("global-job"), schedule: v.exactOptional(jobScheduleSchema) }),
]);
export type ServiceMode = Decoded<typeof serviceModeSchema>;

export const serviceSpecSchema = v.object({
  name: shortText,
  labels: stringMap,
  task: taskSpecSchema,
  mode: serviceModeSchema,
  update: v.exactOptional(updateConfigSchema),
  rollback: v.exactOptional(updateConfigSchema),
  /** How long an updated task may run without becoming ready for traffic. The default is 10 s. */
  updateDeadlineMs: v.exactOptional(count),
  /** How long the old set of a blue-green update stays on standby. The default is 10 min. */
  standbyMs: v.exactOptional(count),
  endpointMode: v.picklist(["vip", "dnsrr"]),
  ports: v.array(portSpecSchema),
  /** From `skein.domain`. `ports` then begins with 443, 80, and 443 for each other target port. */
  domain: v.exactOptional(serviceDomainSchema),
  /**
   * The spec's Engine API JSON as the client sent it. `inspect` returns this, so a client that
   * compares specs finds what it wrote.
   */
  engine: text,
});
export type ServiceSpec = Decoded<typeof serviceSpecSchema>;

export const updateStatusSchema = v.object({
  state: v.picklist([
    "updating",
    "paused",
    "completed",
    "rollback_started",
    "rollback_paused",
    "rollback_completed",
  ]),
  startedAt: count,
  completedAt: v.exactOptional(count),
  message: shortText,
  /** The task whose failure paused the update or started its rollback. Since command version 6. */
  failedTask: v.exactOptional(id<TaskId>()),
  /** Why it failed. The task may recover, or be deleted. Since command version 14. */
  reason: v.exactOptional(shortText),
  /**
   * Set if the task still ran when it failed the update. With `successor` it is an old task, whose
   * successor could not have started. Since command version 16.
   */
  cause: v.exactOptional(v.picklist(["deadline", "requests", "successor"])),
  /** A user has ended this update's wait for a majority. Since command version 18. */
  ignoresMajority: v.exactOptional(v.literal(true)),
});
export type UpdateStatus = Decoded<typeof updateStatusSchema>;

/** The task whose failure paused the update or started its rollback, while that state lasts. */
export function findFailedTask({ state, message, failedTask }: UpdateStatus): string | undefined {
  const [named] = readMessageValues(message, "failed-task");
  // Up to 0.2.0, a paused rollback kept the task that had started it.
  if (state === "rollback_paused") return named ?? failedTask;
  return state === "paused" || state === "rollback_started" ? (failedTask ?? named) : undefined;
}

/**
 * In a blue-green update, which of the two sets of tasks gets the traffic (see
 * docs/internals/orchestration.md).
 */
export const blueGreenTrafficSchema = v.object({
  /** `Task.taskIndex` of the set that gets the traffic. */
  taskIndex: count,
  /**
   * When the traffic moved to this set, on the store's replicated clock. Absent if the set had the
   * traffic before a second set existed.
   */
  since: v.exactOptional(count),
  /** The set that had the traffic before. It is kept until `standbyUntil` for instant rollback. */
  standby: v.exactOptional(count),
  /** When the standby set expires, on the store's replicated clock. */
  standbyUntil: v.exactOptional(count),
});
export type BlueGreenTraffic = Decoded<typeof blueGreenTrafficSchema>;

/** The status of a job's runs. Absent for other services. */
export const jobStatusSchema = v.object({
  /** Identifies the current run. Tasks of earlier runs are removed. */
  iteration: count,
  /** Wall time, for display. Absent: a scheduled job that has not run yet. */
  startedAt: v.exactOptional(count),
  /** Wall time of the newest scheduled run that was handled, so that none is handled twice. */
  scheduledFor: v.exactOptional(count),
  /** Ranges of earlier times that were not handled, the last used first (store/job-times.ts). */
  gaps: v.exactOptional(v.array(v.object({ from: count, to: count }))),
  /** How far the schedule has come since the clock went back, until it passes `scheduledFor`. */
  resumedAt: v.exactOptional(count),
  /** The zone in which the last time was handled, if the schedule has got another since. */
  formerZone: v.exactOptional(shortText),
  /** Wall time of the last success before the current run. Since command version 6. */
  succeededAt: v.exactOptional(count),
  /** Why the last scheduled run was skipped. */
  skipped: v.exactOptional(shortText),
  /** A rollback restored the spec without running it. The job starts no task until its next run. */
  restored: v.exactOptional(v.literal(true)),
});
export type JobStatus = Decoded<typeof jobStatusSchema>;

/** A change from a stack deployment that waits for other services. Needs command version 6. */
export const heldChangeSchema = v.object({
  /** Raft index of the deployment. */
  index: count,
  /** The next spec. Absent if the service is to be removed. */
  spec: v.exactOptional(serviceSpecSchema),
  /** The services to wait for, in the form of the label `skein.depends_on`. */
  dependsOn: text,
  /** The current spec had passed its own dependencies, so its tasks may start meanwhile. */
  isStarted: flag,
  /** The length of the change's trial. Since command version 16. */
  trialMs: v.exactOptional(count),
  /** Why the store rejected the change when its turn came. */
  rejection: v.exactOptional(text),
});
export type HeldChange = Decoded<typeof heldChangeSchema>;

export const prefetchResultsSchema = v.array(
  v.object({ nodeId: id<NodeId>(), error: v.exactOptional(shortText) }),
);

export const serviceSchema = v.object({
  id: id<ServiceId>(),
  /** Index of the last write. */
  version: count,
  /** Raft index of the spec's last write. An update based on an older version is refused. */
  specIndex: count,
  /** Index of the last change to the task spec or the ports. It identifies the tasks' version. */
  taskIndex: count,
  createdAt: count,
  updatedAt: count,
  spec: serviceSpecSchema,
  previousSpec: v.exactOptional(serviceSpecSchema),
  /** Previous specs, newest first. `until`: wall time at which the spec was replaced. */
  history: v.exactOptional(
    v.array(
      v.object({
        specIndex: count,
        until: count,
        spec: serviceSpecSchema,
        /** The update to it was paused or rolled back automatically. Since command version 18. */
        failed: v.exactOptional(v.literal(true)),
      }),
    ),
  ),
  /** How many older specs `history` has dropped, for version numbers. Since command version 7. */
  droppedSpecs: v.exactOptional(count),
  /** `spec.ports` with published ports assigned. */
  ports: v.array(portSpecSchema),
  /** Virtual IP addresses, one per network. None if names resolve to the tasks (`dnsrr`). */
  vips: v.exactOptional(v.array(networkAddressSchema)),
  /** The virtual address on `ingress`. It is kept, but not shown, without an ingress port. */
  ingressAddress: v.exactOptional(shortText),
  updateStatus: v.exactOptional(updateStatusSchema),
  trial: v.exactOptional(trialSchema),
  /** Whether each node has unpacked the update's image and bundles. Since command version 16. */
  prefetched: v.exactOptional(prefetchResultsSchema),
  /** The state of a blue-green cutover. If absent, tasks of every version get traffic. */
  traffic: v.exactOptional(blueGreenTrafficSchema),
  job: v.exactOptional(jobStatusSchema),
  held: v.exactOptional(heldChangeSchema),
  /** Raft index of the last automatic rollback of its stack. Since command version 16. */
  returnIndex: v.exactOptional(count),
  /**
   * Set at creation, from command version 6. In its containers the image's `HOST` and `PORT` win,
   * and a secret with uid 0 belongs to root. Older services may rely on the opposite.
   */
  dockerDefaults: v.exactOptional(v.literal(true)),
  /**
   * Set when a stack's service is created, from command version 10. An image that was written for
   * Docker then gets no `HOST` and `PORT` (listen-env.ts).
   */
  composeDefaults: v.exactOptional(v.literal(true)),
  /** Set at creation, from command version 14. The page of versions lists the defaults. */
  programDefaults: v.exactOptional(v.literal(true)),
  /**
   * Removed by the user; the row stays until its last task is gone, so that nothing is reused
   * early.
   */
  removed: v.exactOptional(flag),
});
export type Service = Decoded<typeof serviceSchema>;
