/** Writes a service's spec, and keeps `specIndex`, `taskIndex`, ports and history consistent. */

import { FEATURES } from "@skein/common/model/features";
import type { NetworkAddress } from "@skein/common/model/network";
import type { JobStatus, Service, ServiceSpec, UpdateStatus } from "@skein/common/model/service";
import { getJobSchedule } from "@skein/common/model/service-mode";
import { slotKey } from "@skein/common/model/task";
import { isTrialOpen } from "@skein/common/model/trial";
import { ok, type Result } from "@skein/common/result";
import { checkBundleExists } from "./bundle-uses.ts";
import type { CommandError } from "./command.ts";
import { isDeepEqual } from "./compare.ts";
import type { StoreDraft } from "./draft.ts";
import { addressesExhausted, noPreviousSpec, objectNotFound } from "./errors.ts";
import { checkImageExists } from "./image-uses.ts";
import { withIngressAddress } from "./ingress-address.ts";
import { recordJobSuccess } from "./job-success.ts";
import { findFormerZone, passJobTime } from "./job-times.ts";
import { SERVICE_HISTORY_MAX } from "./limits.ts";
import { assignPorts, awaitsPorts } from "./ports.ts";
import { isTaskUpToDate, withoutPlacement } from "./task-version.ts";
import { advanceDesiredState, makeCurrentTask } from "./task-writes.ts";
import { isBlueGreen, reinstateStandbyTasks, trafficAfterUpdate } from "./traffic.ts";
import { removesUnusedPort, takePortFromTasks } from "./unused-port.ts";
import { recordAddedBinds } from "./volumes/writes.ts";

export interface ServiceSpecChange {
  readonly spec: ServiceSpec;
  readonly updateStatus?: UpdateStatus;
  /** How many earlier specs to keep. Default: `SERVICE_HISTORY_MAX`, or 0 without a history. */
  readonly historyMax?: number;
  /** Whether a job runs. By default it does if its tasks would differ. */
  readonly run?: boolean | undefined;
  readonly trialMs?: number | undefined;
  /** An automatic rollback replaces the spec. */
  readonly hasFailed?: boolean;
}

/** A failure has stopped the update or the rollback to the current spec. */
export function isUpdatePaused({ updateStatus }: Service): boolean {
  return updateStatus?.state === "paused" || updateStatus?.state === "rollback_paused";
}

/**
 * Sets the service's spec. The old spec becomes the previous spec, and the old update status is
 * cleared. `taskIndex` changes only if new tasks would differ from existing tasks. Placement
 * settings such as constraints and spread do not count.
 */
export function changeServiceSpec(
  draft: StoreDraft,
  service: Service,
  change: ServiceSpecChange,
): Result<undefined, CommandError> {
  const bundle = checkBundleExists(draft.view, change.spec);
  if (!bundle.ok) return bundle;
  const image = checkImageExists(draft.view, change.spec);
  if (!image.ok) return image;
  const ports = assignPorts(draft.view, change.spec, service);
  if (!ports.ok) return ports;
  const vips = assignVips(draft, change.spec, service);
  if (!vips.ok) return vips;
  const { updateStatus: _cleared, vips: _vips, traffic: _held, trial: _trial, ...kept } = service;
  const { prefetched: _prefetched, ...rest } = kept;
  const tasksDiffer =
    !isDeepEqual(withoutPlacement(change.spec.task), withoutPlacement(service.spec.task)) ||
    !isDeepEqual(ports.value, service.ports);
  const keepsTasks = removesUnusedPort(draft, service, change.spec);
  const isDirty = tasksDiffer && !keepsTasks;
  const next: Service = {
    ...rest,
    specIndex: draft.ctx.index,
    taskIndex: isDirty ? draft.ctx.index : service.taskIndex,
    spec: change.spec,
    previousSpec: service.spec,
    ports: ports.value,
    ...vips.value,
    ...(change.updateStatus === undefined ? {} : { updateStatus: change.updateStatus }),
    ...nextRun(draft, service, { ...change, isDirty }),
    ...nextTrial(draft, service, { ...change, isDirty }),
    ...nextHistory(draft, service, change),
  };
  recordAddedBinds(draft, service, change.spec);
  if (keepsTasks) takePortFromTasks(draft, next);
  if (isDirty) keepUnchangedTasks(draft, service, next);
  if (change.run === false || (isDirty && awaitsDependencies(draft, service))) {
    cancelUnstartedTasks(draft, service);
  }
  const taken = reinstateStandbyTasks(draft, service, next);
  draft.services.put(
    withIngressAddress(draft, { ...next, ...trafficAfterUpdate(service, next, taken) }),
  );
  return ok(undefined);
}

