/**
 * Supervises each stack's last deployment. Only the services that it changed and the site count, so
 * a database that is down fails no deployment by itself.
 *
 *   From               When                                             To
 *   running            all services complete, and the site passes       over (it succeeded)
 *                      a failure starts a rollback                      rolled-back (*)
 *                      a failure starts none, or a user withdrew        left-in-place
 *   rolled-back        a kept service fails, or the site does with it   rolled-back, again (*)
 *                      the site is worse for the rollback               gone-forward
 *                      the rollback has ended                           over (**)
 *   gone-forward       the site has a verdict                           left-in-place
 *   left-in-place      all services complete after all                  over (it succeeded)
 *
 *   (*)  Through `awaiting-evidence`, if a few seconds could change what is rolled back.
 *   (**) `left-in-place` if every service was kept or blocked.
 *
 * A new deployment starts at `running`, whatever the phase. While its changes are held, the one
 * before it is `superseded`.
 *
 * Each phase reads the stack (observe.ts) and its failures (failures.ts, judge-site.ts). A rollback
 * goes from facts.ts through rules.ts to plan-rollback.ts.
 *
 * Invariants:
 *   L1. A deployment that makes no progress ends, and so does the supervision of its rollback.
 *   L2. A service is rolled back in the entry that records the failure, and the stack goes forward
 *       at most once.
 *   L3. A failed deployment that was left in place succeeds if all its changes complete later.
 *   L7. A deployment from which a user has withdrawn a service does not succeed. Its other services
 *       are supervised to their end first.
 *   L9. While a new version answers 401 or 403 to nearly all, no failure starts a rollback.
 */
import { must } from "@skein/common/assert";
import { type DeploymentFailure, findLastFailure, type Stack } from "@skein/common/model/stack";
import { isTrialOpen } from "@skein/common/model/trial";
import { SHORT_TEXT_MAX } from "@skein/common/schema";
import { storeTime } from "@skein/common/time";
import type { Command } from "../../store/command.ts";
import type { ControllerContext, ControllerDecision } from "../../store/decision.ts";
import { isSameVersion } from "./changes.ts";
import { readFacts } from "./facts.ts";
import {
  describeServiceFailure,
  describeSiteFailure,
  findFailedService,
  findPausedCrash,
  isSiteWithdrawn,
  listDeadlines,
  listPausedTrials,
} from "./failures.ts";
import { judgeSite, mayHaveNewLogin, type SiteVerdict } from "./judge-site.ts";
import { isUnfinished, observeDeployment, type Supervision } from "./observe.ts";
import { planForward, shouldGoForward } from "./plan-forward.ts";
import { planRollback, planSupersededRollback } from "./plan-rollback.ts";
import { buildOutcome, buildReport, listResults, startsRollback, wasRolledBack } from "./stored.ts";
import { observeSuperseded } from "./superseded.ts";

export type Phase =
  | "running"
  | "awaiting-evidence"
  | "rolled-back"
  | "gone-forward"
  | "left-in-place"
  | "superseded"
  | "over";

/** A command, or the times at which to look again unless a write comes first. */
type Step = Command | { readonly kind: "wait"; readonly until: readonly number[] };

const PHASES: Readonly<Record<Exclude<Phase, "over">, (state: Supervision) => Step>> = {
  running: superviseRunning,
  "awaiting-evidence": awaitEvidence,
  "rolled-back": superviseRollback,
  "gone-forward": superviseForward,
  "left-in-place": superviseLeftInPlace,
  superseded: superviseSuperseded,
};

/** The phase of the stack's last deployment, which is never `superseded`. */
export function readPhase({ release: deployment, revisions }: Stack): Phase {
  const outcome = revisions.at(-1)?.outcome;
  if (deployment === undefined) return "over";
  if (deployment.observed?.pending) return "awaiting-evidence";
  if (deployment.rollback)
    return findLastFailure(revisions)?.wentForward ? "gone-forward" : "rolled-back";
  if (outcome === "returned") return "over";
  return outcome === "failed" ? "left-in-place" : "running";
}

export function superviseDeployments(context: ControllerContext): ControllerDecision {
  const commands: Command[] = [];
  const times: number[] = [];
  for (const step of context.view.stacks.list().flatMap((it) => superviseStack(context, it))) {
    if (step.kind === "wait") times.push(...step.until);
    else commands.push(step);
  }

  const again = Math.min(...times.filter((time) => time > context.now));
  return Number.isFinite(again) ? { commands, again: storeTime(again) } : { commands };
}

function superviseStack(context: ControllerContext, stack: Stack): readonly Step[] {
  const phase = readPhase(stack);
  if (phase === "over") return [];

  const state = { ...context, ...must(observeDeployment(context, stack), "a deployment") };
  const step = PHASES[phase](state);
  const earlier = step.kind === "wait" ? observeSuperseded(state) : undefined;
  return earlier ? [step, PHASES.superseded({ ...state, ...earlier })] : [step];
}

