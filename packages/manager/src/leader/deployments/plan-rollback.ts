/** Turns the decisions of an automatic rollback (decide-rollback.ts) into steps and stored rows. */

import { unreachable } from "@skein/common/assert";
import { serviceId, taskId } from "@skein/common/ids";
import type { Service, ServiceSpec } from "@skein/common/model/service";
import { isSingleton } from "@skein/common/model/singleton";
import {
  type DeploymentChange,
  type DeploymentFailure,
  findLastFailure,
  type UndoRow,
} from "@skein/common/model/stack";
import type { Task } from "@skein/common/model/task";
import { SHORT_TEXT_MAX } from "@skein/common/schema";
import { TRIAL_MS_DEFAULT } from "../../limits.ts";
import type { CommandOf } from "../../store/command.ts";
import { isDeepEqual } from "../../store/compare.ts";
import type { ControllerContext } from "../../store/decision.ts";
import { SERVICE_HISTORY_MAX } from "../../store/limits.ts";
import { addTallies, NO_EVIDENCE, NO_REQUESTS } from "../orchestrator/trial-evidence.ts";
import { getBackendPorts } from "./backends.ts";
import { findSpecBefore, isCreatedHeld, isPublished, isReplacedBy, runsOnce } from "./changes.ts";
import {
  decideRollback,
  isStaying,
  type RollbackDecision,
  type ServiceDecision,
} from "./decide-rollback.ts";
import type { DeploymentState, ServiceProgress } from "./observe.ts";
import { explainUnsafeSpec } from "./obstacles.ts";
import { listNewTasks } from "./versions.ts";

type End = CommandOf<"end-release">;
export type DeploymentStep = End["steps"][number];
export type DeploymentPlan = Pick<End, "failure" | "rollback" | "steps">;

interface Undo extends Omit<UndoRow, "service"> {
  readonly steps: readonly DeploymentStep[];
}

export interface PlanContext extends Pick<ControllerContext, "newId"> {
  readonly state: DeploymentState;
  readonly failure: DeploymentFailure;
  readonly decision: RollbackDecision;
}

/** If a service fails after an earlier step, only what that step kept is decided again. */
export function planRollback(
  { newId }: ControllerContext,
  state: DeploymentState,
  failure: DeploymentFailure,
): DeploymentPlan {
  const { deployment, stack } = state;
  const earlier = (deployment.rollback && findLastFailure(stack.revisions)?.undo) ?? [];
  const findFinal = (name: string): UndoRow | undefined =>
    earlier.find(({ service, isKept }) => service === name && !isKept);

  const decision = decideRollback(state, failure);
  const plans = deployment.changes.map((change) => {
    const final = findFinal(change.name);
    if (final !== undefined) return { steps: [], row: final };
    const { steps, ...row } = planChange({ newId, state, failure, decision }, change);
    return { steps, row: { service: change.name, ...row } };
  });

  const finishing = listFinishing(decision);
  const hasSiteFailed = deployment.rollback?.hasSiteFailed === true || decision.hasSiteFailed;
  return {
    failure: { ...failure, undo: plans.map(({ row }) => row) },
    rollback: { finishing, hasSiteFailed },
    // With removals first and in reverse order, a port that has moved is free when it moves back.
    steps: [
      ...plans.filter(({ row }) => row.action === "removed"),
      ...plans.filter(({ row }) => row.action !== "removed").toReversed(),
    ].flatMap(({ steps }) => steps),
  };
}

export function listFinishing({ services }: RollbackDecision): string[] {
  return [...services].flatMap(([row, decided]) => (finishes(row, decided) ? row.change.name : []));
}

/** A service that was to be removed may still be on its way to a superseded version. */
function finishes(
  { isAdvancing, isHeld, change }: ServiceProgress,
  decided: ServiceDecision,
): boolean {
  const isUpdating = isAdvancing || (isHeld && change.isInherited);
  return decided.kind === "keep" && decided.finishes && isUpdating;
}

export function planChange(context: PlanContext, change: DeploymentChange): Undo {
  for (const [row, decided] of context.decision.services) {
    if (row.change.name === change.name) return planService(context, row, decided);
  }
  return planRemoved(context, change);
}

function planService(context: PlanContext, row: ServiceProgress, decided: ServiceDecision): Undo {
  const { service } = row;
  const marks = {
    ...(hasServed(context.state, row) && ({ hasServed: true } as const)),
    ...(runsOnce(service.spec) && ({ isJob: true } as const)),
  };
  const stop = [...discardHeld(row), ...planPause(service, context.failure)];

  switch (decided.kind) {
    case "discard":
      return { action: "returned", ...marks, steps: discardHeld(row) };
    case "go-back": {
      const { steps, ...undo } = planGoingBack(context, row, marks.hasServed === true);
      return { ...undo, ...marks, steps: [...discardHeld(row), ...steps] };
    }
    case "keep": {
      const goOn = decided.keepsHeld ? [] : discardHeld(row);
      const steps = finishes(row, decided) ? goOn : stop;
      return { ...stay(decided.reason), isKept: true, ...marks, steps };
    }
    case "blocked": {
      const written = decided.hasWritten && { hasWritten: decided.hasWritten };
      return { ...stay(decided.reason), ...written, ...marks, steps: decided.isLeft ? [] : stop };
    }
    default:
      return unreachable(decided);
  }
}

