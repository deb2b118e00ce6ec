/**
 * How a deployment ends. Only the services that it changed and the site count, so a database that
 * is down fails no deployment by itself.
 *
 *   deploying -> succeeded
 *             -> failed, and left in place -> succeeded, if its services complete later
 *             -> failed, and rolled back   -> the rest is rolled back too, if that fails
 *                                          -> forward again, if the site is worse for it
 *
 * Invariants:
 *   L1. A deployment that makes no progress ends, and so does the supervision of its rollback.
 *   L2. A service goes back in the entry that records the failure, and the stack goes forward at
 *       most once.
 *   L3. A failed deployment that was left in place succeeds if all its changes complete later.
 *   L7. A deployment from which a user has withdrawn a service does not succeed. Its other services
 *       are supervised to their end first.
 */
import type { SiteResult } from "@skein/common/model/site";
import {
  type AutomaticRollback,
  type DeploymentFailure,
  findLastFailure,
} from "@skein/common/model/stack";
import { isTrialOpen } from "@skein/common/model/trial";
import { isPublished, isSameVersion } from "./changes.ts";
import { getEvidenceWaitMs } from "./decide-rollback.ts";
import { describeServiceFailure, describeSiteFailure } from "./failures.ts";
import { judgeSite } from "./judge-site.ts";
import {
  type DeploymentState,
  getFailureDeadline,
  listRolloutTimes,
  type ServiceProgress,
} from "./observe.ts";
import { compareWithNewVersion, hasUndoneRepair, mayGoForward } from "./plan-forward.ts";

export interface Wait {
  readonly kind: "wait";
  readonly until: readonly number[];
}

export type Verdict =
  | Wait
  /** The deployment has failed, and what goes back depends on evidence that is not there yet. */
  | { readonly kind: "investigate"; readonly failure: DeploymentFailure }
  | { readonly kind: "roll-back"; readonly failure: DeploymentFailure }
  | { readonly kind: "go-forward" }
  /** Nothing more is done. With `failure`, the deployment is left in place. */
  | {
      readonly kind: "end";
      readonly failure?: DeploymentFailure;
      readonly site?: SiteResult | undefined;
    };

export function judgeDeployment(state: DeploymentState): Verdict {
  const { rollback, observed } = state.deployment;
  if (observed?.pending) return judgeFailure(state, observed.pending.failure);
  if (rollback !== undefined) return judgeRollback(state, rollback);

  const isLeftInPlace = state.stack.revisions.at(-1)?.outcome === "failed";
  return isLeftInPlace ? judgeLeftInPlace(state) : judgeRunning(state);
}

function judgeRunning(state: DeploymentState): Verdict {
  const failed = findFailedService(state);
  if (failed !== undefined) {
    const failure = describeServiceFailure(failed);
    return failed.rollsBack ? judgeFailure(state, failure) : { kind: "end", failure };
  }

  const verdict = judgeSite(state);
  if (verdict.kind === "failed" && !isSiteWithdrawn(state)) {
    const { failure, rollsBack } = describeSiteFailure(state, verdict.entry);
    return rollsBack ? judgeFailure(state, failure) : { kind: "end", failure, site: verdict.site };
  }

  if (verdict.kind === "open") return wait(state, verdict.until);
  if (listOpenServices(state).length > 0) return wait(state);

  const [withdrawal] = state.withdrawals;
  if (withdrawal === undefined) return { kind: "end", site: verdict.site };
  const { change, reason } = withdrawal;
  const failure = { service: change.name, reason, cause: "user" } as const;
  return { kind: "end", failure, site: verdict.site };
}

/** The site's errors may then be the user's doing. */
function isSiteWithdrawn({ withdrawals, deployment }: DeploymentState): boolean {
  const { backends = [] } = deployment.baseline ?? {};
  return withdrawals.some(
    ({ change: { name, spec } }) =>
      (spec && isPublished(spec)) || backends.some(({ service }) => service === name),
  );
}