function superviseRunning(state: Supervision): Step {
  const failed = findFailedService(state);
  if (failed) {
    const failure = describeServiceFailure(failed);
    return failed.rollsBack ? startRollback(state, failure) : buildOutcome(state, { failure });
  }

  const verdict = judgeSite(state);
  if (verdict.kind === "open") return wait(state, verdict);

  const { site } = verdict;
  if (verdict.kind === "failed" && !isSiteWithdrawn(state)) {
    const { failure, suspect } = describeSiteFailure(state, verdict.entry);
    if (suspect && startsRollback(suspect.change)) return startRollback(state, failure);
    return buildOutcome(state, { failure, site });
  }
  if (state.services.some(isUnfinished)) return wait(state);

  // The deployment has succeeded, unless a user has withdrawn a service (L7).
  const [withdrawal] = state.withdrawals;
  if (withdrawal === undefined) return buildOutcome(state, { site });
  const { change, reason } = withdrawal;
  return buildOutcome(state, { failure: { service: change.name, reason, cause: "user" }, site });
}

function startRollback(state: Supervision, failure: DeploymentFailure): Step {
  if (mayHaveNewLogin(state)) return spareLogin(state, failure);
  const facts = readFacts(state, failure);
  if (facts.evidenceWaitMs === 0) return planRollback(state, facts);
  return buildReport(state, { pending: { failure, at: state.now } });
}

function awaitEvidence(state: Supervision): Step {
  const { failure, at } = must(state.deployment.observed?.pending, "a failure");
  if (mayHaveNewLogin(state)) return spareLogin(state, failure);
  const facts = readFacts(state, failure);
  const until = at + facts.evidenceWaitMs;
  return until > state.now ? { kind: "wait", until: [until] } : planRollback(state, facts);
}

/** L9. After an earlier step of a rollback, the stored failure stays as it is. */
function spareLogin(state: Supervision, failure: DeploymentFailure): Step {
  const verdict = judgeSite(state);
  const site = verdict.kind === "open" ? undefined : verdict.site;
  if (state.deployment.rollback) return buildOutcome(state, { site });

  const reason = `${failure.reason}; nothing is rolled back, since that could remove a new login`;
  return buildOutcome(state, {
    failure: { ...failure, reason: reason.slice(0, SHORT_TEXT_MAX) },
    site,
  });
}

/** A kept service may still fail. If its update is paused, only a crash during its trial counts. */
function superviseRollback(state: Supervision): Step {
  const failed = findFailedService(state);
  if (failed?.rollsBack) return startRollback(state, describeServiceFailure(failed));
  const crash = findPausedCrash(state);
  if (crash) return startRollback(state, crash);
  if (failed) return buildOutcome(state, {});

  // If nothing has changed, nothing warms up, and the user waits only to hear if the site is down.
  const isFinishing = Boolean(state.deployment.rollback?.finishing.length);
  const verdict = judgeSite(state, isFinishing || listResults(state).some(wasRolledBack));
  if (shouldGoForward(state, verdict)) return planForward(state);
  if (verdict.kind === "failed" && isFinishing)
    return startRollback(state, describeSiteFailure(state, verdict.entry).failure);

  const { at = 0 } = state.deployment.rollback ?? {};
  const until = listPausedTrials(state).map(({ service }) => at + (service.trial?.durationMs ?? 0));
  if (verdict.kind === "passed" && until.some((time) => time > state.now))
    return { kind: "wait", until };
  return endWithVerdict(state, verdict);
}

/** Nothing is rolled back again, whatever happens (L2). */
function superviseForward(state: Supervision): Step {
  return endWithVerdict(state, judgeSite(state));
}

/** Records how the site does. Unless it fails, updates and trials end first. */
function endWithVerdict(state: Supervision, verdict: SiteVerdict): Step {
  const isBusy = state.services.some(
    (row) =>
      isUnfinished(row) || (isTrialOpen(row.service.trial) && row.rollout.state === "progressing"),
  );
  if (verdict.kind === "open" || (verdict.kind === "passed" && isBusy)) return wait(state, verdict);
  return buildOutcome(state, { site: verdict.site });
}

/** L3. Complete services say nothing about a deployment that failed by its site. */
function superviseLeftInPlace(state: Supervision): Step {
  const { stack, deployment, services } = state;
  const hasSucceeded =
    findLastFailure(stack.revisions)?.cause !== "site" &&
    state.withdrawals.length === 0 &&
    services.length === deployment.changes.filter(({ spec }) => spec).length &&
    services.every((row) => !isUnfinished(row) && isSameVersion(row.change.spec, row.service.spec));
  return hasSucceeded ? buildOutcome(state, {}) : wait(state);
}

/** The next deployment decides the outcome, so only a failure that starts a rollback counts. */
function superviseSuperseded(state: Supervision): Step {
  if (mayHaveNewLogin(state)) return wait(state);
  const failed = findFailedService(state);
  if (failed?.rollsBack) return planSupersededRollback(state, describeServiceFailure(failed));

  const verdict = judgeSite(state);
  if (verdict.kind !== "failed") return wait(state, verdict);
  const { failure, suspect } = describeSiteFailure(state, verdict.entry);
  return suspect?.rollsBack ? planSupersededRollback(state, failure) : wait(state);
}

function wait(state: Supervision, verdict?: SiteVerdict): Step {
  const times = verdict?.kind === "open" ? verdict.until : [];
  return { kind: "wait", until: [...times, ...listDeadlines(state)] };
}
