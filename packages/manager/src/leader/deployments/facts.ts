/** Gathers what the rules of a rollback (rules.ts) ask about a failed deployment. */
import type { DeploymentFailure } from "@skein/common/model/stack";
import { isDeepEqual } from "../../store/compare.ts";
import { parseDependencies } from "../orchestrator/dependencies.ts";
import { listPredecessors } from "../orchestrator/handover.ts";
import { isTaskLive, isTaskWanted } from "../orchestrator/slot-state.ts";
import {
  addTallies,
  failsMostly,
  getFailureRate,
  NO_EVIDENCE,
  NO_REQUESTS,
} from "../orchestrator/trial-evidence.ts";
import { getBackendPorts } from "./backends.ts";
import {
  findPredecessor,
  isCreatedHeld,
  isEditedByHand,
  isPublished,
  isSameVersion,
  isScaledToZero,
  listDependencies,
  runsOnce,
} from "./changes.ts";
import { isSiteDown, readEntries } from "./judge-site.ts";
import type { DeploymentState, ServiceProgress } from "./observe.ts";
import { findObstacle, listUncheckedServices, type Obstacle } from "./obstacles.ts";
import { listEntryOwners } from "./site-entries.ts";
import { listNewTasks, listOldTasks, listServingTasks, runsOnlyNewVersion } from "./versions.ts";

/** How long a rollback waits for the nodes to check the volumes, and for requests to the site. */
const VOLUME_CHECK_MS_MAX = 6000;
const SITE_CHECK_MS_MAX = 3000;

export interface ServiceFacts extends ServiceProgress {
  /** The failure names it, or its own rollout has failed too. Otherwise it is *sound*. */
  readonly hasFailed: boolean;
  /** It depends on a service that has failed. */
  readonly needsFailed: boolean;
  /** It is new, and its first start is still held. */
  readonly isUnstarted: boolean;
  /** Its held change, if any, may still be released: no failed or removed service is involved. */
  readonly mayRelease: boolean;
  /** A user has given it a version that is neither the old nor the new one. */
  readonly isReplacedByHand: boolean;
  /** It has its old version again, through a user or its own `failure_action: rollback`. */
  readonly isBack: boolean;
  /** Its old version was scaled to 0, and the new one is not. */
  readonly isScaledUp: boolean;
  readonly hasOldTasks: boolean;
  /** Its new version has served requests, or it is a job that has started. For the user. */
  readonly hasServed: boolean;
  /** Why its old version cannot be trusted (L6). */
  readonly unproven: string | undefined;
  /** Why only a user may roll it back. */
  readonly obstacle: Obstacle | undefined;
}

export interface StackFacts {
  readonly failure: DeploymentFailure;
  /** The site fails on the new version, so being sound saves no service. */
  readonly hasSiteFailed: boolean;
  /** Why all sound services are kept, if they are. */
  readonly keptFor: string | undefined;
  /** How long to wait for evidence that could change these facts. 0 if there is none. */
  readonly evidenceWaitMs: number;
  /** Those that the deployment adds or changes, and then those that it removes. */
  readonly services: readonly ServiceFacts[];
}

export function readFacts(state: DeploymentState, failure: DeploymentFailure): StackFacts {
  const { view } = state;
  const read = (row: ServiceProgress): ServiceFacts => readService(state, failure, row);
  const changed = state.services.map(read);
  const sound = changed.filter(isSoundServer);
  const failed = changed.find(({ change }) => change.name === failure.service);

  const isSiteFailure =
    failure.cause === "site" || (failed?.isHeld === false && answersSite(state, failed));
  const isDown = isSiteDown(state);
  const isSiteOpen = !isSiteFailure && isDown === undefined && sound.some(({ isHeld }) => !isHeld);
  const siteWaitMs = isSiteOpen ? SITE_CHECK_MS_MAX : 0;
  const facts = {
    failure,
    evidenceWaitMs: listUncheckedServices(state).length > 0 ? VOLUME_CHECK_MS_MAX : siteWaitMs,
    services: [...changed, ...state.leaving.map(read)],
  };

  if (failed?.change.wasFailing && failure.cause !== "site") {
    const keptFor = `${failure.service} failed before this deployment too`;
    return { ...facts, hasSiteFailed: false, keptFor };
  }

  // Errors while a sound service still starts, or still has old tasks, are not the new version's.
  const isAllNew = sound.every(
    (row) => runsOnlyNewVersion(view, row) && listServingTasks(view, row.service).length > 0,
  );
  if (isSiteFailure || (isDown && isAllNew))
    return { ...facts, hasSiteFailed: true, keptFor: undefined };
  return { ...facts, hasSiteFailed: false, keptFor: explainKeptStack(state, changed) };
}

