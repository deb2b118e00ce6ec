/** Commands that create, update and remove services, and start runs of jobs. */

import { FEATURES, hasFeature } from "@skein/common/model/features";
import type { JobStatus, Service, UpdateStatus } from "@skein/common/model/service";
import { getJobSchedule, isJob } from "@skein/common/model/service-mode";
import { STACK_LABEL } from "@skein/common/model/stack";
import { slotKey } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { isTrialOpen } from "@skein/common/model/trial";
import { isAhead } from "@skein/common/time";
import { checkBundleExists, listBundleUsers, listServiceBundles } from "../bundle-uses.ts";
import type { CommandOf } from "../command.ts";
import { isSpecVersionCurrent } from "../compare.ts";
import type { ApplyContext, CommandHandler, StoreDraft } from "../draft.ts";
import {
  modeChangeNotAllowed,
  objectNotFound,
  renameNotSupported,
  serviceNameTaken,
  specVersionNotFound,
  versionConflict,
} from "../errors.ts";
import { checkImageExists } from "../image-uses.ts";
import { withIngressAddress } from "../ingress-address.ts";
import { recordJobSuccess } from "../job-success.ts";
import { getJobPosition, isJobTimeOpen, passJobTime } from "../job-times.ts";
import { assignPorts, checkAwaitedPorts } from "../ports.ts";
import { assignVips, changeServiceSpec, rollBackService } from "../service-writes.ts";
import { advanceDesiredState, deleteTask, reassignAddress } from "../task-writes.ts";
import { trafficAfterCutover } from "../traffic.ts";
import { joinDeployment } from "./stacks.ts";

/** Creates a service and assigns its published ports. The orchestrator creates its tasks. */
export const applyCreateService: CommandHandler<"create-service"> = (draft, command) => {
  const { view, ctx } = draft;
  const { serviceId, spec } = command;
  if (view.serviceByName(spec.name) !== undefined) return serviceNameTaken(spec.name);
  // Ids are random, so a duplicate is a client-chosen id or a command that was proposed twice.
  if (view.services.get(serviceId) !== undefined) return serviceNameTaken(serviceId);
  const bundle = checkBundleExists(view, spec);
  if (!bundle.ok) return bundle;
  const image = checkImageExists(view, spec);
  if (!image.ok) return image;
  const { dependsOn } = command;
  const ports = dependsOn === undefined ? assignPorts(view, spec) : checkAwaitedPorts(view, spec);
  if (!ports.ok) return ports;
  const vips = assignVips(draft, spec);
  if (!vips.ok) return vips;
  const service: Service = {
    id: serviceId,
    ...draft.newRowMeta(),
    specIndex: ctx.index,
    taskIndex: ctx.index,
    spec,
    ports: ports.value,
    ...firstRun(command, ctx),
    ...(dependsOn !== undefined && {
      held: { index: ctx.index, spec, dependsOn, isStarted: false },
    }),
    ...vips.value,
    ...(hasFeature(view.cluster, "dockerDefaults") && { dockerDefaults: true }),
    ...(hasFeature(view.cluster, "composeDefaults") &&
      STACK_LABEL in spec.labels && { composeDefaults: true }),
    ...(hasFeature(view.cluster, "realPrograms") && { programDefaults: true }),
  };
  draft.services.put(withIngressAddress(draft, service));
  return draft.accept(serviceId);
};

/** A job without a schedule runs at once. A scheduled job waits for the first time after now. */
function firstRun(
  { spec: { mode }, run }: CommandOf<"create-service">,
  { wall }: ApplyContext,
): { readonly job?: JobStatus } {
  if (!isJob(mode)) return {};
  if (run === false) return { job: { iteration: 0, restored: true } };
  if (getJobSchedule(mode) === undefined) return { job: { iteration: 0, startedAt: wall } };
  return { job: { iteration: 0, scheduledFor: wall } };
}