function planGoingBack(context: PlanContext, row: ServiceProgress, hasRun: boolean): Undo {
  const { failure } = context;
  const { service, change } = row;
  const before = findSpecBefore(service, change);

  if (runsOnce(service.spec)) {
    const removal = { ...buildHoldStep(service), change: { dependsOn: "", isStarted: false } };
    const restore = { ...buildUpdateStep(service, before ?? service.spec), run: false };
    const idle = before ? "returned" : "removed";
    return { action: hasRun ? "ran" : idle, steps: before ? [restore] : [removal, restore] };
  }
  // An earlier deployment may have removed a service of this name.
  if (before === undefined || isCreatedHeld(service, change)) {
    const { spec: _unused, ...removal } = change;
    const undo = planRemoved(context, removal);
    return { ...undo, steps: [{ kind: "remove-service", serviceId: service.id }, ...undo.steps] };
  }

  const { reason = failure.reason } = service.updateStatus ?? {};
  const failedTask = failure.service === change.name && failure.taskId;
  const undoes = failedTask ? { failedTask: taskId(failedTask), reason } : {};
  const step = buildUpdateStep(service, before);
  if (service.job !== undefined) return { action: "returned", steps: [step] };

  // The update by hand that the old version gets may be what failed.
  const trialMs = service.trial?.durationMs ?? TRIAL_MS_DEFAULT;
  return {
    action: "returned",
    steps: [{ ...step, ...(change.isUntried ? { trialMs } : { undoes }) }],
  };
}

/** For a service that no longer exists. */
function planRemoved({ state, decision, newId }: PlanContext, change: DeploymentChange): Undo {
  const { before } = change;
  if (before === undefined) return { action: "removed", steps: [] };
  if (change.spec !== undefined) return stay("it was removed by hand during the deployment");

  // A new singleton may be the same one under another name.
  const isSuccessor = (other: DeploymentChange): boolean =>
    isReplacedBy(change, other) || (isSingleton(before.task) && becomesSingleton(other));
  for (const [row, { kind }] of decision.services) {
    if (!isStaying(kind) || !isSuccessor({ spec: row.service.spec, ...row.change })) continue;
    const kept = kind === "keep" && ({ isKept: true } as const);
    return { ...stay(`it was removed, and ${row.change.name} has taken its place`), ...kept };
  }

  const obstacle = explainUnsafeSpec(state.view, state.stack, undefined, before);
  if (obstacle !== undefined) return stay(`it was removed, and ${obstacle}`);
  return { action: "returned", steps: [buildCreateStep(newId(), before)] };
}

function becomesSingleton({ spec, before }: DeploymentChange): boolean {
  return spec !== undefined && isSingleton(spec.task) && !(before && isSingleton(before.task));
}

/** Only the ingress counts requests. A backend had some if the site answered, or if it could. */
function hasServed(state: DeploymentState, row: ServiceProgress): boolean {
  const { service } = row;
  const tasks = listNewTasks(row);
  if (service.job !== undefined) return tasks.some(({ nodeId }) => nodeId !== undefined);

  // A service that rolls itself back gives the old tasks that it keeps a new index.
  const isOld = ({ spec }: Task): boolean => isDeepEqual(spec, row.change.before?.task);
  const served = tasks.filter((task) => task.servingSince !== undefined && !isOld(task));
  if (!isPublished(service)) {
    const ports = getBackendPorts(state, row);
    const { requests, failures } = state.deployment.observed?.site?.tried ?? NO_REQUESTS;
    const listens = served.some(({ status }) => status.listens?.some((at) => ports.includes(at)));
    return ports.length > 0 && served.length > 0 && requests > (listens ? 0 : failures);
  }

  // A trial counts only since the last restart. While the change is held, it is the old version's.
  const { trial, taskIndex } = service;
  const isCounted = trial && served.every((task) => task.taskIndex === taskIndex);
  const { new: beside, alone } = trial?.evidence ?? NO_EVIDENCE;
  if (!isCounted) return served.length > 0;
  return taskIndex >= row.change.index && addTallies(beside, alone).requests > 0;
}

function stay(reason: string): Undo {
  return { action: "stayed", reason: reason.slice(0, SHORT_TEXT_MAX), steps: [] };
}

function planPause(
  { id, specIndex, updateStatus }: Service,
  failure: DeploymentFailure,
): readonly DeploymentStep[] {
  if (updateStatus?.state !== "updating") return [];
  const message = `update paused because ${failure.service} failed`;
  const status = { ...updateStatus, state: "paused", message } as const;
  return [{ kind: "set-update-status", serviceId: id, specIndex, status, rollback: false }];
}

function discardHeld({ service, isHeld }: ServiceProgress): readonly DeploymentStep[] {
  return isHeld ? [buildHoldStep(service)] : [];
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
