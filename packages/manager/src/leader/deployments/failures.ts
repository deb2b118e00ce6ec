/** Finds the service that fails a deployment, and puts the failure into words. */
import type { SpecRollout } from "@skein/common/api/rollout";
import type { DeploymentFailure } from "@skein/common/model/stack";
import { isTrialOpen } from "@skein/common/model/trial";
import { SHORT_TEXT_MAX } from "@skein/common/schema";
import { DEPLOYMENT_BLOCKED_MS_MAX } from "../../limits.ts";
import { getSlotsRollout } from "../orchestrator/rollout-spec.ts";
import { isServingOrBusy } from "../orchestrator/slot-state.ts";
import { isOnTrial } from "../orchestrator/trial.ts";
import { UPDATE_MONITOR_MS_DEFAULT } from "../orchestrator/update-config.ts";
import { explainUpdateFailure, hasFailed } from "../orchestrator/update-phase.ts";
import { getBackendPorts } from "./backends.ts";
import { isPublished, listDependencies } from "./changes.ts";
import { describeEntry, type EntryEvidence } from "./judge-site.ts";
import { type DeploymentState, isUnfinished, type ServiceProgress } from "./observe.ts";
import { listEntryOwners } from "./site-entries.ts";
import { listResults } from "./stored.ts";
import { listOldTasks, listServingTasks } from "./versions.ts";

/** Replaces DEPLOYMENT_BLOCKED_MS_MAX where only another file helps. */
const MISCONFIGURED_MS_MAX = 10_000;

/** L1. A failure that starts no rollback counts last, since another may still start one. */
export function findFailedService(state: DeploymentState): ServiceProgress | undefined {
  const open = state.services.filter(isUnfinished);
  const failed = open.filter((row) => getFailureDeadline(state, row) <= state.now);
  const isUndecided = open.some((row) => row.rollsBack && row.rollout.state === "progressing");
  return failed.find(({ rollsBack }) => rollsBack) ?? (isUndecided ? undefined : failed[0]);
}

/** The times at which a service fails, or its rollout's state changes, without a write. */
export function listDeadlines(state: DeploymentState): readonly number[] {
  return state.services.flatMap((row) => {
    const { steadyAt = 0, until = 0 } = getSlotsRollout(state.view, row.service);
    return [steadyAt, until + 1, isUnfinished(row) ? getFailureDeadline(state, row) : 0];
  });
}

/** The store time from which the service fails its deployment, unless something changes. */
function getFailureDeadline(
  { deployment: { startedAt }, services }: DeploymentState,
  { rollout, tasks }: ServiceProgress,
): number {
  const { state, cause, taskId, ready } = rollout;
  if (state === "failed") return 0;
  if (state !== "blocked") return Number.POSITIVE_INFINITY;

  if (cause === "wrong-address" || (cause === "limits-unsupported" && ready === 0)) {
    const task = tasks.find(({ id }) => id === taskId);
    return Math.max(startedAt, task?.stateSince ?? 0) + MISCONFIGURED_MS_MAX;
  }

  // Another service of the deployment may be what this one waits for, and explains more.
  const isBehind = services.some((row) => isUnfinished(row) && !isWaiting(row.rollout));
  if (isWaiting(rollout) && isBehind) return Number.POSITIVE_INFINITY;

  // A replacement that does not serve is no progress, or a slow crash loop would never end.
  const progressedAt = services
    .flatMap((row) => (row.isAdvancing ? row.tasks : []))
    .filter(
      (task) => task.generation === 1 || task.status.state === "complete" || isServingOrBusy(task),
    )
    .reduce((latest, { stateSince }) => Math.max(latest, stateSince), startedAt);
  return progressedAt + DEPLOYMENT_BLOCKED_MS_MAX;
}

function isWaiting({ cause }: SpecRollout): boolean {
  return cause === "held" || cause === "dependency";
}

export function describeServiceFailure(row: ServiceProgress): DeploymentFailure {
  const { taskId, cause, reason = "" } = row.rollout;
  const { updateStatus, trial } = row.service;

  // The rollout's text says that the update is paused, which an automatic rollback ends.
  const own = cause === "update-paused" ? updateStatus?.reason : undefined;
  const text = own ? `its new version failed: ${own}` : reason;

  // A task that crashes at once fails an update without a trial too.
  const task = row.tasks.find(({ id }) => id === taskId);
  const servedMs = task?.servingSince === undefined ? 0 : task.stateSince - task.servingSince;
  const hasLasted = trial !== undefined && servedMs >= UPDATE_MONITOR_MS_DEFAULT;
  return {
    service: row.change.name,
    reason: text.slice(0, SHORT_TEXT_MAX),
    ...(taskId && { taskId }),
    ...((updateStatus?.cause === "requests" || hasLasted) && { cause: "trial" }),
  };
}

/** The services that a rollback has kept with their trial paused, and whose old tasks serve. */
export function listPausedTrials(state: DeploymentState): readonly ServiceProgress[] {
  return [...state.services, ...state.leaving].filter((row) => {
    const { updateStatus, trial } = row.service;
    const isKept = listResults(state).some((it) => it.isKept && it.service === row.change.name);
    const isPaused = isKept && updateStatus?.state === "paused" && isTrialOpen(trial);
    return isPaused && row.rollsBack && listOldTasks(state.view, row).length > 0;
  });
}

/** No update watches a paused trial, so its crashed task would be restarted for ever. */
export function findPausedCrash(state: DeploymentState): DeploymentFailure | undefined {
  for (const { change, service, tasks } of listPausedTrials(state)) {
    const task = tasks.find((it) => isOnTrial(service, it) && hasFailed(it));
    if (task === undefined) continue;
    const reason = `its new version failed: ${explainUpdateFailure(task).reason}`;
    return { service: change.name, reason: reason.slice(0, SHORT_TEXT_MAX), taskId: task.id };
  }
  return undefined;
}

/** True if a user has withdrawn a service of the site. The site's errors then fail nothing. */
export function isSiteWithdrawn({ withdrawals, deployment }: DeploymentState): boolean {
  const { backends = [] } = deployment.baseline ?? {};
  return withdrawals.some(
    ({ change: { name, spec } }) =>
      (spec && isPublished(spec)) || backends.some(({ service }) => service === name),
  );
}

/** Any changed service may be the cause. The suspect is the nearest one to the entry. */
export function describeSiteFailure(
  state: DeploymentState,
  entry: EntryEvidence,
): { readonly failure: DeploymentFailure; readonly suspect: ServiceProgress | undefined } {
  const { view, stack } = state;
  const owners = listEntryOwners(view, stack, entry).map(({ spec }) => spec);
  const changed = state.services.filter(({ isAdvancing }) => isAdvancing);
  const findNamed = (names: readonly string[]): ServiceProgress | undefined =>
    changed.find(({ change, service }) => !service.job && names.includes(change.name));
  const suspect =
    findNamed(owners.map(({ name }) => name)) ??
    findNamed(owners.flatMap(listDependencies)) ??
    changed.find((row) => getBackendPorts(state, row).length > 0) ??
    changed.find(({ service }) => !service.job) ??
    changed[0];

  const { failures, requests } = entry.before;
  const reason = `${describeEntry(entry)}, against ${failures} of ${requests} before`;
  const task = suspect && listServingTasks(view, suspect.service).at(-1);
  const service = suspect?.change.name ?? owners[0]?.name ?? stack.name;
  return { failure: { service, reason, ...(task && { taskId: task.id }), cause: "site" }, suspect };
}