/** A rollback starts at once, unless a few seconds of evidence could change what goes back. */
function judgeFailure(state: DeploymentState, failure: DeploymentFailure): Verdict {
  const waitMs = getEvidenceWaitMs(state, failure);
  if (!waitMs) return { kind: "roll-back", failure };

  const { pending } = state.deployment.observed ?? {};
  if (pending === undefined) return { kind: "investigate", failure };

  const until = pending.at + waitMs;
  return until > state.now ? { kind: "wait", until: [until] } : { kind: "roll-back", failure };
}

function judgeRollback(state: DeploymentState, rollback: AutomaticRollback): Verdict {
  const failed = findFailedService(state);
  if (failed?.rollsBack) return judgeFailure(state, describeServiceFailure(failed));
  if (failed !== undefined) return { kind: "end" };

  // If nothing has changed, the user waits only to hear whether the site is down.
  const { undo = [], wentForward } = findLastFailure(state.stack.revisions) ?? {};
  const hasGoneBack = undo.some(({ action }) => action !== "stayed");
  const isFinishing = rollback.finishing.length > 0;
  const verdict = judgeSite(state, hasGoneBack || isFinishing || wentForward === true);
  if (verdict.kind === "open") return wait(state, verdict.until);

  const canGoForward = !wentForward && mayGoForward(state, undo);
  if (verdict.kind === "passed") {
    if (canGoForward && hasUndoneRepair(state)) return { kind: "go-forward" };
    const isOpen = listOpenServices(state).length > 0 || state.services.some(isOnTrial);
    return isOpen ? wait(state) : { kind: "end", site: verdict.site };
  }

  const newVersion = compareWithNewVersion(state, verdict.entry.recent);
  if (canGoForward && newVersion === "better") return { kind: "go-forward" };

  if (isFinishing) return judgeFailure(state, describeSiteFailure(state, verdict.entry).failure);

  const mayHaveWorked = newVersion === "unknown" && !rollback.hasSiteFailed;
  return canGoForward && mayHaveWorked
    ? { kind: "go-forward" }
    : { kind: "end", site: verdict.site };
}

function isOnTrial({ service, rollout }: ServiceProgress): boolean {
  return isTrialOpen(service.trial) && rollout.state === "progressing";
}

/** L3. Its tasks say nothing about a deployment that failed by its site. */
function judgeLeftInPlace(state: DeploymentState): Verdict {
  const { stack, deployment, services } = state;
  if (listOpenServices(state).length > 0) return wait(state);

  const isProven =
    findLastFailure(stack.revisions)?.cause !== "site" &&
    state.withdrawals.length === 0 &&
    services.length === deployment.changes.filter(({ spec }) => spec).length &&
    services.every(({ change, service }) => isSameVersion(change.spec, service.spec));
  return isProven ? { kind: "end" } : wait(state);
}

function listOpenServices({ services }: DeploymentState): readonly ServiceProgress[] {
  return services.filter(({ isAdvancing, rollout }) => isAdvancing && rollout.state !== "complete");
}

/** L1. A service that only pauses counts last, since another may still start a rollback. */
export function findFailedService(state: DeploymentState): ServiceProgress | undefined {
  const open = listOpenServices(state);
  const failed = open.filter((row) => getFailureDeadline(state, row) <= state.now);
  const isUndecided = open.some((row) => row.rollsBack && row.rollout.state === "progressing");
  return failed.find(({ rollsBack }) => rollsBack) ?? (isUndecided ? undefined : failed[0]);
}

export function wait(state: DeploymentState, times: readonly number[] = []): Wait {
  const deadlines = listOpenServices(state).map((row) => getFailureDeadline(state, row));
  const changes = state.services.flatMap((row) => listRolloutTimes(state.view, row));
  return { kind: "wait", until: [...times, ...deadlines, ...changes] };
}