/** Changes a service's spec, or rolls back to an earlier spec. */
export const applyUpdateService: CommandHandler<"update-service"> = (draft, command) => {
  const service = draft.view.services.get(command.serviceId);
  if (service === undefined || service.removed === true)
    return objectNotFound("service", command.serviceId);
  if (!isSpecVersionCurrent(command.version, service)) return versionConflict();
  const written = command.rollback
    ? rollBackTo(draft, service, command)
    : replaceSpec(draft, service, command);
  if (!written.ok) return written;

  if (command.joins) joinDeployment(draft, service, command);
  return draft.accept(service.id);
};

type Update = CommandOf<"update-service">;

function rollBackTo(draft: StoreDraft, service: Service, { to, historyMax, run }: Update) {
  const history = historyMax === undefined ? { run } : { run, historyMax };
  if (to === undefined)
    return rollBackService(draft, service, { updateStatus: rollbackStatus(draft), ...history });
  const previous = service.history?.find(({ specIndex }) => specIndex === to);
  if (previous === undefined) return specVersionNotFound(service.id, to);
  const updateStatus = rollbackStatus(draft);
  return changeServiceSpec(draft, service, { spec: previous.spec, updateStatus, ...history });
}

function replaceSpec(
  draft: StoreDraft,
  service: Service,
  { spec, historyMax, run, trialMs, undoes }: Update,
) {
  if (spec.name !== service.spec.name) return renameNotSupported();
  if (spec.mode.kind !== service.spec.mode.kind) return modeChangeNotAllowed();
  const message = "rolled back with its stack's failed release";
  const marked = undoes ? { ...service, returnIndex: draft.ctx.index } : service;
  return changeServiceSpec(draft, marked, {
    spec,
    run,
    trialMs,
    hasFailed: undoes !== undefined,
    ...(undoes && { updateStatus: { ...rollbackStatus(draft), message, ...undoes } }),
    ...(historyMax === undefined ? {} : { historyMax }),
  });
}

function rollbackStatus({ ctx }: StoreDraft): UpdateStatus {
  const message = "manually requested rollback";
  return { state: "rollback_started", startedAt: ctx.wall, message };
}

/**
 * Applies the update supervisor's decisions: update status, rollback and blue-green cutover. A
 * no-op if the spec changed after the supervisor read it, because that update is obsolete.
 */
export const applySetUpdateStatus: CommandHandler<"set-update-status"> = (draft, command) => {
  const { serviceId } = command;
  const status = withTimes(command.status, draft.ctx);
  const service = draft.view.services.get(serviceId);
  if (service === undefined || service.removed === true) {
    draft.skip(serviceId, "service is gone");
  } else if (service.specIndex !== command.specIndex) {
    draft.skip(serviceId, "spec has changed");
  } else if (command.rollback) {
    const written = rollBackService(draft, service, { updateStatus: status, hasFailed: true });
    if (!written.ok) return written;
  } else if (command.standbyMs !== undefined) {
    const traffic = trafficAfterCutover(service, {
      now: draft.ctx.time,
      standbyMs: command.standbyMs,
    });
    if (traffic === undefined) draft.skip(serviceId, "traffic was switched");
    else draft.services.put({ ...service, updateStatus: status, traffic });
  } else if (hasStatus(service, status)) {
    draft.skip(serviceId, "unchanged");
  } else {
    const { prefetched: _prefetched, ...completed } = service;
    draft.services.put({ ...(status.completedAt ? completed : service), updateStatus: status });
  }
  return draft.accept(serviceId);
};

export const applyReportPrefetch: CommandHandler<"report-prefetch"> = (draft, command) => {
  const { serviceId, specIndex, items } = command;
  const service = draft.view.services.get(serviceId);
  if (service?.specIndex === specIndex) {
    const byNode = new Map(
      [...(service.prefetched ?? []), ...items].map((row) => [row.nodeId, row]),
    );
    draft.services.put({ ...service, prefetched: [...byNode.values()] });
  } else draft.skip(serviceId, "spec has changed");
  return draft.accept(serviceId);
};

export const applyReportTrial: CommandHandler<"report-trial"> = (draft, { serviceId, trial }) => {
  const service = draft.view.services.get(serviceId);
  if (isTrialOpen(service?.trial) && service.trial.since === trial.since) {
    draft.services.put({ ...service, trial: { ...service.trial, ...trial } });
  } else draft.skip(serviceId, "trial is over");
  return draft.accept(serviceId);
};

