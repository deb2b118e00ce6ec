/**
 * The trial of a new version: one slot serves it for a while, and the other slots wait. A crash
 * fails it as it fails any update (update-phase.ts). trial-counter.ts collects its evidence.
 *
 * Invariants:
 *   O22. While a trial is open, the update replaces no further slot unless every slot of the new
 *        version has failed or is stranded. Blue-green is exempt: its trial begins at the cutover.
 *   O23. While a trial is open, a sound task of the old version is replaced by the old version.
 */
import type { TrialProgress } from "@skein/common/api/rollout";
import { RESTART_STABLE_MS } from "@skein/common/limits";
import type { Service } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import { isTrialOpen, type Trial } from "@skein/common/model/trial";
import { type StoreTime, storeTime } from "@skein/common/time";
import { isDeepEqual } from "../../store/compare.ts";
import type { ControllerContext } from "../../store/decision.ts";
import { hasCurrentFiles } from "../../store/task-version.ts";
import { isAwaitingCutover } from "../../store/traffic.ts";
import type { ClusterView } from "../../store/view.ts";
import { isReplacementInDoubt } from "./prefetch.ts";
import { isServingOrBusy, isTaskWanted, type SlotState } from "./slot-state.ts";
import { describeEvidence, findTrialRefusal, isClearlyWorse, isRepair } from "./trial-evidence.ts";
import { getServingSince, hasFailed, isUnfinished, type SlotProgress } from "./update-phase.ts";

/** Enough for a rollback to check the volumes and to probe the site. */
const TRIAL_RETRY_MS = 2000;

export type TrialStep =
  /** One stale slot may get the new version. */
  | { readonly kind: "start" }
  | { readonly kind: "wait"; readonly until?: StoreTime }
  | { readonly kind: "fail"; readonly task: Task }
  | { readonly kind: "end" };

/** For an open trial, after any blue-green cutover. */
export function decideTrial(
  { now, leaderSince = 0 }: ControllerContext,
  service: Service,
  trial: Trial,
  slots: readonly SlotProgress[],
): TrialStep {
  const tried = slots.filter(
    ({ state, phase }) =>
      isOnTrial(service, state.task) && !["failed", "stale", "stranded"].includes(phase.kind),
  );
  const task = tried[0]?.state.task;
  if (task === undefined) return { kind: slots.some(isUnfinished) ? "start" : "end" };
  if (isClearlyWorse(trial.evidence)) return { kind: "fail", task };

  const settledSince = tried.flatMap(({ phase }) => (phase.kind === "settled" ? phase.since : []));
  if (settledSince.length === 0) return { kind: "wait" };

  const hasRunToItsEnd = tried.every(({ state }) => state.task?.status.state === "complete");
  if (hasRunToItsEnd) return { kind: "end" };

  // The broken version would keep most of the traffic for the rest of the trial.
  if (isRepair(trial.evidence)) return { kind: "end" };

  // Nobody counted requests while there was no leader, so a new leader starts again.
  const start = Math.max(getTrialStart(service, trial, settledSince), leaderSince);
  const until = storeTime(start + trial.durationMs);
  if (until > now) return { kind: "wait", until };

  // Refusals are judged only now, because some servers answer 404 until their app has loaded.
  return findTrialRefusal(trial.evidence) ? { kind: "fail", task } : { kind: "end" };
}

function getTrialStart({ traffic }: Service, trial: Trial, servingSince: number[]): number {
  return Math.max(Math.min(...servingSince), trial.since, traffic?.since ?? 0);
}

/** True if the version on trial answers 401 or 403. A rollback could then remove a new login. */
export function isDeniedOnTrial({ trial }: Service): boolean {
  return isTrialOpen(trial) && findTrialRefusal(trial.evidence) === "denied";
}

export function isOnTrial({ trial, taskIndex }: Service, task: Task | undefined): boolean {
  return isTrialOpen(trial) && task?.taskIndex === taskIndex;
}

/** True if the task's replacement gets the task's version, and not the new one (O23, O24). */
export function keepsOldVersion(view: ClusterView, service: Service, task: Task): boolean {
  if (task.taskIndex === service.taskIndex || service.traffic) return false;
  if (!isTrialOpen(service.trial) && !isReplacementInDoubt(view, service, task)) return false;

  const hasNeverStarted = task.generation === 1 && task.nodeId === undefined;
  if (hasNeverStarted) return false;

  // The new version may be the fix for a crash loop.
  const ranMs = task.stateSince - (task.runningSince ?? task.stateSince);
  if (hasFailed(task) && ranMs < RESTART_STABLE_MS) return false;

  const hasNetworks = (task.spec.networks ?? []).every(({ networkId }) => {
    const network = view.networks.get(networkId);
    return network !== undefined && network.removedAt === undefined;
  });
  return hasNetworks && hasCurrentFiles(view, task) && isDeepEqual(task.ports, service.ports);
}

/** Undefined without a trial, and while no new task serves. */
export function describeTrial(
  view: ClusterView,
  service: Service,
  now: StoreTime,
): TrialProgress | undefined {
  const { trial } = service;
  if (!trial?.durationMs || isAwaitingCutover(service)) return undefined;
  const { durationMs } = trial;
  const seen = describeEvidence(trial.evidence);
  if (trial.ended) return { durationMs, elapsedMs: durationMs, seen, ended: true };

  const servingSince = view
    .tasksOfService(service.id)
    .filter((task) => isOnTrial(service, task) && isTaskWanted(task) && isServingOrBusy(task))
    .map(getServingSince);
  if (servingSince.length === 0) return undefined;
  const elapsedMs = Math.min(durationMs, now - getTrialStart(service, trial, servingSince));
  return { durationMs, elapsedMs, seen };
}

/**
 * When a task that crashed on trial is first replaced. A rollback needs a moment for its evidence,
 * and would then have to wait for the second attempt to stop.
 */
export function getTrialRetryTime(
  { trial, taskIndex }: Service,
  { slot, task }: SlotState,
): StoreTime | undefined {
  const hasCrashed = task?.taskIndex === taskIndex && task.status.state === "failed";
  if (!hasCrashed || task.status.machineLost || task.status.unhealthy) return undefined;
  if (!isTrialOpen(trial) || slot.failures > 0) return undefined;
  return storeTime(task.stateSince + TRIAL_RETRY_MS);
}
