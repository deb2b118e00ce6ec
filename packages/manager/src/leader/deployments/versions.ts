/** Which versions of a deployment's services answer requests, and since when. */
import { hashText } from "@skein/common/hash";
import type { Service } from "@skein/common/model/service";
import { getStepIndex } from "@skein/common/model/stack";
import type { Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { isTrialOpen } from "@skein/common/model/trial";
import type { ClusterView } from "../../store/view.ts";
import {
  isServingOrBusy,
  isTaskLive,
  isTaskWanted,
  listSlotStates,
} from "../orchestrator/slot-state.ts";
import { getServingSince } from "../orchestrator/update-phase.ts";
import { isPublished } from "./changes.ts";
import type { DeploymentState, ServiceProgress } from "./observe.ts";

export function listServingTasks(view: ClusterView, service: Service): readonly Task[] {
  return view
    .tasksOfService(service.id)
    .filter((task) => isTaskWanted(task) && isServingOrBusy(task))
    .filter((task) => isTaskLive(view, task) && hasTraffic(service, task));
}

/** Blue-green gives the traffic to one version only. */
function hasTraffic({ traffic }: Service, { taskIndex }: Task): boolean {
  return taskIndex === (traffic?.taskIndex ?? taskIndex);
}

/** The running tasks from before the deployment, also those that were asked to stop. */
export function listOldTasks(view: ClusterView, row: ServiceProgress): readonly Task[] {
  return row.tasks.filter((task) => task.taskIndex < row.change.index && isRunning(view, task));
}

export function listNewTasks({ tasks, change }: ServiceProgress): readonly Task[] {
  return tasks.filter(({ taskIndex }) => taskIndex >= change.index);
}

function isRunning(view: ClusterView, task: Task): boolean {
  return task.status.state === "running" && isTaskLive(view, task);
}

/** True if the deployment has given the service other tasks, and none of the old ones answers. */
export function runsOnlyNewVersion(view: ClusterView, row: ServiceProgress): boolean {
  const { service, change } = row;
  if (service.taskIndex < change.index) return !row.isHeld;
  return !listOldTasks(view, row).some((task) => hasTraffic(service, task));
}

/** A stack's own proxy keeps its connections to a replaced task until that task ends. */
function isLingering(view: ClusterView, { service }: ServiceProgress, task: Task): boolean {
  const isReplaced = !isTaskWanted(task) && task.taskIndex !== service.taskIndex;
  return isReplaced && isRunning(view, task) && !isPublished(service) && hasTraffic(service, task);
}

/** Changes whenever earlier requests stop being evidence about the present. */
export function getVersionStamp({ view, deployment, services, leaving }: DeploymentState): number {
  const serving = [...services, ...leaving].filter(({ service }) => service.job === undefined);
  const versions = serving.map((row) => {
    const answering = row.tasks.filter(
      (task) =>
        isLingering(view, row, task) || (isTaskWanted(task) && hasTraffic(row.service, task)),
    );
    const { taskIndex: current } = row.service;
    const hasOther = answering.some((task) => task.taskIndex !== current && !isOver(task));
    return `${current}${hasOther ? "+" : ""}`;
  });

  const { pending } = deployment.observed ?? {};
  const crashedAt = pending?.failure.cause === "site" ? undefined : pending?.at;
  return hashText([getStepIndex(deployment), crashedAt, ...versions].join(), 0) >>> 0;
}

function isOver({ status }: Task): boolean {
  return isTerminal(status.state);
}

/**
 * True once every trial has ended, and no service waits, starts its first task or migrates. Old
 * tasks must have ended too: a migration may have broken them, and their errors would be blamed on
 * the new version.
 */
export function isStackSettled({ view, services }: DeploymentState): boolean {
  return services.every((row) => {
    const { service, rollout, isAdvancing, tasks } = row;
    if (tasks.some((task) => isLingering(view, row, task))) return false;
    if (!isAdvancing) return rollout.state !== "progressing";

    const isPastTrial = service.trial !== undefined && !isTrialOpen(service.trial);
    const isMonitored =
      rollout.cause === "updating" && isPastTrial && runsOnlyNewVersion(view, row);
    // An update that keeps its majority may wait for long, and the others need their verdict.
    return rollout.state === "complete" || isMonitored || rollout.cause === "majority";
  });
}

/** When a task last began to serve, or a job ended. A restart after a crash does not count. */
export function getLastStart({ view, deployment, services, leaderSince }: DeploymentState): number {
  const starts = services.flatMap(({ service }) => [
    service.traffic?.since ?? 0,
    ...listSlotStates(view, service).map(({ slot, task }) => {
      if (task === undefined || slot.failures > 0) return 0;
      if (service.job === undefined) return isServingOrBusy(task) ? getServingSince(task) : 0;
      return service.job.scheduledFor === undefined ? task.stateSince : 0;
    }),
  ]);

  // Nobody counted requests while there was no leader.
  const since = Math.max(deployment.rollback?.at ?? deployment.startedAt, leaderSince ?? 0);
  return starts.reduce((latest, time) => Math.max(latest, time), since);
}

/** When the last replaced task ended. */
export function getLastStop({ services }: DeploymentState): number {
  return services
    .flatMap(({ service, tasks }) => tasks.filter((task) => task.taskIndex !== service.taskIndex))
    .reduce((latest, { stateSince }) => Math.max(latest, stateSince), 0);
}
