/**
 * Reverses an automatic rollback that took the site down, as when the old version refuses a newer
 * schema. The stack is then as it would have been without the rollback.
 */
import { must } from "@skein/common/assert";
import { type DeploymentChange, findLastFailure } from "@skein/common/model/stack";
import type { RequestTally } from "@skein/common/model/trial";
import type { Command } from "../../store/command.ts";
import { isDeepEqual } from "../../store/compare.ts";
import {
  addTallies,
  FAILURES_MIN,
  failsMostly,
  getFailureRate,
  NO_REQUESTS,
} from "../orchestrator/trial-evidence.ts";
import { findChangedService, isSameVersion, runsOnce, withScaleOf } from "./changes.ts";
import { readEntries, type SiteVerdict, wasSiteDown } from "./judge-site.ts";
import type { Supervision } from "./observe.ts";
import { buildCreateStep, buildUpdateStep } from "./plan-rollback.ts";
import { buildOutcome, listResults, recordKept, type Steps, wasRolledBack } from "./stored.ts";

/** The new version must have answered this much more of its requests. */
const RATE_GAIN_MIN = 0.25;

/** `verdict` is the site's after the rollback. */
export function shouldGoForward(state: Supervision, verdict: SiteVerdict): boolean {
  if (verdict.kind === "open" || !mayGoForward(state)) return false;

  const { baseline, observed, rollback } = state.deployment;
  const tried = observed?.site?.tried ?? NO_REQUESTS;
  const wasBetter = (now: RequestTally): boolean =>
    tried.requests > 0 && getFailureRate(tried) + RATE_GAIN_MIN <= getFailureRate(now);

  // A new version that no request has reached may work, unless it is known to fail the site.
  if (verdict.kind === "failed") {
    const isUntried = tried.requests === 0 && !rollback?.hasSiteFailed;
    return wasBetter(verdict.entry.recent) || (isUntried && !rollback?.finishing.length);
  }

  // A site that was down before fails nothing, but the new version may have been its repair.
  if (!baseline?.trialMs || !wasSiteDown(state)) return false;
  const now = readEntries(state)
    .map(({ recent }) => recent)
    .reduce(addTallies, NO_REQUESTS);
  return failsMostly(now) && now.failures >= FAILURES_MIN && wasBetter(now);
}

/** False if no server was rolled back, a migration has not completed, or a user has taken over. */
function mayGoForward(state: Supervision): boolean {
  const failure = findLastFailure(state.stack.revisions);
  const hasRolledBack = listResults(state).some((row) => wasRolledBack(row) && !row.isJob);
  const hasMigrated = listResults(state).every(
    ({ service, isJob, hasServed }) =>
      !isJob || (hasServed && (service !== failure?.service || failure.cause === "site")),
  );
  const isUntouched = state.services.every(({ change, service }) =>
    [change.before, change.spec].some((spec) => isSameVersion(spec, service.spec)),
  );
  return hasRolledBack && hasMigrated && isUntouched;
}

export function planForward(state: Supervision): Command {
  const failure = must(findLastFailure(state.stack.revisions), "the failure");
  const results = listResults(state);
  const changes = state.deployment.changes.filter(({ name }) =>
    results.some((row) => row.service === name && wasRolledBack(row)),
  );

  const undo = results.map((row) => {
    const isRemoval = changes.some(({ name, spec }) => name === row.service && !spec);
    const reason = row.reason ?? "the site failed after it had gone back";
    return isRemoval ? row : { ...row, ...recordKept(reason) };
  });
  return buildOutcome(state, {
    failure: { ...failure, undo, wentForward: true },
    rollback: { finishing: [], hasSiteFailed: false },
    steps: changes.flatMap((change) => planNewVersion(state, change)),
  });
}

function planNewVersion(
  { view, newId, stack, deployment }: Supervision,
  change: DeploymentChange,
): Steps {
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