/**
 * When a start-first update is rolled back, slots may still run their task of the earlier version.
 * That task gets its slot back instead of being replaced. `takeBack` does the same for blue-green.
 */
function keepUnchangedTasks(draft: StoreDraft, before: Service, next: Service): void {
  if (draft.ctx.commandVersion < FEATURES.fallbacks || next.job !== undefined) return;
  if (before.traffic !== undefined || isBlueGreen(next.spec)) return;
  for (const task of draft.view.tasksOfService(before.id)) {
    if (task.desired !== "running" || task.status.state !== "running" || task.fallback) continue;
    const currentId = draft.slots.get(slotKey(before.id, task.slot))?.taskId;
    const current = currentId === undefined ? undefined : draft.tasks.get(currentId);
    if (current === undefined || isTaskUpToDate(draft.view, next, current)) continue;
    if (!isTaskUpToDate(draft.view, next, task)) continue;
    makeCurrentTask(draft, { ...task, taskIndex: next.taskIndex }, "kept by the rollback");
  }
}

/** Its tasks must not start once the next version's dependencies are met. Theirs may never be. */
function awaitsDependencies({ ctx, view }: StoreDraft, service: Service): boolean {
  const { id, spec, job } = service;
  if (ctx.commandVersion < FEATURES.siteEvidence || job !== undefined) return false;
  const mayWait = "skein.depends_on" in spec.labels || awaitsPorts(service);
  return mayWait && view.tasksOfService(id).every(({ nodeId }) => nodeId === undefined);
}

/** A task that has started is left to finish, because a migration may not survive being stopped. */
function cancelUnstartedTasks(draft: StoreDraft, { id }: Service): void {
  for (const task of draft.view.tasksOfService(id)) {
    const isWaiting = task.desired === "ready" || task.nodeId === undefined;
    if (isWaiting) advanceDesiredState(draft, task, "shutdown");
  }
}

/** Swaps spec and previous spec, so that a second rollback undoes the first (as in Swarm). */
export function rollBackService(
  draft: StoreDraft,
  service: Service,
  change: Omit<ServiceSpecChange, "spec">,
): Result<undefined, CommandError> {
  if (service.previousSpec === undefined) return noPreviousSpec(service.id);
  return changeServiceSpec(draft, service, { spec: service.previousSpec, ...change });
}

function nextTrial(
  { ctx }: StoreDraft,
  { trial, updateStatus: before, spec: { mode } }: Service,
  { trialMs, updateStatus, isDirty }: ServiceSpecChange & { readonly isDirty: boolean },
): Pick<Service, "trial"> {
  const start = (durationMs: number | undefined): Pick<Service, "trial"> =>
    durationMs === undefined ? {} : { trial: { since: ctx.time, durationMs } };
  const open = isTrialOpen(trial) ? trial : undefined;

  const isRollback = updateStatus !== undefined;
  if (isRollback) return {};
  if (isDirty) return start(trialMs);
  // Any write resumes a paused update. Scaling must not let a failed version past its trial.
  if (before?.state === "paused") return start(trialMs ?? open?.durationMs);
  // A trial without a replica has tried nothing.
  const wasEmpty = trial?.ended && mode.kind === "replicated" && mode.replicas === 0;
  if (wasEmpty && ctx.commandVersion >= FEATURES.siteEvidence) return start(trialMs);
  return open === undefined ? {} : { trial: open };
}

