/** Turns the decisions of an automatic rollback (rules.ts) into one command. */
import { must } from "@skein/common/assert";
import { serviceId, taskId } from "@skein/common/ids";
import { hasFeature } from "@skein/common/model/features";
import type { Service, ServiceSpec } from "@skein/common/model/service";
import { isSingleton } from "@skein/common/model/singleton";
import type {
  DeploymentChange,
  DeploymentFailure,
  StackRevision,
  UndoRow,
} from "@skein/common/model/stack";
import { TRIAL_MS_DEFAULT } from "../../limits.ts";
import type { Command, CommandOf } from "../../store/command.ts";
import { SERVICE_HISTORY_MAX } from "../../store/limits.ts";
import { isReplacedBy, isSameVersion, runsOnce } from "./changes.ts";
import { readFacts, type StackFacts } from "./facts.ts";
import { findRestorable, withKeptVersions } from "./history.ts";
import type { Supervision } from "./observe.ts";
import { explainUnsafeSpec } from "./obstacles.ts";
import { type Decision, decideRollback, remains } from "./rules.ts";
import {
  buildOutcome,
  listResults,
  ROLLED_BACK,
  recordBlocked,
  recordKept,
  type ServiceResult,
  type Steps,
} from "./stored.ts";

interface Plan extends ServiceResult {
  readonly steps?: Steps;
}

interface Rollback extends Supervision {
  readonly failure: DeploymentFailure;
  readonly decisions: readonly Decision[];
}

/** If a service fails after an earlier rollback, only what that one kept is decided again. */
export function planRollback(state: Supervision, facts: StackFacts): Command {
  const { changes, rollback: earlier } = state.deployment;
  const final = earlier ? listResults(state).filter(({ isKept }) => !isKept) : [];
  const rollback = { ...state, failure: facts.failure, decisions: decideRollback(facts) };
  const plans = changes.map(
    (change) =>
      final.find(({ service }) => service === change.name) ?? planChange(rollback, change),
  );

  const hasSiteFailed = earlier?.hasSiteFailed || facts.hasSiteFailed;
  return buildOutcome(state, {
    ...joinPlans(rollback, plans),
    restored: planRestoredFile(rollback, plans),
    rollback: { finishing: listFinishing(rollback), hasSiteFailed },
  });
}

/** Only the versions in force are decided (L8). The other services keep their earlier results. */
export function planSupersededRollback(state: Supervision, failure: DeploymentFailure): Command {
  const services = state.services.filter(({ isAdvancing }) => isAdvancing);
  const decisions = decideRollback(readFacts({ ...state, services }, failure));
  const rollback = { ...state, failure, decisions };
  const plans = services.map(({ change }) => planChange(rollback, change));

  const { undo: earlier = [] } = state.stack.revisions.at(-2)?.failure ?? {};
  const final = earlier.filter((row) => !plans.some(({ service }) => service === row.service));
  return buildOutcome(state, {
    ...joinPlans(rollback, [...final, ...plans]),
    superseded: { finishing: listFinishing(rollback) },
  });
}

function joinPlans(
  { failure }: Rollback,
  plans: readonly (UndoRow & Plan)[],
): { readonly failure: DeploymentFailure; readonly steps: Steps } {
  // With removals first and in reverse order, a port that has moved is free when it moves back.
  const ordered = [
    ...plans.filter(({ action }) => action === "removed"),
    ...plans.filter(({ action }) => action !== "removed").toReversed(),
  ];
  return {
    failure: { ...failure, undo: plans.map(({ steps: _steps, ...row }) => row) },
    steps: ordered.flatMap(({ steps = [] }) => steps),
  };
}

/** The file for the stack's history. Undefined if that is the last good revision's. */
function planRestoredFile(
  { stack, deployment, failure, decisions }: Rollback,
  plans: readonly UndoRow[],
): Pick<StackRevision, "compose" | "files"> | undefined {
  const at = stack.revisions.findLastIndex(({ outcome }) => outcome !== "returned");
  const failed = { ...must(stack.revisions[at], "a revision"), failure: { ...failure, undo: [] } };
  const earlier = stack.revisions.slice(0, at);
  const revisions = [...earlier, failed];

  const results = plans.map((plan) => {
    const row = decisions.find(({ change }) => change.name === plan.service);
    const { spec } = deployment.changes.find(({ name }) => name === plan.service) ?? {};
    if (!row || keepsHeld(row) || isSameVersion(spec, row.service.spec))
      return { ...plan, revisions };

    // Its change never came into force, so it has the version of an earlier deployment.
    const since = row.service.history?.[0]?.until ?? row.service.createdAt;
    return { ...plan, revisions: earlier.filter((revision) => revision.at <= since) };
  });
  const good = findRestorable({ ...stack, revisions });
  const target = good && withKeptVersions(stack.name, good, results);
  return target?.kept.length ? { compose: target.compose, files: target.files } : undefined;
}

function listFinishing({ decisions }: Rollback): string[] {
  return decisions.filter(finishes).map(({ change }) => change.name);
}

/** A service that was to be removed may still be on its way to a superseded version. */
function finishes({ rule, isAdvancing, isHeld, change }: Decision): boolean {
  return rule.result === "keep" && (isAdvancing || (isHeld && change.isInherited));
}

