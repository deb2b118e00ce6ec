/**
 * Undoes an automatic rollback that took the site down, as when the old version refuses a newer
 * schema. The stack is then as it would have been without the rollback.
 */
import { must } from "@skein/common/assert";
import { type DeploymentChange, findLastFailure, type UndoRow } from "@skein/common/model/stack";
import type { RequestTally } from "@skein/common/model/trial";
import { isDeepEqual } from "../../store/compare.ts";
import type { ControllerContext } from "../../store/decision.ts";
import {
  addTallies,
  FAILURES_MIN,
  failsMostly,
  getFailureRate,
  NO_REQUESTS,
} from "../orchestrator/trial-evidence.ts";
import { findChangedService, isSameVersion, runsOnce, withScaleOf } from "./changes.ts";
import { readEntries, wasSiteDown } from "./judge-site.ts";
import type { DeploymentState } from "./observe.ts";
import {
  buildCreateStep,
  buildUpdateStep,
  type DeploymentPlan,
  type DeploymentStep,
} from "./plan-rollback.ts";

/** The new version must have answered this much more of its requests. */
const RATE_GAIN_MIN = 0.25;

/** Compares the site before the rollback with `now`, of which most requests fail. */
export function compareWithNewVersion(
  { deployment }: DeploymentState,
  now: RequestTally,
): "better" | "no-better" | "unknown" {
  const tried = deployment.observed?.site?.tried;
  if (tried === undefined || tried.requests === 0) return "unknown";
  return getFailureRate(tried) + RATE_GAIN_MIN <= getFailureRate(now) ? "better" : "no-better";
}

/** True if the site was down before, answered on the new version, and is down again. */
export function hasUndoneRepair(state: DeploymentState): boolean {
  if (!state.deployment.baseline?.trialMs || !wasSiteDown(state)) return false;

  const now = readEntries(state)
    .map(({ recent }) => recent)
    .reduce(addTallies, NO_REQUESTS);
  const isDownAgain = failsMostly(now) && now.failures >= FAILURES_MIN;
  return isDownAgain && compareWithNewVersion(state, now) === "better";
}

/** False if nothing went back, if a migration has not completed, or if a user has taken over. */
export function mayGoForward(
  { stack, services }: DeploymentState,
  undo: readonly UndoRow[],
): boolean {
  const failed = findLastFailure(stack.revisions);
  const hasGoneBack = undo.some(({ action, isJob }) => action !== "stayed" && !isJob);
  const hasMigrated = undo.every(
    ({ service, isJob, hasServed }) =>
      !isJob || (hasServed && (service !== failed?.service || failed.cause === "site")),
  );
  const isUntouched = services.every(({ change, service }) =>
    [change.before, change.spec].some((spec) => isSameVersion(spec, service.spec)),
  );
  return hasGoneBack && hasMigrated && isUntouched;
}

export function planForward(context: ControllerContext, state: DeploymentState): DeploymentPlan {
  const failure = must(findLastFailure(state.stack.revisions), "the failure");
  const { undo = [] } = failure;
  const undone = state.deployment.changes.filter(({ name }) =>
    undo.some(({ service, action }) => service === name && action !== "stayed"),
  );

  const reason = "the site failed after it had gone back";
  const rows = undo.map((row): UndoRow => {
    const isRemoval = undone.some(({ name, spec }) => name === row.service && !spec);
    if (isRemoval) return row;
    return { ...row, action: "stayed", reason: row.reason ?? reason, isKept: true };
  });
  return {
    failure: { ...failure, undo: rows, wentForward: true },
    rollback: { finishing: [], hasSiteFailed: false },
    steps: undone.flatMap((change) => planChange(context, state, change)),
  };
}

function planChange(
  { view, newId }: ControllerContext,
  { stack, deployment }: DeploymentState,
  change: DeploymentChange,
): readonly DeploymentStep[] {
  const { spec, before } = change;
  const service = findChangedService(view, stack, change);
  if (service === undefined) return spec ? [buildCreateStep(newId(), spec)] : [];

  // Only a service that the rollback created again holds what its successor needs.
  if (spec === undefined) {
    const isRecreated = service.specIndex > deployment.index;
    return isRecreated ? [{ kind: "remove-service", serviceId: service.id }] : [];
  }

  const isScaled = before !== undefined && !isDeepEqual(before.mode, service.spec.mode);
  const step = buildUpdateStep(service, isScaled ? withScaleOf(spec, service.spec) : spec);
  if (service.job !== undefined) return [runsOnce(spec) ? { ...step, run: false } : step];

  // With a trial, a version that fails again pauses, and leaves any old task its traffic.
  return [{ ...step, trialMs: must(deployment.baseline, "a baseline").trialMs }];
}