function readService(
  state: DeploymentState,
  failure: DeploymentFailure,
  row: ServiceProgress,
): ServiceFacts {
  const { view, deployment, services } = state;
  const { service, change, before } = row;
  const hasFailed = (other: ServiceProgress): boolean =>
    other.change.name === failure.service || other.rollout.state === "failed";

  const awaited = parseDependencies(row.isHeld ? service.held?.dependsOn : "");
  const needed = [
    ...awaited.map(({ name }) => name),
    ...listDependencies(change.spec ?? service.spec),
  ];
  const needsFailed = services.some(
    (other) => hasFailed(other) && needed.includes(other.change.name),
  );
  const isSuccessor = listPredecessors(view, service).length > 0;
  const isEdited = isEditedByHand(service, change, deployment.index);
  return {
    ...row,
    hasFailed: hasFailed(row),
    needsFailed,
    isUnstarted: isCreatedHeld(service, change),
    mayRelease: row.isAdvancing && !hasFailed(row) && !needsFailed && !isSuccessor,
    isReplacedByHand: isEdited && !isSameVersion(before, service.spec),
    isBack: isEdited ? isSameVersion(before, service.spec) : isDeepEqual(before, service.spec),
    isScaledUp: before !== undefined && isScaledToZero(before) && !isScaledToZero(service.spec),
    hasServed: hasServed(state, row),
    hasOldTasks: listOldTasks(view, row).length > 0,
    unproven: explainUnproven(state, row),
    obstacle: findObstacle(state, row),
  };
}

/** A server is no job, and no program that has run to its end. */
function isSoundServer(row: ServiceFacts): boolean {
  const hasEnded = row.rollout.completed > 0 && row.rollout.ready === 0;
  return row.isAdvancing && !row.hasFailed && !row.isUnstarted && !row.service.job && !hasEnded;
}

/** A published database is no part of the site. Without a baseline, any TCP port may be. */
function answersSite({ view, stack, deployment }: DeploymentState, row: ServiceProgress): boolean {
  const { entries = [] } = deployment.baseline ?? {};
  if (entries.length === 0) return isPublished(row.service);
  return entries.some((entry) => listEntryOwners(view, stack, entry).includes(row.service));
}

/** Old and new versions were never deployed together, so one sound service keeps them all. */
function explainKeptStack(
  { view }: DeploymentState,
  services: readonly ServiceFacts[],
): string | undefined {
  const sound = services.filter(({ hasFailed }) => !hasFailed);
  const migration = sound.find(
    (row) => runsOnce(row.service.spec) && listNewTasks(row).some((task) => isTaskLive(view, task)),
  );
  if (migration) return `the job ${migration.change.name} had not ended yet`;

  const kept =
    sound.filter(isSoundServer).find((row) => row.unproven ?? row.obstacle) ??
    sound.find((row) => row.isReplacedByHand);
  return kept && `it was deployed with ${kept.change.name}, which stays`;
}

function explainUnproven(state: DeploymentState, row: ServiceProgress): string | undefined {
  const { service, change } = row;
  if (service.job || service.taskIndex < change.index) return undefined;
  if (change.before === undefined) {
    const replaced = findPredecessor(state.deployment, change);
    return replaced && `it works, and ${replaced.name} no longer runs`;
  }

  // An old task that was asked to stop still counts until a new one has started.
  const hasStarted = listNewTasks(row).some(({ runningSince }) => runningSince !== undefined);
  const runsOld = listOldTasks(state.view, row).some((task) => isTaskWanted(task) || !hasStarted);
  const isIdle = isScaledToZero(change.before) && isScaledToZero(service.spec);
  if (!runsOld && !isIdle) return "it has not failed, and its old version no longer runs";

  const { new: next, old } = service.trial?.evidence ?? NO_EVIDENCE;
  const isDown = readEntries(state).some(({ wasUp, recent }) => wasUp && failsMostly(recent));
  const failsMore = getFailureRate(old) > getFailureRate(next) || isDown;
  return failsMore ? "requests fail while its old version serves" : undefined;
}

/** Only the ingress counts requests. A backend had some if the site answered, or if it could. */
function hasServed(state: DeploymentState, row: ServiceProgress): boolean {
  const { service, change } = row;
  const tasks = listNewTasks(row);
  if (service.job) return tasks.some(({ nodeId }) => nodeId !== undefined);

  // A service that rolls itself back gives the old tasks that it keeps a new index.
  const served = tasks.filter(
    (task) => task.servingSince !== undefined && !isDeepEqual(task.spec, change.before?.task),
  );
  if (!isPublished(service)) {
    const ports = getBackendPorts(state, row);
    const { requests, failures } = state.deployment.observed?.site?.tried ?? NO_REQUESTS;
    const listens = served.some(({ status }) => status.listens?.some((at) => ports.includes(at)));
    return ports.length > 0 && served.length > 0 && requests > (listens ? 0 : failures);
  }

  // A trial counts only since the last restart. While the change is held, it is the old version's.
  const { trial, taskIndex } = service;
  if (!trial || served.some((task) => task.taskIndex !== taskIndex)) return served.length > 0;
  const { new: beside, alone } = trial.evidence ?? NO_EVIDENCE;
  return taskIndex >= change.index && addTallies(beside, alone).requests > 0;
}