function keepsHeld(row: Decision): boolean {
  return row.isHeld && finishes(row) && row.mayRelease && !row.rule.discardsHeld;
}

function planChange(rollback: Rollback, change: DeploymentChange): UndoRow & Plan {
  const { name } = change;
  const row = rollback.decisions.find((other) => other.change.name === name);
  if (row === undefined) return { service: name, ...planMissing(rollback, change) };

  const { steps = [], ...result } = planService(rollback, row);
  const discard = row.isHeld && !keepsHeld(row) ? [buildHoldStep(row.service)] : [];
  return {
    service: name,
    ...result,
    ...(row.hasServed && { hasServed: true }),
    ...(runsOnce(row.service.spec) && { isJob: true }),
    steps: [...discard, ...steps],
  };
}

function planService(rollback: Rollback, row: Decision): Plan {
  const { rule, reason } = row;
  const steps = finishes(row) ? [] : planPause(rollback, row);
  switch (rule.result) {
    case "roll-back":
      return planOldVersion(rollback, row);
    case "discard":
      return ROLLED_BACK;
    case "block":
      return {
        ...recordBlocked(reason),
        ...(rule.name === "written" && { hasWritten: true }),
        steps,
      };
    default:
      return { ...recordKept(reason), steps };
  }
}

function planOldVersion(rollback: Rollback, row: Decision): Plan {
  const { failure } = rollback;
  const { service, change, before } = row;
  const restore = buildUpdateStep(service, before ?? service.spec);

  // L5. An added job is removed through a held removal, which waits for its task.
  if (runsOnce(service.spec)) {
    const removal = { ...buildHoldStep(service), change: { dependsOn: "", isStarted: false } };
    const idle = before ? "returned" : "removed";
    const steps = [...(before ? [] : [removal]), { ...restore, run: false }];
    return { action: row.hasServed ? "ran" : idle, steps };
  }

  // An earlier deployment may have removed a service of this name.
  if (before === undefined || row.isUnstarted) {
    const { spec: _new, ...removal } = change;
    const { steps = [], ...result } = planMissing(rollback, removal);
    return { ...result, steps: [{ kind: "remove-service", serviceId: service.id }, ...steps] };
  }
  if (service.job) return { ...ROLLED_BACK, steps: [restore] };

  // The update by hand that the old version gets may be what failed.
  const trialMs = service.trial?.durationMs ?? TRIAL_MS_DEFAULT;
  if (change.isUntried) return { ...ROLLED_BACK, steps: [{ ...restore, trialMs }] };

  const { reason = failure.reason } = service.updateStatus ?? {};
  const failedTask = failure.service === change.name ? failure.taskId : undefined;
  const undoes = failedTask ? { failedTask: taskId(failedTask), reason } : {};
  return { ...ROLLED_BACK, steps: [{ ...restore, undoes }] };
}

/** A service that the deployment has removed is created again, unless that is unsafe. */
function planMissing(rollback: Rollback, change: DeploymentChange): Plan {
  const { before } = change;
  if (before === undefined) return { action: "removed" };

  const removed = hasFeature(rollback.view.cluster, "typedResults") && { isRemoved: true as const };
  if (change.spec)
    return { ...recordBlocked("it was removed by hand during the deployment"), ...removed };

  // A new singleton may be the same one under another name.
  const successor = rollback.decisions.filter(remains).find((row) => {
    const next = { spec: row.service.spec, ...row.change };
    const becomesSingleton =
      isSingleton(next.spec.task) && !(next.before && isSingleton(next.before.task));
    return isReplacedBy(change, next) || (isSingleton(before.task) && becomesSingleton);
  });
  if (successor) {
    const record = successor.rule.result === "block" ? recordBlocked : recordKept;
    const reason = `it was removed, and ${successor.change.name} has taken its place`;
    return { ...record(reason), ...removed };
  }

  const obstacle = explainUnsafeSpec(rollback, undefined, before);
  if (obstacle) return { ...recordBlocked(`it was removed, and ${obstacle}`), ...removed };
  return { ...ROLLED_BACK, steps: [buildCreateStep(rollback.newId(), before)] };
}

/** An update that belongs to a user or to the next deployment goes on. */
function planPause({ failure }: Rollback, row: Decision): Steps {
  const { id, specIndex, updateStatus } = row.service;
  if (updateStatus?.state !== "updating" || row.isReplacedByHand || row.isNeededByNext) return [];
  const message = `update paused because ${failure.service} failed`;
  const status = { ...updateStatus, state: "paused", message } as const;
  return [{ kind: "set-update-status", serviceId: id, specIndex, status, rollback: false }];
}

export function buildHoldStep({ id, version }: Service): CommandOf<"hold-service"> {
  return { kind: "hold-service", serviceId: id, version };
}

export function buildUpdateStep(
  { id, version }: Service,
  spec: ServiceSpec,
): CommandOf<"update-service"> {
  const historyMax = SERVICE_HISTORY_MAX;
  return { kind: "update-service", serviceId: id, version, spec, rollback: false, historyMax };
}

export function buildCreateStep(id: string, spec: ServiceSpec): CommandOf<"create-service"> {
  const step = { kind: "create-service", serviceId: serviceId(id), spec } as const;
  return runsOnce(spec) ? { ...step, run: false } : step;
}