/** The supervisor writes 0 for "now", which is filled in here. */
function withTimes(status: UpdateStatus, { wall }: ApplyContext): UpdateStatus {
  const { startedAt, completedAt } = status;
  const completed = completedAt === undefined ? {} : { completedAt: completedAt || wall };
  return { ...status, startedAt: startedAt || wall, ...completed };
}

function hasStatus({ updateStatus }: Service, status: UpdateStatus): boolean {
  return updateStatus?.state === status.state && updateStatus.message === status.message;
}

/**
 * Starts a run of a scheduled job, or records that the scheduled time was skipped. Handles each
 * scheduled time once. The same decision from a second leader is a no-op.
 */
export const applyRunJob: CommandHandler<"run-job"> = (draft, command) => {
  const { serviceId, scheduledFor, skipped, previous } = command;
  const service = draft.view.services.get(serviceId);
  const job = service?.job;
  const pass = (row: Service, status: JobStatus): JobStatus =>
    draft.ctx.commandVersion < FEATURES.wrongClocks
      ? { ...status, scheduledFor }
      : passJobTime(row, status, { time: scheduledFor, hasRun: skipped === undefined, previous });
  if (service === undefined || job === undefined || service.removed === true) {
    draft.skip(serviceId, "service is gone");
  } else if (getJobSchedule(service.spec.mode) === undefined) {
    draft.skip(serviceId, "service has no schedule");
  } else if (command.isSetBack && isAhead(getJobPosition(job), scheduledFor)) {
    draft.services.put({ ...service, job: { ...job, resumedAt: scheduledFor } });
  } else if (command.isSetBack || !isJobTimeOpen(service, scheduledFor)) {
    draft.skip(serviceId, "that time was dealt with");
  } else if (skipped !== undefined) {
    draft.services.put({ ...service, job: { ...pass(service, job), skipped } });
  } else {
    const { skipped: _skipped, restored: _restored, ...rest } = pass(service, job);
    const iteration = job.iteration + (job.startedAt === undefined ? 0 : 1);
    const next = { ...rest, iteration, startedAt: draft.ctx.wall };
    draft.services.put({ ...service, job: { ...next, ...recordJobSuccess(draft, service) } });
  }
  return draft.accept(serviceId);
};

/**
 * Frees the name and ports at once. The row stays until the last task is
 * gone. Ended and unassigned tasks are deleted now, because no agent will report on them again.
 */
export const applyRemoveService: CommandHandler<"remove-service"> = (draft, command) => {
  const { view } = draft;
  const service = view.services.get(command.serviceId);
  if (service === undefined || service.removed === true)
    return objectNotFound("service", command.serviceId);
  draft.services.put({ ...service, removed: true });
  draft.releaseNetworkAddresses(service.vips ?? []);
  for (const slot of view.slotsOfService(service.id)) {
    draft.slots.remove(slotKey(service.id, slot.slot));
  }
  for (const { id } of view.tasksOfService(service.id)) {
    // Read again: a task of this service may just have been given an address freed here.
    const task = draft.tasks.get(id);
    if (task === undefined) continue;
    if (task.nodeId === undefined || isTerminal(task.status.state)) deleteTask(draft, task);
    else advanceDesiredState(draft, task, "remove");
  }
  for (const id of listServiceBundles(service)) {
    const isTransient = view.bundles.get(id)?.isTransient === true;
    if (isTransient && listBundleUsers(view, id, service.id).length === 0) draft.bundles.remove(id);
  }
  return draft.accept(service.id);
};

/** The reaper's last step in removing a service. It deletes the row. */
export const applyPurgeService: CommandHandler<"forget-service"> = (draft, command) => {
  const { serviceId } = command;
  const service = draft.view.services.get(serviceId);
  if (service === undefined) draft.skip(serviceId, "service is gone");
  else if (service.removed !== true) draft.skip(serviceId, "service is not removed");
  else if (draft.view.tasksOfService(serviceId).length > 0) draft.skip(serviceId, "tasks are left");
  else {
    draft.services.remove(serviceId);
    if (service.ingressAddress !== undefined) reassignAddress(draft, service.ingressAddress);
  }
  return draft.accept(serviceId);
};
