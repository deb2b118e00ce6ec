/**
 * Decides what an automatic rollback does with each service. The table in
 * docs/reference/deployments.md has the same cases.
 *
 * Invariants:
 *   L4. It undoes only the deployment's changes, and none that a user made by hand.
 *   L5. It runs no job, stops none that has started, and removes nothing but services.
 *   L6. It never replaces what works with what is unproven. A deployment may have changed a schema,
 *       a password or a database's address, so only a task that still runs proves an old version.
 */
import type { DeploymentFailure } from "@skein/common/model/stack";
import { isDeepEqual } from "../../store/compare.ts";
import { parseDependencies } from "../orchestrator/dependencies.ts";
import { listPredecessors } from "../orchestrator/handover.ts";
import { isTaskLive, isTaskWanted } from "../orchestrator/slot-state.ts";
import { failsMostly, getFailureRate, NO_EVIDENCE } from "../orchestrator/trial-evidence.ts";
import {
  findSpecBefore,
  isCreatedHeld,
  isEditedByHand,
  isPublished,
  isReplacedBy,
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

export type ServiceDecision =
  /** The new version is not in force, or no longer. */
  | { readonly kind: "discard" }
  | { readonly kind: "go-back" }
  /** The new version is the safer one. With `finishes`, its update goes on. */
  | {
      readonly kind: "keep";
      readonly reason: string;
      readonly finishes: boolean;
      /** Its held change is released in its turn, and not discarded. */
      readonly keepsHeld?: true;
    }
  /** It should go back, but only a user may decide that. */
  | ({ readonly kind: "blocked" } & Obstacle);

export interface RollbackDecision {
  readonly hasSiteFailed: boolean;
  /** Why the sound services stay, if they do. */
  readonly keptFor: string | undefined;
  readonly services: ReadonlyMap<ServiceProgress, ServiceDecision>;
}

/** How long to wait for evidence that could change the decision. 0 if there is none to wait for. */
export function getEvidenceWaitMs(state: DeploymentState, failure: DeploymentFailure): number {
  if (listUncheckedServices(state).length > 0) return VOLUME_CHECK_MS_MAX;

  const hasChoice = listSoundServices(state, failure).some(({ isHeld }) => !isHeld);
  const isOpen = hasChoice && !isSiteFailure(state, failure) && isSiteDown(state) === undefined;
  return isOpen ? SITE_CHECK_MS_MAX : 0;
}

export function decideRollback(
  state: DeploymentState,
  failure: DeploymentFailure,
): RollbackDecision {
  const failed = state.services.find(({ change }) => change.name === failure.service);
  const isAsBefore = failed?.change.wasFailing === true && failure.cause !== "site";
  const hasSiteFailed =
    !isAsBefore && (isSiteFailure(state, failure) || isDownOnNewVersion(state, failure));

  let keptFor: string | undefined;
  if (isAsBefore) keptFor = `${failure.service} failed before this deployment too`;
  else if (!hasSiteFailed) keptFor = explainKeptStack(state, failure);

  const facts = { state, failure, hasSiteFailed, keptFor };
  const rows = [...state.services, ...state.leaving];
  const services = new Map(rows.map((row) => [row, decideService(facts, row)]));
  return { hasSiteFailed, keptFor, services: keepWhatMayBeNeeded(failure, services) };
}

/** True if the site itself failed, or the new version of a service that answers it. */
function isSiteFailure(state: DeploymentState, failure: DeploymentFailure): boolean {
  if (failure.cause === "site") return true;
  const row = state.services.find(({ change }) => change.name === failure.service);
  return row !== undefined && answersSite(state, row) && !row.isHeld;
}

/** Errors while a sound service still starts, or still has old tasks, are not the new version's. */
function isDownOnNewVersion(state: DeploymentState, failure: DeploymentFailure): boolean {
  const { view } = state;
  const isNew = (row: ServiceProgress): boolean =>
    runsOnlyNewVersion(view, row) && listServingTasks(view, row.service).length > 0;
  return isSiteDown(state) === true && listSoundServices(state, failure).every(isNew);
}

function hasFailed({ change, rollout }: ServiceProgress, failure: DeploymentFailure): boolean {
  return change.name === failure.service || rollout.state === "failed";
}

/** Only long-running services count: no job, and no program that has run to its end. */
function listSoundServices(state: DeploymentState, failure: DeploymentFailure): ServiceProgress[] {
  return state.services.filter((row) => {
    const { service, rollout, isAdvancing } = row;
    const hasEnded = rollout.completed > 0 && rollout.ready === 0;
    if (isCreatedHeld(service, row.change)) return false;
    return isAdvancing && !service.job && !hasEnded && !hasFailed(row, failure);
  });
}

/** Old and new versions were never deployed together, so the sound services stay or go as one. */
function explainKeptStack(state: DeploymentState, failure: DeploymentFailure): string | undefined {
  const migration = state.services.find(
    (row) =>
      runsOnce(row.service.spec) &&
      !hasFailed(row, failure) &&
      listNewTasks(row).some((task) => isTaskLive(state.view, task)),
  );
  if (migration !== undefined) return `the job ${migration.change.name} had not ended yet`;

  const staying =
    listSoundServices(state, failure).find(
      (row) => explainUnproven(state, row) ?? findObstacle(state, row),
    ) ?? state.services.find((row) => !hasFailed(row, failure) && isReplacedByHand(state, row));
  return staying && `it was deployed with ${staying.change.name}, which stays`;
}

/** Why a sound service's old version cannot be trusted (L6). */
function explainUnproven(state: DeploymentState, row: ServiceProgress): string | undefined {
  const { view, deployment } = state;
  const { service, change } = row;
  if (service.job !== undefined || service.taskIndex < change.index) return undefined;
  if (change.before === undefined) {
    const replaced = deployment.changes.find((other) => isReplacedBy(other, change));
    return replaced && `it works, and ${replaced.name} no longer runs`;
  }

  const hasStarted = listNewTasks(row).some(({ runningSince }) => runningSince !== undefined);
  const old = listOldTasks(view, row).filter((task) => isTaskWanted(task) || !hasStarted);
  const isIdle = isScaledToZero(change.before) && isScaledToZero(service.spec);
  if (old.length === 0 && !isIdle) return "it has not failed, and its old version no longer runs";

  const { new: next, old: tally } = service.trial?.evidence ?? NO_EVIDENCE;
  const isDown = readEntries(state).some(({ wasUp, recent }) => wasUp && failsMostly(recent));
  const failsMore = getFailureRate(tally) > getFailureRate(next) || isDown;
  return failsMore ? "requests fail while its old version serves" : undefined;
}

/** True if a user has given the service a version that is neither the old nor the new one. */
function isReplacedByHand(state: DeploymentState, { service, change }: ServiceProgress): boolean {
  const isEdited = isEditedByHand(service, change, state.deployment.index);
  return isEdited && !isSameVersion(findSpecBefore(service, change), service.spec);
}

interface Facts extends Omit<RollbackDecision, "services"> {
  readonly state: DeploymentState;
  readonly failure: DeploymentFailure;
}

function decideService(facts: Facts, row: ServiceProgress): ServiceDecision {
  const { state, failure, hasSiteFailed, keptFor } = facts;
  const { service, change } = row;
  const before = findSpecBefore(service, change);
  const isSound = !hasFailed(row, failure);
  const needsFailed = dependsOnFailed(facts, row);

  // The removal of the service that it replaces is discarded too.
  if (row.isHeld && isCreatedHeld(service, change)) return { kind: "go-back" };

  const isSuccessor = row.isHeld && listPredecessors(state.view, service).length > 0;
  const keepsHeld = isSound && row.isAdvancing && !needsFailed && !isSuccessor;
  if (row.isHeld && !change.isInherited) {
    const isKept = keepsHeld && keptFor !== undefined;
    return isKept
      ? { kind: "keep", reason: keptFor, finishes: true, keepsHeld }
      : { kind: "discard" };
  }

  if (isReplacedByHand(state, row)) {
    return {
      kind: "blocked",
      reason: "it was updated by hand during the deployment",
      isLeft: true,
    };
  }
  const isEditedBack = isEditedByHand(service, change, state.deployment.index);
  if (isEditedBack || isDeepEqual(before, service.spec)) return { kind: "discard" };

  if (before !== undefined && isScaledToZero(before) && !isScaledToZero(service.spec)) {
    const reason = "its old version was scaled to 0";
    return { kind: "keep", reason, finishes: isSound && !needsFailed && !hasSiteFailed };
  }

  const obstacle = runsOnce(service.spec) ? undefined : findObstacle(state, row);
  const unproven = explainUnproven(state, row);
  const reason = unproven ?? obstacle?.reason ?? keptFor;
  const willNeverStart = needsFailed && row.rollout.cause === "dependency";
  if (isSound && !hasSiteFailed && !willNeverStart && reason !== undefined) {
    // A pause gives the traffic to the old tasks, so it needs some that work.
    const hasOldTasks = unproven === undefined && listOldTasks(state.view, row).length > 0;
    const finishes = !(needsFailed && hasOldTasks);
    const message = finishes ? reason : `${reason}; its update is paused, and its old tasks serve`;
    return { kind: "keep", reason: message, finishes, ...(keepsHeld && { keepsHeld }) };
  }

  return obstacle ? { kind: "blocked", ...obstacle } : { kind: "go-back" };
}

function dependsOnFailed({ state, failure }: Facts, progress: ServiceProgress): boolean {
  const { service, change, isHeld } = progress;
  const awaited = parseDependencies(isHeld ? service.held?.dependsOn : "").map(({ name }) => name);
  const needed = [...awaited, ...listDependencies(change.spec ?? service.spec)];
  return state.services.some((row) => hasFailed(row, failure) && needed.includes(row.change.name));
}

/** A failed version that stays may need the services that came with it. */
function keepWhatMayBeNeeded(
  failure: DeploymentFailure,
  decisions: ReadonlyMap<ServiceProgress, ServiceDecision>,
): ReadonlyMap<ServiceProgress, ServiceDecision> {
  const [staying, why] =
    [...decisions].find(([{ change }, { kind }]) => change.before && isStaying(kind)) ?? [];
  if (staying === undefined) return decisions;

  const reason = `the new version of ${staying.change.name} may need it`;
  const stay: ServiceDecision =
    why?.kind === "keep" ? { kind: "keep", reason, finishes: true } : { kind: "blocked", reason };
  return new Map(
    [...decisions].map(([row, decision]): [ServiceProgress, ServiceDecision] => {
      const { change, service, rollout } = row;
      const isAdded = change.before === undefined && !runsOnce(service.spec);
      const works =
        change.name !== failure.service && rollout.cause !== "dependency" && !row.isHeld;
      const isNeeded = isAdded && works && decision.kind === "go-back";
      return [row, isNeeded ? stay : decision];
    }),
  );
}

export function isStaying(kind: ServiceDecision["kind"]): boolean {
  return kind === "keep" || kind === "blocked";
}

/** A published database is no part of the site. Without a baseline, any TCP port may be. */
function answersSite({ view, stack, deployment }: DeploymentState, row: ServiceProgress): boolean {
  const { entries = [] } = deployment.baseline ?? {};
  if (entries.length === 0) return isPublished(row.service);
  return entries.some((entry) => listEntryOwners(view, stack, entry).includes(row.service));
}