/** Newest first. A service written before histories existed has no history. */
function nextHistory(
  { ctx }: StoreDraft,
  service: Service,
  { historyMax: requested, hasFailed }: ServiceSpecChange,
): Pick<Service, "history" | "droppedSpecs"> {
  const historyMax = requested ?? (service.history === undefined ? 0 : SERVICE_HISTORY_MAX);
  if (historyMax === 0) return {};
  const { specIndex, spec } = service;
  // Earlier command versions stored the time of the spec's last write, and their logs must replay.
  const until = ctx.commandVersion < FEATURES.heldChanges ? service.updatedAt : ctx.wall;
  const failed =
    ctx.commandVersion >= FEATURES.failedVersions && (hasFailed || isUpdatePaused(service));
  const previous = { specIndex, until, spec, ...(failed && { failed }) };
  const history = [previous, ...(service.history ?? [])];
  const dropped = history.splice(historyMax).length;
  if (dropped === 0 || ctx.commandVersion < FEATURES.droppedSpecs) return { history };
  return { history, droppedSpecs: (service.droppedSpecs ?? 0) + dropped };
}

/**
 * A changed job runs again, as in Swarm. A scheduled job waits for its next time unless the update
 * was forced. A new schedule counts from now.
 */
function nextRun(
  draft: StoreDraft,
  service: Service,
  { spec, run, isDirty }: ServiceSpecChange & { readonly isDirty: boolean },
): { readonly job?: JobStatus } {
  const { ctx } = draft;
  const { job, spec: before } = service;
  if (job === undefined) return {};
  const schedule = getJobSchedule(spec.mode);
  const isForced =
    spec.task.forceUpdate !== before.task.forceUpdate ||
    spec.task.forceUpdateHigh !== before.task.forceUpdateHigh;
  const isNew = schedule !== undefined && !isDeepEqual(schedule, getJobSchedule(before.mode));
  const counted = isNew ? changeSchedule(draft, service, spec, job) : job;
  if (run === false) return { job: { ...counted, restored: true } };
  if (run !== true && (schedule === undefined ? !isDirty : !isForced)) return { job: counted };
  const { restored: _restored, ...rest } = { ...counted, ...recordJobSuccess(draft, service) };
  return { job: { ...rest, iteration: job.iteration + 1, startedAt: ctx.wall } };
}

/** In another zone the same schedule goes on, so that no run is repeated or lost. */
function changeSchedule(
  { ctx }: StoreDraft,
  service: Service,
  spec: ServiceSpec,
  job: JobStatus,
): JobStatus {
  const [before = "", after = ""] = [service.spec, spec].map(
    ({ mode }) => getJobSchedule(mode)?.cron,
  );
  const formerZone =
    ctx.commandVersion < FEATURES.timeZones ? undefined : findFormerZone(before, after);
  if (formerZone !== undefined) return { ...job, formerZone: job.formerZone ?? formerZone };
  if (ctx.commandVersion < FEATURES.wrongClocks) return { ...job, scheduledFor: ctx.wall };
  const scheduledFor = Math.min(job.scheduledFor ?? service.createdAt, ctx.wall);
  return passJobTime(
    { ...service, spec },
    { ...job, scheduledFor },
    { time: ctx.wall, hasRun: true },
  );
}

/**
 * Assigns one virtual address per network, and returns the `vips` field of the row. An update of
 * `old` keeps its addresses, because clients cache DNS answers.
 */
export function assignVips(
  draft: StoreDraft,
  spec: ServiceSpec,
  old?: Service,
): Result<{ readonly vips?: readonly NetworkAddress[] }, CommandError> {
  const attached = (spec.task.networks ?? []).map(({ networkId }) => networkId);
  for (const id of attached) {
    const network = draft.networks.get(id);
    if (network === undefined || network.removedAt !== undefined)
      return objectNotFound("network", id);
  }
  const wanted = spec.endpointMode === "vip" ? attached : [];
  const held = old?.vips ?? [];
  const retained = held.filter(({ networkId }) => wanted.includes(networkId));
  const missing = wanted.filter((id) => !retained.some(({ networkId }) => networkId === id));
  const taken = draft.takeNetworkAddresses(missing, true);
  if (!taken.ok) return addressesExhausted(taken.error);
  draft.releaseNetworkAddresses(held.filter((vip) => !retained.includes(vip)));
  const all = [...retained, ...taken.value];
  const vips = wanted.flatMap((id) => all.find(({ networkId }) => networkId === id) ?? []);
  return ok(vips.length === 0 ? {} : { vips });
}
